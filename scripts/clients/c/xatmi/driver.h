/* What a server needs of a resource manager. xa.c provides it for any XA switch. The built-in one
 * for PostgreSQL provides it directly, since XA has no error messages, timeouts or contexts. */
#ifndef XATMI_DRIVER_H
#define XATMI_DRIVER_H

#include "calls.h"

/* Those that return an int return 0, or the result of xatmi_fail. */
typedef struct xatmi_driver {
    /* Runs first, and adds the ids of the prepared branches to an array. */
    int (*recover)(muster_client *client, cJSON *prepared);
    int (*open)(xatmi_context *context);
    int (*close)(xatmi_context *context);
    /* These take the flags of xa_start and xa_end. */
    int (*start)(xatmi_context *context, const char *branch, long flags);
    int (*end)(xatmi_context *context, const char *branch, long flags);
    int (*prepare)(const char *branch);
    /* Fails with TPEHAZARD if a branch that had to commit is lost. */
    int (*finish)(const char *branch, bool commits);

    /* The rest may be NULL. */
    void *(*connection)(xatmi_context *context);
    /* After tpsvrinit or tpsvrthrinit. */
    int (*initialized)(xatmi_context *context);
    /* Before the program's code runs outside a branch. */
    int (*work_outside)(xatmi_context *context);
    /* Whether the connection that the context got first is in this branch, or for "" in none. */
    bool (*holds)(const xatmi_context *context, const char *branch);
    /* Rolls the branch back if it has not voted, and returns whether it did. */
    bool (*abandon)(const char *branch);
    void (*stop)(void);
} xatmi_driver;

/* xa.c */

const xatmi_driver *xatmi_current_driver(void);
int xatmi_work_outside(xatmi_context *context);

/* branch_threads.c */

/* Runs a handler on the thread whose connection has the call's branch, or else has none. */
cJSON *xatmi_run_on_branch_thread(muster_handler handler, muster_call *call, const cJSON *body);
void xatmi_end_branch_threads(void);

#endif
