# The targets dlock::dlock, dlock::tls and dlock::libdlock, for add_subdirectory and FetchContent,
# and an install for find_package. The tests are the Makefile's.
cmake_minimum_required(VERSION 4.4)

file(STRINGS dlock.h first_line LIMIT_COUNT 1)
string(REGEX MATCH "[0-9]+\\.[0-9]+\\.[0-9]+" version "${first_line}")
project(dlock VERSION ${version} LANGUAGES C)

set(dlock_include_dir "${CMAKE_CURRENT_SOURCE_DIR}")
include(cmake/dlock-config.cmake)
if(NOT TARGET dlock::dlock)
    message(FATAL_ERROR "${dlock_NOT_FOUND_MESSAGE}")
endif()

option(DLOCK_BUILD_LIBRARY "Build and install the shared library libdlock" OFF)
if(DLOCK_BUILD_LIBRARY)
    include(cmake/library.cmake)
endif()

if(CMAKE_SOURCE_DIR STREQUAL PROJECT_SOURCE_DIR)
    install(FILES dlock.h DESTINATION include)
    install(FILES cmake/dlock-config.cmake cmake/dlock-config-version.cmake
        DESTINATION share/cmake/dlock)
endif()
