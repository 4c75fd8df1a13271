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

option(DLOCK_SHARED_HIREDIS "Keep a copy of hiredis out of libdlock" OFF)
set(archive "")
if(EXISTS "${DLOCK_HIREDIS_LIBRARY}" AND DLOCK_HIREDIS_INCLUDE_DIR AND NOT DLOCK_SHARED_HIREDIS)
    separate_arguments(flags UNIX_COMMAND
        "${CMAKE_C_COMPILER_ARG1} ${CMAKE_C_FLAGS} ${CMAKE_SHARED_LINKER_FLAGS}")
    execute_process(COMMAND sh "${PROJECT_SOURCE_DIR}/tools/hiredis/archive.sh"
        "${CMAKE_C_COMPILER}" ${flags} "${DLOCK_HIREDIS_LIBRARY}"
        OUTPUT_VARIABLE archive OUTPUT_STRIP_TRAILING_WHITESPACE)
endif()

# A project's static hiredis may not be position independent, so the system's comes before it.
set(project_type "")
if(TARGET hiredis::hiredis)
    get_target_property(project_type hiredis::hiredis TYPE)
endif()

if(archive)
    message(STATUS "libdlock contains its own hiredis")
    target_include_directories(libdlock PRIVATE "${DLOCK_HIREDIS_INCLUDE_DIR}")
    target_link_libraries(libdlock PRIVATE "${archive}")
    install(FILES tools/hiredis/copyright.hiredis DESTINATION share/doc/dlock)
elseif(project_type STREQUAL "SHARED_LIBRARY" OR NOT DLOCK_HIREDIS_INCLUDE_DIR
    OR NOT EXISTS "${DLOCK_HIREDIS_LIBRARY}")
    message(STATUS "libdlock uses the project's hiredis")
    target_link_libraries(libdlock PRIVATE dlock::dlock)
else()
    message(STATUS "libdlock uses the shared hiredis")
    target_include_directories(libdlock PRIVATE "${DLOCK_HIREDIS_INCLUDE_DIR}")
    target_link_libraries(libdlock PRIVATE "${DLOCK_HIREDIS_LIBRARY}")
endif()

find_package(Threads REQUIRED)
target_link_libraries(libdlock PUBLIC Threads::Threads)
find_package(OpenSSL 1.1.1 QUIET)
if(OPENSSL_FOUND)
    target_compile_definitions(libdlock PRIVATE DLOCK_TLS)
    target_include_directories(libdlock PRIVATE "${OPENSSL_INCLUDE_DIR}")
    target_link_libraries(libdlock PRIVATE ${OPENSSL_LIBRARIES})
else()
    message(STATUS "libdlock is built without TLS, which needs OpenSSL")
endif()

# A project that contains dlock installs the library too, because its programs load it.
include(GNUInstallDirs)
install(TARGETS libdlock LIBRARY DESTINATION "${CMAKE_INSTALL_LIBDIR}")
