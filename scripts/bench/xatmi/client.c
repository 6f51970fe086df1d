/* An XATMI client that does what ../measure.ts does: one measurement for each line of its input.
 * Its argument names the service. */
#define _POSIX_C_SOURCE 200809L
#include <atmi.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { WARM_UP_MS = 200 };

static const char *service;
static long total_calls;

static double now_ms(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
}

static void check(int holds) {
    if (holds) return;
    fprintf(stderr, "%s: %s\n", service, tperrno ? tpstrerror(tperrno) : "wrong reply");
    exit(1);
}

/* Returns calls a second. */
static double measure(int outstanding, long bytes, double duration_ms) {
    char *request = tpalloc("STRING", NULL, bytes + 1), *reply = tpalloc("STRING", NULL, bytes + 1);
    check(request && reply);
    memset(request, 'x', (size_t)bytes);
    request[bytes] = '\0';
    long calls = 0, length;
    int cd, in_flight = 0;
    double started = now_ms(), elapsed;
    for (; (elapsed = now_ms() - started) < duration_ms; calls++) {
        if (outstanding == 1) {
            check(tpcall(service, request, 0, &reply, &length, 0) == 0);
        } else {
            for (; in_flight < outstanding; in_flight++) check(tpacall(service, request, 0, 0) > 0);
            check(tpgetrply(&cd, &reply, &length, TPGETANY) == 0);
            in_flight--;
        }
        check(strcmp(request, reply) == 0);
    }
    total_calls += calls + in_flight;
    for (; in_flight > 0; in_flight--) check(tpgetrply(&cd, &reply, &length, TPGETANY) == 0);
    tpfree(request);
    tpfree(reply);
    return (double)calls / elapsed * 1e3;
}

int main(int count, char **arguments) {
    if (count != 2) return 2;
    service = arguments[1];
    int outstanding;
    long bytes;
    double duration_ms;
    while (scanf(" {\"outstanding\":%d,\"bodyBytes\":%ld,\"durationMs\":%lf}", &outstanding, &bytes,
                 &duration_ms) == 3) {
        measure(outstanding, bytes, WARM_UP_MS);
        double rate = measure(outstanding, bytes, duration_ms);
        printf("{\"callsPerSecond\":%.1f,\"totalCalls\":%ld}\n", rate, total_calls);
        fflush(stdout);
    }
    return 0;
}
