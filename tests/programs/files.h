/* The program's own descriptors. */
#pragma once
#include "tests/programs/rules.h"

#include <cstdlib>
#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>

enum { FILES_MAX = 128 };   /* more than any program opens */

inline bool is_open(int fd)
{
    return fcntl(fd, F_GETFD) >= 0;
}

inline int count_open_files()
{
    int count = 0;
    for (int fd = 0; fd < FILES_MAX; fd++) {
        count += is_open(fd) ? 1 : 0;
    }
    return count;
}

/* Two connected sockets with one unread byte each. They show whether other code has closed,
 * replaced, read, written or shut down one of them. */
class own_files {
public:
    own_files()
    {
        if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds_) != 0) {
            abort();
        }
        for (int i = 0; i < 2; i++) {
            inodes_[i] = inode_of(fds_[i]);
            send(fds_[i], "x", 1, MSG_NOSIGNAL);
        }
    }
    own_files(const own_files &) = delete;
    ~own_files()
    {
        for (int i = 0; i < 2; i++) {
            char bytes[2];
            check(inode_of(fds_[i]) == inodes_[i], rule::foreign_files,
                  "a descriptor of the program was closed");
            check(recv(fds_[i], bytes, 2, 0) == 1 && recv(fds_[i], bytes, 2, 0) < 0,
                  rule::foreign_files, "a descriptor of the program was used");
        }
        close(fds_[0]);
        close(fds_[1]);
    }

private:
    static ino_t inode_of(int fd)
    {
        struct stat status = {};
        return fstat(fd, &status) == 0 ? status.st_ino : 0;
    }

    int fds_[2] = {-1, -1};
    ino_t inodes_[2] = {};
};
