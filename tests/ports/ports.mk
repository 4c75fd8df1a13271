# `make matrix`: other versions of hiredis and of the servers, other servers, and other systems.

# Suites that show what another hiredis, or another server, does otherwise.
# QUICK=1 keeps only the suites that are about replies.
QUICK_PARSING := test_live_acquire test_live_queue test_wire test_transport test_engine_replies \
    test_engine_bytes test_engine_calls
PARSING := $(QUICK_PARSING) \
    $(if $(QUICK),,$(filter-out $(QUICK_PARSING),$(call TESTS_IN,unit engine)))
SERVED := test_live_acquire test_live_scripts test_live_server test_live_queue test_live_tools
# Those that run on the newest servers, which have DELEX and DELIFEQ. QUICK=1 keeps a few.
QUICK_NEWEST := test_live_scripts test_live_features test_live_server test_live_listing \
    test_command_scriptless test_command_urls
NEWEST := $(QUICK_NEWEST) $(if $(QUICK),,$(filter-out $(QUICK_NEWEST),$(call TESTS_IN,live)))
# Those that run on Redis 6.2. They are among those of the newest servers, which builds them.
QUICK_OLDEST := test_live_features
OLDEST := $(if $(QUICK),$(QUICK_OLDEST),$(call TESTS_IN,live))
# Those that run the scripts in Lua 5.4, with each form of scores. The simulator does, too.
PORTABLE := $(addprefix test_engine_,features order queue grant hints quorum_healing)
# The other Linux systems of `make matrix`. tests/ports/linux.sh also knows arm64 and i686.
PORTS := musl glibc2.17 armhf s390x

# The debug suites and the release simulator, linked with a model that has Lua 5.4.
LUA54_CFLAGS = $(call PKG_CONFIG_OR,--cflags lua5.4,-I/usr/include/lua5.4)
LUA54_LIBS = $(call PKG_CONFIG_OR,--libs lua5.4,-llua5.4)
$(call LIBRARY,lua54,lua5.4/lua.h=liblua5.4-dev,$$(LUA54_CFLAGS),$$(LUA54_LIBS) -lm)
build/lua54/model54.o: tests/harness/model/model.c | deps
	@mkdir -p $(@D); echo '  CC   $@'
	$(Q)$(CC) -std=gnu23 $(OUR_FLAGS) -O2 -g $(FLAGS_lua54) $(CPPFLAGS) $(CFLAGS) -c -o $@ $<
WITHOUT_MODEL = $(filter-out build/$(1)/tests/harness/model/model.o,$(call OBJECTS,$(1),$(2)))
.SECONDEXPANSION:
$(addprefix build/lua54/,$(TESTS) sim): LIBS_lua = $(LIBS_lua54)
$(addprefix build/lua54/,$(TESTS) sim): build/lua54/%: build/lua54/model54.o \
    $$(call WITHOUT_MODEL,$$(if $$(filter sim,$$*),release,debug),$$*)
	$(Q)$(call LINK,debug,$*)
$(LINKED:%=build/lua54/%): build/debug/$(LINKED_LIBRARY)
$(LINKED_ENGINE:%=build/lua54/%): $(WORLDS:%=build/debug/%)
$(LINKED_TLS:%=build/lua54/%): build/debug/$(TLS_LIBRARY)

# matrix.sh runs programs without arguments.
build/debug/test_command_scriptless build/debug/test_command_urls: \
    build/debug/%: tests/cli/connection/%.sh build/debug/dlock
	@printf '#!/bin/sh\nexec sh %s %s\n' $^ >$@; chmod +x $@

build/matrix/ready: tools/matrix.sh | deps
	@sh tools/matrix.sh fetch build/matrix
$(patsubst %.c,build/hiredis/%.o,$(filter %.c,$(SOURCES))): | build/matrix/ready

# The parts of matrix.sh besides PORTS: those that mostly wait for servers, and those that compute.
MATRIX_WAITING := kqueue redis valkey hiredis newest-redis newest-valkey kvrocks twemproxy haproxy \
    alternatives oldest-redis
MATRIX_COMPUTING := lua54 two_hiredis macos freebsd openssl python
# $(call MATRIX_LISTS,suites for the other hiredis,suites for the newest servers,for the oldest) and
# $(call MATRIX_USES,suites for the other hiredis,suites for the newest servers,systems)
MATRIX_LISTS = PARSING='$(1)' SERVED='$(SERVED)' NEWEST='$(2)' OLDEST='$(3)' PORTABLE='$(PORTABLE)'
MATRIX_USES = $(addprefix build/debug/,$(SERVED) $(2) dlock) $(1:%=build/hiredis/%) \
    $(addprefix build/lua54/,$(PORTABLE) sim) lua54 libuv libevent $(NEEDS_certificates) \
    $(NEEDS_build_systems) $(NEEDS_python) \
    git=git xz=xz-utils /usr/sbin/nutcracker=nutcracker /usr/sbin/haproxy=haproxy \
    $(shell sh tests/ports/linux.sh --needs $(3))

$(call TARGET,matrix,$(call MATRIX_USES,$(PARSING),$(NEWEST),$(PORTS)))
matrix:  ## test other versions and systems (PORTS)
	@$(EXEC_AS_GROUP) env $(FEW_SEEDS) $(call MATRIX_LISTS,$(PARSING),$(NEWEST),$(OLDEST)) \
	    sh tools/matrix.sh run build/matrix $(MATRIX_WAITING) $(PORTS) $(MATRIX_COMPUTING)
