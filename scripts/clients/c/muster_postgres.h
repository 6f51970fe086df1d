/* PostgreSQL connections for muster_enlist. A program that includes this needs libpq 12 or later:
 * build it with `pkg-config --cflags --libs muster libpq`. */
#ifndef MUSTER_POSTGRES_H
#define MUSTER_POSTGRES_H

#include "muster.h"

/* Debian keeps it in a subdirectory. */
#if !__has_include(<libpq-fe.h>) && __has_include(<postgresql/libpq-fe.h>)
#include <postgresql/libpq-fe.h>
#else
#include <libpq-fe.h>
#endif

#ifdef __cplusplus
extern "C" {
#endif

/* Returns a resource for which muster_enlist returns a PGconn *. `name` is as in --resources, and
 * `url` is a URL or connection string of libpq; both are copied. It connects on demand and reuses
 * its connections, so muster_enlist reports a `url` that is NULL or invalid. Threads may share it.
 * Its fields are private. muster_postgres_free frees it. */
static inline muster_resource *muster_postgres_new(const char *name, const char *url);

/* Runs statements and discards their rows. Returns NULL, or an error message that is valid until
 * the connection's next use. */
static inline const char *muster_postgres_execute(PGconn *db, const char *sql) {
    PGresult *result = PQexec(db, sql);
    ExecStatusType status = PQresultStatus(result);
    PQclear(result);
    if (status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK) return NULL;
    return *PQerrorMessage(db) ? PQerrorMessage(db) : PQresStatus(status);
}

/* The rest is private. It hands libpq to the library, which does not link it. */

static inline bool muster_libpq_can_parse(const char *url) {
    PQconninfoOption *options = PQconninfoParse(url, NULL);
    if (!options) return false;
    PQconninfoFree(options);
    return true;
}

static inline const char *muster_libpq_failure(const PGconn *db) {
    return PQstatus(db) == CONNECTION_OK ? NULL : PQerrorMessage(db);
}

static inline int muster_libpq_count_rows(PGconn *db, const char *sql) {
    PGresult *result = PQexec(db, sql);
    int count = PQresultStatus(result) == PGRES_TUPLES_OK ? PQntuples(result) : -1;
    PQclear(result);
    return count;
}

static inline muster_resource *muster_postgres_new(const char *name, const char *url) {
    static const muster_libpq libpq = {
        muster_libpq_can_parse,  PQconnectdbParams, muster_libpq_failure, muster_postgres_execute,
        muster_libpq_count_rows, PQerrorMessage,    PQsocket,             PQbackendPID,
        PQfinish};
    return muster_libpq_resource(&libpq, name, url);
}

#ifdef __cplusplus
}
#endif

#endif
