/* The Unix sockets of the direct path. Abstract names leave no file, and reach into sandboxes. */
#include "direct.h"

#include <errno.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

bool muster_direct_is(const char *mode) {
    const char *value = getenv("MUSTER_DIRECT");
    return value && strcmp(value, mode) == 0;
}

int muster_direct_open(const char *name, bool listens) {
    struct sockaddr_un local = {.sun_family = AF_UNIX};
    size_t length = strnlen(name, sizeof local.sun_path - 1);
    memcpy(local.sun_path + 1, name, length);
    const struct sockaddr *address = (const struct sockaddr *)&local;
    socklen_t size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + length);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) return -1;
    if (listens ? bind(fd, address, size) == 0 && listen(fd, 1) == 0
                : connect(fd, address, size) == 0)
        return fd;
    close(fd);
    return -1;
}

void muster_direct_close(int fd) {
    if (fd < 0) return;
    shutdown(fd, SHUT_RDWR);
    close(fd);
}

bool muster_direct_send(int fd, const char *bytes, size_t length) {
    return send(fd, bytes, length, MSG_NOSIGNAL | MSG_DONTWAIT) == (ssize_t)length;
}

bool muster_direct_read(int fd, muster_buffer *buffer) {
    char *room = muster_reserve(buffer, DIRECT_BYTES + 1);
    ssize_t count = recv(fd, room, DIRECT_BYTES + 1, MSG_DONTWAIT);
    if (count < 0) return errno == EAGAIN || errno == EINTR;
    buffer->end += (size_t)count;
    return count > 0 && muster_length(buffer) <= DIRECT_BYTES;
}

bool muster_starts_with_secret(const muster_buffer *buffer, const char *secret) {
    size_t length = strlen(secret);
    if (length == 0 || muster_length(buffer) < length) return false;
    int difference = 0;
    for (size_t i = 0; i < length; i++) difference |= buffer->data[buffer->start + i] ^ secret[i];
    return difference == 0;
}

int64_t muster_microseconds(clockid_t clock) {
    struct timespec now;
    clock_gettime(clock, &now);
    return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}
