# dlock is one header. This file builds its command, tests, examples and benchmarks, under build/.
#
# You may set CC CXX CPPFLAGS CFLAGS CXXFLAGS LDFLAGS LDLIBS PREFIX DESTDIR. Your flags come after
# those of this file, and override them. V=1 shows the commands. Every target but install and
# install-stress first installs the packages that it needs.
#
# demo, install and uninstall are also for a Mac, which has GNU make 3.81 and BSD's tools.

.DEFAULT_GOAL := help
.DELETE_ON_ERROR:
.SUFFIXES:
.SECONDARY:
MAKEFLAGS += --no-builtin-rules
COMMANDS := $(shell sed -n 's/^\([a-z-]*\):.*  [\#][\#] .*/\1/p' Makefile)
.PHONY: $(COMMANDS)

# One job for each processor, unless a number was given. -j on the command line overrides this line.
# Before make 4.4 only the shell sees the -j of the environment, or of a make that called this one.
ifeq ($(filter -j% --jobs%,$(MAKEFLAGS) $(shell echo " $$MAKEFLAGS")),)
MAKEFLAGS += -j$(shell nproc 2>/dev/null || getconf _NPROCESSORS_ONLN 2>/dev/null || echo 1)
endif

# Several goals run one after the other, each with parallel jobs: `make clean test` must not remove
# what it builds, and `make test bench` must not measure during the tests.
ifneq ($(and $(word 2,$(MAKECMDGOALS)),$(filter $(COMMANDS),$(MAKECMDGOALS))),)
.NOTPARALLEL:
.PHONY: $(MAKECMDGOALS)
$(sort $(MAKECMDGOALS)):
	@$(MAKE) --no-print-directory $@
else

PREFIX ?= /usr/local
Q := $(if $(V),,@)

VERSION := $(shell sed -n '1s/.* - v\([0-9.]*\) - .*/\1/p' dlock.h)
FOLDERS := $(wildcard src cli tests fuzz stress examples bench tools cmake docs .ci)
SOURCES := $(sort $(shell find $(FOLDERS) -name '*.[ch]' -o -name '*.cc'))
SCRIPTS := $(sort $(shell find $(FOLDERS) -name '*.sh') .ci/run)
# $(call TESTS_IN,folders): the programs with tests that stand there. Each is built as build/*/NAME.
TESTS_IN = $(basename $(notdir $(wildcard $(1:%=tests/%/test_*.c))))
# $(call TESTS_WITH,text): those whose source contains the text.
TESTS_WITH = $(basename $(notdir $(shell grep -l '$(1)' tests/*/test_*.c)))
TESTS := $(call TESTS_IN,*)
vpath test_%.c $(wildcard tests/*/)
EXAMPLES := $(basename $(notdir $(wildcard examples/*.c examples/*.cc)))
BENCHES := $(filter-out bench/quick,$(basename $(wildcard bench/*.c bench/*.cc)))
PEERS := $(basename $(wildcard bench/peers/*.cc))
TARGETS := $(notdir $(wildcard fuzz/corpus/*))
FUZZ_TARGETS ?= $(TARGETS)

help:  ## list the targets
	@awk -F ':.*  ## ' '/^[a-z-]+:.*  ## / { printf "make %-14s %s\n", $$1, $$2 }' Makefile

# --- configurations: each has its flags, and its objects in build/NAME -------------------------

CONFIGURATIONS := debug release asan tsan hiredis fuzz coverage
OUR_FLAGS := -I. -Wall -Wextra -MMD -MP
# Compiling takes longer than most tests run, and four times as long with -O1. So only code that
# computes for long is optimized, and the library that the suites share. CFLAGS=-O0 overrides that.
# With -iquote src, "dlock.h" is src/dlock.h, so that errors and debuggers name the real file.
debug_FLAGS := -O0 -g -iquote src
release_FLAGS := -O2 -g
SANITIZERS := -fno-omit-frame-pointer -fsanitize=address,undefined -fno-sanitize-recover=all
asan_FLAGS := $(debug_FLAGS) $(SANITIZERS)
tsan_FLAGS := $(debug_FLAGS) -fsanitize=thread
fuzz_FLAGS := -O1 -g -iquote src $(SANITIZERS) -fsanitize=fuzzer-no-link
%/model.o: debug_FLAGS += -O2
%/model.o: hiredis_FLAGS += -O2
%/linked/library.o: debug_FLAGS += -O1
%/linked/library.o: hiredis_FLAGS += -O1
%/model.o %/linked/library.o %_random.o %/ops.o build/asan/stress/sim/%.o: asan_FLAGS += -O1
# No count is lost where threads meet, nor (%c in LLVM's manual) in a child that is killed.
coverage_FLAGS := -O0 -g -fprofile-instr-generate -fcoverage-mapping -fprofile-update=atomic \
    -Xclang -mllvm -Xclang -runtime-counter-relocation
build/fuzz/% build/coverage/%: override CC := clang
build/coverage/%: override CXX := clang++
# The hiredis of `make matrix`. It is searched for when it is needed, for it has to be fetched.
hiredis_FLAGS := $(debug_FLAGS) -Ibuild/matrix/hiredis/usr/include
hiredis_LIBS = $(wildcard build/matrix/hiredis/usr/lib/*/libhiredis.so)
HIREDIS_CFLAGS := $(shell pkg-config --cflags hiredis 2>/dev/null)
HIREDIS_LIBS := $(shell pkg-config --libs hiredis 2>/dev/null || echo -lhiredis)
# A Mac may have no pkg-config, and its compiler does not search Homebrew's directories.
MAC := $(filter Darwin,$(shell uname -s))
ifneq ($(MAC),)
HOMEBREW := $(shell brew --prefix 2>/dev/null)
HIREDIS_CFLAGS += $(HOMEBREW:%=-I%/include)
HIREDIS_LIBS += $(HOMEBREW:%=-L%/lib)
endif
# The model of a server, tests/model/model.c, runs the scripts with it.
LUA_CFLAGS := $(shell pkg-config --cflags lua5.1 2>/dev/null || echo -I/usr/include/lua5.1)
LUA_LIBS := $(shell pkg-config --libs lua5.1 2>/dev/null || echo -llua5.1)
%/model.o: OUR_FLAGS += $(LUA_CFLAGS)
LUA54_CFLAGS = $(shell pkg-config --cflags lua5.4 2>/dev/null || echo -I/usr/include/lua5.4)
LUA54_LIBS = $(shell pkg-config --libs lua5.4 2>/dev/null || echo -llua5.4)
# Programs with TLS: the command, what asks for it in its own file, and what has servers/link.o.
# replay_* is a fuzz target.
SECURED := dlock $(basename $(notdir $(shell grep -l 'define DLOCK_TLS' \
    tests/*/test_*.c fuzz/*.c bench/*.cc)))
SECURED += $(SECURED:%=replay_%)
TLS_LIBS := $(shell pkg-config --libs openssl 2>/dev/null || echo -lssl -lcrypto)
# What two of the examples need besides.
%/loop_libuv: EXAMPLE_LIBS = $(shell pkg-config --libs libuv 2>/dev/null || echo -luv)
%/loop_libuv.o: EXAMPLE_CFLAGS = $(shell pkg-config --cflags libuv 2>/dev/null)
%/loop_libevent: EXAMPLE_LIBS = $(shell pkg-config --libs libevent 2>/dev/null || echo -levent)
%/loop_libevent.o: EXAMPLE_CFLAGS = $(shell pkg-config --cflags libevent 2>/dev/null)
# What the benchmarks need. redis-plus-plus takes part if it is installed: Debian has no package.
BENCH_LIBS := -lbenchmark
%/bench/quick %/bench/several %/bench/many_keys %/peers/peers %/peers/ours: BENCH_LIBS :=
%/redis_plus_plus: BENCH_LIBS = $(shell pkg-config --libs redis++ 2>/dev/null)
%/redis_plus_plus.o: EXAMPLE_CFLAGS = $(shell pkg-config --cflags redis++ 2>/dev/null)
export CC CXX HIREDIS_CFLAGS HIREDIS_LIBS TLS_LIBS

# What all tests are linked with, and what the programs of several files are made of.
OBJECTS_IN = $(patsubst %.c,%.o,$(wildcard $(1:%=%/*.c)))
RELAY := tests/servers/relay.o
SHARED := $(call OBJECTS_IN,tests/support) $(RELAY) tests/model/model.o
FLEET := tests/servers/fleet.o tests/servers/members.o
NODES := tests/servers/nodes.o tests/servers/members.o
MUTEX := $(call OBJECTS_IN,stress/shared/* stress/mutex tests/servers)
NETWORK := $(call OBJECTS_IN,stress/shared/* stress/network) $(RELAY)
SIM := $(call OBJECTS_IN,stress/sim stress/shared/program) tests/model/model.o
ANY := $(call OBJECTS_IN,stress/any stress/shared/program) stress/shared/servers/server.o $(RELAY)
COMMAND := $(call OBJECTS_IN,cli)
# Compiling the implementation takes longer than most suites run, so they share one copy. A suite
# that defines a DLOCK_ macro compiles its own copy.
LINKED := $(filter-out $(call TESTS_WITH,^.define DLOCK_),$(call TESTS_IN,unit engine live))
LIBRARY := tests/support/linked/library.o
# The dlock.h in this folder declares the functions of the implementation, without their bodies.
DECLARED := build/split/declared

# $(call LINK,configuration,libraries) makes $@ of the objects $^.
LINK = $($(1)_FLAGS) $(LDFLAGS) -o $@ $^ $(2) $(if $(filter %/support/cleanup.o,$^),-lcmocka) \
    $(if $(filter %/model.o,$^),$(LUA_LIBS) -lm) $(or $($(1)_LIBS),$(HIREDIS_LIBS)) \
    $(if $(filter %/servers/link.o,$^)$(filter $(SECURED),$(@F)),$(TLS_LIBS)) -lpthread $(LDLIBS)

# Of two sources with one name, calls.c and calls.cc, the first rule takes its own.
define CONFIGURATION
build/$(1)/%.o: %.cc | deps
	@mkdir -p $$(@D); echo '  CXX  $$@'
	$$(Q)$$(CXX) -std=gnu++17 $$(OUR_FLAGS) $$($(1)_FLAGS) $$(HIREDIS_CFLAGS) $$(EXAMPLE_CFLAGS) \
	    $$(CPPFLAGS) $$(CXXFLAGS) -c -o $$@ $$<
build/$(1)/%.o: %.c | deps
	@mkdir -p $$(@D); echo '  CC   $$@'
	$$(Q)$$(CC) -std=gnu11 $$(OUR_FLAGS) $$($(1)_FLAGS) $$(HIREDIS_CFLAGS) $$(EXAMPLE_CFLAGS) \
	    $$(CPPFLAGS) $$(CFLAGS) -c -o $$@ $$<
build/$(1)/test_%: build/$(1)/test_%.o $(SHARED:%=build/$(1)/%)
	$$(Q)$$(CC) $$(CFLAGS) $$(call LINK,$(1))
$(addprefix build/$(1)/,sentinels $(call TESTS_WITH,servers/fleet.h)): $(FLEET:%=build/$(1)/%)
$(addprefix build/$(1)/,nodes $(call TESTS_WITH,servers/nodes.h)): $(NODES:%=build/$(1)/%)
build/$(1)/nodes: build/$(1)/tests/servers/programs/nodes.o
build/$(1)/sentinels: build/$(1)/tests/servers/programs/sentinels.o
$(patsubst %,build/$(1)/%,$(call TESTS_IN,stress)): \
    $(patsubst %,build/$(1)/%,$(filter-out %/mutex.o,$(MUTEX)))
build/$(1)/mutex: $(MUTEX:%=build/$(1)/%)
build/$(1)/network: $(NETWORK:%=build/$(1)/%)
build/$(1)/sim: $(SIM:%=build/$(1)/%)
build/$(1)/any: $(ANY:%=build/$(1)/%) | build/$(1)/any-clock.so
build/$(1)/any-dlock: build/$(1)/stress/any/workers/dlock.o
build/$(1)/test_any_judge: build/$(1)/stress/any/judge.o
build/$(1)/dlock: $(COMMAND:%=build/$(1)/%)
build/$(1)/neighbour: build/$(1)/tests/live/neighbours/neighbour.o
$(addprefix build/$(1)/,any any-dlock mutex network sim dlock sentinels nodes neighbour):
	$$(Q)$$(CC) $$(CFLAGS) $$(call LINK,$(1))
build/$(1)/replay_%: build/$(1)/fuzz/%.o build/$(1)/fuzz/replay.o
	$$(Q)$$(CC) $$(CFLAGS) $$(call LINK,$(1))
build/$(1)/replay_ops build/$(1)/ops: $(SHARED:%=build/$(1)/%)
build/$(1)/%: build/$(1)/fuzz/%.o
	$$(Q)$$(CC) $$(CFLAGS) $$(call LINK,$(1),$$(if $$(filter-out record,$$*),-fsanitize=fuzzer))
build/$(1)/guard: build/$(1)/tests/building/compile/calls.o
build/$(1)/service: build/$(1)/examples/service.o
build/$(1)/guard build/$(1)/service:
	$$(Q)$$(CXX) $$(CXXFLAGS) $$(call LINK,$(1))
build/$(1)/bench/many_keys build/$(1)/bench/peers/peers: build/$(1)/tests/servers/relay.o
build/$(1)/bench/several build/$(1)/bench/many_keys: $(NODES:%=build/$(1)/%)
build/$(1)/bench/%: build/$(1)/bench/%.o
	$$(Q)$$(CXX) $$(CXXFLAGS) $$(call LINK,$(1),$$(BENCH_LIBS))
build/$(1)/%: build/$(1)/examples/%.o
	$$(Q)$$(CC) $$(CFLAGS) $$(call LINK,$(1),$$(EXAMPLE_LIBS))
endef
$(foreach name,$(CONFIGURATIONS),$(eval $(call CONFIGURATION,$(name))))
# Coverage is measured on the real header.
define LINKED_IN
$(LINKED:%=build/$(1)/%): build/$(1)/$(LIBRARY)
$(LINKED:%=build/$(1)/%.o): $(DECLARED)/dlock.h
$(LINKED:%=build/$(1)/%.o): OUR_FLAGS += -iquote $(DECLARED)
build/$(1)/$(LIBRARY): build/split/defined/dlock.h
build/$(1)/$(LIBRARY): OUR_FLAGS += -iquote build/split/defined
endef
$(foreach name,debug release asan tsan hiredis,$(eval $(call LINKED_IN,$(name))))
$(DECLARED)/dlock.h build/split/defined/dlock.h: tools/split.awk $(filter src/%,$(SOURCES))
	@mkdir -p $(@D)
	$(Q)awk -v keep=$(if $(findstring defined,$@),.) -f tools/split.awk >$@
# redis-server loads it, so it gets no sanitizer.
CLOCK_FLAGS := -std=gnu11 -Wall -Wextra -O2 -shared -fPIC
build/%/any-clock.so: stress/any/preload/clock.c | deps
	@mkdir -p $(@D); echo '  CC   $@'
	$(Q)$(CC) $(CLOCK_FLAGS) -o $@ $<
# The programs of build/debug, linked with a model that has Lua 5.4.
WITH_LUA54 = $(patsubst %,build/debug/%,$(filter-out %/model.o,$(1))) build/lua54/model54.o
build/lua54/model54.o: tests/model/model.c | deps
	@mkdir -p $(@D); echo '  CC   $@'
	$(Q)$(CC) -std=gnu11 $(OUR_FLAGS) -O2 -g $(LUA54_CFLAGS) $(CPPFLAGS) $(CFLAGS) -c -o $@ $<
build/lua54/test_%: build/debug/test_%.o $(call WITH_LUA54,$(SHARED))
	$(Q)$(CC) $(CFLAGS) $(call LINK,debug,$(LUA54_LIBS) -lm)
$(LINKED:%=build/lua54/%): build/debug/$(LIBRARY)
build/lua54/sim: $(call WITH_LUA54,$(SIM))
	$(Q)$(CC) $(CFLAGS) $(call LINK,debug,$(LUA54_LIBS) -lm)
# The suites of the C++ layer: build/cxx/SUITE-COMPILER-STANDARD-CONFIGURATION. In the default list
# each compiler meets each standard and each sanitizer. The compiler "own" is CC and CXX.
CXX_VARIANTS := gcc-11-asan gcc-17-tsan gcc-20-asan clang-11-tsan clang-17-asan clang-20-tsan
CXX_SUITES := $(CXX_VARIANTS:%=build/cxx/test_cxx-%)
PART = $(word $(1),$(subst -, ,$*))
AS_C = $(patsubst own,$(CC),$(call PART,1))
AS_CXX = $(patsubst own,$(CXX),$(subst gcc,g++,$(subst clang,clang++,$(call PART,1)))) \
    -std=c++$(call PART,2)
CXX_SUITE = $(Q)mkdir -p $(@D)/deps; echo '  CXX  $@'; $(AS_CXX) $(OUR_FLAGS) -Werror \
    -MF $(@D)/deps/$(@F).d $($(call PART,3)_FLAGS) -g1 $(HIREDIS_CFLAGS) -o $@ \
    $(filter %.cc %.o,$^) -lcmocka $(HIREDIS_LIBS) -lpthread
CXX_SUPPORT := $(patsubst %,build/debug/%,$(filter-out %/model.o,$(SHARED)))
build/cxx/%.o: tests/cxx/implementation.c | deps
	@mkdir -p $(@D); echo '  CC   $@'
	$(Q)$(AS_C) $(OUR_FLAGS) $($(call PART,2)_FLAGS) $(HIREDIS_CFLAGS) -c -o $@ $<
build/cxx/test_cxx_bare-%: tests/cxx/test_cxx_bare.cc $(CXX_SUPPORT)
	$(CXX_SUITE) -fno-exceptions -fno-rtti
.SECONDEXPANSION:
# clang 14 cannot compile an inline coroutine with -fsanitize=function.
build/cxx/test_cxx-%: tests/cxx/test_cxx.cc $(CXX_SUPPORT) \
    build/cxx/$$(call PART,1)-$$(call PART,3).o
	$(CXX_SUITE) $(if $(filter clang-20-asan,$*),-fno-sanitize=function)
-include $(foreach name,$(CONFIGURATIONS) lint lua54 cxx,$(wildcard \
    $(addprefix build/$(name)/,*.d */*.d */*/*.d */*/*/*.d)))

# --- suites ------------------------------------------------------------------------------------
# A suite is a command line for run.sh, in quotes if it has several words. Each list begins with the
# suites that take longest. Where a list is a function, its argument is the configuration.

# RUNNER=true builds the programs of a target and does not run them.
RUNNER := sh tools/run.sh
# $(call BUILT_FOR,suites): the programs that they name.
BUILT_FOR = $(filter-out %/,$(filter build/%,$(subst ',,$(1))))
# The fuzzers' seeds, and every input that once found a bug. The second argument is for options.
REPLAY = $(foreach target,$(TARGETS),'build/$(1)/replay_$(target) $(2) fuzz/corpus/$(target)')
# Scripts that test whole programs: the examples and the stress test; and the command, without the
# scripts in the second argument.
PROGRAMS = 'tests/examples/test_dinner.sh build/$(1)/dinner' \
    'tests/examples/test_examples.sh build/$(1)/' \
    $(patsubst %,'% build/$(1)/mutex',$(wildcard tests/stress/test_mutex*.sh))
CLI = $(patsubst %,'% build/$(1)/dlock',$(filter-out $(2),$(wildcard tests/cli/test_command*.sh)))
# These compile their own programs without a sanitizer, so `make asan` would only repeat them.
SELF_BUILT := tests/cli/test_command_layers.sh tests/cli/test_command_portable.sh
# The programs that scripts use without naming them. The second argument leaves out the examples.
UNNAMED = $(addprefix build/$(1)/,$(if $(2),,$(EXAMPLES)) sentinels nodes)
# Tests of random schedules; DLOCK_SEEDS sets their number.
SEEDED := $(filter-out test_model,$(call TESTS_WITH,DLOCK_SEEDS))

# make test. Two slow engine suites are left to test-rest.
CORE_TESTS := $(addprefix test_live_,process acquire tools end scripts) \
    $(filter-out test_engine_tls test_engine_patience,$(call TESTS_IN,engine unit))
CORE_SCRIPTS := $(addprefix tests/building/test_,languages.sh names.sh layers.sh)
CONTROLS = 'tests/stress/test_any_short.sh build/$(1)/any build/$(1)/any-dlock'
CORE := $(CORE_SCRIPTS) 'tests/stress/test_sim_short.sh build/debug/sim 60' $(call CONTROLS,debug) \
    $(CORE_TESTS:%=build/debug/%) $(call REPLAY,debug,--mutations 20)
# make test-rest
REST := $(filter-out $(CORE_SCRIPTS),$(wildcard tests/building/test_*.sh)) \
    'tests/stress/test_sim.sh build/release/sim' $(call PROGRAMS,debug) $(call CLI,debug) \
    'tests/stress/test_any.sh build/debug/any build/debug/any-dlock' \
    'tests/stress/test_any_usage.sh build/debug/any' tests/stress/test_summary.sh \
    'tests/stress/test_installed.sh build/debug/mutex build/debug/any' \
    'tests/stress/test_network.sh build/debug/network' \
    $(addprefix build/debug/,$(filter-out $(CORE_TESTS),$(TESTS))) \
    'tests/live/test_neighbours.sh build/debug/dlock build/debug/neighbour' \
    $(SEEDED:%=build/release/%) $(call REPLAY,debug) \
    build/cxx/test_cxx-own-20-debug build/cxx/test_cxx_bare-own-11-debug
# make test-all: both, without the short runs of what REST runs at full length.
ALL := $(REST) $(addprefix build/debug/,$(filter-out $(SEEDED),$(CORE_TESTS))) $(CORE_SCRIPTS) \
    $(call CONTROLS,debug)
# QUICK=1 sanitizes only the library and the command, and leaves the fuzzers' seeds to `make fuzz`.
SANITIZED := 'tests/stress/test_sim_short.sh build/asan/sim 60' \
    $(if $(QUICK),,$(call PROGRAMS,asan) $(call CONTROLS,asan)) $(call CLI,asan,$(SELF_BUILT)) \
    $(addprefix build/asan/,$(call TESTS_IN,$(if $(QUICK),,stress model) live engine unit)) \
    $(if $(QUICK),,$(call REPLAY,asan,--mutations 50))
# Tests in which a process has several threads.
THREADED := $(sort test_live_renew $(call TESTS_WITH,pthread_create))
# Those that show what another hiredis, or another server, does otherwise.
# QUICK=1 keeps only the suites that are about replies.
PARSING := $(if $(QUICK),test_wire test_transport test_engine_replies test_engine_bytes \
    test_engine_calls,$(call TESTS_IN,unit engine)) test_live_acquire test_live_queue
SERVED := test_live_acquire test_live_scripts test_live_server test_live_queue test_live_tools
# Those that also run on servers with DELEX and DELIFEQ.
NEWEST := test_live_scripts test_live_features
NEWEST += test_command_scriptless test_command_urls
# Those that run the scripts in Lua 5.4, with each form of scores. The simulator does, too.
PORTABLE := $(addprefix test_engine_,features order queue grant quorum_healing)
# The other Linux systems of `make matrix`. tests/ports/linux.sh also knows arm64 and i686.
PORTS := musl armhf s390x

# --- dependencies ------------------------------------------------------------------------------
# For each target: what it needs, and the Debian package for it, as tools/deps.sh reads them.

NEEDS_cc := $(firstword $(CC))=$(patsubst cc,gcc,$(notdir $(firstword $(CC)))) stdio.h=libc6-dev \
    hiredis/hiredis.h=libhiredis-dev
NEEDS_cxx := $(firstword $(CXX))=$(if $(findstring clang,$(CXX)),clang,g++)
NEEDS_command := $(NEEDS_cc) openssl/ssl.h=libssl-dev
NEEDS_loops := uv.h=libuv1-dev event2/event.h=libevent-dev
NEEDS_compilers := gcc=gcc g++=g++ clang=clang
NEEDS_linters := clang=clang clang-tidy=clang-tidy shellcheck=shellcheck \
    /usr/share/mingw-w64/include/windows.h=mingw-w64-x86-64-dev
NEEDS_shells := zsh=zsh fish=fish systemd-analyze=systemd
NEEDS_neighbours := redis.py=python3-redis node=nodejs npm=npm
# gcc brings its sanitizers along; clang does not.
NEEDS_clang_rt := clang=clang clang_rt=libclang-rt-dev
NEEDS_sanitizers := $(if $(findstring clang,$(CC)),$(NEEDS_clang_rt))

NEEDS_demo := $(NEEDS_cc) redis-server=redis-server
NEEDS_sim := $(NEEDS_cc) lua5.1/lua.h=liblua5.1-0-dev
NEEDS_fuzz-replay := $(NEEDS_sim) $(NEEDS_command) cmocka.h=libcmocka-dev
NEEDS_fuzz := $(NEEDS_fuzz-replay) $(NEEDS_clang_rt)
NEEDS_fuzz-coverage := $(NEEDS_fuzz) llvm-cov=llvm
NEEDS_lua54 := lua5.4/lua.h=liblua5.4-dev
NEEDS_suites := $(NEEDS_fuzz-replay) $(NEEDS_demo)
NEEDS_matrix := $(NEEDS_suites) $(NEEDS_loops) $(NEEDS_lua54) openssl=openssl xz=xz-utils \
    /usr/sbin/nutcracker=nutcracker /usr/sbin/haproxy=haproxy shellcheck=shellcheck \
    $(shell sh tests/ports/linux.sh --needs $(PORTS))
NEEDS_test := $(NEEDS_suites) $(NEEDS_cxx)
NEEDS_tsan := $(NEEDS_suites) $(NEEDS_sanitizers) openssl=openssl
NEEDS_status := promtool=prometheus tmux=tmux python3=python3
NEEDS_asan := $(NEEDS_tsan) $(NEEDS_cxx) $(NEEDS_loops) $(NEEDS_status) $(NEEDS_shells)
NEEDS_mutants := $(NEEDS_test) $(NEEDS_compilers) openssl=openssl musl-gcc=musl-tools \
    luac5.1=lua5.1 $(NEEDS_lua54)
NEEDS_test-cxx := $(NEEDS_suites) $(NEEDS_compilers) $(NEEDS_clang_rt)
NEEDS_mingw := x86_64-w64-mingw32-gcc-posix=gcc-mingw-w64-x86-64-posix \
    x86_64-w64-mingw32-g++-posix=g++-mingw-w64-x86-64-posix
NEEDS_test-windows := $(NEEDS_demo) $(NEEDS_command) $(NEEDS_mingw) wine=wine wineserver=wine64 \
    /usr/include/wine/wine/windows/windows.h=libwine-dev clang=clang openssl=openssl xz=xz-utils \
    cmake=cmake meson=meson pkg-config=pkg-config
NEEDS_dist := git=git
NEEDS_deb := $(NEEDS_command) dpkg-deb=dpkg
# The last two lines are for the samples in the docs.
NEEDS_test-all := $(NEEDS_mutants) $(NEEDS_loops) $(NEEDS_neighbours) $(NEEDS_dist) $(NEEDS_deb) \
    $(NEEDS_linters) $(NEEDS_status) $(NEEDS_shells) cmark-gfm=cmark-gfm \
    pkg-config=pkg-config cmake=cmake meson=meson $(NEEDS_clang_rt) ev.h=libev-dev sqlite3=sqlite3 \
    asio.hpp=libasio-dev glib-2.0/glib.h=libglib2.0-dev systemd/sd-event.h=libsystemd-dev
NEEDS_test-rest := $(NEEDS_test-all)
NEEDS_lint := $(NEEDS_fuzz-replay) $(NEEDS_loops) $(NEEDS_compilers) clang-format=clang-format \
    benchmark/benchmark.h=libbenchmark-dev $(NEEDS_linters) luacheck=lua-check
NEEDS_stress-any := $(NEEDS_demo)
NEEDS_stress-peers := $(NEEDS_demo) $(NEEDS_neighbours)
NEEDS_stress-power := $(NEEDS_command) $(NEEDS_demo)
NEEDS_stress-network := $(NEEDS_command) $(NEEDS_demo)
# With --url it starts no server.
NEEDS_stress := $(NEEDS_command) $(if $(filter --url%,$(STRESS_FLAGS)),,$(NEEDS_demo))
NEEDS_coverage := $(NEEDS_test) $(NEEDS_clang_rt) openssl=openssl llvm-cov=llvm
NEEDS_format := clang-format=clang-format patch=patch
NEEDS_bench := $(NEEDS_demo) $(NEEDS_command) $(NEEDS_cxx) openssl=openssl \
    benchmark/benchmark.h=libbenchmark-dev
NEEDS_bench-quick := $(NEEDS_demo) $(NEEDS_cxx) valgrind=valgrind
NEEDS_bench-peers := $(NEEDS_demo) $(NEEDS_cxx) $(NEEDS_neighbours) gnuplot=gnuplot-nox
DEPS_FOR := $(filter-out deps,$(COMMANDS))
NEEDS_deps := $(foreach target,$(DEPS_FOR),$(NEEDS_$(target)))
GOALS := $(patsubst lint/%,linters,$(patsubst build/fuzz/%,fuzz,$(MAKECMDGOALS)))
NEEDS := $(sort $(foreach goal,$(GOALS),$(NEEDS_$(goal))))

deps:  ## install the packages for all targets, or those in DEPS_FOR
	@sh tools/deps.sh install $(NEEDS)

# --- what people run ---------------------------------------------------------------------------

demo: build/release/dinner  ## show five processes competing for one lock
	@build/release/dinner

# No rule goes by the time of dlock.h, because `sudo make install` must not write it.
header:  ## generate dlock.h from src/
	@sh tools/header.sh

.PHONY: header-is-fresh
header-is-fresh:
	@sh tools/header.sh --check

test: header-is-fresh $(call BUILT_FOR,$(CORE))  ## run the core tests, in under two minutes
	@DLOCK_SEEDS=1000 $(RUNNER) build/debug/log $(CORE)

test-all lint: header-is-fresh
test-all: $(call BUILT_FOR,$(ALL)) $(call UNNAMED,debug)  ## run all tests
	@$(RUNNER) build/debug/log $(ALL)

test-rest: $(call BUILT_FOR,$(REST)) $(call UNNAMED,debug)  ## run what test-all adds to test
	@$(RUNNER) build/debug/log $(REST)

test-cxx: $(CXX_SUITES)  ## test the C++ layer with gcc and clang, and sanitizers (CXX_VARIANTS)
	@$(RUNNER) build/cxx/log $^

asan: $(call UNNAMED,asan,$(QUICK))
asan: $(call BUILT_FOR,$(SANITIZED))  ## run the tests under ASan and UBSan
	@ASAN_OPTIONS=detect_stack_use_after_return=1 UBSAN_OPTIONS=print_stacktrace=1 \
	    DLOCK_SEEDS=1000 $(RUNNER) build/asan/log $(SANITIZED)

tsan: $(THREADED:%=build/tsan/%)  ## run the tests that use threads under ThreadSanitizer
	@DLOCK_SEEDS=1000 $(RUNNER) build/tsan/log $^

matrix: $(addprefix build/debug/,$(SERVED) $(NEWEST)) $(addprefix build/lua54/,$(PORTABLE) sim)
matrix: build/debug/dlock $(PARSING:%=build/hiredis/%)  ## test other versions and systems
	@DLOCK_SEEDS=1000 PARSING='$(PARSING)' SERVED='$(SERVED)' NEWEST='$(NEWEST)' \
	    PORTABLE='$(PORTABLE)' PORTS='$(PORTS)' sh tools/matrix.sh run build/matrix

WINDOWS := $(patsubst %,build/windows/%.exe,layer live alone msvc worker)
build/windows/ready: build/matrix/ready tests/windows/build.sh
	@sh tests/windows/build.sh ready
$(WINDOWS): build/windows/ready dlock.h stress/any/workers/dlock.c \
    $(filter tests/windows/%,$(SOURCES))
	@echo '  CC   $@'; sh tests/windows/build.sh $(@F)
test-windows: $(addprefix build/debug/,dlock nodes sentinels any)
test-windows: $(WINDOWS)  ## cross-compile for Windows, and run live tests under Wine
	@$(RUNNER) build/windows/log tests/windows/wine.sh

# matrix.sh runs programs without arguments.
build/debug/test_command_scriptless build/debug/test_command_urls: \
    build/debug/%: tests/cli/%.sh build/debug/dlock
	@printf '#!/bin/sh\nexec sh %s %s\n' $^ >$@; chmod +x $@

build/matrix/ready: tools/matrix.sh | deps
	@sh tools/matrix.sh fetch build/matrix
$(TESTS:%=build/hiredis/%.o) $(SHARED:%=build/hiredis/%): | build/matrix/ready
$(EXAMPLES:%=build/hiredis/examples/%.o) build/hiredis/$(LIBRARY): | build/matrix/ready

fuzz: $(FUZZ_TARGETS:%=build/fuzz/%)  ## fuzz each of FUZZ_TARGETS for FUZZ_SECONDS (60)
	@sh fuzz/run.sh build/fuzz $(FUZZ_TARGETS)

fuzz-replay: $(TARGETS:%=build/debug/replay_%)  ## run the fuzzers' seeds as plain tests
	@$(RUNNER) build/debug/log $(call REPLAY,debug)

fuzz-coverage: $(TARGETS:%=build/coverage/replay_%)  ## show how much of each parser the seeds reach
	@sh fuzz/coverage.sh build/coverage $(TARGETS)

stress: build/release/mutex  ## test many processes under real faults (STRESS_FLAGS)
	@build/release/mutex $(STRESS_FLAGS)

# The library is in link.o, which each mutant replaces.
POWER := $(patsubst %,build/release/%,$(filter-out %/link.o,$(MUTEX)))
stress-power: $(POWER)  ## measure how often make stress catches a broken lock (POWER_FLAGS)
	@sh tools/power.sh $(POWER_FLAGS) $^

stress-network: build/release/network  ## test under network faults; needs root (STRESS_FLAGS)
	@build/release/network $(STRESS_FLAGS)

# The command goes through the environment, so that it can contain quotes and dollar signs.
stress-any: export ANY_LOCK := $(value LOCK)
stress-any: build/release/any  ## test any lock, in any language: LOCK='./my-worker' (STRESS_FLAGS)
	@build/release/any --lock "$$ANY_LOCK" $(STRESS_FLAGS)

stress-peers: build/release/any build/release/any-dlock  ## tabulate popular locks under faults
	@sh tools/npm.sh >&2
	@/usr/bin/python3 stress/any/peers.py $^ $(STRESS_FLAGS)

sim: build/release/sim  ## simulate clients, servers and faults (SIM_FLAGS)
	@build/release/sim $(SIM_FLAGS)

mutants: deps  ## check that the tests catch planted bugs (MUTANTS_FLAGS)
	@sh tools/mutants.sh $(MUTANTS_FLAGS)

COVERING := guard $(call TESTS_IN,unit engine live)
COVERED := $(patsubst %,build/coverage/%,$(COVERING) $(TARGETS:%=replay_%))
coverage: $(COVERED)  ## measure line and branch coverage of the header
	@rm -f build/coverage/*.profraw
	@LLVM_PROFILE_FILE='$(CURDIR)/build/coverage/%m%c.profraw' DLOCK_SEEDS=4000 \
	    $(RUNNER) build/coverage/log $(COVERING:%=build/coverage/%) \
	    $(call REPLAY,coverage); \
	tested=$$?; sh tools/coverage.sh build/coverage $(COVERED) && exit $$tested

build/release/bench/%.o: OUR_FLAGS += -DBENCH_BUILD='"$(release_FLAGS)"'
bench: $(BENCHES:%=build/release/%)  ## run the benchmarks (BENCH_FLAGS)
	@for program in $^; do echo "$$program"; $$program $(BENCH_FLAGS) || exit 1; done

bench-quick: build/release/bench/quick  ## check the cost of a lock against bench/limits.txt
	@build/release/bench/quick bench/limits.txt

bench-peers: $(PEERS:%=build/release/%)  ## compare dlock with other lock libraries
	@sh tools/npm.sh
	@NODE_PATH='$(CURDIR)/build/neighbours/node_modules' build/release/bench/peers/peers $(BENCH_FLAGS)

# --- lint --------------------------------------------------------------------------------------

GCC_WARNINGS := -Wall -Wextra -Wpedantic -Wconversion -Wsign-conversion -Wshadow -Werror
# Less: padding is no fault; C99 has declarations behind statements.
CLANG_WARNINGS := -Weverything -Werror -Wno-unknown-warning-option -Wno-padded \
    -Wno-declaration-after-statement
# Less: it is not C++98; it is C, too, so its casts and its NULL are C's; a header has no other file
# for the virtual table and the one object of the error category.
CLANGXX_WARNINGS := $(CLANG_WARNINGS) -Wno-c++98-compat -Wno-c++98-compat-pedantic \
    -Wno-old-style-cast -Wno-zero-as-null-pointer-constant -Wno-weak-vtables \
    -Wno-exit-time-destructors
LINT := $(foreach c,gcc clang,$(foreach std,c99 c11 c17,build/lint/$(c)-$(std).o)) \
    $(foreach c,g++ clang++,$(foreach std,c++11 c++17 c++20,build/lint/$(c)-$(std).o))
LINT += $(LINT:%.o=%-tls.o)
LINT += $(foreach c,g++ clang++,$(foreach std,c++11 c++20,build/lint/layer-$(c)-$(std).o))
OTHERS := $(filter-out fuzz/% tests/building/% tests/windows/%,$(SOURCES))
OWN := $(patsubst %.c,build/lint/%.o,$(filter %.c,$(OTHERS)))
OWN_SUITES := $(patsubst %.c,build/lint/%.o,$(wildcard tests/*/test_*.c))
OWNXX := $(patsubst %.cc,build/lint/%.o,$(filter %.cc,$(OTHERS)))
# Less: OpenSSL's macros make these casts and calls.
LINT_TLS := -DDLOCK_TLS -Wno-cast-qual -Wno-used-but-marked-unused
STRICT = $(if $(filter %-tls,$*),$(LINT_TLS)) -D_POSIX_C_SOURCE=200809L -std=$(*:%-tls=%) -I. \
    -MMD -MP -MF $(@:.o=.d) -MT $@ $(HIREDIS_CFLAGS) $<
# Some warnings of gcc come from its optimizer; those of clang do not. The optimizer is slow and is
# the same for every standard, so it runs once for each language, with and without TLS.
GCC_MODE = $(if $(filter c99 c17-tls c++11-tls c++20,$*),-c -o $@,-fsyntax-only)
# These checks are about the file's own code, so they leave out the bodies of the implementation.
WITHOUT_BODIES := $(filter-out $(OWN_SUITES),$(OWN)) $(OWNXX) \
    $(filter $(addprefix %/,$(LINKED:=.o)),$(OWN_SUITES))
$(WITHOUT_BODIES): OUR_FLAGS += -iquote $(DECLARED)
$(WITHOUT_BODIES): $(DECLARED)/dlock.h

$(LINT) $(OWN) $(OWNXX): Makefile | deps $(sort $(dir $(OWN) $(OWNXX)))
build/lint/%:
	@mkdir -p $@
$(filter-out $(OWN_SUITES),$(OWN)): build/lint/%.o: %.c
	$(Q)gcc -std=gnu11 $(OUR_FLAGS) -Werror -O1 $(HIREDIS_CFLAGS) $(EXAMPLE_CFLAGS) -c -o $@ $<
# To generate code for each suite would optimize the same header fifty times.
$(OWN_SUITES): build/lint/%.o: %.c
	$(Q)for compiler in gcc clang; do $$compiler -std=gnu11 $(OUR_FLAGS) -Werror -fsyntax-only \
	    $(HIREDIS_CFLAGS) -MF $(@:.o=.d) -MT $@ $< || exit 1; done; touch $@
$(OWNXX): build/lint/%.o: %.cc
	$(Q)g++ -std=gnu++17 $(OUR_FLAGS) -Werror -O1 $(HIREDIS_CFLAGS) -c -o $@ $<
build/lint/gcc-%.o: tests/building/compile/calls.c
	$(Q)gcc -O2 $(GCC_MODE) $(GCC_WARNINGS) -Wstrict-prototypes $(STRICT) && touch $@
build/lint/g++-%.o: tests/building/compile/calls.cc
	$(Q)g++ -O2 $(GCC_MODE) $(GCC_WARNINGS) $(STRICT) && touch $@
build/lint/clang-%.o: tests/building/compile/calls.c
	$(Q)clang -fsyntax-only $(CLANG_WARNINGS) $(STRICT) && touch $@
build/lint/clang++-%.o: tests/building/compile/calls.cc
	$(Q)clang++ -fsyntax-only $(CLANGXX_WARNINGS) $(STRICT) && touch $@
build/lint/layer-g++-%.o: tests/building/compile/layer.cc
	$(Q)g++ -O2 -c -o $@ $(GCC_WARNINGS) $(STRICT)
build/lint/layer-clang++-%.o: tests/building/compile/layer.cc
	$(Q)clang++ -c -o $@ $(CLANGXX_WARNINGS) $(STRICT)

# `make lint/FILE` checks one file. A header is checked alone, so it must include what it uses.
EXEMPT := $(shell grep -s '^[.a-z]' tools/lint-exempt.txt)
GONE = $(filter-out $(SOURCES) $(SCRIPTS),$(EXEMPT))
LINT_FILES := $(addprefix lint/,tools/lint-exempt.txt $(SOURCES) $(SCRIPTS))
# A header is C++ if its folder has only C++ sources.
IS_CXX = $(strip $(filter %.cc src/cxx/% tests/cxx/%.h %/as_msvc.h,$*) \
    $(if $(wildcard $(*D)/*.c),,$(wildcard $(*D)/*.cc)))
# The analyzer would spend most of its time on these files inside of the implementation.
LINT_SUITES := $(filter $(addprefix %/,$(LINKED:=.c)) lint/tests/engine/%.h lint/bench/%, \
    $(LINT_FILES))
$(LINT_SUITES): $(DECLARED)/dlock.h
# Files for Windows are checked with MinGW's headers, and this system's hiredis and OpenSSL.
FOR_WINDOWS := --target=x86_64-w64-mingw32 -fms-extensions -DDLOCK_TLS -nostdinc++ \
    -idirafter /usr/include $(addprefix -idirafter ,$(wildcard /usr/include/*-linux-gnu))
ALONE = -x $(if $(IS_CXX),c++,c) -std=gnu$(if $(IS_CXX),++17,11) \
    $(if $(filter $@,$(LINT_SUITES)),-iquote $(DECLARED)) \
    -I. -iquote src $(HIREDIS_CFLAGS) $(LUA_CFLAGS) \
    $(if $(filter src/tls/% src/base/files.h,$*),-DDLOCK_TLS) \
    $(if $(filter tests/%.h,$*),-D_GNU_SOURCE=) \
    $(if $(filter src/windows/% tests/windows/%.c tests/windows/strict.h,$*),$(FOR_WINDOWS)) \
    -Werror=implicit-function-declaration -Wno-pragma-once-outside-header
.PHONY: $(LINT_FILES)
$(SOURCES:%=lint/%): lint/%: | deps
	$(Q)$(if $(filter src/%,$*),clang -fsyntax-only $(ALONE) $*)
	$(Q)$(if $(filter $*,$(EXEMPT)),,sh tools/tidy.sh $* $(ALONE))
$(SCRIPTS:%=lint/%): lint/%: | deps
	$(Q)$(if $(filter $*,$(EXEMPT)),,shellcheck --external-sources $*)
lint/tools/lint-exempt.txt:
	@$(if $(GONE),echo 'tools/lint-exempt.txt lists files that do not exist: $(GONE)' >&2; exit 1)

.PHONY: is-formatted
is-formatted: | deps
	@sh tools/format.sh check $(SOURCES)

lint: is-formatted $(LINT_FILES)
lint: $(LINT) $(OWN) $(OWNXX)  ## check strict warnings and formatting, and run the linters
	@luacheck --quiet --formatter plain src/scripts || bad=1; \
	sh tools/mutants.sh --check || bad=1; \
	! LC_ALL=C.UTF-8 grep -nE '.{101}' $(SOURCES) $(SCRIPTS) Makefile || bad=1; \
	for file in $(SCRIPTS); do $$(sed -n "1s/^#!//p" $$file) -n $$file || bad=1; done; \
	if [ "$$bad" ]; then exit 1; fi; echo 'lint: clean'

format: deps  ## format the sources
	@sh tools/format.sh fix $(SOURCES)

# --- for other programs ------------------------------------------------------------------------

# Each file, and its place below PREFIX. The files for pkg-config are written in place, because one
# of them contains PREFIX.
INSTALLED := dlock.h=include/dlock.h LICENSE=share/doc/dlock/copyright \
    cmake/dlock-config.cmake=share/cmake/dlock/dlock-config.cmake \
    cmake/dlock-config-version.cmake=share/cmake/dlock/dlock-config-version.cmake
# Debian's zsh searches site-functions below /usr/local, but not below /usr.
IN_DEBIANS_USR := $(and $(filter /usr /usr/,$(PREFIX)),$(wildcard /etc/debian_version))
INSTALLED_COMMAND := cli/dlock.1=share/man/man1/dlock.1 \
    cli/dlock.bash=share/bash-completion/completions/dlock \
    cli/dlock.zsh=share/zsh/$(if $(IN_DEBIANS_USR),vendor-completions,site-functions)/_dlock \
    cli/dlock.fish=share/fish/vendor_completions.d/dlock.fish
# The workers come before the manual, so that uninstall finds the manual's directory empty.
INSTALLED_STRESS := $(foreach file,$(wildcard stress/any/workers/*), \
    $(file)=share/doc/dlock/workers/$(notdir $(file))) \
    $(foreach page,any-lock stress,docs/$(page).md=share/doc/dlock/$(page).md)
# Not every shell makes a home of the ~ in PREFIX=~/.local.
ROOT = root='$(DESTDIR)$(PREFIX)'; case $$root in '~/'*) root=$$HOME/$${root\#*/} ;; esac
# $(call COPY,files) copies them to their places below the root. On a Mac, install -D creates no
# directories.
COPY = for pair in $(1); do file=$$root/$${pair\#*=}; mkdir -p "$${file%/*}"; \
    install -m 644 "$${pair%=*}" "$$file"; done
# $(call GET,program,objects,sources) puts a program into the directory $work: the one in build/ if
# that is up to date. A new one is not built there, because after `sudo make install` build/ would
# belong to root.
GET = if [ "$$(find dlock.h $(3) -newer build/release/$(1) 2>&1)" ]; \
    then $(CC) -std=gnu11 -I. $(release_FLAGS) $(HIREDIS_CFLAGS) $(CPPFLAGS) $(CFLAGS) $(LDFLAGS) \
    -o "$$work/$(1)" $(2:.o=.c) $(HIREDIS_LIBS) $(TLS_LIBS) -lpthread $(LDLIBS); \
    else cp build/release/$(1) "$$work"; fi
STRESS_SOURCES := $(filter stress/% tests/servers/% tests/support/%,$(SOURCES))
# Sets $why, after a failure of the compiler that is logged in $work/log.
WHY_NOT_BUILT = missing=$$(sh tools/deps.sh missing $(NEEDS_command)); \
    why=$$(grep -m 1 -E 'error|cannot|undefined' "$$work/log" || head -n 1 "$$work/log"); \
    [ -z "$$missing" ] || why="it needs $$missing ($(if $(MAC),Homebrew,Debian)'s package names)"

install:  ## install the header and the command in DESTDIR/PREFIX
	@set -e; umask 022; $(ROOT); $(call COPY,$(INSTALLED)); \
	prefix='$(PREFIX)'; [ -n '$(DESTDIR)' ] || prefix=$$(cd "$$root" && pwd); \
	mkdir -p "$$root/share/pkgconfig"; \
	printf '%s\n' "prefix=$$prefix" 'Name: dlock' 'Version: $(VERSION)' \
	    'Description: a lock shared by many machines, on Redis' 'Requires: hiredis' \
	    'Cflags: -I"$${prefix}/include"' 'Libs: -lpthread' >"$$root/share/pkgconfig/dlock.pc"; \
	printf '%s\n' 'Name: dlock-tls' 'Version: $(VERSION)' 'Description: dlock with TLS' \
	    'Requires: dlock openssl' 'Cflags: -DDLOCK_TLS' >"$$root/share/pkgconfig/dlock-tls.pc"; \
	echo "installed in $$root: dlock $(VERSION)"
	@set -e; umask 022; $(ROOT); work=$$(mktemp -d); trap 'rm -rf "$$work"' EXIT; \
	if $(call GET,dlock,$(COMMAND),cli/*.[ch]) >"$$work/log" 2>&1; then \
	    mkdir -p "$$root/bin"; install -m 755 "$$work/dlock" "$$root/bin/dlock"; \
	    $(call COPY,$(INSTALLED_COMMAND)); \
	    echo "installed the command: $$root/bin/dlock"; \
	else \
	    $(WHY_NOT_BUILT); \
	    echo "the command dlock was not installed: $$why"; \
	fi

install-stress:  ## install dlock-stress and dlock-stress-any in DESTDIR/PREFIX
	@set -e; umask 022; $(ROOT); work=$$(mktemp -d); trap 'rm -rf "$$work"' EXIT; \
	if ! { $(call GET,mutex,$(MUTEX),$(STRESS_SOURCES)) && \
	    $(call GET,any,$(ANY),$(STRESS_SOURCES)) && \
	    $(CC) $(CLOCK_FLAGS) -o "$$work/clock" stress/any/preload/clock.c; } >"$$work/log" 2>&1; \
	then $(WHY_NOT_BUILT); echo "dlock-stress was not installed: $$why" >&2; exit 1; fi; \
	mkdir -p "$$root/bin" "$$root/lib/dlock"; \
	install -m 755 "$$work/mutex" "$$root/bin/dlock-stress"; \
	install -m 755 "$$work/any" "$$root/bin/dlock-stress-any"; \
	install -m 644 "$$work/clock" "$$root/lib/dlock/any-clock.so"; \
	$(call COPY,$(INSTALLED_STRESS)); chmod 755 "$$root"/share/doc/dlock/workers/*.sh; \
	echo "installed in $$root/bin: dlock-stress and dlock-stress-any"

uninstall:  ## remove what install and install-stress copied to DESTDIR/PREFIX
	@$(ROOT); \
	for pair in $(INSTALLED) $(INSTALLED_COMMAND) =bin/dlock =share/pkgconfig/dlock.pc \
	    =share/pkgconfig/dlock-tls.pc $(INSTALLED_STRESS) =bin/dlock-stress =bin/dlock-stress-any \
	    =lib/dlock/any-clock.so; do \
	    file=$$root/$${pair#*=}; rm -f "$$file" || exit 1; \
	    case $${pair#*=} in */dlock/*) rmdir "$${file%/*}" 2>/dev/null ;; esac; \
	done; true

dist: deps  ## pack the last commit as a tarball in build/
	@mkdir -p build; git archive --prefix=dlock-$(VERSION)/ -o build/dlock-$(VERSION).tar.gz HEAD
	@git diff --quiet HEAD || echo 'not in it: changes that are not committed' >&2
	@echo build/dlock-$(VERSION).tar.gz

# The -dev packages bring the libraries, too, of the release that the package was made on.
deb: deps build/release/dlock  ## build a Debian package in build/
	@rm -rf build/deb
	@$(MAKE) --no-print-directory install DESTDIR=build/deb PREFIX=/usr >/dev/null
	@set -e; umask 022; architecture=$$(dpkg --print-architecture); \
	mkdir build/deb/DEBIAN; \
	printf '%s\n' 'Package: dlock' 'Version: $(VERSION)' "Architecture: $$architecture" \
	    'Maintainer: the maintainers of dlock.h' 'Section: libdevel' 'Priority: optional' \
	    'Depends: libhiredis-dev, libssl-dev' 'Description: a lock shared by many machines, on Redis' \
	    >build/deb/DEBIAN/control; \
	package=build/dlock_$(VERSION)_$$architecture.deb; \
	dpkg-deb --root-owner-group --build build/deb $$package >/dev/null; echo $$package

clean:  ## remove everything that was built
	rm -rf build

endif # one goal
