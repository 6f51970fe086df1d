/* Finishes the branches that any server has left in this database. It has its own thread, since
 * those of the services may be waiting for the locks of such a branch. */
#include "postgresql.h"

#include <signal.h>

static pthread_t thread;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t stopped;
static atomic_bool is_running;

/* Returns false if the server stops first. */
static bool await_round(void) {
    struct timespec due;
    clock_gettime(CLOCK_MONOTONIC, &due);
    due.tv_sec += PG_RECOVERY_S;
    pthread_mutex_lock(&mutex);
    for (int late = 0; is_running && !late;) late = pthread_cond_timedwait(&stopped, &mutex, &due);
    pthread_mutex_unlock(&mutex);
    return is_running;
}

/* A fault may last until an operator acts, so it is not logged in every round. */
static void log_failure(const char *branch) {
    static int64_t quiet_until_ms;
    if (xatmi_now_ms() < quiet_until_ms) return;
    quiet_until_ms = xatmi_now_ms() + PG_ANSWER_MS;
    userlog("xatmi: cannot recover branch %s: %s", branch, xatmi_cause());
}

static void carry_out(const cJSON *branches, bool commits, cJSON *finished) {
    int64_t deadline_ms = xatmi_now_ms() + PG_ANSWER_MS;
    for (const cJSON *each = branches ? branches->child : NULL; each; each = each->next) {
        bool is_full = cJSON_GetArraySize(finished) == PG_ROUND_BRANCHES;
        if (is_full || !is_running || xatmi_now_ms() > deadline_ms || !cJSON_IsString(each)) return;
        const char *branch = each->valuestring;
        if (!commits && xatmi_pg_end_session_of(branch) < 0) log_failure(branch);
        if (xatmi_pg_finish(branch, commits) < 0) {
            log_failure(branch);
        } else {
            cJSON_AddItemToArray(finished, xatmi_allocated(cJSON_CreateString(branch)));
        }
    }
}

/* Reports the branches in `finished`, and replaces them. Returns the master's decisions, or NULL if
 * it or the database was out of reach. */
static cJSON *run_round(muster_client *client, cJSON *finished) {
    cJSON *request = xatmi_object();
    xatmi_put(request, "store", cJSON_CreateString(xatmi_pg_database.store));
    xatmi_put(request, "finished", cJSON_Duplicate(finished, true));
    xatmi_put(request, "prepared", cJSON_CreateArray());
    xatmi_put(request, "open", cJSON_CreateArray());
    muster_error *error = NULL;
    cJSON *decisions = NULL;
    if (xatmi_pg_list_old(xatmi_get(request, "prepared"), xatmi_get(request, "open")) == 0) {
        muster_options options = {.timeout_ms = PG_ANSWER_MS};
        decisions = muster_request(client, "muster.recover-tx", request, &options, &error);
    }
    while (decisions && finished->child) cJSON_DeleteItemFromArray(finished, 0);
    carry_out(xatmi_get(decisions, "commit"), true, finished);
    carry_out(xatmi_get(decisions, "abort"), false, finished);
    muster_error_free(error);
    cJSON_Delete(request);
    return decisions;
}

/* After an outage the master may ask about old markers, so deletion waits for good rounds. */
static void *run_rounds(void *client) {
    cJSON *finished = xatmi_allocated(cJSON_CreateArray());
    int good_rounds = 0;
    while (await_round()) {
        xatmi_pg_cut_overdue();
        cJSON *decisions = run_round(client, finished);
        good_rounds = decisions ? good_rounds + 1 : 0;
        if (good_rounds >= PG_SWEEP_ROUNDS) {
            bool has_more = xatmi_pg_sweep(xatmi_get(decisions, "keep"));
            if (!has_more) good_rounds = 0;
        }
        cJSON_Delete(decisions);
    }
    cJSON_Delete(finished);
    return NULL;
}

int xatmi_pg_start_recovery(muster_client *client, cJSON *prepared) {
    if (xatmi_pg_read_open_string() < 0 || xatmi_pg_list_prepared(prepared) < 0) return -1;
    muster_set_store(client, xatmi_pg_database.store);
    pthread_condattr_t monotonic;
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&stopped, &monotonic);
    pthread_condattr_destroy(&monotonic);
    sigset_t all, before; /* The program's signals are not for this thread. */
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    is_running = true;
    if (pthread_create(&thread, NULL, run_rounds, client) != 0) is_running = false;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return is_running ? 0 : xatmi_fail(TPEOS, "cannot start a thread");
}

void xatmi_pg_stop_recovery(void) {
    if (!is_running) return;
    pthread_mutex_lock(&mutex);
    is_running = false;
    pthread_cond_signal(&stopped);
    pthread_mutex_unlock(&mutex);
    pthread_join(thread, NULL);
    xatmi_pg_close_idle();
}
