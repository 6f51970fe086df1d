/* The threads of a server whose branches stay on one connection. A thread may keep a pointer to its
 * connection, so it must get all calls of its open branch, and no others. Any of the worker's
 * threads may receive a call, so they hand it to one of these and wait. */
#include "driver.h"

typedef struct job {
    muster_handler handler;
    muster_call *call;
    const cJSON *body;
    cJSON *result;
    bool is_done;
} job;

typedef struct branch_thread {
    struct branch_thread *next;
    pthread_t id;
    pthread_cond_t changed;
    const xatmi_context *context;
    job *job; /* NULL while it is idle */
} branch_thread;

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static branch_thread *threads;
static size_t thread_count;
static bool is_ending;

static void *run_jobs(void *argument) {
    branch_thread *self = argument;
    pthread_mutex_lock(&mutex);
    while (!is_ending) {
        job *next = self->job;
        if (!next) {
            pthread_cond_wait(&self->changed, &mutex);
            continue;
        }
        pthread_mutex_unlock(&mutex);
        next->result = next->handler(next->call, next->body, NULL);
        pthread_mutex_lock(&mutex);
        next->is_done = true;
        self->context = xatmi_this_thread();
        self->job = NULL;
        pthread_cond_broadcast(&self->changed);
    }
    pthread_mutex_unlock(&mutex);
    return NULL;
}

/* Locked. With NULL, any idle thread will do. */
static branch_thread *idle_with(const char *branch) {
    for (branch_thread *each = threads; each; each = each->next) {
        if (each->job) continue;
        if (!branch || xatmi_current_driver()->holds(each->context, branch)) return each;
    }
    return NULL;
}

/* Locked. */
static branch_thread *add_thread(void) {
    branch_thread *added = xatmi_allocated(malloc(sizeof *added));
    *added = (branch_thread){.next = threads, .changed = PTHREAD_COND_INITIALIZER};
    if (pthread_create(&added->id, NULL, run_jobs, added) != 0) {
        free(added);
        return NULL;
    }
    thread_count++;
    return threads = added;
}

cJSON *xatmi_run_on_branch_thread(muster_handler handler, muster_call *call, const cJSON *body) {
    const char *branch = muster_branch_id(call);
    size_t concurrency = muster_concurrency(muster_client_of(call));
    job given = {.handler = handler, .call = call, .body = body};
    pthread_mutex_lock(&mutex);
    branch_thread *chosen = branch ? idle_with(branch) : NULL;
    if (!chosen) chosen = idle_with("");
    /* A branch that is suspended, or about to roll back, holds a thread but none of the slots. */
    if (!chosen && thread_count < 2 * concurrency) chosen = add_thread();
    if (!chosen) chosen = idle_with(NULL);
    if (chosen) {
        chosen->job = &given;
        pthread_cond_broadcast(&chosen->changed);
        while (!given.is_done) pthread_cond_wait(&chosen->changed, &mutex);
    }
    pthread_mutex_unlock(&mutex);
    return chosen ? given.result : muster_fail(call, "TPESVCERR", "Cannot start a thread");
}

void xatmi_end_branch_threads(void) {
    pthread_mutex_lock(&mutex);
    is_ending = true;
    pthread_mutex_unlock(&mutex);
    for (branch_thread *each; (each = threads); free(each)) {
        threads = each->next;
        pthread_cond_broadcast(&each->changed);
        pthread_join(each->id, NULL);
        pthread_cond_destroy(&each->changed);
    }
}
