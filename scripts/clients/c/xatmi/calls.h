/* Shared by the files that talk to the cluster. Not installed. The sections are layers, lowest
 * first: a file uses only those before its own. */
#ifndef XATMI_CALLS_H
#define XATMI_CALLS_H

#include "buffers.h"
#include "notify.h"

#include "../muster.h"
#include "include/tx.h"

#include <setjmp.h>
#include <stdatomic.h>
#include <time.h>

/* The flags that every blocking call takes. Signals never interrupt one. */
#define XATMI_WAIT_FLAGS (TPNOBLOCK | TPNOTIME | TPSIGRSTRT)
/* And those of requests. TPTRAN says nothing new, but services pass their own flags on. */
#define XATMI_REQUEST_FLAGS (XATMI_WAIT_FLAGS | TPNOTRAN | TPTRAN | TPNOABORT | TPTRANSUSPEND)

/* One end of a conversation. */
typedef struct xatmi_conversation {
    int cd;
    muster_pending *stream; /* at the originator, until it is over */
    muster_call *call;      /* at the service */
    bool is_exact;          /* the other end is an XATMI program */
    bool has_control;
    bool is_transactional; /* at the originator */
    cJSON *early; /* a chunk that arrived before it was asked for */
    char *parts;  /* of a long message, so far */
    size_t parts_length;
    cJSON *result; /* with `error`: how the service ended, if it did before tpconnect returned */
    muster_error *error;
} xatmi_conversation;

/* The request that a thread is serving. */
typedef struct xatmi_request {
    muster_call *call;
    jmp_buf returned;
    bool is_running;
    char *data;         /* the request's buffer, wherever it has moved; NULL once it is freed */
    bool is_exact;      /* the caller is an XATMI program */
    bool is_suspended;  /* the service has left its caller's transaction for now */
    bool must_abort;    /* something failed in that transaction */
    bool is_spared;     /* TPNOABORT: TPFAIL leaves that transaction able to commit */
    bool is_automatic;  /* AUTOTRAN has begun a transaction for it, which has not ended */
    xatmi_conversation conversation;
    /* From tpreturn or tpforward. `outcome` is 0 for tpforward. */
    int outcome;
    long urcode;
    xatmi_buffer reply;
    char next[XATMI_SERVICE_NAME_LENGTH + 1];
    char fault[CAUSE_BYTES]; /* why the caller gets TPESVCERR, or "" */
    int soft_error;          /* what it gets instead, or 0 */
} xatmi_request;

/* A call of tpacall, until tpgetrply or tpcancel. */
typedef struct xatmi_descriptor {
    int cd;
    uint64_t service; /* the hash of its name */
    bool is_transactional;
    bool is_spared; /* it had TPNOABORT */
    cJSON *reply; /* with `error`: the answer, if it came while tpacall waited */
    muster_error *error;
} xatmi_descriptor;

/* A transaction that this program began. */
typedef struct xatmi_transaction {
    muster_tx *tx;
    int64_t deadline_ms;
    bool is_automatic; /* AUTOTRAN began it */
} xatmi_transaction;

/* The state of a session. Only one with an id can have several threads, or none. */
typedef struct xatmi_context {
    TPCONTEXT_T id;             /* or 0 */
    struct xatmi_context *next; /* of those with an id */
    pthread_mutex_t lock;       /* see XATMI_TAKE_TURN */
    atomic_int threads;
    atomic_ulong entries;    /* by tpsetctxt */
    atomic_bool is_retired;  /* its id is no longer valid */
    atomic_bool is_multiple; /* made with TPMULTICONTEXTS */
    bool outlives_threads;
    bool is_dispatcher; /* its thread serves calls, so it can neither move nor be shared */

    muster_client *client; /* set by xatmi_connect */
    xatmi_request *request;
    int next_timeout_ms, timeout_ms; /* from tpsblktime, or 0 */
    int last_cd;
    xatmi_messages messages;
    bool has_discarded; /* the node may not have read a call whose reply was discarded */
    int refusal;        /* TPELIMIT or TPEBLOCK from tpacall at DESCRIPTORS, until tpgetrply */

    size_t call_count; /* of the next two, oldest first */
    xatmi_descriptor calls[DESCRIPTORS];
    muster_pending *pendings[DESCRIPTORS];
    uint64_t known_services[KNOWN_SERVICES];         /* hashes of names */
    xatmi_conversation conversations[CONVERSATIONS]; /* free while `cd` is 0 */

    xatmi_transaction own;
    /* Set once it has had one, for the end of the thread. */
    void (*abort_own)(struct xatmi_context *context, const char *reason);
    atomic_bool is_associated; /* the resource manager does its thread's work in a branch */
    TXINFO settings; /* of the tx_set calls */
    bool is_open;    /* after tpopen or tx_open */
    bool is_stuck;   /* xa_end failed, so it may still be in that branch */
    /* For the end of the thread. Set while its resource manager is open, and once tpsvrthrinit has
     * succeeded. */
    int (*close_rm)(struct xatmi_context *context);
    void (*stop_serving)(struct xatmi_context *context);
} xatmi_context;

static inline int64_t xatmi_now_ms(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* FNV-1a */
static inline uint64_t xatmi_hash(const char *text) {
    uint64_t hash = 0xcbf29ce484222325u;
    while (*text) hash = (hash ^ (unsigned char)*text++) * 0x100000001b3u;
    return hash;
}

/* arguments.c */

/* A variable that holds 1 to LONGEST_S seconds. */
int xatmi_seconds_in(const char *variable, int otherwise);
int xatmi_check_flags(long flags, long allowed);
int xatmi_check_name(const char *name, const char *what);

/* cluster_error.c */

/* Sets tperrno from an error, which it frees, and returns -1. */
int xatmi_fail_with(muster_error *error);

/* descriptor.c */

int xatmi_new_cd(xatmi_context *context);
/* Returns once the member has read all earlier calls. */
void xatmi_round_trip(xatmi_context *context);
void xatmi_remove_call(xatmi_context *context, size_t index);
void xatmi_cancel_call(xatmi_context *context, size_t index);
/* Discards outstanding replies, or only those in the transaction, and returns their number. */
int xatmi_cancel_calls(xatmi_context *context, bool only_transactional);
void xatmi_end_conversation(xatmi_conversation *conversation);
/* Likewise disconnects the conversations that the thread started. */
int xatmi_disconnect_all(xatmi_context *context, bool only_transactional);

/* connection.c */

/* Makes all threads use a worker's client. NULL when the worker has stopped. */
void xatmi_use_worker(muster_client *client);
bool xatmi_is_server(void);
/* The worker's client, or NULL. The second sets TPEPROTO then. */
muster_client *xatmi_running_worker(void);
muster_client *xatmi_worker(void);
/* Connects a client if need be, and holds it. `token`, which may be NULL, is for a cluster that
 * refuses the credentials of the environment. */
muster_client *xatmi_join(const char *token);
bool xatmi_has_own_token(void);
/* Keeps the shared client open for something that outlives its thread (1), or lets it go (-1). */
void xatmi_hold_client(int change);
/* In a child of fork. */
void xatmi_forget_connection(void);

/* context.c */

xatmi_context *xatmi_this_thread(void);
/* The same, with a client. Returns NULL if no member can be reached. */
xatmi_context *xatmi_connect(void);
/* Ends all that the context has open, and lets its client go. */
void xatmi_disconnect(xatmi_context *context);
/* Gives a public call the thread's context to itself, until it returns or ends `turn`. It may
 * change that context, so it comes before any use of it. */
#define XATMI_TAKE_TURN \
    xatmi_context *turn __attribute__((cleanup(xatmi_end_turn))) = xatmi_take_turn()
xatmi_context *xatmi_take_turn(void);
void xatmi_end_turn(xatmi_context **turn);
/* Gives a context an id: TPSINGLECONTEXT if `is_single` and that is free. */
int xatmi_name_context(xatmi_context *context, bool is_single);
/* Makes a context without a thread, or returns TPNULLCONTEXT. */
TPCONTEXT_T xatmi_add_context(bool outlives_threads);
/* These three must not be called during a turn. */
int xatmi_enter_context(TPCONTEXT_T id);
void xatmi_leave_context(void);
void xatmi_end_context(TPCONTEXT_T id);
/* A thread that has offered its context loses it to another that enters it. */
void xatmi_offer_context(bool is_offered);
bool xatmi_is_offered(void);
atomic_int *xatmi_process_timeout_s(void);
int xatmi_effective_timeout_ms(const xatmi_context *context);

/* timeout.c */

/* How long a call with these flags may wait. It uses up TPBLK_NEXT. */
int xatmi_timeout_ms(long flags);

/* xa.c. Without a switch, these do nothing. */

/* Returns the hooks for a switch, or NULL for NULL. */
const muster_hooks *xatmi_use_switch(struct xa_switch_t *xa_switch);
bool xatmi_has_switch(void);
int xatmi_open_rm(xatmi_context *context);
int xatmi_close_rm(xatmi_context *context);
/* Lists the prepared branches in the hooks. */
int xatmi_recover(xatmi_context *context);
/* xa_start and xa_end for the thread's own branch, or else that of its request. */
int xatmi_start_work(xatmi_context *context, long flags);
int xatmi_end_work(xatmi_context *context, long flags);
XID xatmi_xid_of(const char *branch);

/* transaction.c */

/* Whether the thread serves a call in a transaction, and has not suspended that. */
bool xatmi_is_participant(const xatmi_context *context);
/* Whether a call with these flags is in a transaction. */
bool xatmi_is_transactional(const xatmi_context *context, long flags);
/* Makes the thread's transaction abort-only, for the latest error. */
void xatmi_doom(xatmi_context *context);
/* Fails if the thread's transaction can only abort. */
int xatmi_check_transaction(const xatmi_context *context);
/* tpcommit and tpabort without chaining. The thread must have the context's turn. */
int xatmi_commit(long flags);
int xatmi_abort(long flags);
/* Rolls back the transaction that the context has begun. */
void xatmi_abort_own(xatmi_context *context, const char *reason);
TRANSACTION_STATE xatmi_transaction_state(const xatmi_context *context);

/* call.c */

/* The options of a call or stream with these flags. */
muster_options xatmi_options(const xatmi_context *context, long flags);
/* Delivers a service's reply or error, frees both, and sets tpurcode. Without `target`, the data
 * is dropped. */
int xatmi_take_answer(cJSON *reply, muster_error *error, char **target, long *length, long flags);

/* conversation.c */

/* Sets up the service's end, and returns the flags for TPSVCINFO. */
long xatmi_accept(xatmi_context *context, const cJSON *descriptor);

/* event.c */

/* Returns once no subscription uses the client. */
void xatmi_end_subscriptions(void);

/* service_table.c */

typedef void (*xatmi_service_function)(TPSVCINFO *);
/* Returns NULL unless the service is advertised. Sets `*name`, unless that is NULL, to the
 * function's name or "". */
xatmi_service_function xatmi_function_of(const char *service, const char **name);
/* Adds a service that is not there, or with NULL removes one that is. `name` is NULL, or a string
 * that lasts and replaces the function's first name. */
void xatmi_set_function(const char *service, xatmi_service_function function, const char *name);
/* The function that xatmi_name_function gave this name, or NULL. */
xatmi_service_function xatmi_function_named(const char *name);

/* aliases.c */

/* One name of -s, -S or -n. */
typedef struct xatmi_name_rule {
    struct xatmi_name_rule *next;
    char option;
    const char *name, *target;
    bool is_applied;
} xatmi_name_rule;

typedef enum { XATMI_BUILT_IN, XATMI_FROM_PROGRAM, XATMI_FROM_RULE } xatmi_name_origin;

int xatmi_read_name_rules(void);
xatmi_name_rule *xatmi_name_rules(void);
bool xatmi_is_hidden(const char *service, xatmi_name_origin origin);

/* delegation.c */

/* The arguments of tpreturn, or with an `outcome` of 0, of tpforward. */
typedef struct xatmi_ending {
    int outcome;
    long urcode;
    char *data;
    long length, flags;
    char next[XATMI_SERVICE_NAME_LENGTH + 2]; /* A name that is too long stays so. */
} xatmi_ending;

/* Returns false unless this thread has called tpsrvsetctxdata. */
bool xatmi_answer_adopted(const xatmi_ending *answer);
/* Waits for another thread's answer, if the service has called tpsrvgetctxdata. Without an answer,
 * that thread keeps the tracked buffer `*request`, if given, until it answers. */
bool xatmi_end_delegation(long wait_ms, char **request, xatmi_ending *answer);

/* autotran.c */

/* Reads XATMI_AUTOTRAN, before the first call. */
int xatmi_read_autotran(void);
/* The timeout in seconds of the transaction that a service gets, or -1 if it gets none. */
int xatmi_autotran_of(const char *service);

/* service.c */

/* Runs the service of the context's request, and returns what the handler should. */
cJSON *xatmi_serve_request(xatmi_context *context, const cJSON *body);
/* Ends what the program has left open in this context. Returns what that was, or NULL. */
const char *xatmi_end_leftovers(xatmi_context *context);

/* callbacks.c */

/* Returns once the callbacks' thread no longer uses the client. */
void xatmi_end_callbacks(muster_client *client);

#endif
