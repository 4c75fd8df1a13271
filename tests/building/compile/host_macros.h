/* Macros that a program may have defined before it includes dlock.h. */
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* Qt */
#define slots
#define signals public
#define emit
#define foreach(item, list) for (item : list)   // NOLINT(bugprone-macro-parentheses): as in Qt
#define forever for (;;)

/* X11 */
#define None 0L
#define Bool int
#define Status int
#define Success 0
#define True 1
#define False 0
#define Always 2
#define Above 0
#define Below 1
#define BadValue 2
#define index(text, c) strchr(text, c)

/* Windows */
#define min(a, b) ((a) < (b) ? (a) : (b))
#define max(a, b) ((a) > (b) ? (a) : (b))
#define near
#define far
#define small char
#define interface struct
#define IN
#define OUT
#define OPTIONAL
#define ERROR 0
#define DELETE 0x10000L
#define FAILED(result) ((result) < 0)

/* Games and tools: `defer { ... };` runs at the end of the block. */
/* NOLINTNEXTLINE(bugprone-macro-parentheses): a block follows */
#define defer auto &&at_scope_end = scope_end_tag() + [&]()

/* Leak checkers, and wrappers of system calls. As in those, the expansion is no plain name. */
#define NOTED(call) ((void)__LINE__, call)
#define malloc(size) NOTED(malloc(size))
#define calloc(count, size) NOTED(calloc(count, size))
#define realloc(memory, size) NOTED(realloc(memory, size))
#define free(memory) NOTED(free(memory))
#define strdup(text) NOTED(strdup(text))
#define abort() NOTED(abort())
#define random() NOTED(random())
#define open(...) NOTED(open(__VA_ARGS__))
#define close(fd) NOTED(close(fd))
#define read(fd, bytes, count) NOTED(read(fd, bytes, count))
#define write(fd, bytes, count) NOTED(write(fd, bytes, count))
#define connect(fd, address, size) NOTED(connect(fd, address, size))
#define send(fd, bytes, count, flags) NOTED(send(fd, bytes, count, flags))
#define recv(fd, bytes, count, flags) NOTED(recv(fd, bytes, count, flags))
#define poll(fds, count, timeout) NOTED(poll(fds, count, timeout))
#ifdef __cplusplus
void *operator new(size_t size, const char *file, int line);
#define new new (__FILE__, __LINE__)
#define delete (void)__LINE__, delete
#else
#define wait(status) NOTED(wait(status))
#endif
