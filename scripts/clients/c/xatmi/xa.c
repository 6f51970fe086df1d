/* An XA resource manager as a participant, through the hooks of libmuster. */
#include "driver.h"
#include "include/xatmi_postgresql.h"

#define FORMAT 0x4d555354L /* "MUST" */
#define PREFIX "muster_"
enum { RMID = 1 };

typedef enum branch_state {
    UNKNOWN,
    STARTED,
    READ_ONLY, /* It ended with its vote, and must not get the decision. */
    LOST       /* The resource manager rolled it back, although it had to commit. */
} branch_state;

/* A branch that this process has started and not finished. */
typedef struct started {
    struct started *next;
    branch_state state;
    char id[];
} started;

/* Their addresses are NULL unless the program is linked with that switch. */
extern struct xa_switch_t xatmi_postgresql_switch __attribute__((weak));
extern const xatmi_driver xatmi_postgresql_driver __attribute__((weak));

static const xatmi_driver *driver;
static struct xa_switch_t *rm;
static muster_hooks hooks;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* guards `branches` */
static started *branches;

bool xatmi_has_switch(void) { return rm != NULL; }

const xatmi_driver *xatmi_current_driver(void) { return driver; }

/* The data is the branch id, cut before its last "_" into the global part and the qualifier. */
XID xatmi_xid_of(const char *branch) {
    XID xid = {.formatID = FORMAT};
    snprintf(xid.data, MAXGTRIDSIZE + 1, "%s", branch);
    const char *qualifier = strrchr(xid.data, '_');
    xid.gtrid_length = qualifier ? qualifier - xid.data : 0;
    xid.bqual_length = (long)strlen(xid.data) - xid.gtrid_length;
    return xid;
}

static started **link_to(const char *id) {
    started **link = &branches;
    while (*link && strcmp((*link)->id, id) != 0) link = &(*link)->next;
    return link;
}

static branch_state state_of(const char *id) {
    pthread_mutex_lock(&mutex);
    const started *found = *link_to(id);
    branch_state state = found ? found->state : UNKNOWN;
    pthread_mutex_unlock(&mutex);
    return state;
}

/* Returns the earlier state. */
static branch_state set_state(const char *id, branch_state state) {
    pthread_mutex_lock(&mutex);
    started **link = link_to(id), *found = *link;
    branch_state before = found ? found->state : UNKNOWN;
    if (state != UNKNOWN) {
        if (!found) *link = xatmi_allocated(calloc(1, sizeof **link + strlen(id) + 1));
        strcpy((*link)->id, id);
        (*link)->state = state;
    } else if (found) {
        *link = found->next;
        free(found);
    }
    pthread_mutex_unlock(&mutex);
    return before;
}

static int fail(const char *function, int result) {
    /* The program's own handles are useless now, so a new process must take over. */
    muster_client *worker = result == XAER_RMFAIL ? xatmi_worker() : NULL;
    if (worker) muster_stop(worker);
    return xatmi_fail(TPERMERR, "%s of %.32s returned %d", function, rm->name, result);
}

static int call_with_info(int (*entry)(char *, int, long), const char *function,
                          const char *variable) {
    const char *given = getenv(variable);
    char *info = xatmi_allocated(strdup(given ? given : ""));
    int result = entry(info, RMID, TMNOFLAGS);
    free(info);
    if (result == XA_OK) return 0;
    /* The string may hold a password. */
    return xatmi_fail(TPERMERR, "%s of %.32s returned %d: check %s", function, rm->name, result,
                      variable);
}

static int open_in_rm(xatmi_context *context) {
    (void)context;
    return call_with_info(rm->xa_open_entry, "xa_open", "XATMI_OPENINFO");
}

static int close_in_rm(xatmi_context *context) {
    (void)context;
    return call_with_info(rm->xa_close_entry, "xa_close", "XATMI_CLOSEINFO");
}

static int start_in_rm(xatmi_context *context, const char *branch, long flags) {
    (void)context;
    XID xid = xatmi_xid_of(branch);
    int result = rm->xa_start_entry(&xid, RMID, flags);
    return result == XA_OK ? 0 : fail("xa_start", result);
}

static int end_in_rm(xatmi_context *context, const char *branch, long flags) {
    XID xid = xatmi_xid_of(branch);
    int result = rm->xa_end_entry(&xid, RMID, flags);
    /* The thread's later work would be rolled back with the branch, which also keeps its locks. */
    if (result < 0 && result != XAER_NOTA) {
        context->is_stuck = true;
        muster_stop(context->client);
    }
    return result == XA_OK ? 0 : fail("xa_end", result);
}

static int prepare_in_rm(const char *branch) {
    XID xid = xatmi_xid_of(branch);
    if (xatmi_open_rm(xatmi_this_thread()) < 0) return -1;
    int result = rm->xa_prepare_entry(&xid, RMID, TMNOFLAGS);
    if (result == XA_RDONLY) set_state(branch, READ_ONLY);
    return result == XA_OK || result == XA_RDONLY ? 0 : fail("xa_prepare", result);
}

/* Adds the ids of the prepared branches that Muster has started to an array. */
static int list_prepared(cJSON *prepared) {
    XID xids[RECOVERED_AT_ONCE];
    for (long flags = TMSTARTRSCAN;; flags = TMNOFLAGS) {
        memset(xids, 0, sizeof xids);
        int count = rm->xa_recover_entry(xids, RECOVERED_AT_ONCE, RMID, flags);
        if (count < 0) return fail("xa_recover", count);
        for (int i = 0; i < count; i++) {
            /* After a crash, Berkeley DB has an XID's data, but zeros for the rest. */
            XID *xid = &xids[i];
            long length =
                xid->formatID == FORMAT ? xid->gtrid_length + xid->bqual_length : MAXGTRIDSIZE;
            if ((xid->formatID != FORMAT && xid->formatID != 0) || length < 0 ||
                length > MAXGTRIDSIZE)
                continue;
            xid->data[length] = '\0';
            if (strncmp(xid->data, PREFIX, strlen(PREFIX)) != 0 || !xatmi_is_utf8(xid->data))
                continue;
            cJSON_AddItemToArray(prepared, xatmi_allocated(cJSON_CreateString(xid->data)));
        }
        if (count < RECOVERED_AT_ONCE) return 0;
    }
}

/* XAER_NOTA does not prove that a branch is finished: a resource manager may also say so while the
 * branch belongs to another session, such as that of a server that was just killed. */
static bool may_be_prepared(const char *branch) {
    cJSON *prepared = xatmi_allocated(cJSON_CreateArray());
    bool is_possible = list_prepared(prepared) < 0;
    for (const cJSON *each = prepared->child; each; each = each->next)
        is_possible |= strcmp(each->valuestring, branch) == 0;
    cJSON_Delete(prepared);
    return is_possible;
}

/* An outcome that contradicts the decision stays an error, so that the transaction remains in
 * `muster tx list` for an operator. */
static int finish_in_rm(const char *branch, bool commits) {
    XID xid = xatmi_xid_of(branch);
    if (xatmi_open_rm(xatmi_this_thread()) < 0) return -1;
    int result = (commits ? rm->xa_commit_entry : rm->xa_rollback_entry)(&xid, RMID, TMNOFLAGS);
    if (result == (commits ? XA_HEURCOM : XA_HEURRB))
        result = rm->xa_forget_entry(&xid, RMID, TMNOFLAGS);
    bool is_rolled_back = result >= XA_RBBASE && result <= XA_RBEND;
    if (result == XA_OK || (is_rolled_back && !commits)) return 0;
    /* After these, the resource manager forgets a branch that it did not commit. */
    bool is_dropped = commits && (is_rolled_back || result == XAER_RMERR);
    if (is_dropped) set_state(branch, LOST);
    if (commits && (result == XA_HEURRB || result == XA_HEURMIX || result == XA_HEURHAZ))
        return xatmi_fail(TPEHAZARD, "xa_commit of %.32s returned %d", rm->name, result);
    if ((result != XAER_NOTA && !is_dropped) || may_be_prepared(branch))
        return fail(commits ? "xa_commit" : "xa_rollback", result);
    if (state_of(branch) != LOST) return 0;
    return xatmi_fail(TPEHAZARD, "%.32s has lost a branch that had to commit", rm->name);
}

static int recover_in_rm(muster_client *client, cJSON *prepared) {
    (void)client;
    if (rm->flags & TMREGISTER) {
        return xatmi_fail(TPERMERR, "%.32s registers dynamically: use its static switch", rm->name);
    }
    return xatmi_open_rm(xatmi_this_thread()) < 0 ? -1 : list_prepared(prepared);
}

static const xatmi_driver xa_driver = {
    .recover = recover_in_rm,
    .open = open_in_rm,
    .close = close_in_rm,
    .start = start_in_rm,
    .end = end_in_rm,
    .prepare = prepare_in_rm,
    .finish = finish_in_rm,
};

int xatmi_open_rm(xatmi_context *context) {
    if (!rm || context->close_rm) return 0;
    if (driver->open(context) < 0) return -1;
    context->close_rm = xatmi_close_rm;
    return 0;
}

int xatmi_close_rm(xatmi_context *context) {
    if (!context->close_rm) return 0;
    context->close_rm = NULL;
    return driver->close(context);
}

int xatmi_work_outside(xatmi_context *context) {
    if (!context->close_rm || context->is_associated || !driver->work_outside) return 0;
    return driver->work_outside(context);
}

XATMI_REPLACEABLE void *tpgetconn(void) {
    XATMI_TAKE_TURN;
    if (!rm || !driver->connection) {
        xatmi_fail(TPENOENT, "tpgetconn needs a server that was built with -r PostgreSQL");
        return NULL;
    }
    xatmi_context *context = xatmi_this_thread();
    return xatmi_open_rm(context) < 0 ? NULL : driver->connection(context);
}

static const char *branch_of(const xatmi_context *context) {
    const muster_tx *own = context->own.tx;
    return own ? muster_tx_branch_id(own) : muster_branch_id(context->request->call);
}

int xatmi_start_work(xatmi_context *context, long flags) {
    if (!rm) return 0;
    if (xatmi_open_rm(context) < 0) return -1;
    const char *branch = branch_of(context);
    /* Joining fails if the resource manager has dropped the earlier work. Starting would not. */
    if (set_state(branch, STARTED) != UNKNOWN && flags != TMRESUME) flags = TMJOIN;
    int status = driver->start(context, branch, flags);
    context->is_associated = status == 0;
    return status;
}

int xatmi_end_work(xatmi_context *context, long flags) {
    if (!context->is_associated) return 0;
    context->is_associated = false;
    return driver->end(context, branch_of(context), flags);
}

static muster_error *latest_error(const char *branch) {
    const char *code = tperrno == TPEHAZARD ? "TX_UNKNOWN" : "HANDLER_FAILED";
    userlog("xatmi: branch %s: %s", branch, xatmi_cause());
    return muster_error_new(code, "%s", xatmi_cause());
}

static muster_error *prepare(const char *branch, void *data) {
    (void)data;
    return driver->prepare(branch) < 0 ? latest_error(branch) : NULL;
}

static muster_error *finish(const char *branch, bool commits) {
    if (state_of(branch) != READ_ONLY && driver->finish(branch, commits) < 0)
        return latest_error(branch);
    set_state(branch, UNKNOWN);
    return NULL;
}

static muster_error *commit(const char *branch, void *data) {
    (void)data;
    return finish(branch, true);
}

static muster_error *roll_back(const char *branch, void *data) {
    (void)data;
    return finish(branch, false);
}

const muster_hooks *xatmi_use_switch(struct xa_switch_t *xa_switch) {
    rm = xa_switch ? xa_switch : &xatmi_postgresql_switch;
    driver = rm && rm == &xatmi_postgresql_switch ? &xatmi_postgresql_driver : &xa_driver;
    hooks = (muster_hooks){.prepare = prepare, .commit = commit, .abort = roll_back};
    return rm ? &hooks : NULL;
}

int xatmi_recover(xatmi_context *context) {
    if (!rm) return 0;
    cJSON *prepared = xatmi_allocated(cJSON_CreateArray());
    hooks.prepared = prepared;
    return driver->recover(context->client, prepared) < 0 ? -1 : xatmi_open_rm(context);
}
