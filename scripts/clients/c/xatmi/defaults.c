/* What a server gets if it does not define these functions itself. */
#include "include/atmi.h"

#define WEAK __attribute__((weak))

WEAK int tpsvrinit(int argc, char **argv) {
    (void)argc;
    (void)argv;
    return 0;
}

WEAK int tpsvrthrinit(int argc, char **argv) {
    (void)argc;
    (void)argv;
    return 0;
}

WEAK void tpsvrdone(void) {}
WEAK void tpsvrthrdone(void) {}
