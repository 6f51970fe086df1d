/* Beginning and ending distributed transactions; see docs/reference/transactions.md. */
#include "internal.h"

#include <stdlib.h>
#include <string.h>

enum {
    DECISION_MS = 30000, /* for the reply to a commit */
    REASON_BYTES = 500,  /* what the cluster keeps of the reason for an abort */
    ACKNOWLEDGED = 1000, /* ids in one begin; the cluster discards other outcomes by age */
};

typedef struct observer {
    struct observer *next;
    void (*ended)(void *data, bool is_committed);
    void *data;
} observer;

struct muster_tx {
    muster_client *client;
    cJSON *begun; /* the reply to `begin` */
    /* The client's mutex guards these. */
    size_t users; /* the program until it ends the transaction, and each unfinished call */
    char *objection;
    cJSON *effects;
    size_t effect_bytes;
    observer *observers;
};

const char *muster_tx_id(const muster_tx *tx) { return muster_string_at(tx->begun, "id"); }

muster_client *muster_tx_client(const muster_tx *tx) { return tx->client; }

static cJSON *ask(muster_client *client, cJSON *body, int timeout_ms, muster_error **error) {
    return muster_ask(client, (muster_retry){.service = "muster.tx", .timeout_ms = timeout_ms},
                      body, error);
}

muster_tx *muster_begin(muster_client *client, int timeout_ms, const char *idempotency_id,
                        muster_error **error) {
    muster_error *refusal = muster_check_client(client);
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
    cJSON *begun = ask(client, request, STATE_MS, error);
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

/* Locked. The first objection counts. */
static void object(muster_tx *tx, const char *reason) {
    if (!tx->objection) tx->objection = muster_allocated(strdup(reason));
}

void muster_tx_set_abort_only(muster_tx *tx, const char *reason) {
    pthread_mutex_lock(&tx->client->mutex);
    object(tx, reason ? reason : "it was marked abort-only");
    pthread_mutex_unlock(&tx->client->mutex);
}

bool muster_tx_is_abort_only(const muster_tx *tx) {
    pthread_mutex_lock(&tx->client->mutex);
    bool has_objection = tx->objection != NULL;
    pthread_mutex_unlock(&tx->client->mutex);
    return has_objection;
}

const char *muster_tx_enter(muster_tx *tx) {
    tx->users++;
    return muster_string_at(tx->begun, "tx");
}

static bool never_started(const muster_error *error) {
    static const char *const codes[] = {"UNKNOWN_SERVICE", "UNKNOWN_MEMBER", "NOT_SUPPORTED",
                                        "OVERLOADED",      "UNAVAILABLE",    "CIRCUIT_OPEN"};
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) {
        if (strcmp(error->code, codes[i]) == 0) return !muster_in_doubt(error);
    }
    return false;
}

void muster_tx_leave(muster_tx *tx, const muster_error *error) {
    if (error && !never_started(error)) {
        char reason[REASON_BYTES];
        snprintf(reason, sizeof reason, "a call failed: %s: %s", error->code, error->message);
        object(tx, reason);
    }
    if (--tx->users > 0) return;
    cJSON_Delete(tx->begun);
    cJSON_Delete(tx->effects);
    free(tx->objection);
    free(tx);
}

muster_error *muster_tx_add(muster_tx *tx, const char *kind, cJSON *effect) {
    muster_buffer text = {0};
    muster_error *error = muster_encode(&text, effect, 5); /* message, body, effects, kind */
    free(text.data);
    pthread_mutex_lock(&tx->client->mutex);
    if (!error && (tx->effect_bytes += text.end) > MESSAGE_BYTES) {
        error = muster_error_new("TOO_LARGE", "The transaction's keys and jobs exceed 1 MiB");
    }
    if (error) {
        object(tx, error->message);
        cJSON_Delete(effect);
    } else if (cJSON_HasObjectItem(tx->effects, kind)) {
        cJSON_AddItemToArray(cJSON_GetObjectItem(tx->effects, kind), effect);
    } else {
        muster_put(tx->effects, kind, muster_array_of(effect));
    }
    pthread_mutex_unlock(&tx->client->mutex);
    return error;
}

muster_error *muster_tx_put(muster_tx *tx, const char *key, const cJSON *value) {
    if (!tx) return muster_missing("transaction");
    cJSON *effect = muster_object_with("type", value ? "put" : "delete");
    muster_put_string(effect, "key", key);
    if (value) muster_put(effect, "value", muster_copy(value));
    return muster_tx_add(tx, "keys", effect);
}

muster_error *muster_tx_if(muster_tx *tx, const cJSON *comparison) {
    return tx ? muster_tx_add(tx, "if", muster_copy(comparison)) : muster_missing("transaction");
}

void muster_tx_on_end(muster_tx *tx, void (*ended)(void *data, bool is_committed), void *data) {
    observer *added = muster_allocated(malloc(sizeof *added));
    pthread_mutex_lock(&tx->client->mutex);
    *added = (observer){tx->observers, ended, data};
    tx->observers = added;
    pthread_mutex_unlock(&tx->client->mutex);
}

static void end(muster_tx *tx, const muster_error *outcome, bool is_committed) {
    muster_client *client = tx->client;
    for (observer *each; (each = tx->observers); free(each)) {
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
    return ask(tx->client, request, STATE_MS, error);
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

static muster_error *decide(muster_tx *tx) {
    const char *id = muster_tx_id(tx);
    cJSON *request = muster_object_with("op", "commit");
    muster_put_string(request, "id", id);
    muster_put(request, "effects", tx->effects);
    tx->effects = NULL;
    muster_error *error;
    cJSON *reply = ask(tx->client, request, DECISION_MS, &error);
    if (error) reply = send_abort(tx, error->message, NULL);
    muster_error_free(error);
    error = NULL;
    if (muster_field_is(reply, "outcome", "aborted")) {
        const cJSON *reason = cJSON_GetObjectItem(reply, "reason");
        error = aborted(tx, muster_string_at(reason, "code"), muster_string_at(reason, "message"));
    } else if (!muster_field_is(reply, "outcome", "committed")) {
        error = muster_error_new(
            "TX_UNKNOWN", "Transaction %s may or may not have committed: see muster tx show %s", id,
            id);
        muster_doubtful(muster_detailed(error, "transaction", id));
    }
    cJSON_Delete(reply);
    return error;
}

muster_error *muster_commit(muster_tx *tx) {
    if (!tx) return muster_missing("transaction");
    pthread_mutex_lock(&tx->client->mutex);
    if (tx->users > 1) object(tx, "a call is not finished: wait for it");
    const char *objection = tx->objection;
    pthread_mutex_unlock(&tx->client->mutex);
    /* Should this abort fail, the timeout aborts it. */
    if (objection) cJSON_Delete(send_abort(tx, objection, NULL));
    muster_error *error = objection ? aborted(tx, "CALL_FAILED", objection) : decide(tx);
    end(tx, error, !error);
    return error;
}
