/* The Unix sockets of the direct path. Abstract names leave no file, and reach into sandboxes. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE /* CMSG_SPACE */
#endif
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
    if (listens ? bind(fd, address, size) == 0 && listen(fd, MAILBOX_SEATS) == 0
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

/* The control data of a message with two descriptors. */
typedef union descriptor_pair {
    char bytes[CMSG_SPACE(2 * sizeof(int))];
    size_t alignment;
} descriptor_pair;

static struct msghdr message_of(struct iovec *content, descriptor_pair *control) {
    memset(control, 0, sizeof *control);
    return (struct msghdr){.msg_iov = content,
                           .msg_iovlen = 1,
                           .msg_control = control->bytes,
                           .msg_controllen = sizeof control->bytes};
}

bool muster_send_descriptors(int fd, const char *text, const int descriptors[2]) {
    descriptor_pair control;
    struct iovec content = {(char *)text, strlen(text)};
    struct msghdr message = message_of(&content, &control);
    struct cmsghdr *header = CMSG_FIRSTHDR(&message);
    header->cmsg_level = SOL_SOCKET;
    header->cmsg_type = SCM_RIGHTS;
    header->cmsg_len = CMSG_LEN(2 * sizeof(int));
    memcpy(CMSG_DATA(header), descriptors, 2 * sizeof(int));
    return sendmsg(fd, &message, MSG_NOSIGNAL | MSG_DONTWAIT) == (ssize_t)content.iov_len;
}

bool muster_read_descriptors(int fd, muster_buffer *buffer, int descriptors[2]) {
    descriptor_pair control;
    struct iovec content = {muster_reserve(buffer, DIRECT_BYTES), DIRECT_BYTES};
    struct msghdr message = message_of(&content, &control);
    ssize_t count = recvmsg(fd, &message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
    if (count <= 0) return false;
    buffer->end += (size_t)count;
    /* The kernel drops the descriptors for which `control` has no room. */
    const struct cmsghdr *header = CMSG_FIRSTHDR(&message);
    if (header && header->cmsg_level == SOL_SOCKET && header->cmsg_type == SCM_RIGHTS)
        memcpy(descriptors, CMSG_DATA(header), header->cmsg_len - CMSG_LEN(0));
    return true;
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
