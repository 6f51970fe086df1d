/* Serves DEBIT or CREDIT, as SERVICE in its environment says, through the XA switch for PostgreSQL.
 * With ENLIST it uses muster_enlist instead. */
#include <atmi.h>
#include <postgresql/libpq-fe.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#ifdef ENLIST
#include <muster_postgres.h>

static PGconn *connection(const char *service) {
    static const muster_resource *resource;
    if (!resource) resource = muster_postgres_new(service, getenv("XATMI_OPENINFO"));
    return muster_enlist(xatmi_current_call(), resource);
}
#else
#define connection(service) tpgetconn()
#endif

static void update(TPSVCINFO *request) {
    char sql[100];
    snprintf(sql, sizeof sql, "update account set balance = balance + %d where id = %d",
             strcmp(request->name, "DEBIT") == 0 ? -1 : 1, atoi(request->data));
    PGresult *result = PQexec(connection(request->name), sql);
    int status = PQresultStatus(result) == PGRES_COMMAND_OK ? TPSUCCESS : TPFAIL;
    PQclear(result);
    tpreturn(status, 0, request->data, 0, 0);
}

int tpsvrinit(int count, char **arguments) {
    (void)count;
    (void)arguments;
    return tpopen() < 0 ? -1 : tpadvertise(getenv("SERVICE"), update);
}
