#define _GNU_SOURCE   /* setns, unshare */
#include "stress/network/hosts.h"

#include "stress/shared/workers/crew.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <linux/ipv6.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <unistd.h>

#define INTERFACE "eth0"

/* ---------------------------------------------------------------------------------- interfaces */

/* With INTERFACE as its name. */
static struct ifreq request(void)
{
    struct ifreq request = {0};
    memcpy(request.ifr_name, INTERFACE, sizeof INTERFACE);
    return request;
}

static bool set_address4(int ask, const char *address)
{
    struct ifreq own = request();
    struct ifreq mask = request();
    struct sockaddr_in *at = (struct sockaddr_in *)&own.ifr_addr;
    struct sockaddr_in *of = (struct sockaddr_in *)&mask.ifr_netmask;
    at->sin_family = AF_INET;
    of->sin_family = AF_INET;
    of->sin_addr.s_addr = htonl(0xffffff00);
    return inet_pton(AF_INET, address, &at->sin_addr) == 1 && ioctl(ask, SIOCSIFADDR, &own) == 0 &&
           ioctl(ask, SIOCSIFNETMASK, &mask) == 0;
}

/* A machine may have no IPv6; then a part of the cases says less. Its own address is known to be
 * nobody else's, so that nobody has to ask before it is used. */
static void set_address6(const char *address)
{
    struct in6_ifreq own = {.ifr6_prefixlen = 64, .ifr6_ifindex = (int)if_nametoindex(INTERFACE)};
    int setting = open("/proc/sys/net/ipv6/conf/" INTERFACE "/accept_dad", O_WRONLY | O_CLOEXEC);
    int ask = socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (setting >= 0) {
        (void)!write(setting, "0", 1);
        close(setting);
    }
    if (ask >= 0) {
        inet_pton(AF_INET6, address, &own.ifr6_addr);
        (void)!ioctl(ask, SIOCSIFADDR, &own);
        close(ask);
    }
}

static bool bring_up(int ask, const char *name)
{
    struct ifreq wanted = {0};
    snprintf(wanted.ifr_name, sizeof wanted.ifr_name, "%s", name);
    if (ioctl(ask, SIOCGIFFLAGS, &wanted) != 0) {
        return false;
    }
    wanted.ifr_flags |= IFF_UP;
    return ioctl(ask, SIOCSIFFLAGS, &wanted) == 0;
}

/* The interface of this process's network: what it sends is read from `tap`. */
static bool set_up(int tap, int host)
{
    char address[64];
    struct ifreq created = request();
    struct ifreq hardware = request();
    int ask = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    created.ifr_flags = IFF_TAP | IFF_NO_PI;
    hardware.ifr_hwaddr.sa_family = ARPHRD_ETHER;
    memcpy(hardware.ifr_hwaddr.sa_data, (char[]){2, 0, 0, 0, 0, (char)host}, 6);
    snprintf(address, sizeof address, SUBNET4 "%d", host + 1);
    bool good = ask >= 0 && ioctl(tap, TUNSETIFF, &created) == 0 &&
                ioctl(ask, SIOCSIFHWADDR, &hardware) == 0 && bring_up(ask, "lo") &&
                set_address4(ask, address) && bring_up(ask, INTERFACE);
    snprintf(address, sizeof address, SUBNET6 "%d", host + 1);
    if (good) {
        set_address6(address);
    }
    close(ask);
    return good;
}

/* --------------------------------------------------------------------------------------- hosts */

static bool fail(struct hosts *hosts, const char *what)
{
    snprintf(hosts->why, sizeof hosts->why, "%s: %s", what, strerror(errno));
    return false;
}

static bool open_host(struct hosts *hosts, int host)
{
    if (unshare(CLONE_NEWNET) != 0) {
        return fail(hosts, "networks of its own are not allowed here");
    }
    hosts->networks[host] = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
    hosts->taps[host] = open("/dev/net/tun", O_RDWR | O_CLOEXEC);
    if (hosts->taps[host] < 0) {
        return fail(hosts, "there is no /dev/net/tun, of which hosts get their interfaces");
    }
    return (hosts->networks[host] >= 0 && set_up(hosts->taps[host], host)) ||
           fail(hosts, "a host gets no interface");
}

static bool start_switch(struct hosts *hosts)
{
    pid_t parent = getpid();
    hosts->orders = mmap(NULL, sizeof *hosts->orders, PROT_READ | PROT_WRITE,
                         MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pid_t pid = hosts->orders == MAP_FAILED ? -1 : fork();
    if (pid == 0) {
        if (crew_follow(parent)) {
            switch_run(hosts->taps, hosts->orders, (uint64_t)now_us());
        }
        _exit(1);
    }
    return pid > 0 || fail(hosts, "no switch");
}

bool hosts_open(struct hosts *hosts)
{
    memset(hosts, 0, sizeof *hosts);
    if (geteuid() != 0) {
        snprintf(hosts->why, sizeof hosts->why,
                 "only root may make networks; try it with sudo, or in a virtual machine");
        return false;
    }
    for (int host = 0; host < HOSTS; host++) {
        if (!open_host(hosts, host)) {
            return false;
        }
    }
    if (unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) != 0) {
        return fail(hosts, "file systems of its own are not allowed here");
    }
    return host_enter(hosts, SERVER_HOST) ? start_switch(hosts) : fail(hosts, "no way to a host");
}

bool host_enter(const struct hosts *hosts, enum host host)
{
    return setns(hosts->networks[host], CLONE_NEWNET) == 0;
}

bool hosts_name(const char *path)
{
    return mount(path, "/etc/hosts", NULL, MS_BIND, NULL) == 0;
}

void host_plug(const struct hosts *hosts, enum host host, bool plugged)
{
    int carrier = plugged;
    (void)!ioctl(hosts->taps[host], TUNSETCARRIER, &carrier);
}

bool host_move(const struct hosts *hosts, enum host host, const char *address)
{
    int ask = host_enter(hosts, host) ? socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0) : -1;
    bool good = ask >= 0 && set_address4(ask, address);
    close(ask);
    return host_enter(hosts, SERVER_HOST) && good;
}
