# The variables dlock_dep and, where OpenSSL is found, dlock_tls_dep, for a subproject or a wrap;
# and an install for dependency('dlock') and dependency('dlock-tls'). The tests are the Makefile's.
# The option `library` adds the shared library: libdlock_dep, and dependency('libdlock').
project('dlock', 'c', license: 'MIT OR Unlicense', meson_version: '>=0.56',
    version: run_command('sed', 's/.* - v//; s/ .*//; q', 'dlock.h', check: true).stdout().strip())

# A process can have only one hiredis. With a fallback, Meson prefers a subproject that is in use.
hiredis = dependency('hiredis', fallback: ['hiredis', 'hiredis_dep'], required: false)
if not hiredis.found()
    hiredis = dependency('hiredis', not_found_message: 'dlock needs hiredis. Install ' +
        'libhiredis-dev (Debian, Ubuntu) or hiredis-devel (Fedora), and pkg-config.')
endif
if host_machine.system() == 'windows'
    compiler = meson.get_compiler('c')
    system = [compiler.find_library('ws2_32'), compiler.find_library('bcrypt')]
    system_flags = ['-lws2_32', '-lbcrypt']
else
    system = dependency('threads')
    system_flags = '-lpthread'
endif
dlock_dep = declare_dependency(include_directories: include_directories('.', is_system: true),
    compile_args: '-DDLOCKI_PROJECT_HIREDIS', dependencies: [hiredis, system])
meson.override_dependency('dlock', dlock_dep)

openssl = dependency('openssl', version: '>=1.1.1', required: false)
if openssl.found()
    dlock_tls_dep = declare_dependency(compile_args: '-DDLOCK_TLS',
        dependencies: [dlock_dep, openssl])
    meson.override_dependency('dlock-tls', dlock_tls_dep)
endif

# tools/make/library.mk explains the linker's flags. A project that contains dlock installs the
# library too, because its programs load it.
if get_option('library')
    assert(host_machine.system() != 'windows', 'dlock has no shared library for Windows.')
    soname_number = run_command('sed', '-n', 's/^#define DLOCKI_SONAME_NUMBER //p', 'dlock.h',
        check: true).stdout().strip()
    source = configure_file(output: 'libdlock.c', capture: true,
        command: ['echo', '#include "dlock.h"'])

    archive = ''
    if hiredis.type_name() == 'pkgconfig' and not get_option('shared_hiredis')
        archive = run_command('sh', 'tools/hiredis/archive.sh', meson.get_compiler('c').cmd_array(),
            '-L' + hiredis.get_variable(pkgconfig: 'libdir', default_value: '.'),
            get_option('c_link_args'), '-lhiredis', check: false).stdout().strip()
    endif

    uses = openssl.found() ? dlock_tls_dep : dlock_dep
    if archive != ''
        message('libdlock contains its own hiredis')
        uses = [uses.partial_dependency(compile_args: true, includes: true), system, openssl,
            declare_dependency(link_args: archive)]
        install_data('tools/hiredis/copyright.hiredis',
            install_dir: get_option('datadir') / 'doc/dlock')
    elif hiredis.type_name() == 'internal'
        message('libdlock uses the project\'s hiredis')
    else
        message('libdlock uses the shared hiredis')
    endif

    elf_flags = '-Wl,-Bsymbolic-functions,--exclude-libs,ALL'
    libdlock = shared_library('dlock', source, soversion: soname_number, install: true,
        c_args: '-DDLOCK_IMPLEMENTATION', gnu_symbol_visibility: 'default',
        link_args: host_machine.system() == 'darwin' ? [] : [elf_flags], dependencies: uses)
    libdlock_dep = declare_dependency(link_with: libdlock, dependencies: system,
        include_directories: include_directories('.', is_system: true))
    meson.override_dependency('libdlock', libdlock_dep)
endif

if not meson.is_subproject()
    install_headers('dlock.h')
    pkgconfig = import('pkgconfig')
    pkgconfig.generate(name: 'dlock', requires: 'hiredis', libraries: system_flags,
        description: 'a lock shared by many machines, on Redis',
        install_dir: get_option('datadir') / 'pkgconfig')
    pkgconfig.generate(name: 'dlock-tls', requires: ['dlock', 'openssl'],
        extra_cflags: '-DDLOCK_TLS', description: 'dlock with TLS',
        install_dir: get_option('datadir') / 'pkgconfig')
    if get_option('library')
        # Given the target instead of flags, Meson would make users need hiredis.pc.
        pkgconfig.generate(name: 'libdlock', description: 'dlock as a shared library',
            libraries: ['-L${libdir}', '-ldlock', system_flags])
    endif
endif
