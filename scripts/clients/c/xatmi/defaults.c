/* What a server gets if it does not define these functions itself. */
#include "defaults.h"
#include "error.h"
#include "include/atmi.h"

bool xatmi_is_unthreaded;
static int (*thread_init)(int, char **);
static void (*thread_done)(void);

void xatmi_use_thread_functions(int (*init)(int, char **), void (*done)(void)) {
    thread_init = init == tpsvrthrinit ? NULL : init;
    thread_done = done == tpsvrthrdone ? NULL : done;
}

XATMI_REPLACEABLE int tpsvrinit(int argc, char **argv) {
    return xatmi_is_unthreaded ? tpsvrthrinit(argc, argv) : 0;
}

XATMI_REPLACEABLE void tpsvrdone(void) {
    if (xatmi_is_unthreaded) tpsvrthrdone();
}

XATMI_REPLACEABLE int tpsvrthrinit(int argc, char **argv) {
    return thread_init ? thread_init(argc, argv) : 0;
}

XATMI_REPLACEABLE void tpsvrthrdone(void) {
    if (thread_done) thread_done();
}
