# The programs for Windows, which build.sh compiles and wine.sh runs.

WINDOWS := $(patsubst %,build/windows/%.exe,layer live alone msvc worker)
build/windows/ready: build/matrix/ready tests/windows/build.sh
	@sh tests/windows/build.sh ready
$(WINDOWS): build/windows/ready dlock.h stress/any/workers/dlock.c \
    $(filter tests/windows/%,$(SOURCES))
	@echo '  CC   $@'; sh tests/windows/build.sh $(@F)

# Without its preloader, Wine exits at the start whenever Linux has put the heap at an address that
# Windows needs.
$(call TARGET,test-windows,$(WINDOWS) $(addprefix build/debug/,dlock nodes sentinels any) \
    x86_64-w64-mingw32-gcc-posix=gcc-mingw-w64-x86-64-posix \
    x86_64-w64-mingw32-g++-posix=g++-mingw-w64-x86-64-posix wine=wine wineserver=wine64 \
    /usr/include/wine/wine/windows/windows.h=libwine-dev $(NEEDS_our_clang) xz=xz-utils \
    /usr/lib/wine/wine64-preloader=wine64-preloader \
    python3=python3 $(NEEDS_certificates) $(NEEDS_build_systems))
test-windows:  ## cross-compile for Windows, and run live tests under Wine
	@exec $(RUNNER) build/windows/log tests/windows/wine.sh
