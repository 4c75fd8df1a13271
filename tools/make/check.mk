# `make check`: everything beyond `make test`, in one queue.
# docs/contributing/testing.md says what it leaves out. It shortens these targets:
#
# - The random suites get 500 seeds, under ASan. One test drops 500 handles instead of a
#   million. Only clang compiles most variants of the header.
# - The model of a server is compared with a real one in 1,000 sequences.
# - `lint` runs clang-tidy and shellcheck on the files that differ from the commit LINTED. It
#   leaves gcc's optimizer to the release programs where it can.
# - The simulator runs 400 plain lives, 120 with TLS, 100 with one address, 100 with five servers,
#   40 with a hot key, 200 with one fault, and 300 of each other kind. A third of those with
#   restarts have TLS.
# - The test of the shared library's interface compares it, and plants no change.
# - `test-programs` runs 60 programs per sanitizer, and `test-cxx` two of its six variants.
# - `test-releases` builds the first release, and the newest before the current version.
# - Each fuzzer tries at most 2,000 inputs, with a fixed seed. They include all its seeds.
# - `stress-power` plants one bug. test_mutex_situations.sh runs the unchanged library.
# - `mutants` runs with QUICK=1, and with --since for the last 30 commits.
#
# make first builds all programs, which keeps every processor busy. Then the suites with real
# servers mostly wait, and the suites that compute use the processors meanwhile. tools/run.sh
# explains the options. In each of the two lists, what takes longest comes first.

# Scripts that compile use clang, which is faster than gcc.
WITH_CLANG := CC=$(OUR_CLANG) CXX=$(OUR_CLANGXX)
CHECK_REST := rest QUICK=1 DLOCK_SEEDS=1000 $(WITH_CLANG)
CHECK_ASAN := asan $(SANITIZER_OPTIONS) DLOCK_SEEDS=500
CHECK_MATRIX := matrix QUICK=1 DLOCK_SEEDS=1000 $(WITH_CLANG) TEST_JOBS=2
CHECK_PORTS := armhf
# Debian 13's servers lie between those that are tested, and macOS has the code of FreeBSD. The
# others are about installing.
ONLY_IN_MATRIX := redis valkey freebsd two_hiredis python
MATRIX_PARTS = $(foreach part,$(filter-out $(ONLY_IN_MATRIX),$(1)), \
    '$(part): tools/matrix.sh run build/matrix $(part)')

# The random suites run under ASan below, and the C++ layer's under both sanitizers.
ONLY_IN_REST := $(SEEDED:%=build/release/%) build/cxx/test_cxx-own-20-debug

CHECK_WAITING := \
    --waiting windows tests/windows/wine.sh \
    --waiting '$(CHECK_MATRIX)' $(call MATRIX_PARTS,$(CHECK_PORTS) $(MATRIX_WAITING)) \
    --waiting '$(CHECK_REST)' $(filter-out $(ONLY_IN_REST),$(REST_WAITING)) \
    --waiting 'stress CC=$(OUR_CLANG)' 'power: tools/power.sh --check --only owner-not-compared' \
    --waiting cxx build/cxx/test_cxx-gcc-11-asan build/cxx/test_cxx-clang-20-tsan \
    --waiting programs 'asan: build/programs/asan --seeds 60' \
    'tsan: build/programs/tsan --seed 61 --seeds 60' \
    --waiting 'tsan DLOCK_SEEDS=1000' $(THREADED:%=build/tsan/%) \
    --waiting '$(CHECK_ASAN)' $(addprefix build/check-asan/,$(call TESTS_IN,live unit)) \
    $(call CLI,check-asan,$(SELF_BUILT))

# A fixed seed keeps the fuzzers from failing a change for a bug that it did not make. Comparisons
# would feed them addresses, which vary.
CHECK_FUZZ_FLAGS := -seed=1 -runs=2000 -use_cmp=0 -reload=0
# Mutants that need their own build run while their file has changed lately, if git can tell.
LATELY := $(if $(filter check,$(MAKECMDGOALS)),$(shell git rev-parse -q --verify \
    HEAD~30 2>/dev/null))
CHECK_MUTANTS := --quick $(LATELY:%=--since=%) $(MUTANTS_FLAGS)
SIM_KINDS := --quorum=3 --cluster --shared --sentinels --names

# The queue ends with the engine's suites, and a processor would idle beside a slow one.
SLOW_ENGINE := $(filter test_engine_%,$(LONG_TESTS)) \
    $(addprefix test_engine_,tls told random renew)

# CI's linters have passed on this commit. Name a later such commit when they take too long.
LINTED := f01c5adf

# For the release programs here, gcc -O2 already compiles the header without TLS, with fatal
# warnings: as C (sim), and as C++ (bench/quick).
CHECK_LINT := $(MAKE) --no-print-directory lint LINT_OPTIMIZED=c99-tls SINCE=$(LINTED)

CHECK_COMPUTING := \
    --computing 'lint MAKEFLAGS=' 'lint: $(CHECK_LINT)' \
    --computing mutants 'quick: tools/mutants.sh $(CHECK_MUTANTS)' \
    --computing sim 'judge: build/release/sim --check-judge' \
    $(foreach kind,$(SIM_KINDS),'$(kind:--%=%): build/release/sim --seeds 300 $(kind)') \
    'quorum=5: build/release/sim --seeds 100 --quorum=5' \
    'tls: build/release/sim --seeds 100 --tls' \
    'stalls: build/release/sim --seeds 20 --tls --plain --faults stall' \
    'one-address: build/release/sim --seeds 100 --one-address' \
    'hot: build/release/sim --seeds 40 --hot' \
    'one-fault: build/release/sim --seeds 200 --one-fault' \
    'restarts: build/release/sim --seeds 200 --restarts --put-backs 1' \
    'tls-restarts: build/release/sim --seeds 100 --restarts --tls --put-backs 1' \
    'plain: build/release/sim --seeds 400 --plain' \
    --computing '$(CHECK_REST)' $(filter-out $(ONLY_IN_REST),$(REST_COMPUTING)) \
    --computing '$(CHECK_MATRIX)' $(call MATRIX_PARTS,$(MATRIX_COMPUTING)) \
    --computing bench 'quick: $(BENCH_QUICK)' \
    --computing 'fuzz FUZZ_SECONDS=10' \
    $(foreach target,$(TARGETS),'$(target): fuzz/run.sh build/check-fuzz $(target)') \
    --computing '$(CHECK_ASAN)' 'tests/stress/test_sim_short.sh build/check-asan/sim 24' \
    $(addprefix build/check-asan/,$(SLOW_ENGINE) \
    $(filter-out $(SLOW_ENGINE),$(call TESTS_IN,engine)))

CHECK_QUEUE := $(CHECK_WAITING) $(CHECK_COMPUTING)

# The first of them fetches packages, so it starts while the compilers have other work.
$(call TARGET,check,build/matrix/ready build/release/any-clock.so \
    $(filter-out build/matrix build/check-fuzz,$(call BUILT_FOR,$(CHECK_QUEUE))) \
    $(call UNNAMED,debug) $(call UNNAMED,check-asan,no examples) $(TARGETS:%=build/check-fuzz/%) \
    $(call MATRIX_USES,$(QUICK_PARSING),$(QUICK_NEWEST),$(CHECK_PORTS)) $(NEEDS_rest) \
    $(GOAL_test-windows) $(GOAL_mutants) $(GOAL_lint) ld.lld$(CLANG_SUFFIX)=lld$(CLANG_SUFFIX))
CHECK_BEGAN := $(shell date +%s)
check: export POWER_OBJECTS = $(call WITHOUT_LIBRARY,debug,mutex)
check: FATAL := -Werror
# Full debug information is slow to make, and a report needs only line numbers.
$(foreach name,debug release asan tsan hiredis,$(eval check: $(name)_FLAGS += -g1))
# Each example contains the implementation, which takes gcc three times as long. `lint` shows what
# gcc has to say about them.
ifneq ($(filter check,$(MAKECMDGOALS)),)
build/debug/examples/%.o: override CC := $(OUR_CLANG)
build/debug/examples/%.o: override CXX := $(OUR_CLANGXX)
endif
check: header-is-fresh  ## run everything that CI runs after make test, and show the times
	@rm -rf build/check-fuzz/corpus
	@exec env FUZZ_FLAGS='$(CHECK_FUZZ_FLAGS)' \
	    $(call MATRIX_LISTS,$(QUICK_PARSING),$(QUICK_NEWEST),$(QUICK_OLDEST)) \
	    $(RUNNER) build/check --before "build $(CHECK_BEGAN) $$PPID" $(CHECK_QUEUE)
