/* Calls services with KEY in one transaction, and prints what tx_commit or tx_rollback returns.
 * Usage: teller commit|rollback KEY SERVICE... */
#include "check.h"

#include <tx.h>

int main(int argc, char **argv) {
    CHECK(argc > 3 && tx_open() == TX_OK && tx_set_transaction_timeout(60) == TX_OK &&
          tx_begin() == TX_OK);
    char *key = typed("STRING", argv[2]), *reply = tpalloc("STRING", NULL, 0);
    long length;
    for (int i = 3; i < argc; i++) CHECK(tpcall(argv[i], key, 0, &reply, &length, 0) == 0);
    printf("%d\n", SAME(argv[1], "commit") ? tx_commit() : tx_rollback());
    return tx_close();
}
