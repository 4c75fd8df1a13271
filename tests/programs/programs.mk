# The test of whole programs: build/programs/asan and tsan. They need clang: see sanitizers.h.
# With HEADER=FILE they are built from that dlock.h, in build/programs/other.

SANITIZER ?= asan
PROGRAMS_TEST := build/programs/$(if $(HEADER),other/)$(SANITIZER)
PROGRAMS_asan = $(asan_FLAGS) -g1
PROGRAMS_tsan = $(tsan_FLAGS) -g1
PROGRAMS_LINK = $(Q)mkdir -p $(@D); echo '  CXX  $@'; $(CLANGXX) -std=c++23 $(1) $(OUR_FLAGS) \
    $(PROGRAMS_$(@F)) $(HIREDIS_CFLAGS) -o $@ $(filter %.cc %.o,$^) $(HIREDIS_LIBS) -lpthread \
    -Wl,--wrap=_ZN11__sanitizer23IsAccessibleMemoryRangeEmm -Wl,--wrap=getaddrinfo

# `make check` builds these two copies of the library anyway.
build/programs/asan: build/check-asan/$(LINKED_LIBRARY)
build/programs/tsan: build/cxx/clang-tsan.o
build/programs/asan build/programs/tsan: tests/programs/programs.cc | deps $(LUA_HEADER)
	$(call PROGRAMS_LINK)

OTHER_PROGRAMS := build/programs/other/asan build/programs/other/tsan
$(OTHER_PROGRAMS): %: tests/programs/programs.cc %-library.o
	$(call PROGRAMS_LINK,-iquote $(@D))
$(OTHER_PROGRAMS:=-library.o): build/programs/other/%-library.o: build/programs/other/dlock.h
	$(Q)$(CLANG) -x c -DDLOCK_IMPLEMENTATION $(PROGRAMS_$*) $(HIREDIS_CFLAGS) -c -o $@ $<
# The file may be older than the last one that was tested, so its time says nothing.
build/programs/other/dlock.h: deps
	@mkdir -p $(@D); cmp -s '$(HEADER)' $@ || cp '$(HEADER)' $@

NEEDS_programs := $(NEEDS_clang_rt) $(NEEDS_redis) g++=g++
$(call TARGET,test-programs,$(PROGRAMS_TEST) $(NEEDS_programs))
test-programs:  ## test random whole programs (PROGRAMS_FLAGS, SANITIZER, HEADER)
	@exec $(PROGRAMS_TEST) $(PROGRAMS_FLAGS)
