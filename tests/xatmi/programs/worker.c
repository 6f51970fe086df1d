/* The server of accepted_work.ts, whose handlers are "gate" and "note". */
#define _POSIX_C_SOURCE 200809L
#include "check.h"

#include <poll.h>

static void call(const char *service, char *data) {
    char *reply = NULL;
    long length;
    CHECK(tpcall(service, data, 0, &reply, &length, 0) == 0);
    tpfree(reply);
}

/* Waits for the test, and then works for longer than its hungAfterMs. */
static void debit(char *data) {
    call("gate", data);
    poll(NULL, 0, 300);
}

void CREDIT(TPSVCINFO *request) {
    call("note", request->data);
    tpreturn(TPSUCCESS, 0, NULL, 0, 0);
}

void TRANSFER(TPSVCINFO *request) {
    debit(request->data);
    CREDIT(request);
}

void PASS(TPSVCINFO *request) {
    debit(request->data);
    tpforward("CREDIT", request->data, 0, 0);
}

void LOOP(TPSVCINFO *request) { tpforward(request->data, request->data, 0, 0); }

void tpsvrdone(void) {
    if (!getenv("DONE_FILE")) return;
    poll(NULL, 0, 2500);
    fclose(fopen(getenv("DONE_FILE"), "w"));
}
