/* The shared memory of a mailbox, and how each side waits for the other. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE /* memfd_create, sched_getcpu */
#endif
#include "direct.h"

#include <fcntl.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum {
    SPIN_US = 40,     /* a little longer than it takes to wake a process on another core */
    MOST_SKIPS = 256, /* so spinning in vain costs a fraction of a microsecond for each call */
};

enum { FUTEX_WAIT, FUTEX_WAKE }; /* as in <linux/futex.h>, which may not be installed */

struct muster_shared {
    _Atomic uint32_t state, length;
    _Atomic uint32_t is_asleep; /* the client's futex */
    _Atomic uint32_t has_news;  /* see muster_mailbox_alert */
    /* These three are hints: a wrong value only costs time. */
    _Atomic uint32_t client_cpu, worker_cpu;
    _Atomic uint32_t watched_from_us; /* when a worker began to spin, modulo 2^32 */
    uint32_t unused;
    char bytes[DIRECT_BYTES];
};

static uint32_t now_us(void) { return (uint32_t)muster_microseconds(CLOCK_MONOTONIC); }

static void set_hint(_Atomic uint32_t *hint, uint32_t value) {
    atomic_store_explicit(hint, value, memory_order_relaxed);
}

static bool change_state(muster_mailbox *mailbox, uint32_t from, uint32_t to) {
    return atomic_compare_exchange_strong(&mailbox->shared->state, &from, to);
}

bool muster_allows_mailbox(void) {
    const char *value = getenv("MUSTER_MAILBOX");
    return !value || strcmp(value, "off") != 0;
}

static bool map(muster_mailbox *mailbox, int memory, int doorbell) {
    void *shared = mmap(NULL, sizeof(muster_shared), PROT_READ | PROT_WRITE, MAP_SHARED, memory, 0);
    if (shared != MAP_FAILED) *mailbox = (muster_mailbox){.shared = shared, .doorbell = doorbell};
    return shared != MAP_FAILED;
}

static void close_both(int memory, int doorbell) {
    if (memory >= 0) close(memory);
    if (doorbell >= 0) close(doorbell);
}

int muster_mailbox_create(muster_mailbox *mailbox) {
    struct rlimit files; /* Beyond this limit, ftruncate would kill the program. */
    if (getrlimit(RLIMIT_FSIZE, &files) != 0 || files.rlim_cur < sizeof(muster_shared)) return -1;
    int memory = memfd_create("muster-mailbox", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    int doorbell = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (memory >= 0 && doorbell >= 0 && ftruncate(memory, sizeof(muster_shared)) == 0 &&
        fcntl(memory, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL) == 0 &&
        map(mailbox, memory, doorbell)) {
        mailbox->shared->state = MAILBOX_DONE;
        return memory;
    }
    close_both(memory, doorbell);
    return -1;
}

/* Memory that the client could shrink would kill this process with SIGBUS. */
static bool is_safe(int memory) {
    int seals = fcntl(memory, F_GET_SEALS);
    struct stat file;
    return seals >= 0 && (seals & F_SEAL_SHRINK) && fstat(memory, &file) == 0 &&
           file.st_size == (off_t)sizeof(muster_shared);
}

bool muster_mailbox_attach(muster_mailbox *mailbox, int memory, int doorbell) {
    bool is_mapped =
        memory >= 0 && doorbell >= 0 && is_safe(memory) && map(mailbox, memory, doorbell);
    close_both(memory, is_mapped ? -1 : doorbell);
    return is_mapped;
}

void muster_mailbox_free(muster_mailbox *mailbox) {
    if (!mailbox->shared) return;
    munmap(mailbox->shared, sizeof(muster_shared));
    close(mailbox->doorbell);
    mailbox->shared = NULL;
}

uint32_t muster_mailbox_state(const muster_mailbox *mailbox) {
    uint32_t state = mailbox->shared->state;
    bool is_taken = state >= MAILBOX_TAKEN && state < MAILBOX_TAKEN + MAILBOX_SEATS;
    return is_taken || state <= MAILBOX_POSTED ? state : MAILBOX_CLOSED;
}

bool muster_mailbox_read(const muster_mailbox *mailbox, muster_buffer *message) {
    uint32_t length = mailbox->shared->length;
    message->start = message->end = 0;
    if (length == 0 || length > DIRECT_BYTES) return false;
    muster_append(message, mailbox->shared->bytes, length);
    atomic_signal_fence(memory_order_seq_cst); /* The compiler must not read the original again. */
    return true;
}

static void write_message(muster_shared *shared, const muster_buffer *message) {
    memcpy(shared->bytes, message->data, message->end);
    atomic_store_explicit(&shared->length, (uint32_t)message->end, memory_order_relaxed);
}

/* Spinning on the peer's own core would only keep the peer from running. */
static bool may_spin(muster_mailbox *mailbox, uint32_t peer_cpu) {
    if (peer_cpu == (uint32_t)sched_getcpu()) return false;
    if (mailbox->skips == 0) return true;
    mailbox->skips--;
    return false;
}

void muster_mailbox_spun(muster_mailbox *mailbox, bool has_succeeded) {
    if (has_succeeded) {
        mailbox->penalty /= 2;
    } else {
        mailbox->penalty = (unsigned)muster_min(2 * mailbox->penalty + 1, MOST_SKIPS);
        mailbox->skips = mailbox->penalty;
    }
}

void muster_mailbox_ring(const muster_mailbox *mailbox) { eventfd_write(mailbox->doorbell, 1); }

bool muster_mailbox_post(muster_mailbox *mailbox, const muster_buffer *call) {
    muster_shared *shared = mailbox->shared;
    write_message(shared, call);
    set_hint(&shared->client_cpu, (uint32_t)sched_getcpu());
    if (!change_state(mailbox, MAILBOX_DONE, MAILBOX_POSTED)) return false;
    if (!may_spin(mailbox, shared->worker_cpu)) {
        muster_mailbox_ring(mailbox);
        return true;
    }
    uint32_t started_us = now_us();
    bool is_watched = started_us - shared->watched_from_us < SPIN_US;
    if (!is_watched) muster_mailbox_ring(mailbox);
    while (shared->state != MAILBOX_DONE && now_us() - started_us < SPIN_US) {}
    uint32_t state = shared->state;
    muster_mailbox_spun(mailbox, state == MAILBOX_DONE);
    if (is_watched && state == MAILBOX_POSTED) muster_mailbox_ring(mailbox);
    return true;
}

/* The client sets `is_asleep`, then checks. A worker does the reverse, so no wake-up is lost. */
bool muster_mailbox_sleep(muster_mailbox *mailbox, int wait_ms) {
    muster_shared *shared = mailbox->shared;
    const long timeout[] = {wait_ms / 1000, wait_ms % 1000 * 1000000L}; /* the kernel's timespec */
    shared->is_asleep = 1;
    if (shared->state != MAILBOX_DONE && !shared->has_news)
        syscall(SYS_futex, &shared->is_asleep, FUTEX_WAIT, 1, timeout, NULL, 0);
    shared->is_asleep = 0;
    if (shared->state == MAILBOX_DONE) return true;
    shared->has_news = 0;
    return false;
}

static void wake_client(muster_shared *shared) {
    if (shared->is_asleep && atomic_exchange(&shared->is_asleep, 0))
        syscall(SYS_futex, &shared->is_asleep, FUTEX_WAKE, 1, NULL, NULL, 0);
}

bool muster_mailbox_withdraw(muster_mailbox *mailbox) {
    return change_state(mailbox, MAILBOX_POSTED, MAILBOX_CLOSED);
}

void muster_mailbox_close(muster_mailbox *mailbox) { mailbox->shared->state = MAILBOX_CLOSED; }

bool muster_mailbox_take(muster_mailbox *mailbox, uint32_t seat) {
    return change_state(mailbox, MAILBOX_POSTED, MAILBOX_TAKEN + seat);
}

bool muster_mailbox_may_watch(muster_mailbox *mailbox) {
    return may_spin(mailbox, mailbox->shared->client_cpu);
}

bool muster_mailbox_reply(muster_mailbox *mailbox, uint32_t seat, const muster_buffer *reply,
                          bool will_watch) {
    muster_shared *shared = mailbox->shared;
    write_message(shared, reply);
    set_hint(&shared->worker_cpu, (uint32_t)sched_getcpu());
    if (will_watch) set_hint(&shared->watched_from_us, now_us());
    if (!change_state(mailbox, MAILBOX_TAKEN + seat, MAILBOX_DONE)) return false;
    wake_client(shared);
    return true;
}

bool muster_mailbox_watch(const muster_mailbox *mailbox) {
    for (uint32_t started_us = now_us(); mailbox->shared->state == MAILBOX_DONE;) {
        if (now_us() - started_us >= SPIN_US) return false;
    }
    return true;
}

void muster_mailbox_alert(muster_mailbox *mailbox) {
    mailbox->shared->has_news = 1;
    wake_client(mailbox->shared);
}
