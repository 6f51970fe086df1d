/* Each thread's state, the client that threads share, timeouts, and errors of the cluster. */
#include "calls.h"

#include <limits.h>
#include <stdatomic.h>
#include <time.h>

static _Thread_local xatmi_context *current;
static pthread_once_t once = PTHREAD_ONCE_INIT;
static pthread_key_t exit_key;
static atomic_int process_timeout_s;

static _Atomic(muster_client *) worker;
static atomic_bool is_server;

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* guards the rest */
static muster_client *shared;
static int users;
static int serving_threads;
static pthread_cond_t thread_ended = PTHREAD_COND_INITIALIZER;

void xatmi_hold_client(int change) {
    if (is_server) return;
    pthread_mutex_lock(&mutex);
    users += change;
    muster_client *unused = users == 0 ? shared : NULL;
    if (unused) shared = NULL;
    pthread_mutex_unlock(&mutex);
    muster_close(unused);
}

static void leave(xatmi_context *context) {
    if (!context->client || (is_server && !worker)) return;
    xatmi_cancel_calls(context, false);
    xatmi_disconnect_all(context);
    if (context->own.tx) muster_error_free(muster_abort(context->own.tx, "Its thread has ended"));
    context->own.tx = NULL;
    xatmi_end_unawaited(context, is_server);
    context->client = NULL;
    xatmi_hold_client(-1);
}

static void set_serving(xatmi_context *context, bool is_serving) {
    pthread_mutex_lock(&mutex);
    serving_threads += is_serving - context->is_serving;
    context->is_serving = is_serving;
    pthread_cond_broadcast(&thread_ended);
    pthread_mutex_unlock(&mutex);
}

void xatmi_start_serving(xatmi_context *context) { set_serving(context, true); }

void xatmi_stop_serving(void) {
    xatmi_context *context = xatmi_this_thread();
    if (context->is_serving) tpsvrthrdone();
    set_serving(context, false);
    pthread_mutex_lock(&mutex);
    while (serving_threads > 0) pthread_cond_wait(&thread_ended, &mutex);
    pthread_mutex_unlock(&mutex);
}

static void end_thread(void *data) {
    xatmi_context *context = data;
    if (context->is_serving) tpsvrthrdone();
    leave(context);
    xatmi_close_rm(context);
    if (context->is_serving) set_serving(context, false);
    current = NULL;
    free(context);
}

/* Closing the connection could lose asynchronous calls, and leave a transaction to time out. */
static void end_process(void) {
    if (current && !is_server) leave(current);
}

/* A child of fork shares the client's connection but lacks its threads, so it starts over. */
static void forget_parent(void) {
    if (is_server) return;
    pthread_mutex_init(&mutex, NULL);
    shared = NULL;
    users = 0;
    if (current) memset(current, 0, sizeof *current);
}

int xatmi_seconds_in(const char *variable, int otherwise) {
    const char *text = getenv(variable);
    char *end = "";
    long seconds = text && *text ? strtol(text, &end, 10) : otherwise;
    if (!*end && seconds >= 1 && seconds <= LONGEST_S) return (int)seconds;
    userlog("xatmi: ignoring %s, which must be 1 to %d seconds", variable, LONGEST_S);
    return otherwise;
}

static void initialize(void) {
    pthread_atfork(NULL, NULL, forget_parent);
    pthread_key_create(&exit_key, end_thread);
    atexit(end_process);
    process_timeout_s = xatmi_seconds_in("XATMI_TIMEOUT", DEFAULT_TIMEOUT_S);
}

xatmi_context *xatmi_this_thread(void) {
    if (current) return current;
    pthread_once(&once, initialize);
    current = xatmi_allocated(calloc(1, sizeof *current));
    pthread_setspecific(exit_key, current);
    return current;
}

void xatmi_use_worker(muster_client *client) {
    is_server = true;
    worker = client;
}

muster_client *xatmi_worker(void) {
    muster_client *client = worker;
    if (!client) xatmi_fail(TPEPROTO, "this is not a running server");
    return client;
}

xatmi_context *xatmi_connect(void) {
    xatmi_context *context = xatmi_this_thread();
    if (is_server) return (context->client = xatmi_worker()) ? context : NULL;
    if (context->client) return context;
    muster_error *error = NULL;
    pthread_mutex_lock(&mutex);
    if (!shared) shared = muster_connect(NULL, &error);
    if (shared) users++;
    context->client = shared;
    pthread_mutex_unlock(&mutex);
    if (context->client) return context;
    xatmi_fail_with(error);
    if (tperrno != TPEPERM) xatmi_fail(TPESYSTEM, "%s", xatmi_cause());
    return NULL;
}

int tpinit(TPINIT *info) {
    (void)info;
    if (current && current->request) return xatmi_fail(TPEPROTO, "a service cannot call tpinit");
    return xatmi_connect() ? 0 : -1;
}

int tpterm(void) {
    xatmi_context *context = xatmi_this_thread();
    if (context->request) return xatmi_fail(TPEPROTO, "a service cannot call tpterm");
    if (context->own.tx) return xatmi_fail(TPEPROTO, "first commit or abort the transaction");
    leave(context);
    context->next_timeout_ms = context->timeout_ms = 0;
    return 0;
}

char *tuxgetenv(const char *name) { return name ? getenv(name) : NULL; }
int tuxputenv(char *setting) { return setting ? putenv(setting) : -1; }

int xatmi_check_flags(long flags, long allowed) {
    if (!(flags & ~allowed)) return 0;
    return xatmi_fail(TPEINVAL, "this call does not take the flags %#lx", flags & ~allowed);
}

int xatmi_check_name(const char *name, const char *what) {
    size_t length = name ? strnlen(name, XATMI_SERVICE_NAME_LENGTH + 1) : 0;
    if (length > 0 && length <= XATMI_SERVICE_NAME_LENGTH && xatmi_is_utf8(name)) return 0;
    return xatmi_fail(TPEINVAL, "the name of %s has 1 to %d bytes of UTF-8", what,
                      XATMI_SERVICE_NAME_LENGTH);
}

int tpsblktime(int timeout, long flags) {
    long scope = flags & ~(TPBLK_SECOND | TPBLK_MILLISECOND);
    long ms = flags & TPBLK_MILLISECOND ? timeout : timeout * 1000L;
    if (ms < 0 || (scope != TPBLK_NEXT && scope != TPBLK_ALL)) {
        return xatmi_fail(TPEINVAL, "expected a timeout from 0, and TPBLK_NEXT or TPBLK_ALL");
    }
    xatmi_context *context = xatmi_this_thread();
    if (ms > LONGEST_S * 1000) ms = LONGEST_S * 1000;
    *(scope == TPBLK_NEXT ? &context->next_timeout_ms : &context->timeout_ms) = (int)ms;
    return 0;
}

static int effective_timeout_ms(const xatmi_context *context) {
    if (context->next_timeout_ms) return context->next_timeout_ms;
    return context->timeout_ms ? context->timeout_ms : process_timeout_s * 1000;
}

int tpgblktime(long flags) {
    const xatmi_context *context = xatmi_this_thread();
    long scope = flags & ~(TPBLK_SECOND | TPBLK_MILLISECOND);
    if (scope != 0 && scope != TPBLK_NEXT && scope != TPBLK_ALL) {
        return xatmi_fail(TPEINVAL, "expected 0, TPBLK_NEXT or TPBLK_ALL");
    }
    int ms = scope == TPBLK_NEXT  ? context->next_timeout_ms
             : scope == TPBLK_ALL ? context->timeout_ms
                                  : effective_timeout_ms(context);
    return flags & TPBLK_MILLISECOND ? ms : (ms + 999) / 1000;
}

int tptoutset(int seconds) {
    if (seconds < 1) return xatmi_fail(TPEINVAL, "the timeout must be positive");
    pthread_once(&once, initialize);
    process_timeout_s = seconds < LONGEST_S ? seconds : LONGEST_S;
    return 0;
}

int tptoutget(void) {
    pthread_once(&once, initialize);
    return process_timeout_s;
}

int xatmi_timeout_ms(long flags) {
    xatmi_context *context = xatmi_this_thread();
    int ms = effective_timeout_ms(context);
    context->next_timeout_ms = 0;
    return flags & TPNOTIME ? MUSTER_FOREVER : ms;
}

int64_t xatmi_now_ms(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* Numbers are not reused at once, so that a stale descriptor is an error. */
int xatmi_new_cd(xatmi_context *context) {
    for (;;) {
        int cd = context->last_cd = context->last_cd % INT_MAX + 1;
        bool is_used = context->request && context->request->conversation.cd == cd;
        for (size_t i = 0; i < context->call_count; i++) is_used |= context->calls[i].cd == cd;
        for (size_t i = 0; i < CONVERSATIONS; i++) is_used |= context->conversations[i].cd == cd;
        if (!is_used) return cd;
    }
}

/* FNV-1a */
uint64_t xatmi_hash(const char *text) {
    uint64_t hash = 0xcbf29ce484222325u;
    while (*text) hash = (hash ^ (unsigned char)*text++) * 0x100000001b3u;
    return hash;
}

/* What a code means if nothing ran, and if the service may have. A service that passes on the error
 * of its own call must not look as if it did not exist. */
static const struct {
    const char *code;
    int unstarted, started;
} meanings[] = {
    {"TPESVCERR", TPESVCERR, TPESVCERR},
    {"TPEITYPE", TPEITYPE, TPEITYPE},
    {"TPETRAN", TPETRAN, TPETRAN},
    {"TX_ABORTED", TPETRAN, TPETRAN},
    {"UNKNOWN_SERVICE", TPENOENT, TPESVCERR},
    {"NO_ROUTE", TPENOENT, TPESVCERR},
    {"UNAVAILABLE", TPENOENT, TPESVCERR},
    {"CIRCUIT_OPEN", TPENOENT, TPESVCERR},
    {"TIMEOUT", TPETIME, TPETIME},
    {"CANCELLED", TPETIME, TPETIME},
    {"OVERLOADED", TPELIMIT, TPESVCERR},
    {"TOO_LARGE", TPEINVAL, TPESVCERR},
    {"BAD_REQUEST", TPEINVAL, TPESVCFAIL},
    {"BAD_MESSAGE", TPESYSTEM, TPEOTYPE},
    {"WORKER_LOST", TPESVCERR, TPESVCERR},
    {"HANDLER_FAILED", TPESVCERR, TPESVCERR},
    {"UNREACHABLE", TPESYSTEM, TPESVCERR},
    {"SHUTTING_DOWN", TPESYSTEM, TPESVCERR},
    {"NO_CLUSTER", TPESYSTEM, TPESYSTEM},
    {"NO_QUORUM", TPESYSTEM, TPESYSTEM},
    {"NOT_READY", TPESYSTEM, TPESYSTEM},
    {"NOT_SUPPORTED", TPESYSTEM, TPESYSTEM},
    {"FORBIDDEN", TPEPERM, TPEPERM},
    {"UNAUTHENTICATED", TPEPERM, TPEPERM},
    {"TOKEN_INVALID", TPEPERM, TPEPERM},
    {"TOKEN_EXPIRED", TPEPERM, TPEPERM},
    {"TOKEN_USED_UP", TPEPERM, TPEPERM},
    {"SECURED", TPEPERM, TPEPERM},
    {"WRONG_AUTHORITY", TPEPERM, TPEPERM},
};

static bool has_detail(const muster_error *error, const char *name, const char *value) {
    const char *found = cJSON_GetStringValue(xatmi_get(error->details, name));
    return found && strcmp(found, value) == 0;
}

static int number_of(const muster_error *error) {
    bool is_unsupported = strcmp(error->code, "NOT_SUPPORTED") == 0;
    if (is_unsupported && has_detail(error, "capability", "meta")) return TPEITYPE;
    if (is_unsupported && has_detail(error, "capability", "transactions")) return TPETRAN;
    if (strcmp(error->code, "TX_ABORTED") == 0 && has_detail(error, "reason", "TIMEOUT"))
        return TPETIME;
    bool is_unstarted = muster_not_started(error);
    for (size_t i = 0; i < sizeof meanings / sizeof *meanings; i++) {
        if (strcmp(meanings[i].code, error->code) != 0) continue;
        return is_unstarted ? meanings[i].unstarted : meanings[i].started;
    }
    return is_unstarted ? TPESYSTEM : TPESVCFAIL;
}

int xatmi_fail_with(muster_error *error) {
    bool is_ours = strncmp(error->code, "TPE", 3) == 0;
    xatmi_fail(number_of(error), "%s%s%s", is_ours ? "" : error->code, is_ours ? "" : ": ",
               error->message);
    muster_error_free(error);
    return -1;
}
