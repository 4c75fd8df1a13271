/* The headers of Windows. They come before OpenSSL's, which remove macros that clash with them. */
#pragma once

#if defined(__cplusplus) && !defined(NOMINMAX)
#define NOMINMAX   /* the macros min and max would break the program's std::min */
#endif
#include <winsock2.h>
#include <ws2tcpip.h>

#include <afunix.h>
#include <bcrypt.h>
#include <io.h>
#include <process.h>
#include <share.h>
#ifdef _MSC_VER
#include <intrin.h>
#pragma comment(lib, "ws2_32")
#pragma comment(lib, "bcrypt")
#endif

/* As struct pollfd. A SOCKET is an int everywhere outside the system calls. */
typedef struct dlocki_pollfd {
    int fd;
    short events;
    short revents;
} dlocki_pollfd;
