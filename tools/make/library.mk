# Builds the shared library. install.mk installs and packs it.

SONAME_NUMBER := $(shell sed -n 's/^.define DLOCKI_SONAME_NUMBER //p' dlock.h)
# Programs load SONAME, and -ldlock finds LINKER_NAME. With -Bsymbolic-functions, the library calls
# its own functions even if the program has another copy of dlock. A Mac does that by default.
ifeq ($(MAC),)
SONAME := libdlock.so.$(SONAME_NUMBER)
LINKER_NAME := libdlock.so
AS_LIBRARY := -Wl,-soname,$(SONAME) -Wl,-Bsymbolic-functions
else
SONAME := libdlock.$(SONAME_NUMBER).dylib
LINKER_NAME := libdlock.dylib
AS_LIBRARY := -Wl,-install_name,@rpath/$(SONAME)
endif

# $(call BUILD_LIBRARY,file) sets $with to whether the file has TLS. It needs no list of exports,
# because every function that the public part of the header does not declare is static.
BUILD_LIBRARY = tls='-DDLOCK_TLS $(TLS_LIBS)'; with='with TLS'; \
    missing=$$(sh tools/deps.sh missing $(USES_openssl)); \
    [ -z "$$missing" ] || { tls=; with="without TLS, which needs $$missing"; }; \
    $(CC) -std=gnu11 $(release_FLAGS) -shared -fPIC $(AS_LIBRARY) -DDLOCK_IMPLEMENTATION \
    $(HIREDIS_CFLAGS) $(CPPFLAGS) $(CFLAGS) $(LDFLAGS) -o $(1) -x c dlock.h \
    -x none $$tls $(HIREDIS_LIBS) -lpthread $(LDLIBS)

# The library is built each time, because OpenSSL may have been installed since the last.
# build/libdlock.so is the file and not the link, because users of bindings copy it alone.
$(call TARGET,library,$(NEEDS_cc))
library: deps  ## build the shared library, build/libdlock.so
	$(Q)set -e; mkdir -p build; $(call BUILD_LIBRARY,build/libdlock.so); \
	ln -sf libdlock.so build/$(SONAME); echo "build/libdlock.so, $$with"

# The library that tools/abi.sh describes.
build/abi/libdlock.so: dlock.h tools/abi/constants.c tools/make/library.mk
	$(Q)set -e; mkdir -p $(@D); $(call BUILD_LIBRARY,$@) -I. tools/abi/constants.c

NEEDS_abi := gcc=gcc abidiff=abigail-tools
$(call TARGET,abi,$(NEEDS_cc) $(NEEDS_abi) openssl)
abi: deps  ## record additions to the shared library's interface
	@sh tools/abi.sh record
