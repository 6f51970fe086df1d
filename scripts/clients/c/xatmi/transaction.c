/* A thread's transaction: its own, or that of the call that it serves. */
#include "driver.h"

#include <stdatomic.h>

/* Suspended transactions of this process, which any thread may resume. */
typedef struct suspended {
    struct suspended *next;
    long number;
    xatmi_transaction own;
} suspended;

enum { OWN = 0x4d4f574e, CALLERS = 0x4d43414c }; /* the kinds of TPTRANID */

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static suspended *all_suspended;
static long last_number;

bool xatmi_is_participant(const xatmi_context *context) {
    const xatmi_request *request = context->request;
    return request && !request->is_suspended && muster_branch_id(request->call);
}

bool xatmi_is_transactional(const xatmi_context *context, long flags) {
    return !(flags & TPNOTRAN) && (context->own.tx || xatmi_is_participant(context));
}

int tpgetlev(void) {
    XATMI_TAKE_TURN;
    return xatmi_is_transactional(xatmi_this_thread(), 0);
}

void xatmi_doom(xatmi_context *context) {
    if (context->own.tx) {
        muster_tx_set_abort_only(context->own.tx,
                                 xatmi_is_utf8(xatmi_cause()) ? xatmi_cause() : "A call failed");
    } else if (xatmi_is_participant(context)) {
        context->request->must_abort = true;
    }
}

TRANSACTION_STATE xatmi_transaction_state(const xatmi_context *context) {
    const xatmi_transaction *own = &context->own;
    if (own->tx && xatmi_now_ms() >= own->deadline_ms) return TX_TIMEOUT_ROLLBACK_ONLY;
    if (own->tx) return muster_tx_is_abort_only(own->tx) ? TX_ROLLBACK_ONLY : TX_ACTIVE;
    if (!xatmi_is_participant(context)) return TX_ACTIVE;
    const xatmi_request *request = context->request;
    return request->must_abort || muster_cancelled(request->call) ? TX_ROLLBACK_ONLY : TX_ACTIVE;
}

int xatmi_check_transaction(const xatmi_context *context) {
    TRANSACTION_STATE state = xatmi_transaction_state(context);
    if (state == TX_TIMEOUT_ROLLBACK_ONLY)
        return xatmi_fail(TPETIME, "the transaction has timed out");
    return state == TX_ACTIVE ? 0 : xatmi_fail(TPETRAN, "the transaction is abort-only");
}

int tpopen(void) {
    XATMI_TAKE_TURN;
    xatmi_context *context = xatmi_this_thread();
    if (xatmi_open_rm(context) < 0 || xatmi_work_outside(context) < 0) return -1;
    context->is_open = true;
    return 0;
}

int tpclose(void) {
    XATMI_TAKE_TURN;
    xatmi_context *context = xatmi_this_thread();
    if (context->own.tx || (context->request && muster_branch_id(context->request->call))) {
        return xatmi_fail(TPEPROTO, "the thread is in a transaction");
    }
    context->is_open = false;
    return xatmi_close_rm(context);
}

static void set_own(xatmi_context *context, xatmi_transaction own) {
    context->own = own;
    context->abort_own = xatmi_abort_own;
    if (context->request) muster_enlist_in(context->request->call, own.tx);
}

/* Takes the thread out of its own transaction, and returns that. */
static muster_tx *leave_own(xatmi_context *context, long flags) {
    muster_tx *tx = context->own.tx;
    if (xatmi_end_work(context, flags) < 0) xatmi_doom(context);
    set_own(context, (xatmi_transaction){0});
    return tx;
}

/* The node's request to roll back may still wait for a thread when the outcome arrives, but the
 * program needs the branch's connection at once. */
static muster_error *conclude(muster_tx *tx, bool commits, const char *reason) {
    char branch[MAXGTRIDSIZE + 1] = "";
    if (muster_tx_branch_id(tx)) snprintf(branch, sizeof branch, "%s", muster_tx_branch_id(tx));
    muster_error *error = commits ? muster_commit(tx) : muster_abort(tx, reason);
    if (*branch && xatmi_has_switch() && xatmi_current_driver()->abandon)
        xatmi_current_driver()->abandon(branch);
    return error;
}

void xatmi_abort_own(xatmi_context *context, const char *reason) {
    muster_error_free(conclude(leave_own(context, TMFAIL), false, reason));
}

/* Puts the thread into a transaction, with its resource manager. A failure aborts it. */
static int enter_own(xatmi_context *context, xatmi_transaction own) {
    set_own(context, own);
    if (!xatmi_has_switch() && !muster_tx_branch_id(own.tx)) return 0;
    muster_error *error = muster_tx_join(own.tx);
    if ((error ? xatmi_fail_with(error) : xatmi_start_work(context, TMNOFLAGS)) == 0) return 0;
    char cause[CAUSE_BYTES];
    snprintf(cause, sizeof cause, "%s", xatmi_cause());
    xatmi_abort_own(context, cause);
    return xatmi_fail(TPETRAN, "%s", cause);
}

int tpbegin(unsigned long timeout_seconds, long flags) {
    XATMI_TAKE_TURN;
    if (xatmi_check_flags(flags, 0) < 0) return -1;
    xatmi_context *context = xatmi_connect();
    if (!context) return -1;
    if (xatmi_is_transactional(context, 0))
        return xatmi_fail(TPEPROTO, "the thread is in a transaction");
    int timeout_ms =
        1000 *
        (timeout_seconds > 0 && timeout_seconds < LONGEST_S ? (int)timeout_seconds : LONGEST_S);
    muster_error *error;
    xatmi_transaction own = {.deadline_ms = xatmi_now_ms() + timeout_ms};
    own.tx = muster_begin(context->client, timeout_ms, NULL, &error);
    if (own.tx) return enter_own(context, own);
    xatmi_fail_with(error);
    return tperrno == TPEPERM ? -1 : xatmi_fail(TPETRAN, "%s", xatmi_cause());
}

/* Takes the thread's own transaction from it, or returns NULL. */
static muster_tx *end_own(long flags, long allowed) {
    if (xatmi_check_flags(flags, allowed) < 0) return NULL;
    xatmi_context *context = xatmi_this_thread();
    if (xatmi_check_outside_handler(&context->messages) < 0) return NULL;
    muster_tx *tx = context->own.tx;
    xatmi_request *automatic = context->own.is_automatic ? context->request : NULL;
    /* Only Enduro/X lets a service end the transaction that AUTOTRAN has begun. */
    if (!tx || (automatic && automatic->is_running && xatmi_chosen_vendor() != XATMI_ENDUROX)) {
        xatmi_fail(TPEPROTO, "this thread has not begun a transaction");
        return NULL;
    }
    if (automatic) automatic->is_automatic = false;
    if (xatmi_cancel_calls(context, true) > 0)
        muster_tx_set_abort_only(tx, "A reply was outstanding");
    if (xatmi_disconnect_all(context, true) > 0)
        muster_tx_set_abort_only(tx, "A conversation was open");
    if (context->is_retired) muster_tx_set_abort_only(tx, "Another thread has ended its context");
    return leave_own(context, TMSUCCESS);
}

int xatmi_commit(long flags) {
    muster_tx *tx = end_own(flags, TPTXCOMMITDLOG);
    muster_error *error = tx ? conclude(tx, true, NULL) : NULL;
    if (tx) xatmi_work_outside(xatmi_this_thread());
    if (!error) return tx ? 0 : -1;
    xatmi_fail(strcmp(error->code, "TX_ABORTED") == 0 ? TPEABORT : TPEHAZARD, "%s", error->message);
    muster_error_free(error);
    return -1;
}

int xatmi_abort(long flags) {
    muster_tx *tx = end_own(flags, 0);
    /* If the cluster does not hear of it, the transaction aborts at its timeout. */
    if (tx) muster_error_free(conclude(tx, false, NULL));
    if (tx) xatmi_work_outside(xatmi_this_thread());
    return tx ? 0 : -1;
}

/* The result of tpcommit is that of the transaction that ended, so a failure here is only logged. */
static void begin_next(const xatmi_context *context) {
    int error = tperrno;
    char cause[CAUSE_BYTES];
    snprintf(cause, sizeof cause, "%s", xatmi_cause());
    if (tpbegin((unsigned long)context->settings.transaction_timeout, 0) == 0) return;
    userlog("xatmi: cannot begin the next chained transaction: %s", xatmi_cause());
    xatmi_fail(error, "%s", cause);
}

/* Only Tuxedo applies TX_CHAINED to these calls. Another program would never commit the next
 * transaction, and so lose its later work. */
static int end_and_chain(int (*end)(long), long flags) {
    static atomic_flag has_warned = ATOMIC_FLAG_INIT;
    XATMI_TAKE_TURN;
    const xatmi_context *context = xatmi_this_thread();
    bool is_chained = context->own.tx && context->settings.transaction_control == TX_CHAINED;
    int status = end(flags);
    if (!is_chained || context->own.tx) return status;
    xatmi_vendor vendor = xatmi_chosen_vendor();
    if (vendor == XATMI_TUXEDO) begin_next(context);
    if (vendor == XATMI_NO_VENDOR && !atomic_flag_test_and_set(&has_warned))
        userlog("xatmi: tpcommit and tpabort follow TX_CHAINED only with XATMI_VENDOR=tuxedo");
    return status;
}

int tpcommit(long flags) { return end_and_chain(xatmi_commit, flags); }
int tpabort(long flags) { return end_and_chain(xatmi_abort, flags); }

int tpscmt(long flags) {
    XATMI_TAKE_TURN;
    if (flags != TP_CMT_LOGGED && flags != TP_CMT_COMPLETE) {
        return xatmi_fail(TPEINVAL, "expected TP_CMT_LOGGED or TP_CMT_COMPLETE");
    }
    COMMIT_RETURN *setting = &xatmi_this_thread()->settings.when_return;
    int old = *setting == TX_COMMIT_COMPLETED ? TP_CMT_COMPLETE : TP_CMT_LOGGED;
    *setting = flags == TP_CMT_COMPLETE ? TX_COMMIT_COMPLETED : TX_COMMIT_DECISION_LOGGED;
    return old;
}

int tpsuspend(TPTRANID *id, long flags) {
    XATMI_TAKE_TURN;
    if (xatmi_check_flags(flags, TPTXNOOPTIM | TPTXTMSUSPEND) < 0) return -1;
    if (!id) return xatmi_fail(TPEINVAL, "the id is NULL");
    xatmi_context *context = xatmi_this_thread();
    if (xatmi_check_outside_handler(&context->messages) < 0) return -1;
    if (!xatmi_is_transactional(context, 0)) return xatmi_fail(TPEPROTO, "there is no transaction");
    for (size_t i = 0; i < context->call_count; i++) {
        if (context->calls[i].is_transactional)
            return xatmi_fail(TPEPROTO, "a reply is outstanding");
    }
    for (size_t i = 0; i < CONVERSATIONS; i++) {
        if (context->conversations[i].is_transactional)
            return xatmi_fail(TPEPROTO, "a conversation is open");
    }
    if (!context->own.tx) {
        if (xatmi_end_work(context, TMSUSPEND) < 0) {
            xatmi_doom(context);
            return -1;
        }
        context->request->is_suspended = true;
        xatmi_work_outside(context);
        *id = (TPTRANID){{CALLERS, (long)xatmi_hash(muster_branch_id(context->request->call))}};
        return 0;
    }
    /* After TMSUSPEND, neither another thread nor a timeout could take the branch. */
    xatmi_transaction own = context->own;
    muster_tx_pause(leave_own(context, TMSUCCESS));
    xatmi_work_outside(context);
    suspended *added = xatmi_allocated(malloc(sizeof *added));
    pthread_mutex_lock(&mutex);
    *added = (suspended){all_suspended, ++last_number, own};
    all_suspended = added;
    *id = (TPTRANID){{OWN, added->number}};
    pthread_mutex_unlock(&mutex);
    xatmi_hold_client(1);
    return 0;
}

static int resume_callers(xatmi_context *context, long hash) {
    xatmi_request *request = context->request;
    if (!request || !request->is_suspended ||
        hash != (long)xatmi_hash(muster_branch_id(request->call))) {
        return xatmi_fail(TPEINVAL,
                          "only the service that suspended this transaction can resume it");
    }
    request->is_suspended = false;
    if (xatmi_start_work(context, TMRESUME) == 0) return 0;
    xatmi_doom(context);
    return -1;
}

int tpresume(TPTRANID *id, long flags) {
    XATMI_TAKE_TURN;
    if (xatmi_check_flags(flags, TPTXNOOPTIM | TPTXTMSUSPEND) < 0) return -1;
    if (!id) return xatmi_fail(TPEINVAL, "the id is NULL");
    xatmi_context *context = xatmi_connect();
    if (!context) return -1;
    if (xatmi_is_transactional(context, 0))
        return xatmi_fail(TPEPROTO, "the thread is in a transaction");
    if (id->info[0] == CALLERS) return resume_callers(context, id->info[1]);
    pthread_mutex_lock(&mutex);
    suspended **link = &all_suspended;
    while (*link && (id->info[0] != OWN || (*link)->number != id->info[1])) link = &(*link)->next;
    suspended *found = *link;
    if (found) *link = found->next;
    pthread_mutex_unlock(&mutex);
    if (!found) return xatmi_fail(TPEINVAL, "this process has no such suspended transaction");
    int status = enter_own(context, found->own);
    free(found);
    xatmi_hold_client(-1);
    return status;
}
