# Makes the target dlock::dlock: the header's folder, hiredis and system libraries; and
# dlock::tls, which adds OpenSSL and DLOCK_TLS if OpenSSL is found. find_package reads this file in
# PREFIX/share/cmake/dlock; CMakeLists.txt reads it here, and says where the header is.

# With COMPONENTS libdlock it makes only dlock::libdlock, which needs no headers of hiredis.
list(FIND dlock_FIND_COMPONENTS libdlock dlock_component_index)
if(dlock_component_index GREATER -1)
    # A library of another prefix could be older than this header.
    get_filename_component(dlock_prefix "${CMAKE_CURRENT_LIST_DIR}/../../.." ABSOLUTE)
    find_library(DLOCK_LIBRARY_FILE dlock PATHS "${dlock_prefix}" NO_DEFAULT_PATH
        PATH_SUFFIXES "lib/${CMAKE_LIBRARY_ARCHITECTURE}" lib64 lib)
    mark_as_advanced(DLOCK_LIBRARY_FILE)

    if(DLOCK_LIBRARY_FILE AND NOT TARGET dlock::libdlock)
        find_package(Threads REQUIRED)
        add_library(dlock::libdlock SHARED IMPORTED GLOBAL)
        set_target_properties(dlock::libdlock PROPERTIES
            IMPORTED_LOCATION "${DLOCK_LIBRARY_FILE}"
            INTERFACE_INCLUDE_DIRECTORIES "${dlock_prefix}/include"
            INTERFACE_LINK_LIBRARIES Threads::Threads)
    endif()

    if(TARGET dlock::libdlock)
        set(dlock_libdlock_FOUND TRUE)
        return()
    elseif(dlock_FIND_REQUIRED_libdlock)
        set(dlock_FOUND FALSE)
        set(dlock_NOT_FOUND_MESSAGE "libdlock is not in ${dlock_prefix}. Run `make \
install-library`, install libdlock-shared-dev, or name the file: -DDLOCK_LIBRARY_FILE=...")
        return()
    endif()
endif()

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

# A process can have only one hiredis, so the project's own comes first. The user may have named
# another target, such as its static variant.
if(TARGET hiredis::hiredis AND NOT TARGET "${DLOCK_HIREDIS_LIBRARY}")
    set(dlock_hiredis hiredis::hiredis)
    set(dlock_includes "${dlock_include_dir}")
    set(dlock_definitions DLOCKI_PROJECT_HIREDIS)
elseif(DLOCK_HIREDIS_INCLUDE_DIR AND DLOCK_HIREDIS_LIBRARY)
    set(dlock_hiredis "${DLOCK_HIREDIS_LIBRARY}")
    set(dlock_includes "${dlock_include_dir};${DLOCK_HIREDIS_INCLUDE_DIR}")
    set(dlock_definitions "")
else()
    set(dlock_FOUND FALSE)
    set(dlock_NOT_FOUND_MESSAGE "dlock needs hiredis, which was not found. Install libhiredis-dev \
(Debian, Ubuntu) or hiredis-devel (Fedora), or name the folder it is in: -DCMAKE_PREFIX_PATH=...")
    return()
endif()

add_library(dlock::dlock INTERFACE IMPORTED GLOBAL)
set_target_properties(dlock::dlock PROPERTIES
    INTERFACE_COMPILE_DEFINITIONS "${dlock_definitions}"
    INTERFACE_INCLUDE_DIRECTORIES "${dlock_includes}"
    INTERFACE_LINK_LIBRARIES "${dlock_hiredis};${dlock_system_libraries}")

find_package(OpenSSL 1.1.1 QUIET)
if(OPENSSL_FOUND)
    add_library(dlock::tls INTERFACE IMPORTED GLOBAL)
    set_target_properties(dlock::tls PROPERTIES
        INTERFACE_COMPILE_DEFINITIONS DLOCK_TLS
        INTERFACE_INCLUDE_DIRECTORIES "${OPENSSL_INCLUDE_DIR}"
        INTERFACE_LINK_LIBRARIES "dlock::dlock;${OPENSSL_LIBRARIES}")
endif()
