# Builds the shared library as dlock::libdlock. tools/make/library.mk explains the linker's flags.

if(WIN32)
    message(FATAL_ERROR "dlock has no shared library for Windows. Link dlock::dlock instead.")
endif()

file(STRINGS dlock.h soname_line REGEX "^#define DLOCKI_SONAME_NUMBER ")
string(REGEX MATCH "[0-9]+" soname_number "${soname_line}")

set(source "${CMAKE_CURRENT_BINARY_DIR}/libdlock.c")
file(GENERATE OUTPUT "${source}" CONTENT "#include \"dlock.h\"\n")
add_library(libdlock SHARED "${source}")
add_library(dlock::libdlock ALIAS libdlock)
set_target_properties(libdlock PROPERTIES
    OUTPUT_NAME dlock SOVERSION ${soname_number} C_VISIBILITY_PRESET default)
target_compile_definitions(libdlock PRIVATE DLOCK_IMPLEMENTATION)
target_include_directories(libdlock PUBLIC "${dlock_include_dir}")
if(NOT APPLE)
    target_link_options(libdlock PRIVATE LINKER:-Bsymbolic-functions,--exclude-libs,ALL)
endif()

find_package(Threads REQUIRED)
target_link_libraries(libdlock PRIVATE dlock::dlock PUBLIC Threads::Threads)
if(TARGET dlock::tls)
    target_link_libraries(libdlock PRIVATE dlock::tls)
else()
    message(STATUS "libdlock is built without TLS, which needs OpenSSL")
endif()

# A project that contains dlock installs the library too, because its programs load it.
include(GNUInstallDirs)
install(TARGETS libdlock LIBRARY DESTINATION "${CMAKE_INSTALL_LIBDIR}")
