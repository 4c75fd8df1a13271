/* Makes clang take the header's code for Microsoft's compiler, and reject what only gcc and clang
 * have. The system's headers come first, because they need those extensions. */
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#ifdef _MSC_VER
/* NOLINTBEGIN: in C++, Wine's functions of these names clash with clang's */
#define _InterlockedCompareExchange128 wine_compare_exchange_128
#define __cpuid wine_cpuid
#define __cpuidex wine_cpuidex
/* NOLINTEND */
#include <winsock2.h>
#include <ws2tcpip.h>

#include <bcrypt.h>
#include <errno.h>
#include <fcntl.h>
#include <hiredis/hiredis.h>
#include <intrin.h>
#include <io.h>
#include <limits.h>
#include <process.h>
#include <share.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#undef _WINDOWS_   /* the tests check that dlock.h does not define it */
#else              /* the C++ layer, with the C++ library of MinGW and without the implementation */
#include <algorithm>
#include <cstring>
#include <future>
#include <mutex>
#include <vector>
#define DLOCKI_IMPLEMENTED
#define _MSC_VER 1930
#endif

#undef __clang__
#pragma GCC poison __attribute__ __asm__ __inline__ __atomic_load_n __atomic_store_n
#pragma GCC poison __atomic_exchange_n __atomic_compare_exchange_n __atomic_add_fetch
#pragma GCC poison __atomic_sub_fetch __atomic_signal_fence
