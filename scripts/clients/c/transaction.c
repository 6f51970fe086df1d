/* Beginning and ending distributed transactions; see docs/reference/transactions.md. */
#include "internal.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

enum {
    DECISION_MS = 30000, /* for the reply to a commit */
    ACKNOWLEDGED = 1000, /* ids in one begin; the cluster discards other outcomes by age */
    ABSENCE_MS = 60000,  /* after a commit request, within which no master discards its outcome */
};

static cJSON *ask(muster_tx *tx, cJSON *body, int timeout_ms, muster_error **error) {
    muster_tx_pause(tx);
    muster_retry retry = {
        .service = "muster.tx", .timeout_ms = timeout_ms, .serves_branches = tx->joined != NULL};
    return muster_ask(tx->client, retry, body, error);
}

muster_tx *muster_begin(muster_client *client, int timeout_ms, const char *idempotency_id,
                        muster_error **error) {
    muster_error *refusal = muster_check_client(client);
    const char *setting = getenv("MUSTER_DEFER_LOG");
    bool defers = setting && strcmp(setting, "on") == 0;
    if (!refusal && setting && *setting && !defers && strcmp(setting, "off") != 0)
        refusal = muster_error_new("BAD_REQUEST", "MUSTER_DEFER_LOG must be on or off");
    if (refusal) return muster_report(error, refusal);
    cJSON *request = muster_object_with("op", "begin");
    if (timeout_ms != 0) {
        muster_put(request, "timeoutMs",
                   cJSON_CreateNumber(timeout_ms < 0 ? MAX_CALL_MS : timeout_ms));
    }
    muster_put_string(request, "idempotencyId", idempotency_id);
    pthread_mutex_lock(&client->mutex);
    if (client->ended_transactions) muster_put(request, "acknowledged", client->ended_transactions);
    client->ended_transactions = NULL;
    pthread_mutex_unlock(&client->mutex);
    if (defers) muster_put(request, "deferLog", cJSON_CreateTrue());
    muster_retry retry = {.service = "muster.tx", .timeout_ms = STATE_MS};
    cJSON *begun = muster_ask(client, retry, request, error);
    if (!begun) return NULL;
    if (!*muster_string_at(begun, "tx")) {
        const char *id = muster_string_at(begun, "id");
        muster_error *earlier =
            muster_error_new("ALREADY_COMMITTED", "Transaction %s has committed", id);
        muster_report(error, muster_detailed(earlier, "transaction", id));
        cJSON_Delete(begun);
        return NULL;
    }
    muster_tx *tx = muster_allocated(malloc(sizeof *tx));
    *tx = (muster_tx){.client = client, .begun = begun, .users = 1, .effects = muster_new_object()};
    return tx;
}

static void end(muster_tx *tx, const muster_error *outcome, bool is_committed) {
    muster_client *client = tx->client;
    muster_end_own_branch(tx, !muster_in_doubt(outcome), is_committed);
    for (muster_observer *each; (each = tx->observers); free(each)) {
        tx->observers = each->next;
        each->ended(each->data, is_committed);
    }
    pthread_mutex_lock(&client->mutex);
    /* An unknown outcome must stay in the cluster, for `muster tx show`. */
    if (!muster_in_doubt(outcome) &&
        cJSON_GetArraySize(client->ended_transactions) < ACKNOWLEDGED) {
        if (!client->ended_transactions) client->ended_transactions = muster_array_of(NULL);
        cJSON_AddItemToArray(client->ended_transactions,
                             muster_allocated(cJSON_CreateString(muster_tx_id(tx))));
    }
    muster_tx_leave(tx, NULL);
    pthread_mutex_unlock(&client->mutex);
}

/* An abort changes no decision, so its reply also tells what became of a failed commit request. */
static cJSON *send_abort(muster_tx *tx, const char *reason, muster_error **error) {
    cJSON *request = muster_object_with("op", "abort");
    muster_put_string(request, "id", muster_tx_id(tx));
    if (reason && *reason) muster_put(request, "reason", muster_readable(reason, REASON_BYTES));
    return ask(tx, request, STATE_MS, error);
}

muster_error *muster_abort(muster_tx *tx, const char *reason) {
    if (!tx) return muster_missing("transaction");
    muster_error *error;
    cJSON_Delete(send_abort(tx, reason, &error));
    end(tx, NULL, false);
    return error;
}

static muster_error *aborted(const muster_tx *tx, const char *code, const char *message) {
    const char *id = muster_tx_id(tx);
    muster_error *error =
        muster_error_new("TX_ABORTED", "Transaction %s was aborted: %s", id, message);
    return muster_detailed(muster_detailed(error, "transaction", id), "reason", code);
}

/* Unlike muster_now, it goes on while the machine is suspended. */
static int64_t uptime_ms(void) {
    struct timespec now;
    clock_gettime(CLOCK_BOOTTIME, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static muster_error *decide(muster_tx *tx) {
    const char *id = muster_tx_id(tx);
    cJSON *request = muster_object_with("op", "commit");
    muster_put_string(request, "id", id);
    muster_put(request, "effects", tx->effects);
    tx->effects = NULL;
    muster_error *error;
    int64_t asked_at = uptime_ms();
    cJSON *reply = ask(tx, request, DECISION_MS, &error);
    if (error) reply = send_abort(tx, error->message, NULL);
    muster_error_free(error);
    error = NULL;
    if (muster_field_is(reply, "outcome", "aborted")) {
        const cJSON *reason = cJSON_GetObjectItem(reply, "reason");
        error = aborted(tx, muster_string_at(reason, "code"), muster_string_at(reason, "message"));
    } else if (cJSON_HasObjectItem(tx->begun, "deferred") && cJSON_HasObjectItem(reply, "absent") &&
               uptime_ms() - asked_at < ABSENCE_MS) {
        error = aborted(tx, "NOT_MASTER", "the master changed before the commit");
    } else if (!muster_field_is(reply, "outcome", "committed") ||
               cJSON_HasObjectItem(reply, "hazard")) {
        const char *what = cJSON_HasObjectItem(reply, "hazard") ? "has lost a branch of its commit"
                                                                : "may or may not have committed";
        error = muster_error_new("TX_UNKNOWN", "Transaction %s %s: see muster tx show %s", id, what,
                                 id);
        muster_doubtful(muster_detailed(error, "transaction", id));
    }
    cJSON_Delete(reply);
    return error;
}

muster_error *muster_commit(muster_tx *tx) {
    if (!tx) return muster_missing("transaction");
    pthread_mutex_lock(&tx->client->mutex);
    if (tx->users > 1) muster_tx_object(tx, "a call is not finished: wait for it");
    const char *objection = tx->objection;
    pthread_mutex_unlock(&tx->client->mutex);
    /* Should this abort fail, the timeout aborts it. */
    if (objection) cJSON_Delete(send_abort(tx, objection, NULL));
    muster_error *error = objection ? aborted(tx, "CALL_FAILED", objection) : decide(tx);
    end(tx, error, !error);
    return error;
}
