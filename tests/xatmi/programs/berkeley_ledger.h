/* The ledger of clerk.c in Berkeley DB, with a switch that can die at `fatal_point`. */
#include <xatmi_berkeley_db.h>

static DB *db;

static int book(char *entry) {
    DBT key = {.data = entry, .size = (u_int32_t)strlen(entry) + 1};
    int result = db->put(db, NULL, &key, &key, 0);
    return result == 0 ? 0 : say(-1, db_strerror(result));
}

/* Fails while a branch is open or prepared. */
static int dump(const char *path) {
    DB_TXN_STAT *statistics;
    CHECK(db->get_env(db)->txn_stat(db->get_env(db), &statistics, 0) == 0);
    u_int32_t active = statistics->st_nactive;
    free(statistics);
    if (active > 0) return say(-1, "a branch is unfinished");
    char entry[TEXT_BYTES] = "";
    DBT key = {.data = entry, .ulen = sizeof entry, .flags = DB_DBT_USERMEM}, value = key;
    DBC *cursor;
    FILE *file = fopen(path, "w");
    CHECK(file && db->cursor(db, NULL, &cursor, 0) == 0);
    while (cursor->get(cursor, &key, &value, DB_NEXT) == 0) fprintf(file, "%s\n", entry);
    CHECK(cursor->close(cursor) == 0 && fclose(file) == 0);
    return 0;
}

static void open_ledger(void) {
    u_int32_t flags = DB_CREATE | DB_AUTO_COMMIT | DB_THREAD;
    CHECK(db_create(&db, NULL, DB_XA_CREATE) == 0);
    CHECK(db->open(db, NULL, "ledger.db", NULL, DB_BTREE, flags, 0600) == 0);
}

void tpsvrdone(void) {
    db->close(db, 0);
    tpclose();
}

struct xa_switch_t clerk_switch;

static int die_at(const char *point, int result) {
    if (SAME(fatal_point, point)) raise(SIGKILL);
    return result;
}

static int prepare(XID *xid, int rmid, long flags) {
    return die_at("prepared", db_xa_switch.xa_prepare_entry(xid, rmid, flags));
}

static int commit(XID *xid, int rmid, long flags) {
    die_at("decided", 0);
    return die_at("committed", xatmi_berkeley_db_commit(xid, rmid, flags));
}

__attribute__((constructor)) static void wrap_switch(void) {
    clerk_switch = *xatmi_berkeley_db_switch();
    clerk_switch.xa_prepare_entry = prepare;
    clerk_switch.xa_commit_entry = commit;
}
