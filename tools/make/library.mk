# Builds the shared library. install.mk installs and packs it.

SONAME_NUMBER := $(shell sed -n 's/^.define DLOCKI_SONAME_NUMBER //p' dlock.h)
# Programs load SONAME, and -ldlock finds LINKER_NAME. With -Bsymbolic-functions, the library calls
# its own functions even if the program has another copy of dlock. A Mac does that by default.
# The last flag hides the symbols of a static hiredis or OpenSSL.
ifeq ($(MAC),)
SONAME := libdlock.so.$(SONAME_NUMBER)
LINKER_NAME := libdlock.so
AS_LIBRARY := -Wl,-soname,$(SONAME) -Wl,-Bsymbolic-functions,--exclude-libs,ALL
else
SONAME := libdlock.$(SONAME_NUMBER).dylib
LINKER_NAME := libdlock.dylib
AS_LIBRARY := -Wl,-install_name,@rpath/$(SONAME) '-Wl,-exported_symbol,_dlock*'
endif

# Sets $archive to a static hiredis, or to nothing. A HIREDIS_LIBS of the user's is used as it is.
FIND_ARCHIVE = archive=$(if $(filter file,$(origin HIREDIS_LIBS)),$$(sh tools/hiredis/archive.sh \
    $(CC) $(CFLAGS) $(LDFLAGS) $(HIREDIS_LIBS)))
# $(call CONTAINS_HIREDIS,file) is a condition, and $(call WHICH_HIREDIS,file) prints it.
CONTAINS_HIREDIS = ! nm $(if $(MAC),,-D) -u $(1) 2>/dev/null | grep -q redisReader
WHICH_HIREDIS = if $(CONTAINS_HIREDIS); then echo 'it contains its own hiredis'; \
    else echo 'it uses the shared hiredis'; fi

# $(call BUILD_LIBRARY,file,sources) sets $with to whether the file has TLS. It needs no list of
# exports, because every function that the public part of the header does not declare is static.
BUILD_LIBRARY = tls='-DDLOCK_TLS $(TLS_LIBS)'; with='with TLS'; \
    missing=$$(sh tools/packages/deps.sh missing $(USES_openssl)); \
    [ -z "$$missing" ] || { tls=; with="without TLS, which needs $$missing"; }; \
    $(FIND_ARCHIVE); \
    $(CC) -std=gnu11 $(release_FLAGS) -shared -fPIC $(AS_LIBRARY) -DDLOCK_IMPLEMENTATION \
    $(HIREDIS_CFLAGS) $(CPPFLAGS) $(CFLAGS) $(LDFLAGS) -o $(1) -x c $(2) \
    -x none $$tls $(patsubst -lhiredis,"$${archive:--lhiredis}",$(HIREDIS_LIBS)) \
    -lpthread $(LDLIBS)

# The variables that change the library, and those of them that the user has set.
SETTINGS := CC CPPFLAGS CFLAGS LDFLAGS LDLIBS HIREDIS_CFLAGS HIREDIS_LIBS TLS_LIBS \
    DLOCK_SHARED_HIREDIS
GIVEN := $(foreach name,$(SETTINGS),$(if $(filter command environment,$(origin $(name))),$(name)))
# $(call AS_WORDS,variables): NAME=VALUE for each, quoted for the shell.
AS_WORDS = $(foreach name,$(1),'$(name)=$(subst ','\'',$(strip $($(name))))')
# A HIREDIS_LIBS of the user's can mean another library than the same value as a default.
RECORDED := $(filter-out HIREDIS_LIBS,$(SETTINGS)) $(filter HIREDIS_LIBS,$(GIVEN))

# The library is built each time, because OpenSSL may have been installed since the last.
# build/libdlock.so is the file and not the link, because users of bindings copy it alone.
$(call TARGET,library,$(NEEDS_cc))
library: deps  ## build the shared library, build/libdlock.so
	$(Q)set -e; mkdir -p build; $(call BUILD_LIBRARY,build/libdlock.so,dlock.h); \
	printf '%s\n' $(call AS_WORDS,$(RECORDED)) >build/libdlock.settings; \
	ln -sf libdlock.so build/$(SONAME); echo "build/libdlock.so, $$with"; \
	$(call WHICH_HIREDIS,build/libdlock.so)

# For tools/abi.sh. It is built from src/, because libabigail knows a public type by its file.
build/abi/libdlock.so: $(filter src/% tools/abi/%,$(SOURCES)) $(LUA_HEADER) tools/make/library.mk
	$(Q)set -e; mkdir -p $(@D); \
	$(call BUILD_LIBRARY,$@,src/dlock.h tools/abi/constants.c) -iquote src -iquote .

NEEDS_abi := gcc=gcc abidiff=abigail-tools
$(call TARGET,abi,$(NEEDS_cc) $(NEEDS_abi) openssl)
abi: deps  ## record additions to the shared library's interface
	@sh tools/abi.sh record
