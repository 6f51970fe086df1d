/* The ledger of clerk.c on the PostgreSQL switch. Each thread keeps its connection and a prepared
 * statement from its start, as programs for Enduro/X do. */
#include <libpq-fe.h>
#include <xatmi_postgresql.h>

/* In embedded.pgc, if that is linked. Returns an error message or NULL. */
__attribute__((weak)) const char *embedded_step(const char *verb, const char *text);

static _Thread_local PGconn *kept;

static int say_result(PGconn *conn, PGresult *result) {
    int status = PQresultStatus(result) == PGRES_FATAL_ERROR
                     ? say(-1, PQerrorMessage(conn))
                     : say(0, PQntuples(result) > 0 ? PQgetvalue(result, 0, 0) : "");
    PQclear(result);
    return status;
}

static int book_on(PGconn *conn, const char *entry) {
    return say_result(conn, PQexecPrepared(conn, "book", 1, &entry, NULL, NULL, 0));
}

static int embed(const char *verb, const char *text) {
    const char *error = embedded_step(verb, text);
    return error ? say(-1, error) : 0;
}

static int book(const char *entry) {
    return embedded_step ? embed("book", entry) : book_on(tpgetconn(), entry);
}

static void ignore_notice(void *data, const PGresult *notice) { (void)data, (void)notice; }

static int use_connection(const char *verb, const char *text) {
    if (SAME(verb, "kept")) return book_on(kept, text);
    if (SAME(verb, "exec")) return embed(text, "");
    PGconn *conn = tpgetconn();
    if (SAME(verb, "send")) return PQsendQuery(conn, text) - 1;
    if (SAME(verb, "reset")) PQreset(conn);
    if (SAME(verb, "finish")) PQfinish(conn);
    if (SAME(verb, "deafen")) PQsetNoticeReceiver(conn, ignore_notice, NULL);
    return *verb ? 0 : say_result(conn, PQexec(conn, text));
}

static void open_ledger(void) {
    kept = tpgetconn();
    CHECK(kept);
    PQclear(PQprepare(kept, "book", "insert into ledger values ($1)", 0, NULL));
}

int tpsvrthrinit(int argc, char **argv) {
    (void)argc, (void)argv;
    if (!kept) open_ledger();
    return 0;
}
