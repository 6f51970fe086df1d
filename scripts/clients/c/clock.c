/* Threads, and timed waits that a change of the wall clock does not affect. */
#include "internal.h"

#include <limits.h>
#include <signal.h>

int64_t muster_now(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

int64_t muster_deadline(int wait_ms) {
    /* The clock is rounded down, so one more keeps a wait from ending early. */
    return wait_ms < 0 ? NEVER : muster_now() + wait_ms + (wait_ms > 0);
}

int muster_ms_until(int64_t deadline) {
    if (deadline == NEVER) return -1;
    int64_t left = deadline - muster_now();
    return left < 0 ? 0 : (int)muster_min(left, INT_MAX);
}

void muster_condition_init(pthread_cond_t *condition) {
    pthread_condattr_t attributes;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_cond_init(condition, &attributes);
    pthread_condattr_destroy(&attributes);
}

bool muster_wait_until(pthread_cond_t *condition, pthread_mutex_t *mutex, int64_t deadline) {
    if (deadline == NEVER) return pthread_cond_wait(condition, mutex) == 0;
    struct timespec at = {(time_t)(deadline / 1000), (long)(deadline % 1000) * 1000000};
    return pthread_cond_timedwait(condition, mutex, &at) == 0;
}

muster_error *muster_spawn(pthread_t *thread, void *(*run)(void *), void *argument) {
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    int failure = pthread_create(thread, NULL, run, argument);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return failure ? muster_error_new("NOT_PERMITTED", "Cannot start a thread") : NULL;
}
