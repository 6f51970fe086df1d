/* Linked into a client, this exposes its latest mailbox as descriptor 100, and injects the fault
 * that MAILBOX_FAULT names: "other-user", "absent", "unsealed", "short", "garbage", or
 * "garbage-bytes", which spares the state. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { EXPOSED = 100, WORD = 4, HEADER_WORDS = 8 };

static int is_fault(const char *name) {
    const char *fault = getenv("MAILBOX_FAULT");
    return fault && strcmp(fault, name) == 0;
}

__attribute__((constructor)) static void change_user(void) {
    if (is_fault("other-user") && setuid(65534) != 0) abort();
}

static void *write_garbage(void *unused) {
    static const uint32_t plausible[] = {0, 1, 2, 40, 256, 257, 271, 65536, 65537, UINT32_MAX};
    int first = is_fault("garbage") ? 0 : 1;
    for (unsigned seed = 1;;) {
        int words = rand_r(&seed) % 2 ? HEADER_WORDS : HEADER_WORDS + 40;
        uint32_t word = (uint32_t)rand_r(&seed);
        if (word % 4) word = plausible[rand_r(&seed) % 10];
        if (pwrite(EXPOSED, &word, WORD, (first + rand_r(&seed) % words) * WORD) != WORD) abort();
        if (rand_r(&seed) % 64 == 0) nanosleep(&(struct timespec){0, 50000}, NULL);
    }
    return unused;
}

static void start_garbage(void) {
    pthread_t thread;
    if (pthread_create(&thread, NULL, write_garbage, NULL) != 0) abort();
    pthread_detach(thread);
}

int memfd_create(const char *name, unsigned flags) {
    errno = ENOSYS;
    if (is_fault("absent")) return -1;
    int memory = (int)syscall(SYS_memfd_create, name, flags);
    dup2(memory, EXPOSED);
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    if (is_fault("garbage") || is_fault("garbage-bytes")) pthread_once(&once, start_garbage);
    return memory;
}

int ftruncate(int fd, off_t length) {
    return (int)syscall(SYS_ftruncate, fd, is_fault("short") ? 4096 : length);
}

int fcntl(int fd, int command, ...) {
    va_list rest;
    va_start(rest, command);
    long argument = va_arg(rest, long);
    va_end(rest);
    if (command == F_ADD_SEALS && is_fault("unsealed")) return 0;
    return (int)syscall(SYS_fcntl, fd, command, argument);
}
