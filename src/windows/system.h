/* The clock, randomness, names and wake-ups on Windows. */
#pragma once
#include "base/config.h"

#define DLOCKI_NO_WAKER "The system or a firewall forbids connections on 127.0.0.1."
#define dlocki_nap() Sleep(1)

/* The performance counter keeps running during standby and hibernation. */
static int64_t dlocki_now(void *context)
{
    LARGE_INTEGER ticks;
    LARGE_INTEGER rate;
    (void)context;

    if (!QueryPerformanceFrequency(&rate) || !QueryPerformanceCounter(&ticks)) {
        return DLOCKI_NEVER;   /* without a clock, every lease counts as expired */
    }
    return ticks.QuadPart / rate.QuadPart * 1000 +
           ticks.QuadPart % rate.QuadPart * 1000 / rate.QuadPart;
}

/* The same clock in its finest unit, or 0. */
static uint64_t dlocki_ticks(void)
{
    LARGE_INTEGER ticks;
    return QueryPerformanceCounter(&ticks) ? (uint64_t)ticks.QuadPart : 0;
}

static bool dlocki_random_system(unsigned char *bytes, size_t count)
{
    return BCryptGenRandom(NULL, bytes, (ULONG)count, BCRYPT_USE_SYSTEM_PREFERRED_RNG) == 0;
}

static long dlocki_pid(void *context)
{
    (void)context;
    return (long)GetCurrentProcessId();
}

/* The second half of `host` gets the program's name, without its folder and its extension. */
static const char *dlocki_identify(char *host, size_t size)
{
    WCHAR path[1024];
    DWORD room = (DWORD)size / 2;
    DWORD end = GetModuleFileNameW(NULL, path, sizeof path / sizeof *path);
    DWORD begin = end;
    char *program = host + room;
    int length;

    while (begin > 0 && path[begin - 1] != L'\\') {
        begin--;
    }
    const bool has_extension = end > begin + 4 && path[end - 4] == L'.';
    if (has_extension) {
        end -= 4;
    }

    length = WideCharToMultiByte(CP_UTF8, 0, path + begin, (int)(end - begin), program,
                                 (int)room - 1, NULL, NULL);
    program[length] = 0;

    if (!GetComputerNameExA(ComputerNameDnsHostname, host, &room)) {
        host[0] = 0;
    }
    return program;
}

/* Returns zeroed memory that is never freed, or NULL. It outlasts the heap of a DLL. */
static void *dlocki_allocate_for_good(size_t size)
{
    return VirtualAlloc(NULL, size, MEM_RESERVE | MEM_COMMIT, PAGE_READWRITE);
}

/* The send fails if the buffer is full, but the other end is then readable already. */
static void dlocki_wake(int fd)
{
    int kept = WSAGetLastError();
    (void)send((SOCKET)fd, "", 1, 0);
    WSASetLastError(kept);
}

static void dlocki_drain(int fd)
{
    char wakes[128];
    while (recv((SOCKET)fd, wakes, sizeof wakes, 0) == (int)sizeof wakes) {
    }
}

/* Winsock counts these two calls. So it stays loaded for us if the program ends its own use. */
static bool dlocki_network_begin(void)
{
    WSADATA data;
    return WSAStartup(MAKEWORD(2, 2), &data) == 0;
}

#define dlocki_network_end() (void)WSACleanup()
#define dlocki_lookup_sets_errno(failed) false
