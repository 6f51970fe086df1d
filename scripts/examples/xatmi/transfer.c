/* Moves money from checking to savings in one transaction. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <fml32.h>
#include <tx.h>
#include <xatmi.h>

#include "bank.fd.h"

static int fail(const char *what) {
    fprintf(stderr, "%s: %s\n", what, tpstrerror(tperrno));
    return 1;
}

/* Calls a service in the transaction, and reads the new balance. Returns 0 on success. */
static int call(const char *service, char *request, long *balance) {
    char *reply = tpalloc("FML32", NULL, 1024);
    long length;
    int status = tpcall(service, request, 0, &reply, &length, 0);
    if (status == 0) {
        Fget32((FBFR32 *)reply, BALANCE, 0, (char *)balance, NULL);
    } else if (tperrno == TPESVCFAIL && length > 0) {
        printf("%s refused: %s\n", service, reply);
    } else {
        fail(service);
    }
    tpfree(reply);
    return status;
}

static int transfer(char *request, int is_dry_run) {
    long checking = 0, savings = 0;
    if (tx_open() != TX_OK || tx_set_transaction_timeout(30) != TX_OK || tx_begin() != TX_OK) {
        return fail("Cannot begin");
    }
    if (call("WITHDRAW", request, &checking) != 0 || call("DEPOSIT", request, &savings) != 0) {
        tx_rollback();
        puts("Rolled back");
        return 1;
    }
    if (is_dry_run) {
        tx_rollback();
        printf("Rolled back: checking would be %ld, savings %ld\n", checking, savings);
        return 0;
    }
    if (tx_commit() != TX_OK) return fail("Cannot commit");
    printf("Committed: checking %ld, savings %ld\n", checking, savings);
    return 0;
}

int main(int argc, char **argv) {
    int is_dry_run = argc == 4 && strcmp(argv[3], "--dry-run") == 0;
    char *end = NULL;
    long amount = argc == 3 || is_dry_run ? strtol(argv[2], &end, 10) : -1;
    if (amount < 0 || end == argv[2] || *end) {
        fputs("Usage: transfer CUSTOMER AMOUNT [--dry-run]\n", stderr);
        return 2;
    }
    char *request = tpalloc("FML32", NULL, 1024);
    int status = 1;
    if (Fadd32((FBFR32 *)request, CUSTOMER, argv[1], 0) == -1 ||
        Fadd32((FBFR32 *)request, AMOUNT, (char *)&amount, 0) == -1) {
        F_error32("transfer");
    } else {
        status = transfer(request, is_dry_run);
    }
    tpfree(request);
    tx_close();
    return status;
}
