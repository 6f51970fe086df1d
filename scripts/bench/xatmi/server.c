/* An XATMI server that answers with the buffer. Its last argument names the service. The service
 * MIXED takes a STRING, and sleeps first if that starts with "s". */
#define _POSIX_C_SOURCE 200809L
#include <atmi.h>
#include <string.h>
#include <time.h>

/* Under 10 ms, after which the node would take over a direct call and end its ticket. */
enum { SLOW_MS = 8 };

static void reflect(TPSVCINFO *request) { tpreturn(TPSUCCESS, 0, request->data, request->len, 0); }

static void reflect_or_sleep(TPSVCINFO *request) {
    if (request->data[0] == 's') nanosleep(&(struct timespec){.tv_nsec = SLOW_MS * 1000000L}, NULL);
    reflect(request);
}

int tpsvrinit(int count, char **arguments) {
    if (count < 2) return -1;
    char *name = arguments[count - 1];
    if (strcmp(name, "MIXED") == 0) return tpadvertise(name, reflect_or_sleep);
    return tpadvertise(name, reflect);
}
