/* Finding and finishing prepared branches, on connections whose role and settings the program
 * cannot change. There are as many as threads have needed at once. */
#include "postgresql.h"

#define UNKNOWN_BRANCH "42704"
#define OURS "~ '^muster_[0-9a-z_-]+$'"
#define PREPARED                                                                                   \
    "select gid from pg_prepared_xacts where database = current_database() "                       \
    "and pg_has_role(owner, 'member') and gid " OURS
#define SESSIONS                                                                                   \
    "from pg_stat_activity where datname = current_database() and usename = session_user"
/* Every worker runs this in each round, and planning would be most of its cost. The order is
 * random, so that branches without a decision cannot hide the others. */
#define PREPARE_LIST                                                                               \
    "prepare muster_old as select * from (select gid, true from "                                  \
    "(" PREPARED " and now() - prepared not between '-1 s' and '%d s') prepared "                  \
    "union all select application_name, false " SESSIONS " and now() - xact_start > '%d s' "       \
    "and application_name " OURS ") branches order by random() limit %d"

typedef struct finisher {
    struct finisher *next;
    pg_connection db;
} finisher;

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static finisher *idle;

/* Returns `status`. */
static int put_back(finisher *used, int status) {
    pthread_mutex_lock(&mutex);
    used->next = idle;
    idle = used;
    pthread_mutex_unlock(&mutex);
    return status;
}

static int configure(pg_connection *db) {
    return xatmi_pg_run(db, NULL,
                        "set synchronous_commit = %s; set client_min_messages = warning; "
                        "set default_transaction_isolation = 'read committed'; "
                        "set statement_timeout = %d; " PREPARE_LIST,
                        xatmi_pg_database.durability, PG_ANSWER_MS - PG_GRACE_MS, PG_RECOVERY_S,
                        PG_RECOVERY_S, PG_ROUND_BRANCHES);
}

static finisher *take(void) {
    pthread_mutex_lock(&mutex);
    finisher *taken = idle;
    if (taken) idle = taken->next;
    pthread_mutex_unlock(&mutex);
    if (!taken) taken = xatmi_allocated(calloc(1, sizeof *taken));
    if (xatmi_pg_is_alive(&taken->db)) return taken;
    if (xatmi_pg_connect(&taken->db) == 0 && configure(&taken->db) == 0) return taken;
    PQfinish(taken->db.conn);
    free(taken);
    return NULL;
}

void xatmi_pg_close_idle(void) {
    pthread_mutex_lock(&mutex);
    for (finisher *each; (each = idle); free(each)) {
        idle = each->next;
        PQfinish(each->db.conn);
    }
    pthread_mutex_unlock(&mutex);
}

/* Returns 1 if the table has the branch, 0 if not, or -1. What is visible may not be on the standby
 * yet, but it is once a later write has been acknowledged. */
static int count_durably(pg_connection *db, const char *table, const char *branch) {
    PGresult *found;
    if (xatmi_pg_run(db, &found,
                     "insert into %s select concat('barrier_', txid_current()), %d "
                     "from %s where gid = '%s' returning gid",
                     xatmi_pg_database.markers, xatmi_pg_database.program, table, branch) < 0)
        return -1;
    int count = PQntuples(found);
    PQclear(found);
    return count;
}

static int finish(pg_connection *db, const char *branch, bool commits) {
    const char *verb = commits ? "commit" : "rollback";
    if (xatmi_pg_run(db, NULL, "%s prepared '%s'", verb, branch) == 0) return 0;
    if (strcmp(db->sqlstate, UNKNOWN_BRANCH) != 0) return -1;
    /* The master also says "abort" of a transaction that it has committed and forgotten. */
    if (!commits) return 0;
    int markers = count_durably(db, xatmi_pg_database.markers, branch);
    if (markers == 0) xatmi_fail(TPEHAZARD, "PostgreSQL has lost a branch that had to commit");
    return markers > 0 ? 0 : -1;
}

int xatmi_pg_finish(const char *branch, bool commits) {
    finisher *own = xatmi_pg_check_id(branch) == 0 ? take() : NULL;
    return own ? put_back(own, finish(&own->db, branch, commits)) : -1;
}

int xatmi_pg_confirm_vote(const char *branch) {
    finisher *own = take();
    int count = own ? put_back(own, count_durably(&own->db, "pg_prepared_xacts", branch)) : -1;
    if (count == 0) return xatmi_fail(TPERMERR, "PostgreSQL has lost the prepared branch");
    return count < 0 ? -1 : 0;
}

static void add_id(cJSON *branches, const PGresult *found, int row) {
    cJSON_AddItemToArray(branches, xatmi_allocated(cJSON_CreateString(PQgetvalue(found, row, 0))));
}

int xatmi_pg_list_prepared(cJSON *branches) {
    finisher *own = take();
    if (!own) return -1;
    PGresult *found = NULL;
    int status = xatmi_pg_run(&own->db, &found, PREPARED " limit %d", PG_ALL_BRANCHES);
    for (int i = 0; i < PQntuples(found); i++) add_id(branches, found, i);
    PQclear(found);
    return put_back(own, status);
}

int xatmi_pg_list_old(cJSON *prepared, cJSON *open) {
    finisher *own = take();
    if (!own) return -1;
    PGresult *found = NULL;
    int status = xatmi_pg_run(&own->db, &found, "execute muster_old");
    for (int i = 0; i < PQntuples(found); i++)
        add_id(*PQgetvalue(found, i, 1) == 't' ? prepared : open, found, i);
    PQclear(found);
    return put_back(own, status);
}

int xatmi_pg_end_session_of(const char *branch) {
    finisher *own = xatmi_pg_check_id(branch) == 0 ? take() : NULL;
    if (!own) return -1;
    int status = xatmi_pg_run(
        &own->db, NULL, "select pg_terminate_backend(pid) " SESSIONS " and application_name = '%s'",
        branch);
    return put_back(own, status);
}

/* The valid ids, each quoted and after a comma. */
static char *joined(const cJSON *branches) {
    char *text;
    size_t size;
    FILE *stream = xatmi_allocated(open_memstream(&text, &size));
    for (const cJSON *each = branches ? branches->child : NULL; each; each = each->next) {
        if (cJSON_IsString(each) && xatmi_pg_check_id(each->valuestring) == 0)
            fprintf(stream, ", '%s'", each->valuestring);
    }
    fclose(stream);
    return text;
}

bool xatmi_pg_sweep(const cJSON *kept) {
    finisher *own = take();
    if (!own) return false;
    const char *table = xatmi_pg_database.markers;
    char *ids = joined(kept);
    PGresult *deleted = NULL;
    int status = xatmi_pg_run(
        &own->db, &deleted,
        "with gone as (delete from %s where ctid = any(array(select ctid from %s "
        "where created_at < now() - interval '1 s' * case program when %d then %d else %d end "
        "and gid not in (''%s) limit %d)) returning 1) select count(*) from gone",
        table, table, xatmi_pg_database.program, PG_MARKER_S, PG_FOREIGN_MARKER_S, ids,
        PG_SWEPT_AT_ONCE);
    free(ids);
    put_back(own, status);
    if (status < 0) userlog("xatmi: cannot delete old rows of %s: %s", table, xatmi_cause());
    bool has_more = status == 0 && atoi(PQgetvalue(deleted, 0, 0)) == PG_SWEPT_AT_ONCE;
    PQclear(deleted);
    return has_more;
}
