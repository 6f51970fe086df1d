/* A worker's part in distributed transactions. */
#include "sql_branch.h"

#include <stdlib.h>
#include <string.h>

enum { DATABASES = 8 };
/* For a node that does not send "branchTimeoutMs". */
enum { LONGEST_TIMEOUT_MS = 3600000 };

static const char id_characters[] = "0123456789abcdefghijklmnopqrstuvwxyz_-";
static const char hex_digits[] = "0123456789abcdef";

struct muster_branch {
    char *id;
    /* The worker's mutex guards these. */
    muster_branch *next;
    int users; /* handlers and requests of the node; the last to leave ends the branch */
    step ending;
    muster_observer *observers;
    bool is_own; /* this worker began the transaction */
    /* The node lets the users take turns with these. */
    bool has_voted, is_abort_only;
    size_t count;
    database databases[DATABASES];
};

static muster_error *add_database(muster_branch *branch, double timeout_ms,
                                  const muster_resource *resource, muster_isolation isolation) {
    if (branch->count == DATABASES) {
        return muster_error_new("HANDLER_FAILED", "A handler can enlist at most %d resources",
                                DATABASES);
    }
    database *db = &branch->databases[branch->count];
    int length = snprintf(db->gid, sizeof db->gid, "%s_%zu", branch->id, branch->count);
    if (strspn(db->gid, id_characters) != (size_t)length) {
        return muster_error_new("BAD_MESSAGE", "Invalid branch id");
    }
    branch->count++;
    if (!(timeout_ms > 0 && timeout_ms < LONGEST_TIMEOUT_MS)) timeout_ms = LONGEST_TIMEOUT_MS;
    db->timeout_s = ((int)timeout_ms + 1999) / 1000; /* a second after the transaction's */
    db->resource = resource;
    db->isolation = isolation;
    return muster_sql_begin(db);
}

void *muster_enlist(muster_call *call, const muster_resource *resource) {
    return muster_enlist_isolated(call, resource, MUSTER_DEFAULT_ISOLATION);
}

static void *enlist(muster_call *call, const muster_resource *resource,
                    muster_isolation isolation) {
    muster_error *error = call->own ? muster_tx_join(call->own) : NULL;
    if (error) return muster_fail_with(call, error);
    muster_branch *branch = call->own ? call->own->held : call->branch;
    if (!branch) return muster_fail(call, "BAD_REQUEST", "enlist needs a call in a transaction");
    if ((unsigned)isolation > MUSTER_SERIALIZABLE) {
        return muster_fail(call, "HANDLER_FAILED", "The isolation level must be a muster_isolation");
    }
    for (size_t i = 0; i < branch->count; i++) {
        const database *db = &branch->databases[i];
        if (strcmp(db->resource->name, resource->name) != 0) continue;
        if (isolation == MUSTER_DEFAULT_ISOLATION || isolation == db->isolation) {
            return db->connection;
        }
        return muster_fail(call, "HANDLER_FAILED",
                           "\"%s\" is already enlisted with another isolation level", resource->name);
    }
    const cJSON *terms = call->own ? call->own->joined : call->message;
    error = add_database(branch, muster_number_at(terms, "branchTimeoutMs"), resource, isolation);
    return error ? muster_fail_with(call, error) : branch->databases[branch->count - 1].connection;
}

void *muster_enlist_isolated(muster_call *call, const muster_resource *resource,
                             muster_isolation isolation) {
    void *connection = enlist(call, resource, isolation);
    if (!connection && call->own)
        muster_tx_set_abort_only(call->own, "A resource was not enlisted");
    return connection;
}

void muster_enlist_in(muster_call *call, muster_tx *tx) { call->own = tx; }

const char *muster_branch_id(const muster_call *call) {
    return call->branch ? call->branch->id : NULL;
}

void muster_set_abort_only(muster_call *call) {
    if (call->branch) call->branch->is_abort_only = true;
}

void muster_set_store(muster_client *client, const char *store) {
    if (client && client->worker) client->worker->store = store;
}

static cJSON *add_to_vote(cJSON *vote, const char *gid, cJSON *resource) {
    cJSON *item = muster_allocated(cJSON_CreateObject());
    muster_put(item, "gid", cJSON_CreateString(gid));
    muster_put(item, "resource", resource);
    cJSON_AddItemToArray(vote, item);
    return item;
}

static cJSON *prepare(muster_call *call) {
    muster_branch *branch = call->branch;
    const muster_hooks *hooks = call->worker->server.hooks;
    if (branch->has_voted) return muster_fail(call, "TX_ABORTED", "The transaction has ended here");
    if (branch->is_abort_only) return muster_fail(call, "TX_ABORTED", "A call has failed here");
    branch->has_voted = true;
    cJSON *vote = muster_allocated(cJSON_CreateArray());
    for (size_t i = 0; i < branch->count && !call->error; i++) {
        database *db = &branch->databases[i];
        call->error = muster_sql_run(db, PREPARE);
        add_to_vote(vote, db->gid, cJSON_CreateString(db->resource->name));
    }
    if (hooks && !call->error) {
        call->error = hooks->prepare(branch->id, hooks->data);
        cJSON *item = add_to_vote(vote, branch->id, cJSON_CreateNull());
        muster_put_string(item, "store", call->worker->store);
    }
    return vote;
}

/* Commits in one phase, and replies whether there was a database. */
static cJSON *commit_job(muster_call *call) {
    muster_branch *branch = call->branch;
    database *db = &branch->databases[0];
    const cJSON *request = cJSON_GetObjectItem(call->message, "body");
    const char *resource = muster_string_at(request, "resource");
    const char *job = muster_string_at(request, "job"), *result = muster_string_at(request, "result");
    const char *fingerprint = muster_string_at(request, "fingerprint");
    if (branch->has_voted) return muster_fail(call, "TX_ABORTED", "The transaction has ended here");
    if (branch->is_abort_only) return muster_fail(call, "TX_ABORTED", "A call has failed here");
    if (call->worker->server.hooks || branch->count > 1 ||
        (branch->count == 1 && strcmp(db->resource->name, resource) != 0)) {
        return muster_fail(call, "NOT_SUPPORTED",
                           "A one-phase job can enlist only \"%s\", and cannot use hooks", resource);
    }
    if (job[strspn(job, id_characters)] || result[strspn(result, hex_digits)] ||
        fingerprint[strspn(fingerprint, hex_digits)]) {
        return muster_fail(call, "BAD_MESSAGE", "Invalid job id, result or fingerprint");
    }
    if (branch->count == 0) return cJSON_CreateFalse();
    db->job = job;
    db->result = result;
    db->fingerprint = fingerprint;
    call->error = muster_sql_run(db, JOB);
    db->job = db->result = db->fingerprint = NULL;
    muster_sql_release(db, false);
    branch->count = 0;
    return cJSON_CreateTrue();
}

/* Adds the likely cause to the error of a write that SEAL has stopped. The library sees only the
 * handler's text, so in other languages than English that must have the SQLSTATE. */
static void explain(muster_call *call) {
    const muster_branch *branch = call->branch;
    const char *message = call->error ? call->error->message : "";
    if (!strstr(message, "25006: ") && !strstr(message, "in a read-only transaction")) return;
    if (branch->count == 0 || !branch->databases[branch->count - 1].connection) return;
    muster_error *explained = muster_error_new("", "%s (" RULE ")", call->error->message);
    char *original = call->error->message;
    call->error->message = explained->message;
    explained->message = original;
    muster_error_free(explained);
}

static step requested_step(const muster_call *call) {
    if (strcmp(muster_string_at(call->message, "service"), "muster.branch") != 0) return NONE;
    const char *op = muster_string_at(cJSON_GetObjectItem(call->message, "body"), "op");
    if (strcmp(op, "prepare") == 0) return PREPARE;
    if (strcmp(op, "commit-job") == 0) return JOB;
    if (strcmp(op, "commit") == 0) return COMMIT;
    return strcmp(op, "abort") == 0 ? ABORT : RELEASE;
}

/* Only a hook can fail: a node finishes what a closed connection left. */
static muster_error *finish(muster_branch *branch, const muster_hooks *hooks, step ending) {
    for (size_t i = 0; i < branch->count; i++) {
        database *db = &branch->databases[i];
        step last = db->is_prepared ? ending : ROLLBACK;
        if (ending != RELEASE) muster_error_free(muster_sql_run(db, last));
        muster_sql_release(db, ending == RELEASE);
    }
    branch->count = 0;
    if (!hooks || ending == RELEASE) return NULL;
    return (ending == COMMIT ? hooks->commit : hooks->abort)(branch->id, hooks->data);
}

/* Finishes and frees the branch. */
static muster_error *end(muster_branch *branch, const muster_hooks *hooks) {
    muster_error *error = finish(branch, hooks, branch->ending);
    for (muster_observer *each; (each = branch->observers); free(each)) {
        branch->observers = each->next;
        each->ended(each->data, branch->ending == COMMIT);
    }
    free(branch->id);
    free(branch);
    return error;
}

static muster_branch **link_to(muster_worker *worker, const char *id) {
    muster_branch **link = &worker->branches;
    while (*link && strcmp((*link)->id, id) != 0) link = &(*link)->next;
    return link;
}

static muster_branch *new_branch(const char *id) {
    muster_branch *branch = muster_allocated(calloc(1, sizeof *branch));
    branch->id = muster_allocated(strdup(id));
    return branch;
}

/* Returns whether this was the last user of a branch that is to end, and so must end it. */
static bool leave(muster_worker *worker, muster_branch *branch) {
    pthread_mutex_lock(&worker->client.mutex);
    bool has_ended = --branch->users == 0 && branch->ending != NONE;
    if (has_ended) *link_to(worker, branch->id) = branch->next;
    pthread_mutex_unlock(&worker->client.mutex);
    return has_ended;
}

void muster_enter_branch(muster_call *call) {
    step requested = requested_step(call);
    const cJSON *body = cJSON_GetObjectItem(call->message, "body");
    const char *id = muster_string_at(requested == NONE ? call->message : body, "branch");
    if (!*id) return;
    muster_branch **link = link_to(call->worker, id);
    if (!*link) {
        *link = new_branch(id);
        (*link)->has_voted = requested != NONE;
    }
    call->branch = *link;
    call->branch->users++;
    if (requested == JOB) call->branch->ending = ABORT; /* of whatever does not commit */
    if (requested >= COMMIT) call->branch->ending = requested;
}

cJSON *muster_run_in_branch(muster_call *call, cJSON *(*run_handler)(muster_call *)) {
    step requested = requested_step(call);
    cJSON *reply = requested == NONE      ? run_handler(call)
                   : requested == PREPARE ? prepare(call)
                   : requested == JOB     ? commit_job(call)
                                          : cJSON_CreateNull();
    if (requested == NONE) explain(call);
    muster_branch *branch = call->branch;
    bool has_ended = leave(call->worker, branch);
    bool commits = has_ended && branch->ending == COMMIT;
    muster_error *error = has_ended ? end(branch, call->worker->server.hooks) : NULL;
    /* Only the request that ran the hook may confirm a commit. The node repeats the others. */
    if (!error && requested == COMMIT && !commits) {
        error = muster_error_new("UNAVAILABLE", "The branch is busy");
    }
    if (error) muster_fail_with(call, error);
    return reply;
}

void muster_branch_on_end(muster_call *call, void (*ended)(void *data, bool is_committed),
                          void *data) {
    muster_observer *added = muster_allocated(malloc(sizeof *added));
    pthread_mutex_lock(&call->worker->client.mutex);
    *added = (muster_observer){call->branch->observers, ended, data};
    call->branch->observers = added;
    pthread_mutex_unlock(&call->worker->client.mutex);
}

bool muster_holds_callers_locks(const muster_worker *worker) {
    for (const muster_branch *each = worker->branches; each; each = each->next) {
        if (!each->is_own && (worker->server.hooks || each->count > 0)) return true;
    }
    return false;
}

const char *muster_tx_branch_id(const muster_tx *tx) {
    return tx->joined ? muster_string_at(tx->joined, "branch") : NULL;
}

static muster_error *ask_to_join(muster_tx *tx) {
    muster_client *client = tx->client;
    if (!client->worker || !client->worker->server.transactional || !tx->effects) {
        return muster_error_new("NOT_SUPPORTED",
                                "Only a transactional worker can join its own transaction");
    }
    muster_error *error;
    const cJSON *token = cJSON_GetObjectItem(tx->begun, "tx");
    tx->joined = muster_request(client, "muster.join-tx", token, NULL, &error);
    return error;
}

muster_error *muster_tx_join(muster_tx *tx) {
    if (!tx) return muster_missing("transaction");
    if (tx->held) return NULL;
    bool is_new = !tx->joined;
    muster_error *error = is_new ? ask_to_join(tx) : NULL;
    if (error) return error;
    const char *id = muster_string_at(tx->joined, "branch");
    pthread_mutex_lock(&tx->client->mutex);
    muster_branch **link = link_to(tx->client->worker, id);
    if (!*link && is_new) *link = new_branch(id);
    if (*link && (*link)->ending == NONE && !(*link)->has_voted) {
        tx->held = *link;
        tx->held->users++;
        tx->held->is_own = true;
    }
    pthread_mutex_unlock(&tx->client->mutex);
    return tx->held ? NULL : muster_error_new("TX_ABORTED", "The transaction has been rolled back");
}

void muster_tx_pause(muster_tx *tx) {
    muster_worker *worker = tx->client->worker;
    if (tx->held && leave(worker, tx->held)) muster_error_free(end(tx->held, worker->server.hooks));
    tx->held = NULL;
}

/* The branch stays listed meanwhile, so that no request runs a hook at the same time. */
void muster_end_own_branch(muster_tx *tx, bool is_known, bool is_committed) {
    if (!tx->joined) return;
    muster_worker *worker = tx->client->worker;
    step ending = is_committed ? COMMIT : ABORT;
    pthread_mutex_lock(&tx->client->mutex);
    muster_branch *branch = *link_to(worker, muster_string_at(tx->joined, "branch"));
    bool is_ours = branch && branch->users == 0 && (is_known || !branch->has_voted);
    if (is_ours) {
        branch->users++;
        branch->has_voted = true;
        branch->ending = ending;
    }
    pthread_mutex_unlock(&tx->client->mutex);
    if (!is_ours) return;
    muster_error_free(finish(branch, worker->server.hooks, ending));
    if (leave(worker, branch)) muster_error_free(end(branch, NULL));
}

/* A thread of the program may still work in its own branch. */
void muster_end_branches(muster_worker *worker) {
    for (;;) {
        pthread_mutex_lock(&worker->client.mutex);
        muster_branch **link = &worker->branches;
        while (*link && (*link)->users > 0) link = &(*link)->next;
        muster_branch *branch = *link;
        if (branch) *link = branch->next;
        pthread_mutex_unlock(&worker->client.mutex);
        if (!branch) return;
        branch->ending = branch->has_voted ? RELEASE : ABORT;
        muster_error_free(end(branch, worker->server.hooks));
    }
}
