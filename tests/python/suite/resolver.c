/* A resolver for LD_PRELOAD whose lookups never end. */
#include <netdb.h>
#include <unistd.h>

_Atomic int lookups;

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): theirs are reserved */
int getaddrinfo(const char *host, const char *service, const struct addrinfo *hints,
                struct addrinfo **list)
{
    (void)host, (void)service, (void)hints, (void)list;
    for (lookups++;;) {
        (void)pause();
    }
}
