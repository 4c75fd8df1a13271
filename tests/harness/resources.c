/* Descriptors, threads and ports: see resources.h. */
#define _GNU_SOURCE
#include "tests/harness/resources.h"
#include "tests/harness/cleanup.h"
#include "tests/harness/servers/servers.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <sys/socket.h>

static int files_in(const char *directory)
{
    int count = 0;
    DIR *stream = opendir(directory);
    if (stream == NULL) {
        broken("cannot list %s: %s", directory, strerror(errno));
    }
    while (readdir(stream) != NULL) {
        count++;
    }
    (void)closedir(stream);
    return count - 2;       /* "." and ".." */
}

int descriptors(void)
{
    return files_in("/proc/self/fd") - 1;   /* the directory itself */
}

int threads(void)
{
    return files_in("/proc/self/task");
}

int free_port(void)
{
    int port = port_find();
    if (port == 0) {
        broken("no free port: %s", strerror(errno));
    }
    return port;
}

bool has_ipv6(void)
{
    struct sockaddr_in6 address;
    memset(&address, 0, sizeof address);
    address.sin6_family = AF_INET6;
    address.sin6_addr = in6addr_loopback;
    int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool has = fd >= 0 && bind(fd, (struct sockaddr *)&address, sizeof address) == 0;
    if (fd >= 0) {
        (void)close(fd);
    }
    return has;
}
