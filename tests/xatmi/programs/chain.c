/* Sends fielded buffers through Go and Python to RECORD in server.c, and checks what arrives. */
#include "check.h"

#include "fields.fd.h"
#include <limits.h>

static void add_long(FBFR32 *fields, long value) {
    CHECK(Fadd32(fields, ACCOUNT, (char *)&value, 0) == 0);
}

static void send_along(FBFR32 *fields, const char *route) {
    char *reply = NULL;
    long length;
    CHECK(tpcall("CHAIN", (char *)fields, 0, &reply, &length, 0) == 0 && SAME(reply, route));
    CHECK(Fadd32(fields, NAME, "Go", 0) == 0);
    tpfree(reply);
}

static void check_arrival(FBFR32 *expected) {
    char *arrived = NULL;
    long length;
    TPQCTL control = {.flags = TPQWAIT};
    CHECK(tpdequeue("space", "seen", &control, &arrived, &length, 0) == 0);
    CHECK(has_type(arrived, "FML32") && Fcmp32(expected, (FBFR32 *)arrived) == 0);
    tpfree(arrived);
}

int main(void) {
    FBFR32 *fields = (FBFR32 *)tpalloc("FML32", NULL, 4096);
    unsigned char photo[256];
    short count = SHRT_MIN;
    float rate = 0.1f;
    double amount = 0.1 + 0.2;
    for (size_t i = 0; i < sizeof photo; i++) photo[i] = (unsigned char)i;
    CHECK(Fadd32(fields, PHOTO, (char *)photo, sizeof photo) == 0);
    CHECK(Fadd32(fields, PHOTO, "", 0) == 0 && Fadd32(fields, GRADE, "A", 0) == 0);
    CHECK(Fadd32(fields, COUNT, (char *)&count, 0) == 0);
    CHECK(Fadd32(fields, RATE, (char *)&rate, 0) == 0);
    CHECK(Fadd32(fields, AMOUNT, (char *)&amount, 0) == 0);
    CHECK(Fadd32(fields, NAME, "Zo\xc3\xab", 0) == 0);
    add_long(fields, 9007199254740991);

    /* Python reads every field, and adds two. */
    send_along(fields, "edited");
    CHECK(Fadd32(fields, NAME, "Python", 0) == 0);
    add_long(fields, LONG_MAX);
    check_arrival(fields);

    /* JSON cannot carry these, so Python can only pass the sealed buffer on. */
    add_long(fields, LONG_MIN);
    CHECK(Fadd32(fields, NAME, "caf\xe9", 0) == 0);
    send_along(fields, "queued");
    check_arrival(fields);
    tpfree((char *)fields);
    return tpterm();
}
