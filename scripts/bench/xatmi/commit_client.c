/* Moves 1 between two databases in each transaction, on the row that its first argument names. For
 * each line of its input it works that many milliseconds, and prints how many it has committed.
 * With BARE it runs the SQL itself, on the URLs in its other arguments, and logs no decision. */
#define _POSIX_C_SOURCE 200809L
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

static void check(int holds, const char *reason) {
    if (holds) return;
    fprintf(stderr, "The transfer failed: %s\n", reason);
    exit(1);
}

#ifdef BARE
#include <postgresql/libpq-fe.h>

static PGconn *databases[2];

static void await_result(PGconn *db) {
    for (PGresult *result; (result = PQgetResult(db)); PQclear(result))
        check(PQresultStatus(result) == PGRES_COMMAND_OK, PQresultErrorMessage(result));
}

static void run_in_both(const char *verb, const char *row) {
    char sql[100];
    for (int i = 0; i < 2; i++) {
        snprintf(sql, sizeof sql, "%s 'bare_%s_%d'", verb, row, i);
        check(PQsendQuery(databases[i], sql), "cannot send");
    }
    for (int i = 0; i < 2; i++) await_result(databases[i]);
}

static void transfer(char **arguments) {
    char sql[100];
    for (int i = 0; i < 2; i++) {
        if (!databases[i]) databases[i] = PQconnectdb(arguments[2 + i]);
        snprintf(sql, sizeof sql, "begin; update account set balance = balance + %d where id = %d",
                 2 * i - 1, atoi(arguments[1]));
        check(PQsendQuery(databases[i], sql), "cannot connect");
        await_result(databases[i]);
    }
    run_in_both("prepare transaction", arguments[1]);
    run_in_both("commit prepared", arguments[1]);
}
#else
#include <atmi.h>

enum { ROW_BYTES = 16, TIMEOUT_S = 30 };

static void expect_success(int status) {
    if (status < 0) check(0, tpstrerror(tperrno));
}

static void transfer(char **arguments) {
    static char *row;
    long length;
    if (!row) {
        expect_success(tpopen());
        row = tpalloc("STRING", NULL, ROW_BYTES);
        snprintf(row, ROW_BYTES, "%s", arguments[1]);
    }
    expect_success(tpbegin(TIMEOUT_S, 0));
    expect_success(tpcall("DEBIT", row, 0, &row, &length, 0));
    expect_success(tpcall("CREDIT", row, 0, &row, &length, 0));
    expect_success(tpcommit(0));
}
#endif

static double now_ms(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
}

int main(int count, char **arguments) {
    if (count != 4) return 2;
    for (double duration_ms; scanf("%lf", &duration_ms) == 1; fflush(stdout)) {
        long commits = 0;
        for (double end = now_ms() + duration_ms; now_ms() < end; commits++) transfer(arguments);
        printf("%ld\n", commits);
    }
    return 0;
}
