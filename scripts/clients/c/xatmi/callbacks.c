/* A server's callbacks for a timer, for file descriptors, and before it waits.
 *
 * They run in the worker's task, so a single-threaded server needs no locks. A thread of the
 * library only notices that the epoll set is ready, and has that task run. */
#include "driver.h"
#include "include/xatmi_extensions.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

typedef int (*plain_callback)(void);

typedef struct watch {
    struct watch *next;
    int fd;
    void *data;
    int (*callback)(int, uint32_t, void *);
} watch;

static _Atomic(plain_callback) on_period, before_wait;
static pthread_mutex_t running = PTHREAD_MUTEX_INITIALIZER; /* held during callbacks */
static atomic_bool has_ended;

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* guards the rest */
static watch *watches;
static bool has_watcher; /* Once it is set, the next two lines are constant. */
static pthread_t watcher;
static int epoll_fd, timer_fd, stop_fd;

static watch **link_to(int fd) {
    watch **link = &watches;
    while (*link && (*link)->fd != fd) link = &(*link)->next;
    return link;
}

static int call_if_set(plain_callback callback) { return callback ? callback() : 0; }

/* Takes only one event, since its callback may close the descriptor of the next. */
static int handle_event(void) {
    struct epoll_event event;
    if (epoll_wait(epoll_fd, &event, 1, 0) != 1) return 0;
    uint64_t periods;
    if (event.data.fd == timer_fd)
        return read(timer_fd, &periods, sizeof periods) > 0 ? call_if_set(on_period) : 0;
    pthread_mutex_lock(&mutex);
    const watch *found = *link_to(event.data.fd);
    watch copy = found ? *found : (watch){0};
    pthread_mutex_unlock(&mutex);
    return copy.callback ? copy.callback(copy.fd, event.events, copy.data) : 0;
}

static void run_callbacks(muster_client *client) {
    xatmi_context *context = xatmi_this_thread();
    context->is_dispatcher = true;
    xatmi_work_outside(context);
    pthread_mutex_lock(&running);
    if (!has_ended && (handle_event() != 0 || call_if_set(before_wait) != 0)) {
        userlog("xatmi: stopping, because a callback returned an error");
        has_ended = true;
        muster_stop(client);
    }
    pthread_mutex_unlock(&running);
    /* An open transaction would take in the next call. */
    const char *leftover = xatmi_end_leftovers(context);
    if (leftover) userlog("xatmi: cleaned up after a callback: %s", leftover);
}

static void *watch_events(void *client) {
    struct pollfd watched[] = {{epoll_fd, POLLIN, 0}, {stop_fd, POLLIN, 0}};
    /* The task is set once start_watcher has released this lock. */
    pthread_mutex_lock(&mutex);
    pthread_mutex_unlock(&mutex);
    while (!has_ended && muster_await_task(client)) poll(watched, 2, -1);
    return NULL;
}

static bool add_to_epoll(int fd, uint32_t events) {
    return epoll_ctl(epoll_fd, EPOLL_CTL_ADD, fd, &(struct epoll_event){events, {.fd = fd}}) == 0;
}

static void close_descriptors(void) {
    if (epoll_fd >= 0) close(epoll_fd);
    if (timer_fd >= 0) close(timer_fd);
    if (stop_fd >= 0) close(stop_fd);
}

/* Locked. */
static int start_watcher(muster_client *client) {
    if (has_ended) return xatmi_fail(TPEPROTO, "the server is stopping");
    if (has_watcher) return 0;
    epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    timer_fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
    stop_fd = eventfd(0, EFD_CLOEXEC);
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    has_watcher = stop_fd >= 0 && add_to_epoll(timer_fd, EPOLLIN) &&
                  pthread_create(&watcher, NULL, watch_events, client) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (!has_watcher) {
        close_descriptors();
        return xatmi_fail(TPEOS, "callbacks need three file descriptors and a thread");
    }
    muster_set_task(client, run_callbacks);
    return 0;
}

static int ensure_watcher(void) {
    muster_client *client = xatmi_worker();
    if (!client) return -1;
    pthread_mutex_lock(&mutex);
    int status = start_watcher(client);
    pthread_mutex_unlock(&mutex);
    return status;
}

void xatmi_end_callbacks(muster_client *client) {
    pthread_mutex_lock(&mutex);
    has_ended = true;
    pthread_mutex_unlock(&mutex);
    if (!has_watcher) return;
    muster_set_task(client, NULL);
    eventfd_write(stop_fd, 1);
    pthread_join(watcher, NULL);
}

static int set_period(int seconds, plain_callback callback) {
    pthread_mutex_lock(&mutex);
    on_period = callback;
    struct timespec period = {callback ? seconds : 0, 0};
    if (has_watcher) timerfd_settime(timer_fd, 0, &(struct itimerspec){period, period}, NULL);
    pthread_mutex_unlock(&mutex);
    return 0;
}

XATMI_REPLACEABLE int tpext_addperiodcb(int seconds, plain_callback callback) {
    if (callback && seconds < 1) return xatmi_fail(TPEINVAL, "the period must be at least 1 s");
    return ensure_watcher() < 0 ? -1 : set_period(seconds, callback);
}

XATMI_REPLACEABLE int tpext_delperiodcb(void) { return set_period(0, NULL); }

XATMI_REPLACEABLE int tpext_addb4pollcb(plain_callback callback) {
    if (!callback) return xatmi_fail(TPEINVAL, "the callback is NULL");
    if (ensure_watcher() < 0) return -1;
    before_wait = callback;
    return 0;
}

XATMI_REPLACEABLE int tpext_delb4pollcb(void) {
    before_wait = NULL;
    return 0;
}

XATMI_REPLACEABLE int tpext_addpollerfd(int fd, uint32_t events, void *data,
                                        int (*callback)(int, uint32_t, void *)) {
    if (fd < 0 || !callback) return xatmi_fail(TPEINVAL, "expected a descriptor and a callback");
    if (ensure_watcher() < 0) return -1;
    pthread_mutex_lock(&mutex);
    int error = add_to_epoll(fd, events) ? 0 : errno;
    if (!error) {
        /* There is an entry already if the program closed a descriptor without removing it. */
        watch **link = link_to(fd);
        if (!*link) *link = xatmi_allocated(calloc(1, sizeof **link));
        **link = (watch){(*link)->next, fd, data, callback};
    }
    pthread_mutex_unlock(&mutex);
    if (error == EEXIST) return xatmi_fail(TPEMATCH, "descriptor %d has a callback", fd);
    return error ? xatmi_fail(TPEOS, "cannot watch descriptor %d: %s", fd, strerror(error)) : 0;
}

XATMI_REPLACEABLE int tpext_delpollerfd(int fd) {
    if (fd < 0) return xatmi_fail(TPEINVAL, "%d is not a descriptor", fd);
    pthread_mutex_lock(&mutex);
    watch **link = link_to(fd), *removed = *link;
    if (removed) {
        *link = removed->next;
        epoll_ctl(epoll_fd, EPOLL_CTL_DEL, fd, NULL);
    }
    pthread_mutex_unlock(&mutex);
    if (!removed) return xatmi_fail(TPEMATCH, "descriptor %d has no callback", fd);
    free(removed);
    return 0;
}
