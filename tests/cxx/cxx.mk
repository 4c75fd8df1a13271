# The suites of the C++ layer: build/cxx/SUITE-COMPILER-STANDARD-CONFIGURATION. In the default list
# each compiler meets each standard and each sanitizer. The compiler "own" is CC and CXX.
CXX_VARIANTS := gcc-11-asan gcc-17-tsan gcc-20-asan clang-11-tsan clang-17-asan clang-20-tsan
CXX_SUITES := $(CXX_VARIANTS:%=build/cxx/test_cxx-%)
PIECE = $(word $(1),$(subst -, ,$*))
AS_C = $(patsubst own,$(CC),$(subst clang,$(CLANG),$(call PIECE,1)))
AS_CXX = $(patsubst own,$(CXX),$(subst clang,$(CLANGXX),$(subst gcc,g++,$(call PIECE,1)))) \
    -std=c++$(call PIECE,2)
CXX_SUITE = $(Q)mkdir -p $(@D)/deps; echo '  CXX  $@'; $(AS_CXX) $(OUR_FLAGS) -Werror \
    -MF $(@D)/deps/$(@F).d $($(call PIECE,3)_FLAGS) -g1 $(HIREDIS_CFLAGS) -o $@ \
    $(filter %.cc %.o,$^) $(call LIBS_OF,debug,support)
build/cxx/%.o: tests/cxx/implementation.c | deps $(LUA_HEADER)
	@mkdir -p $(@D); echo '  CC   $@'
	$(Q)$(AS_C) $(OUR_FLAGS) $($(call PIECE,2)_FLAGS) $(HIREDIS_CFLAGS) -c -o $@ $<
.SECONDEXPANSION:
build/cxx/test_cxx_bare-%: tests/cxx/test_cxx_bare.cc $$(call OBJECTS,debug,support)
	$(CXX_SUITE) -fno-exceptions -fno-rtti
build/cxx/test_cxx-%: tests/cxx/test_cxx.cc $$(call OBJECTS,debug,support) \
    build/cxx/$$(call PIECE,1)-$$(call PIECE,3).o
	$(CXX_SUITE)

$(call TARGET,test-cxx,$(CXX_SUITES) support gcc=gcc g++=g++ $(NEEDS_clang_rt) $(NEEDS_redis))
test-cxx:  ## test the C++ layer with gcc and clang, and sanitizers (CXX_VARIANTS)
	@exec $(RUNNER) build/cxx/log $^
