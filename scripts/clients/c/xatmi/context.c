/* Contexts, and which thread is in which. A thread gets a new one when it needs one. Until the
 * program asks for its id, a context belongs to that thread alone and ends with it. */
#include "calls.h"

static _Thread_local xatmi_context *current;
static _Thread_local int turns; /* nested calls that hold the lock of `current` */
/* See xatmi_offer_context: one more than the context's `entries` at that time, or 0. */
static _Thread_local unsigned long offered_at;
static pthread_once_t once = PTHREAD_ONCE_INIT;
static pthread_key_t exit_key;
static atomic_int process_timeout_s;

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* guards the rest, and `threads` */
static xatmi_context *named;
static int named_count;
static TPCONTEXT_T last_id = TPSINGLECONTEXT;

int xatmi_effective_timeout_ms(const xatmi_context *context) {
    if (context->next_timeout_ms) return context->next_timeout_ms;
    return context->timeout_ms ? context->timeout_ms : process_timeout_s * 1000;
}

void xatmi_disconnect(xatmi_context *context) {
    bool is_server = xatmi_is_server();
    if (!context->client || (is_server && !xatmi_running_worker())) return;
    xatmi_cancel_calls(context, false);
    xatmi_disconnect_all(context, false);
    if (context->own.tx) context->abort_own(context, "Its context has ended");
    /* The node must have read the calls whose replies were discarded before the connection ends. */
    if (context->has_discarded && !is_server) xatmi_round_trip(context);
    context->has_discarded = false;
    xatmi_end_messages(&context->messages);
    context->client = NULL;
    xatmi_hold_client(-1);
}

static void destroy(xatmi_context *context) {
    xatmi_disconnect(context);
    if (context->close_rm) context->close_rm(context);
    pthread_mutex_destroy(&context->lock);
    free(context);
}

/* Locked. */
static xatmi_context **link_to(TPCONTEXT_T id) {
    xatmi_context **link = &named;
    while (*link && (*link)->id != id) link = &(*link)->next;
    return link;
}

/* Locked. Makes its id invalid. The last thread to leave it destroys it. */
static void retire(xatmi_context *context) {
    if (!context->id || context->is_retired) return;
    *link_to(context->id) = context->next;
    named_count--;
    context->is_retired = true;
}

static void set_current(xatmi_context *context) {
    current = context;
    offered_at = 0;
    pthread_setspecific(exit_key, context);
}

void xatmi_leave_context(void) {
    xatmi_context *context = current;
    if (!context) return;
    set_current(NULL);
    pthread_mutex_lock(&mutex);
    bool is_over = --context->threads == 0 && (!context->id || context->is_retired);
    pthread_mutex_unlock(&mutex);
    if (is_over) destroy(context);
}

static void end_thread(void *data) {
    xatmi_context *context = data;
    if (context->stop_serving) context->stop_serving(context);
    pthread_mutex_lock(&mutex);
    if (context->threads == 1 && !context->outlives_threads && !offered_at) retire(context);
    pthread_mutex_unlock(&mutex);
    xatmi_leave_context();
}

/* Closing the connection could lose asynchronous calls, and leave a transaction to time out. */
static void end_process(void) {
    if (xatmi_is_server()) return;
    if (current && current->id && turns == 0) xatmi_leave_context();
    if (current && !current->id) xatmi_disconnect(current);
    pthread_mutex_lock(&mutex);
    for (xatmi_context *each = named; each; each = each->next) {
        if (each->threads == 0) xatmi_disconnect(each);
    }
    pthread_mutex_unlock(&mutex);
}

/* A child of fork shares the client's connection but lacks its threads, so it starts over. */
static void forget_parent(void) {
    if (xatmi_is_server()) return;
    xatmi_forget_connection();
    pthread_mutex_init(&mutex, NULL);
    named = NULL;
    named_count = 0;
    offered_at = 0;
    if (!current) return;
    memset(current, 0, sizeof *current);
    pthread_mutex_init(&current->lock, NULL);
    current->threads = 1;
}

static void initialize(void) {
    pthread_atfork(NULL, NULL, forget_parent);
    pthread_key_create(&exit_key, end_thread);
    atexit(end_process);
    process_timeout_s = xatmi_seconds_in("XATMI_TIMEOUT", DEFAULT_TIMEOUT_S);
}

atomic_int *xatmi_process_timeout_s(void) {
    pthread_once(&once, initialize);
    return &process_timeout_s;
}

static xatmi_context *new_context(void) {
    pthread_once(&once, initialize);
    xatmi_context *context = xatmi_allocated(calloc(1, sizeof *context));
    pthread_mutex_init(&context->lock, NULL);
    return context;
}

xatmi_context *xatmi_this_thread(void) {
    if (current) return current;
    set_current(new_context());
    current->threads = 1;
    return current;
}

xatmi_context *xatmi_connect(void) {
    xatmi_context *context = xatmi_this_thread();
    if (context->is_retired) {
        xatmi_fail(TPEPROTO, "another thread has ended this context");
        return NULL;
    }
    muster_client *client = xatmi_is_server() ? xatmi_worker()
                            : context->client ? context->client
                                              : xatmi_join(NULL);
    /* Other threads of the context read it after their turn. */
    if (client != context->client) context->client = client;
    return client ? context : NULL;
}

xatmi_context *xatmi_take_turn(void) {
    xatmi_context *context = current;
    if (!context || !context->id || context->is_dispatcher) return NULL;
    bool is_gone = offered_at && (context->is_retired || offered_at != context->entries + 1);
    if (turns == 0 && is_gone) {
        xatmi_leave_context();
        return NULL;
    }
    if (turns++ == 0) pthread_mutex_lock(&context->lock);
    return context;
}

void xatmi_end_turn(xatmi_context **turn) {
    if (*turn && --turns == 0) pthread_mutex_unlock(&(*turn)->lock);
    *turn = NULL;
}

int xatmi_name_context(xatmi_context *context, bool is_single) {
    if (context->id) return 0;
    pthread_mutex_lock(&mutex);
    if (named_count < CONTEXTS) {
        context->id = is_single && !*link_to(TPSINGLECONTEXT) ? TPSINGLECONTEXT : ++last_id;
        context->next = named;
        named = context;
        named_count++;
    }
    pthread_mutex_unlock(&mutex);
    return context->id ? 0 : xatmi_fail(TPELIMIT, "this process has %d contexts", CONTEXTS);
}

TPCONTEXT_T xatmi_add_context(bool outlives_threads) {
    xatmi_context *context = new_context();
    context->outlives_threads = outlives_threads;
    if (xatmi_name_context(context, false) == 0) return context->id;
    destroy(context);
    return TPNULLCONTEXT;
}

int xatmi_enter_context(TPCONTEXT_T id) {
    pthread_mutex_lock(&mutex);
    xatmi_context *context = *link_to(id);
    bool is_bound = context && context != current && context->is_associated;
    int error = !context ? TPENOENT : context->is_dispatcher || is_bound ? TPEPROTO : 0;
    if (!error) {
        context->threads++;
        context->entries++;
    }
    pthread_mutex_unlock(&mutex);
    if (error == TPENOENT) return xatmi_fail(error, "this process has no context %ld", id);
    if (is_bound) return xatmi_fail(error, "another thread is in that context's XA branch");
    if (error) return xatmi_fail(error, "that context belongs to a thread that serves calls");
    xatmi_leave_context();
    set_current(context);
    return 0;
}

void xatmi_end_context(TPCONTEXT_T id) {
    pthread_mutex_lock(&mutex);
    xatmi_context *context = *link_to(id);
    if (context && context->is_dispatcher) context = NULL;
    if (context) retire(context);
    bool is_over = context && context->threads == 0, is_current = context && context == current;
    pthread_mutex_unlock(&mutex);
    if (is_over) destroy(context);
    if (is_current) xatmi_leave_context();
}

void xatmi_offer_context(bool is_offered) { offered_at = is_offered ? current->entries + 1 : 0; }

bool xatmi_is_offered(void) { return offered_at != 0; }
