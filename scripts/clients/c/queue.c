/* Producing and consuming jobs; see docs/reference/queue-protocol.md. */
#include "internal.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

enum {
    MAX_WAIT_MS = 20000,     /* the protocol's longest poll */
    HEARTBEAT_MS = 1000,     /* at most */
    LEASE_MARGIN_MS = 200,   /* a lease counts as lost this much early */
    IDLE_CONSUMER_MS = 5000, /* an unused consumer is kept this long for the next dequeue */
    CONSUMER_JOBS = 1000,    /* the most that one consumer may hold */
    ERROR_BYTES = 4096,      /* what the cluster keeps of an error */
    GATHER_MS = 1,           /* at most, for the threads of one request to come back for the next */
};

/* A thread's part in a request that settles jobs, and takes those that are ready. */
typedef struct turn {
    struct turn *next;
    const cJSON *settlement; /* or NULL */
    bool wants_job;
    /* The thread that sends the request sets these. */
    bool is_over, is_lossy;
    muster_job *job;
    muster_error *error;
} turn;

/* The client's mutex guards what changes. Only the heartbeat thread frees a consumer. */
typedef struct consumer {
    struct consumer *next;
    muster_client *client;
    char *queue, *id;
    int64_t cursor, lease_ms, held_until, beat_at, used_at;
    muster_job *jobs;
    size_t job_count;
    bool is_taking;
    bool is_retired; /* it takes no more jobs */
    bool is_busy;    /* its last take got all the jobs that it asked for */

    /* Threads share one request at a time. */
    turn *turns; /* those for the next, newest first */
    size_t turn_count, expected_turns;
    size_t sharers; /* threads whose turn is not over, or that have yet to notice */
    int64_t gather_until;
    bool is_exchanging;
    pthread_cond_t exchanged;
} consumer;

struct muster_job {
    muster_job *next;
    consumer *holder;
    cJSON *message;
    int64_t deadline;
    bool is_cancelled;
};

struct muster_consumers {
    muster_attachment attachment;
    muster_client *client;
    consumer *first;
    pthread_t thread;
    pthread_cond_t changed;
    bool is_ending;
};

static cJSON *new_request(const char *op, const char *queue) {
    cJSON *request = muster_object_with("op", op);
    muster_put_string(request, "queue", queue);
    return request;
}

/* Takes the request, and gives it an id if repeating it would repeat its effect. */
static cJSON *ask(muster_client *client, cJSON *request, muster_retry retry, muster_error **error) {
    static const char *const counted[] = {"put", "retry", "move", "purge", "schedule-run"};
    for (size_t i = 0; i < sizeof counted / sizeof *counted; i++) {
        if (!muster_field_is(request, "op", counted[i]) ||
            cJSON_HasObjectItem(request, "requestId"))
            continue;
        unsigned long long random[2];
        if (getrandom(random, sizeof random, 0) != sizeof random) {
            cJSON_Delete(request);
            return muster_report(
                error, muster_error_new("NOT_PERMITTED", "getrandom: %s", strerror(errno)));
        }
        char id[40];
        snprintf(id, sizeof id, "%016llx%016llx", random[0], random[1]);
        muster_put_string(request, "requestId", id);
    }
    retry.service = "muster.queue";
    if (retry.timeout_ms == 0) retry.timeout_ms = STATE_MS;
    if (retry.wait_until) retry.timeout_ms += muster_ms_until(retry.wait_until);
    return muster_ask(client, retry, request, error);
}

cJSON *muster_queue_request(muster_client *client, const cJSON *request, muster_error **error) {
    if (!cJSON_IsObject(request)) {
        return muster_report(error,
                             muster_error_new("BAD_REQUEST", "The request is not an object"));
    }
    int wait_ms = (int)muster_min(muster_count_at(request, "waitMs"), MAX_WAIT_MS);
    muster_retry retry = {.wait_until = wait_ms > 0 ? muster_now() + wait_ms : 0};
    return ask(client, muster_copy(request), retry, error);
}

static muster_error *check_enqueue(const char *queue, const cJSON *job_options) {
    if (!queue) return muster_missing("queue name");
    if (job_options && !cJSON_IsObject(job_options)) {
        return muster_error_new("BAD_REQUEST", "The job's options are not an object");
    }
    return NULL;
}

/* Adds an effect, which it takes, to a transaction that another program began. */
static muster_error *stage(muster_client *client, const muster_options *options, const char *kind,
                           cJSON *effect) {
    cJSON *request = muster_object_with("op", "stage"), *effects = muster_new_object();
    muster_put_string(request, "tx", muster_token_of(options));
    muster_put(effects, kind, muster_array_of(effect));
    muster_put(request, "effects", effects);
    muster_error *error;
    muster_options patient = {.timeout_ms = STATE_MS};
    cJSON_Delete(muster_request(client, "muster.tx", request, &patient, &error));
    cJSON_Delete(request);
    if (error && (error->retryable || muster_in_doubt(error))) { /* It may still be added. */
        if (options->tx) muster_tx_set_abort_only(options->tx, error->message);
        if (!options->tx) muster_set_abort_only(options->parent);
    }
    return error;
}

cJSON *muster_enqueue(muster_client *client, const char *queue, const cJSON *body,
                      const cJSON *job_options, const muster_options *options, muster_error **out) {
    static const muster_options defaults;
    if (!options) options = &defaults;
    muster_error *error = check_enqueue(queue, job_options);
    if (error) return muster_report(out, muster_unstarted(error));
    cJSON *job = job_options ? muster_copy(job_options) : muster_new_object();
    muster_put(job, "body", muster_token_of(options) ? muster_copy(body) : muster_borrow(body));
    if (muster_token_of(options)) {
        muster_put_string(job, "queue", queue);
        error = options->tx && options->tx->effects ? muster_tx_add(options->tx, "jobs", job)
                                                    : stage(client, options, "jobs", job);
        cJSON *result = error ? NULL : muster_new_object();
        muster_report(out, error);
        return result;
    }
    cJSON *request = new_request("put", queue);
    muster_put(request, "jobs", muster_array_of(job));
    /* Retries must end well within the minute for which the cluster remembers the request's id. */
    muster_retry retry = {.traceparent = options->traceparent};
    retry.timeout_ms =
        options->timeout_ms < 0 ? 3 * STATE_MS : (int)muster_min(options->timeout_ms, 3 * STATE_MS);
    if (!retry.traceparent && options->parent) {
        retry.traceparent =
            cJSON_GetStringValue(cJSON_GetObjectItem(options->parent->message, "traceparent"));
    }
    cJSON *reply = ask(client, request, retry, out);
    if (!reply) return NULL;
    cJSON *result = muster_copy(cJSON_GetArrayItem(cJSON_GetObjectItem(reply, "jobs"), 0));
    cJSON_Delete(reply);
    return result;
}

static cJSON *consumer_request(const consumer *self, const char *op) {
    cJSON *request = new_request(op, self->queue);
    muster_put_string(request, "consumer", self->id);
    return request;
}

static int64_t heartbeat_ms(const consumer *self) {
    return muster_min(HEARTBEAT_MS, self->lease_ms / 4 + 1);
}

/* Locked, and unlocks meanwhile. A lease that has run out is not revived. */
static void send_heartbeat(consumer *self) {
    int64_t sent_at = muster_now();
    int left_ms = muster_ms_until(self->held_until);
    muster_error *error = NULL;
    cJSON *reply = NULL;
    pthread_mutex_unlock(&self->client->mutex);
    if (left_ms > 0) {
        reply = ask(self->client, consumer_request(self, "heartbeat"),
                    (muster_retry){.timeout_ms = left_ms}, &error);
    }
    pthread_mutex_lock(&self->client->mutex);
    self->beat_at = sent_at + heartbeat_ms(self);
    if (reply) {
        self->held_until = sent_at + self->lease_ms - LEASE_MARGIN_MS;
    } else if (!error || !error->retryable) {
        self->held_until = 0;
    }
    const cJSON *cancelled = cJSON_GetObjectItem(reply, "cancelled");
    for (muster_job *job = self->jobs; job; job = job->next) {
        if (muster_has_string(cancelled, muster_string_at(job->message, "token")))
            job->is_cancelled = true;
    }
    cJSON_Delete(reply);
    muster_error_free(error);
}

/* Locked, and unlocks meanwhile. Closing releases the jobs whose delivery was lost. */
static void close_consumer(muster_consumers *all, consumer *self) {
    consumer **place = &all->first;
    while (*place != self) place = &(*place)->next;
    *place = self->next;
    pthread_mutex_unlock(&all->client->mutex);
    cJSON_Delete(ask(all->client, consumer_request(self, "close"),
                     (muster_retry){.timeout_ms = HEARTBEAT_MS}, NULL));
    for (muster_job *job; (job = self->jobs); free(job)) {
        self->jobs = job->next;
        cJSON_Delete(job->message);
    }
    pthread_cond_destroy(&self->exchanged);
    free(self->queue);
    free(self->id);
    free(self);
    pthread_mutex_lock(&all->client->mutex);
}

static void *run_heartbeats(void *argument) {
    muster_consumers *all = argument;
    pthread_mutex_lock(&all->client->mutex);
    while (!all->is_ending || all->first) {
        consumer *due = all->first;
        for (consumer *each = due; each; each = each->next) {
            if (each->beat_at < due->beat_at) due = each;
        }
        int64_t now = muster_now();
        if (!due || (due->beat_at > now && !all->is_ending)) {
            muster_wait_until(&all->changed, &all->client->mutex, due ? due->beat_at : NEVER);
            continue;
        }
        bool is_spent =
            due->is_retired || due->held_until <= now || now - due->used_at > IDLE_CONSUMER_MS;
        if (all->is_ending || (is_spent && !due->is_taking && !due->jobs && !due->sharers)) {
            close_consumer(all, due);
        } else {
            send_heartbeat(due);
        }
    }
    pthread_mutex_unlock(&all->client->mutex);
    return NULL;
}

static void end_consumers(muster_attachment *attachment) {
    muster_consumers *all = (muster_consumers *)attachment;
    pthread_mutex_lock(&all->client->mutex);
    muster_remove_attachment(all->client, attachment);
    all->client->consumers = NULL;
    all->is_ending = true;
    pthread_cond_signal(&all->changed);
    pthread_mutex_unlock(&all->client->mutex);
    pthread_join(all->thread, NULL);
    pthread_cond_destroy(&all->changed);
    free(all);
}

/* Locked. */
static muster_error *start_heartbeats(muster_client *client) {
    muster_consumers *all = muster_allocated(malloc(sizeof *all));
    *all = (muster_consumers){.attachment = {NULL, end_consumers}, .client = client};
    muster_condition_init(&all->changed);
    muster_error *error = muster_spawn(&all->thread, run_heartbeats, all);
    if (error) {
        free(all);
        return error;
    }
    muster_attach_last(client, &all->attachment); /* A listener may hold jobs. */
    client->consumers = all;
    return NULL;
}

/* Locked. */
static bool can_take(const consumer *self, const char *queue, size_t most_jobs) {
    return !self->is_retired && self->job_count < most_jobs && strcmp(self->queue, queue) == 0 &&
           self->held_until > muster_now();
}

/* Returns a consumer on which only this thread takes jobs, or NULL. */
static consumer *borrow_consumer(muster_client *client, const char *queue, size_t most_jobs,
                                 muster_error **error) {
    int64_t now = muster_now();
    pthread_mutex_lock(&client->mutex);
    *error = client->consumers ? NULL : start_heartbeats(client);
    consumer *self = *error ? NULL : client->consumers->first;
    while (self && (self->is_taking || self->sharers || !can_take(self, queue, most_jobs)))
        self = self->next;
    if (self) self->is_taking = true;
    pthread_mutex_unlock(&client->mutex);
    if (self || *error) return self;

    cJSON *opened = ask(client, new_request("open", queue), (muster_retry){0}, error);
    if (!opened) return NULL;
    self = muster_allocated(malloc(sizeof *self));
    *self = (consumer){
        .client = client, .is_taking = true, .lease_ms = muster_count_at(opened, "leaseMs")};
    muster_condition_init(&self->exchanged);
    self->queue = muster_allocated(strdup(queue));
    self->id = muster_allocated(strdup(muster_string_at(opened, "consumer")));
    self->held_until = now + self->lease_ms - LEASE_MARGIN_MS;
    self->beat_at = now + heartbeat_ms(self);
    cJSON_Delete(opened);
    pthread_mutex_lock(&client->mutex);
    self->next = client->consumers->first;
    client->consumers->first = self;
    pthread_cond_signal(&client->consumers->changed);
    pthread_mutex_unlock(&client->mutex);
    return self;
}

/* Locked. Closing the consumer, once its other jobs are over, releases what it holds unknowingly.
 */
static void retire(consumer *self) {
    self->is_retired = true;
    self->beat_at = 0;
    if (self->client->consumers) pthread_cond_signal(&self->client->consumers->changed);
}

static cJSON *take_request(const consumer *self, size_t most) {
    cJSON *request = consumer_request(self, "take");
    muster_put(request, "cursor", cJSON_CreateNumber((double)self->cursor));
    muster_put(request, "max", cJSON_CreateNumber((double)most));
    return request;
}

/* Locked. Ends a take, whose reply is NULL if it has failed. Returns whether its jobs may run:
 * after a pause of this process, they may belong to another consumer. */
static bool end_take(consumer *self, const cJSON *reply, size_t most) {
    self->used_at = muster_now();
    self->is_taking = false;
    self->is_busy = (size_t)cJSON_GetArraySize(cJSON_GetObjectItem(reply, "jobs")) >= most;
    if (reply) self->cursor = muster_count_at(reply, "cursor");
    return reply && self->held_until > self->used_at;
}

/* Locked. Moves the first job out of a take's reply. */
static muster_job *hold_next(consumer *self, const cJSON *reply) {
    cJSON *message = cJSON_DetachItemFromArray(cJSON_GetObjectItem(reply, "jobs"), 0);
    if (!message) return NULL;
    int64_t run_ms = muster_count_at(reply, "runTimeoutMs");
    muster_job *job = muster_allocated(malloc(sizeof *job));
    *job =
        (muster_job){self->jobs, self, message, run_ms > 0 ? self->used_at + run_ms : NEVER, false};
    self->jobs = job;
    self->job_count++;
    return job;
}

/* Gives the consumer back. */
static muster_job *take(consumer *self, const char *id, int64_t deadline, bool *is_lossy,
                        muster_error **error) {
    muster_client *client = self->client;
    cJSON *request = take_request(self, 1);
    muster_put_string(request, "job", id);
    muster_retry retry = {.is_lossy = is_lossy,
                          .wait_until = muster_min(deadline, muster_now() + MAX_WAIT_MS)};
    cJSON *reply = ask(client, request, retry, error);
    pthread_mutex_lock(&client->mutex);
    bool may_run = end_take(self, reply, 1);
    muster_job *job = may_run ? hold_next(self, reply) : NULL;
    if (reply && !may_run)
        *error = muster_error_new("LEASE_NOT_FOUND", "The consumer's lease has expired");
    if (*error) retire(self);
    pthread_mutex_unlock(&client->mutex);
    cJSON_Delete(reply);
    return job;
}

static muster_error *refusal_of(const cJSON *settlement, const cJSON *reply) {
    const cJSON *refusal = cJSON_GetObjectItemCaseSensitive(cJSON_GetObjectItem(reply, "refused"),
                                                            muster_string_at(settlement, "token"));
    /* "settled" means that an attempt whose reply was lost took effect. */
    const cJSON *settled = cJSON_GetObjectItem(cJSON_GetObjectItem(refusal, "details"), "settled");
    return refusal && !cJSON_IsTrue(settled) ? muster_error_from(refusal) : NULL;
}

/* Locked, and unlocks meanwhile. Sends the settlements of some turns, and takes up to `most` jobs
 * for them without waiting. */
static void exchange(consumer *self, turn *first, size_t most) {
    cJSON *settle = muster_array_of(NULL);
    for (turn *each = first; each; each = each->next) {
        if (each->settlement) cJSON_AddItemToArray(settle, muster_borrow(each->settlement));
    }
    if (most == 0 && !settle->child) {
        cJSON_Delete(settle);
        return;
    }
    cJSON *request = most > 0 ? take_request(self, most) : new_request("settle", self->queue);
    muster_put(request, "settle", settle);
    if (most > 0) self->is_taking = true;
    bool is_lossy = false;
    muster_error *error;
    pthread_mutex_unlock(&self->client->mutex);
    cJSON *reply = ask(self->client, request, (muster_retry){.is_lossy = &is_lossy}, &error);
    pthread_mutex_lock(&self->client->mutex);
    bool may_run = most > 0 && end_take(self, reply, most);
    if (most > 0 && !may_run && !(error && muster_is_invalid(error))) retire(self);
    if (is_lossy) self->is_busy = false;
    /* An invalid settlement, or a take that is refused, must not fail the others. */
    bool must_split = error && !error->retryable && (most > 0 || first->next);
    for (turn *each = first; each; each = each->next) {
        if (must_split) {
            turn alone = {.settlement = each->settlement};
            exchange(self, &alone, 0);
            each->error = alone.error;
        } else if (error) {
            each->error = muster_error_copy(error);
        } else if (each->settlement) {
            each->error = refusal_of(each->settlement, reply);
        }
        if (each->wants_job && may_run) each->job = hold_next(self, reply);
        each->is_lossy = is_lossy;
    }
    muster_error_free(error);
    cJSON_Delete(reply);
}

/* Locked, and unlocks meanwhile. Sends the request for all turns that wait. */
static void lead(consumer *self) {
    turn *first = NULL;
    size_t count = self->turn_count, wanted = 0;
    for (turn *each; (each = self->turns); first = each) {
        self->turns = each->next;
        each->next = first;
        wanted += each->wants_job;
    }
    self->turn_count = 0;
    self->is_exchanging = true;
    bool may_take = !self->is_taking && can_take(self, self->queue, CONSUMER_JOBS);
    size_t room = may_take ? CONSUMER_JOBS - self->job_count : 0;
    exchange(self, first, wanted < room ? wanted : room);
    for (turn *each = first; each; each = each->next) each->is_over = true;
    self->is_exchanging = false;
    self->expected_turns = count + self->turn_count;
    self->gather_until = muster_now() + GATHER_MS;
    pthread_cond_broadcast(&self->exchanged);
}

/* Locked, and unlocks meanwhile. */
static void take_turn(consumer *self, turn *mine) {
    mine->next = self->turns;
    self->turns = mine;
    self->turn_count++;
    self->sharers++;
    while (!mine->is_over) {
        if (!self->is_exchanging &&
            (self->turn_count >= self->expected_turns || muster_now() >= self->gather_until)) {
            lead(self);
        } else {
            muster_wait_until(&self->exchanged, &self->client->mutex,
                              self->is_exchanging ? NEVER : self->gather_until);
        }
    }
    self->sharers--;
}

/* Locked. The consumer on which threads take together while the queue has a backlog, or NULL. */
static consumer *busy_consumer(const muster_client *client, const char *queue) {
    consumer *self = client->consumers ? client->consumers->first : NULL;
    while (self && !(self->is_busy && (!self->is_taking || self->is_exchanging) &&
                     can_take(self, queue, CONSUMER_JOBS))) {
        self = self->next;
    }
    return self;
}

/* It is not known which job of a lossy reply was changed, so each must be taken again alone. */
static muster_job *job_of(const turn *mine) {
    if (!mine->job || !mine->is_lossy) return mine->job;
    muster_error_free(muster_settle(mine->job, MUSTER_JOB_RELEASE, NULL));
    return NULL;
}

static muster_job *take_shared(muster_client *client, const char *queue, muster_error **error) {
    turn mine = {.wants_job = true};
    pthread_mutex_lock(&client->mutex);
    consumer *self = busy_consumer(client, queue);
    if (self) take_turn(self, &mine);
    pthread_mutex_unlock(&client->mutex);
    muster_report(error, mine.error);
    return job_of(&mine);
}

static muster_job *dequeue(muster_client *client, const char *queue, const char *id, int wait_ms,
                           muster_error **out) {
    muster_error *error = queue ? muster_check_client(client) : muster_missing("queue name");
    if (error) return muster_report(out, error);
    int64_t deadline = muster_deadline(wait_ms);
    muster_job *job = id ? NULL : take_shared(client, queue, &error);
    if (error && muster_now() < deadline) error = muster_report(NULL, error); /* It may pass. */
    bool is_lossy = false;
    for (int lost_leases = 0; !job && !error;) {
        /* A job that is suspected of a crash goes only to a consumer without others. */
        consumer *self = borrow_consumer(client, queue, id ? 1 : CONSUMER_JOBS, &error);
        if (self) job = take(self, id, deadline, &is_lossy, &error);
        if (!error && muster_now() >= deadline) break;
        if (!error) {
            lost_leases = 0;
        } else if (strcmp(error->code, "LEASE_NOT_FOUND") == 0 && lost_leases++ < 2) {
            muster_error_free(error);
            error = NULL;
        }
    }
    if (job && is_lossy) { /* Released, it would block the queue for good. */
        error = muster_lossy_error("BAD_MESSAGE");
        cJSON *reason = muster_readable(error->message, ERROR_BYTES);
        muster_error_free(muster_settle(job, MUSTER_JOB_FAIL, reason));
        cJSON_Delete(reason);
        job = NULL;
    }
    muster_report(out, error);
    return job;
}

muster_job *muster_dequeue(muster_client *client, const char *queue, int wait_ms,
                           muster_error **error) {
    return dequeue(client, queue, NULL, wait_ms, error);
}

muster_job *muster_dequeue_id(muster_client *client, const char *queue, const char *id,
                              muster_error **out) {
    return id ? dequeue(client, queue, id, 0, out) : muster_report(out, muster_missing("id"));
}

const cJSON *muster_job_message(const muster_job *job) { return job->message; }

bool muster_job_cancelled(const muster_job *job) {
    pthread_mutex_lock(&job->holder->client->mutex);
    bool is_over =
        job->is_cancelled || muster_now() >= muster_min(job->deadline, job->holder->held_until);
    pthread_mutex_unlock(&job->holder->client->mutex);
    return is_over;
}

static void free_job(muster_job *job, bool may_be_held) {
    consumer *holder = job->holder;
    muster_client *client = holder->client;
    pthread_mutex_lock(&client->mutex);
    muster_job **place = &holder->jobs;
    while (*place != job) place = &(*place)->next;
    *place = job->next;
    holder->job_count--;
    holder->used_at = muster_now();
    if (may_be_held) retire(holder);
    pthread_mutex_unlock(&client->mutex);
    cJSON_Delete(job->message);
    free(job);
}

/* Takes the next job too, unless `next` is NULL. */
static muster_error *settle(muster_job *job, muster_settlement how, const cJSON *value,
                            muster_job **next) {
    static const char *const actions[] = {"done", "fail", "dead", "release"};
    if (!job) return muster_missing("job");
    consumer *holder = job->holder;
    muster_client *client = holder->client;
    muster_error *error = muster_check_client(client);
    if (error) return error;
    cJSON *settlement =
        muster_object_with("action", (unsigned)how <= MUSTER_JOB_RELEASE ? actions[how] : "");
    muster_put_string(settlement, "token", muster_string_at(job->message, "token"));
    if (how == MUSTER_JOB_DONE) {
        muster_put(settlement, "result", muster_borrow(value));
    } else if (how != MUSTER_JOB_RELEASE && cJSON_IsString(value)) {
        muster_put(settlement, "error", muster_readable(value->valuestring, ERROR_BYTES));
    }
    pthread_mutex_lock(&client->mutex);
    /* Threads that began with consumers of their own move to the same one. */
    const consumer *shared = next ? busy_consumer(client, holder->queue) : NULL;
    turn mine = {.settlement = settlement, .wants_job = next && (!shared || shared == holder)};
    take_turn(holder, &mine);
    pthread_mutex_unlock(&client->mutex);
    cJSON_Delete(settlement);
    if (next) *next = mine.wants_job ? job_of(&mine) : take_shared(client, holder->queue, NULL);
    free_job(job, mine.error != NULL);
    return mine.error;
}

muster_error *muster_settle(muster_job *job, muster_settlement how, const cJSON *value) {
    return settle(job, how, value, NULL);
}

muster_error *muster_settle_and_take(muster_job **job, muster_settlement how, const cJSON *value) {
    muster_job *finished = job ? *job : NULL;
    if (job) *job = NULL;
    return settle(finished, how, value, job);
}

/* After an unknown outcome, failing is safe too: either it or the commit finds the token stale. */
static void end_with_transaction(void *job, bool is_committed) {
    if (is_committed) {
        free_job(job, false);
        return;
    }
    cJSON *reason = muster_readable("Its transaction did not commit", ERROR_BYTES);
    muster_error_free(muster_settle(job, MUSTER_JOB_FAIL, reason));
    cJSON_Delete(reason);
}

static cJSON *done_effect(const muster_job *job, const cJSON *result) {
    cJSON *effect = muster_object_with("queue", job->holder->queue);
    muster_put_string(effect, "token", muster_string_at(job->message, "token"));
    muster_put(effect, "result", muster_copy(result));
    return effect;
}

muster_error *muster_tx_done(muster_tx *tx, muster_job *job, const cJSON *result) {
    if (!tx || !job) return muster_missing(tx ? "job" : "transaction");
    muster_tx_on_end(tx, end_with_transaction, job);
    return muster_tx_add(tx, "done", done_effect(job, result));
}

muster_error *muster_call_done(muster_call *call, muster_job *job, const cJSON *result) {
    if (!call || !job) return muster_missing(call ? "job" : "call");
    muster_options options = {.parent = call};
    muster_error *error =
        call->branch ? stage(muster_client_of(call), &options, "done", done_effect(job, result))
                     : muster_error_new("BAD_REQUEST", "The call is in no transaction");
    if (error) muster_error_free(muster_settle(job, MUSTER_JOB_RELEASE, NULL));
    if (!error) muster_branch_on_end(call, end_with_transaction, job);
    return error;
}
