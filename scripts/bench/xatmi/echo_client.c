/* The XATMI client of direct.ts: one measurement for each line of its input. Each request carries
 * the number of its call, so that a stale reply fails the check. */
#define _POSIX_C_SOURCE 200809L
#include <atmi.h>
#include <fml32.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { WARM_UP_MS = 200, STRING_BYTES = 100, CARRAY_BYTES = 4096, FIELDS = 20, FML32_BYTES = 1024 };
/* The mixed load. server.c sets the duration of a slow call. */
enum { SLOW_ONE_IN = 20, MAX_PAUSE_US = 10000, DELAYED_MS = 4 };

typedef struct {
    enum { STRING, FML32, CARRAY } type;
    char *service, *request, *reply;
    FLDID32 number_field;
} echo;

static long call_number;

static double now_ms(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
}

static void check(int holds, const char *fault) {
    if (holds) return;
    fprintf(stderr, "echo_client: %s\n", fault);
    exit(1);
}

static void add_field(FBFR32 *fields, long number) {
    char name[32], text[32];
    snprintf(name, sizeof name, "FIELD_%ld", number);
    snprintf(text, sizeof text, "value %010ld", number);
    double real = (double)number * 1234.25;
    FLDID32 id = Fldid32(name);
    int type = Fldtype32(id);
    char *value = type == FLD_LONG ? (char *)&number : type == FLD_DOUBLE ? (char *)&real : text;
    check(Fchg32(fields, id, 0, value, 0) >= 0, "cannot add a field of echo.fd");
}

static echo open_echo(char *service, char *type) {
    echo self = {.service = service, .type = STRING};
    if (strcmp(type, "FML32") == 0) self.type = FML32;
    if (strcmp(type, "CARRAY") == 0) self.type = CARRAY;
    const long sizes[] = {STRING_BYTES + 1, FML32_BYTES, CARRAY_BYTES};
    self.request = tpalloc(type, NULL, sizes[self.type]);
    self.reply = tpalloc(type, NULL, sizes[self.type]);
    check(self.request && self.reply, "cannot allocate a buffer");
    if (self.type == STRING) {
        memset(self.request, 'x', STRING_BYTES);
        self.request[STRING_BYTES] = '\0';
    } else if (self.type == CARRAY) {
        for (int i = 0; i < CARRAY_BYTES; i++) self.request[i] = (char)rand();
    } else {
        for (long number = 1; number <= FIELDS; number++) add_field((FBFR32 *)self.request, number);
        self.number_field = Fldid32("FIELD_1");
    }
    return self;
}

static void close_echo(echo *self) {
    tpfree(self->request);
    tpfree(self->reply);
}

static void number_request(echo *self) {
    call_number++;
    if (self->type == FML32) {
        FBFR32 *fields = (FBFR32 *)self->request;
        int status = Fchg32(fields, self->number_field, 0, (char *)&call_number, 0);
        check(status >= 0, "cannot change a field");
        return;
    }
    /* In hexadecimal letters. The first byte is left for the mark of a slow call. */
    for (int i = 0; i < 8; i++) self->request[1 + i] = (char)('a' + (call_number >> 4 * i & 15));
}

static int is_echoed(const echo *self, long length) {
    switch (self->type) {
    case STRING: return strcmp(self->request, self->reply) == 0;
    case FML32: return Fcmp32((FBFR32 *)self->request, (FBFR32 *)self->reply) == 0;
    default: return length == CARRAY_BYTES && memcmp(self->request, self->reply, CARRAY_BYTES) == 0;
    }
}

static void call(echo *self) {
    number_request(self);
    long length = self->type == CARRAY ? CARRAY_BYTES : 0;
    if (tpcall(self->service, self->request, length, &self->reply, &length, 0) != 0)
        check(0, tpstrerror(tperrno));
    check(is_echoed(self, length), "wrong reply");
}

/* Returns calls per second. */
static double call_for(echo *self, double duration_ms) {
    double calls = 0, started = now_ms(), elapsed;
    for (; (elapsed = now_ms() - started) < duration_ms; calls++) call(self);
    return calls / elapsed * 1e3;
}

static void report_rate(echo *self, double duration_ms) {
    printf("{\"callsPerSecond\":%.1f}\n", call_for(self, duration_ms));
}

/* Mixes slow and fast calls with random pauses, and counts the fast calls that were delayed. */
static void report_delays(echo *self, double duration_ms) {
    long fast = 0, delayed = 0;
    for (double end = now_ms() + duration_ms; now_ms() < end;) {
        nanosleep(&(struct timespec){.tv_nsec = rand() % MAX_PAUSE_US * 1000L}, NULL);
        int is_slow = rand() % SLOW_ONE_IN == 0;
        self->request[0] = is_slow ? 's' : 'x';
        double started = now_ms();
        call(self);
        if (is_slow) continue;
        fast++;
        if (now_ms() - started > DELAYED_MS) delayed++;
    }
    printf("{\"fast\":%ld,\"delayed\":%ld}\n", fast, delayed);
}

int main(void) {
    srand((unsigned)getpid());
    char load[16];
    double duration_ms;
    while (scanf(" {\"load\":\"%15[^\"]\",\"durationMs\":%lf}", load, &duration_ms) == 2) {
        int is_mixed = strcmp(load, "MIXED") == 0;
        echo self = is_mixed ? open_echo("MIXED", "STRING") : open_echo("ECHO", load);
        /* This also gets a new ticket: an unused one ends after a second. */
        call_for(&self, WARM_UP_MS);
        (is_mixed ? report_delays : report_rate)(&self, duration_ms);
        fflush(stdout);
        close_echo(&self);
    }
    return 0;
}
