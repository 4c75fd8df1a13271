# Makes the target dlock::dlock: the header's folder, hiredis and system libraries; and
# dlock::tls, which adds OpenSSL and DLOCK_TLS if OpenSSL is found. find_package reads this file in
# PREFIX/share/cmake/dlock; CMakeLists.txt reads it here, and says where the header is.

if(TARGET dlock::dlock)
    return()
endif()
if(NOT dlock_include_dir)
    get_filename_component(dlock_include_dir "${CMAKE_CURRENT_LIST_DIR}/../../../include" ABSOLUTE)
endif()

if(WIN32)
    set(dlock_system_libraries ws2_32 bcrypt)
else()
    find_package(Threads REQUIRED)
    set(dlock_system_libraries Threads::Threads)
endif()
find_path(DLOCK_HIREDIS_INCLUDE_DIR hiredis/hiredis.h)
find_library(DLOCK_HIREDIS_LIBRARY hiredis)
mark_as_advanced(DLOCK_HIREDIS_INCLUDE_DIR DLOCK_HIREDIS_LIBRARY)
if(NOT DLOCK_HIREDIS_INCLUDE_DIR OR NOT DLOCK_HIREDIS_LIBRARY)
    set(dlock_FOUND FALSE)
    set(dlock_NOT_FOUND_MESSAGE "dlock needs hiredis, which was not found. Install libhiredis-dev \
(Debian, Ubuntu) or hiredis-devel (Fedora), or name the folder it is in: -DCMAKE_PREFIX_PATH=...")
    return()
endif()

add_library(dlock::dlock INTERFACE IMPORTED GLOBAL)
set_target_properties(dlock::dlock PROPERTIES
    INTERFACE_INCLUDE_DIRECTORIES "${dlock_include_dir};${DLOCK_HIREDIS_INCLUDE_DIR}"
    INTERFACE_LINK_LIBRARIES "${DLOCK_HIREDIS_LIBRARY};${dlock_system_libraries}")

find_package(OpenSSL 1.1.1 QUIET)
if(OPENSSL_FOUND)
    add_library(dlock::tls INTERFACE IMPORTED GLOBAL)
    set_target_properties(dlock::tls PROPERTIES
        INTERFACE_COMPILE_DEFINITIONS DLOCK_TLS
        INTERFACE_INCLUDE_DIRECTORIES "${OPENSSL_INCLUDE_DIR}"
        INTERFACE_LINK_LIBRARIES "dlock::dlock;${OPENSSL_LIBRARIES}")
endif()
