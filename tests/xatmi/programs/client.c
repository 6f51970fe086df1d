/* Checks the calls against server.c and the handlers of installed_slow_test.ts. Usage: client CASE */
#define _POSIX_C_SOURCE 200809L
#include "check.h"

#include "fields.fd.h"
#include <limits.h>
#include <math.h>
#include <poll.h>
#include <pthread.h>
#include <sys/wait.h>
#include <tx.h>
#include <ubf.h>
#include <unistd.h>
#include <xatmi.h>

static __thread char *reply;
static __thread long length, event;

/* Calls a service with a STRING, or with no buffer. */
static int call(const char *service, const char *text, long flags) {
    char *request = text ? typed("STRING", text) : NULL;
    int status = tpcall(service, request, 0, &reply, &length, flags);
    tpfree(request);
    return status;
}

static void receive_as(const char *type) {
    tpfree(reply);
    reply = tpalloc(type, NULL, 1);
}

static int send_text(int cd, const char *text, long flags) {
    char *message = typed("STRING", text);
    int status = tpsend(cd, message, 0, flags, &event);
    tpfree(message);
    return status;
}

static int enqueue(const char *queue, const char *text, TPQCTL *control, long flags) {
    char *message = typed("STRING", text);
    int status = tpenqueue("space", queue, control, message, 0, flags);
    tpfree(message);
    return status;
}

static __thread TPQCTL taken;

static int dequeue(const char *queue, long control_flags, long flags) {
    taken.flags = control_flags;
    return tpdequeue("space", queue, &taken, &reply, &length, flags);
}

#define TAKES(queue, text) CHECK(dequeue(queue, TPQWAIT, 0) == 0 && SAME(reply, text))
#define DIAGNOSES(call, control, code)                                                             \
    CHECK((call) == -1 && tperrno == TPEDIAGNOSTIC && (control).diagnostic == (code))
#define IS_EMPTY(queue) DIAGNOSES(dequeue(queue, 0, 0), taken, QMENOMSG)
#define HAS_EVENT(call, which) CHECK((call) == -1 && tperrno == TPEEVENT && event == (which))
#define RECEIVE(cd) tprecv(cd, &reply, &length, 0, &event)
#define BRIEFLY() CHECK(tpsblktime(50, TPBLK_NEXT | TPBLK_MILLISECOND) == 0)

static void calls(void) {
    TPINIT *info = (TPINIT *)tpalloc("TPINIT", NULL, TPINITNEED(0));
    CHECK(tpinit(info) == 0 && tpinit(NULL) == 0);
    FAILS(tpcall("ECHO", (char *)info, 0, &reply, &length, 0), TPEINVAL);
    tpfree((char *)info);
    receive_as("CARRAY");
    FAILS(call("TOUPPER", "abc", TPNOCHANGE), TPEOTYPE);
    CHECK(has_type(reply, "CARRAY"));
    CHECK(call("TOUPPER", "abc", TPNOTIME | TPSIGRSTRT | TPNOBLOCK | TPNOTRAN) == 0);
    CHECK(has_type(reply, "STRING") && SAME(reply, "ABC") && length == 4 && tpurcode == 0);
    char *same = reply;
    CHECK(tpcall("ECHO", reply, 0, &reply, &length, TPNOCHANGE) == 0 && reply == same);
    CHECK(call("ECHO", NULL, 0) == 0 && length == 0 && reply == same && tpurcode == LONG_MIN);
    FAILS(call("FAIL", "why", 0), TPESVCFAIL);
    CHECK(SAME(reply, "why") && tpurcode == 42);
    FAILS(call("TO_FAIL", "far", 0), TPESVCFAIL);
    CHECK(SAME(reply, "far") && tpurcode == 42);
    FAILS(call("NOBODY", NULL, 0), TPENOENT);
    CHECK(strstr(tpstrerror(tperrno), "NOBODY"));
    FAILS(call("TO_NOBODY", NULL, 0), TPESVCERR);

    char foreign[] = "x", *wrong = foreign, *unended = tpalloc("STRING", NULL, 1);
    char *bytes = tpalloc("CARRAY", NULL, 1 << 20);
    memset(unended, 'x', (size_t)tptypes(unended, NULL, NULL));
    FAILS(call(NULL, NULL, 0), TPEINVAL);
    FAILS(call("", NULL, 0), TPEINVAL);
    FAILS(call("ECHO", NULL, TPNOREPLY), TPEINVAL);
    FAILS(tpcall("ECHO", foreign, 0, &reply, &length, 0), TPEINVAL);
    FAILS(tpcall("ECHO", unended, 0, &reply, &length, 0), TPEINVAL);
    FAILS(tpcall("ECHO", bytes, -1, &reply, &length, 0), TPEINVAL);
    FAILS(tpcall("ECHO", bytes, 1 << 20, &reply, &length, 0), TPEINVAL);
    FAILS(tpcall("ECHO", NULL, 0, &wrong, &length, 0), TPEINVAL);
    FAILS(tpcall("ECHO", NULL, 0, NULL, &length, 0), TPEINVAL);
    FAILS(tpcall("ECHO", NULL, 0, &reply, NULL, 0), TPEINVAL);
    tpfree(bytes);
    tpfree(unended);
    FAILS(tpcall("ECHO", bytes, 1, &reply, &length, 0), TPEINVAL);
    FAILS(tpadvertise("MINE", NULL), TPEINVAL);
    FAILS(tpunadvertise("ECHO"), TPEPROTO);

    FAILS(tpsblktime(-1, TPBLK_ALL), TPEINVAL);
    FAILS(tpsblktime(1, 0), TPEINVAL);
    CHECK(tptoutget() == 60 && tptoutset(50) == 0 && tpgblktime(0) == 50);
    CHECK(tpsblktime(40, TPBLK_ALL) == 0);
    BRIEFLY();
    FAILS(call("never", NULL, 0), TPETIME);
    CHECK(tpgblktime(TPBLK_NEXT) == 0 && tpgblktime(TPBLK_SECOND) == 40);
    FAILS(tpgblktime(TPBLK_NEXT | TPBLK_ALL), TPEINVAL);
    FAILS(tptoutset(0), TPEINVAL);

    /* A child of fork has its own connection, and none of its parent's transaction. */
    int status;
    CHECK(tpbegin(60, 0) == 0);
    pid_t child = fork();
    if (child == 0) {
        CHECK(call("DESCRIBE", NULL, 0) == 0 && SAME(reply, "none 0 0"));
        _exit(tpterm());
    }
    CHECK(waitpid(child, &status, 0) == child && status == 0 && tpcommit(0) == 0);
}

static void services(void) {
    const char *faults[] = {"no return", "foreign",     "flags",     "no name",
                            "huge",      "outstanding", "connected", "unfinished"};
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++)
        FAILS(call("ACT", faults[i], 0), TPESVCERR);
    CHECK(call("ACT", "nobody", 0) == 0);
    CHECK(call("ACT", "grow", 0) == 0 && SAME(reply, "grow"));
    CHECK(call("ACT", "free", 0) == 0 && length == 0);
    CHECK(call("ACT", "no reply", 0) == 0);
    TAKES("seen", "no reply");
    CHECK(taken.urcode == TPNOREPLY);
    CHECK(call("ACT", "advertise", 0) == 0);
    while (call("LATE", "here", 0) < 0) CHECK(tperrno == TPENOENT && poll(NULL, 0, 10) == 0);
    CHECK(SAME(reply, "here") && call("ACT", "unadvertise", 0) == 0);
    BRIEFLY(); /* The cluster waits for a service that has just gone. */
    CHECK(call("LATE", NULL, 0) == -1 && (tperrno == TPENOENT || tperrno == TPETIME));
}

static void asynchronous(void) {
    int cds[20], cd = 0, seen = 0;
    FAILS(tpgetrply(&cd, &reply, &length, TPGETANY), TPEBADDESC);
    FAILS(tpacall("NOBODY", NULL, 0, 0), TPENOENT);
    FAILS(tpacall("NOBODY", NULL, 0, TPNOREPLY), TPENOENT);
    FAILS(tpacall("ECHO", NULL, 0, TPGETANY), TPEINVAL);
    for (int i = 0; i < 20; i++) {
        const char text[] = {(char)('a' + i), 0};
        char *request = typed("STRING", text);
        CHECK((cds[i] = tpacall("TOUPPER", request, 0, 0)) > 0);
        tpfree(request);
    }
    CHECK(tpgetrply(&cds[19], &reply, &length, 0) == 0 && SAME(reply, "T"));
    FAILS(tpgetrply(&cds[19], &reply, &length, 0), TPEBADDESC);
    for (int i = 0; i < 19; i++) {
        CHECK(tpgetrply(&cd, &reply, &length, TPGETANY | TPNOTIME) == 0 && cds[*reply - 'A'] == cd);
        seen |= 1 << (*reply - 'A');
    }
    CHECK(seen == (1 << 19) - 1);
    int failing = tpacall("FAIL", reply, 0, 0);
    FAILS(tpgetrply(&cd, &reply, &length, TPGETANY), TPESVCFAIL);
    CHECK(cd == failing && tpurcode == 42);
    cd = tpacall("never", NULL, 0, 0);
    FAILS(tpgetrply(NULL, &reply, &length, 0), TPEINVAL);
    FAILS(tpgetrply(&cd, &reply, &length, TPNOBLOCK), TPEBLOCK);
    BRIEFLY();
    FAILS(tpgetrply(&cd, &reply, &length, 0), TPETIME);
    CHECK(tpcancel(cd) == 0);
    FAILS(tpcancel(cd), TPEBADDESC);
    FAILS(tpcancel(-1), TPEBADDESC);
}

static void limits(void) {
    int cd = tpacall("single", NULL, 0, 0), waiting = tpacall("single", NULL, 0, 0), count;
    FAILS(call("single", NULL, TPNOBLOCK), TPEBLOCK);
    FAILS(tpgetrply(&count, &reply, &length, TPGETANY | TPNOBLOCK), TPEBLOCK);
    BRIEFLY();
    FAILS(call("TO_single", NULL, 0), TPETIME); /* The forward waits for room. */
    CHECK(call("ACT", "full", 0) == 0);
    BRIEFLY();
    FAILS(call("single", NULL, 0), TPETIME);
    CHECK(tpcancel(cd) == 0 && tpcancel(waiting) == 0);
    for (count = 0; tpacall("echo", NULL, 0, 0) > 0;) count++;
    CHECK(tperrno == TPELIMIT && count == 2048);
    for (count = 0; tpacall("bottomless", NULL, 0, TPNOREPLY | TPNOBLOCK) == 0;) count++;
    CHECK(tperrno == TPEBLOCK && count == 256);
    for (count = 0; tpconnect("shout", NULL, 0, TPSENDONLY) > 0;) count++;
    CHECK(tperrno == TPELIMIT && count == 64);
    BRIEFLY();
}

/* The program ends at once, and the call must still run. */
static void no_reply(void) {
    reply = typed("STRING", "at exit");
    CHECK(tpacall("RECORD", reply, 0, TPNOREPLY) == 0);
    exit(0);
}

static UBFH *sample(void) {
    UBFH *fields = (UBFH *)tpalloc("UBF", NULL, 1024);
    BFLDLEN room = 0;
    CHECK(Badds(fields, COUNT, "-3") == 0 && Badds(fields, ACCOUNT, "9007199254740991") == 0);
    CHECK(Badds(fields, GRADE, "A") == 0 && Badds(fields, RATE, "0.1") == 0);
    CHECK(Badds(fields, AMOUNT, "0.30000000000000004") == 0 &&
          Badd(fields, PHOTO, "\0\xff", 2) == 0);
    CHECK(Badd(fields, NAME, "Ada", 0) == 0 && Badd(fields, NAME, "Zo\xc3\xab", 0) == 0);
    CHECK(Bfind(fields, NAME, 1, &room) && room == 5);
    return fields;
}

static void check_arrival(char *sent, long sent_length, const char *type) {
    CHECK(has_type(reply, type));
    if (Bisubf((UBFH *)sent)) {
        CHECK(Bcmp((UBFH *)sent, (UBFH *)reply) == 0);
    } else {
        CHECK(length == sent_length && memcmp(sent, reply, (size_t)length) == 0);
    }
    receive_as("JSON");
}

/* Sends a buffer every way that leads to an XATMI program, and frees it. */
static void check_exact(char *sent, long sent_length, int is_plain) {
    char type[9];
    tptypes(sent, type, NULL);
    CHECK(tpcall("TO_ECHO", sent, sent_length, &reply, &length, 0) == 0 && tpurcode == LONG_MIN);
    check_arrival(sent, sent_length, type);
    FAILS(tpcall("FAIL", sent, sent_length, &reply, &length, 0), TPESVCFAIL);
    check_arrival(sent, sent_length, type);
    CHECK(tpbegin(60, 0) == 0 && tpcall("TO_ECHO", sent, sent_length, &reply, &length, 0) == 0);
    check_arrival(sent, sent_length, type);
    CHECK(tpenqueue("space", "jobs", NULL, sent, sent_length, 0) == 0 && tpcommit(0) == 0);
    CHECK(dequeue("jobs", TPQWAIT, 0) == 0);
    check_arrival(sent, sent_length, type);
    int cd = tpconnect("CHAT", NULL, 0, TPSENDONLY);
    CHECK(tpsend(cd, sent, sent_length, TPRECVONLY, &event) == 0 && RECEIVE(cd) == 0);
    check_arrival(sent, sent_length, type);
    HAS_EVENT(RECEIVE(cd), TPEV_SENDONLY);
    CHECK(tpdiscon(cd) == 0);
    const char *others[] = {"echo", "mirror", "bulkhead", "offered", "script"};
    for (size_t i = 0; i < sizeof others / sizeof *others && !is_plain; i++) {
        FAILS(tpcall(others[i], sent, sent_length, &reply, &length, 0), TPEITYPE);
    }
    tpfree(sent);
}

static void exact(void) {
    check_exact(typed("STRING", "caf\xc3\xa9"), 6, 1);
    check_exact(typed("STRING", "caf\xe9"), 5, 0);
    check_exact(typed("JSON", " {\"NAME\": 1.50}"), 16, 1);
    check_exact(typed("JSON", "18446744073709551615"), 21, 0);
    check_exact(tpalloc(X_OCTET, NULL, 0), 0, 1);
    char *bytes = tpalloc("CARRAY", NULL, 150000);
    for (int i = 0; i < 150000; i++) bytes[i] = (char)(i * 7 + i / 256);
    check_exact(bytes, 150000, 1);
    check_exact(tpalloc("FML32", NULL, 0), 0, 1);
    check_exact((char *)sample(), 0, 1);
    UBFH *fields = sample();
    long lowest = LONG_MIN + 1;
    double nan = NAN;
    CHECK(Badd(fields, ACCOUNT, (char *)&lowest, 0) == 0 &&
          Badd(fields, AMOUNT, (char *)&nan, 0) == 0);
    CHECK(Badd(fields, Bmkfldid(BFLD_STRING, 5), "unnamed", 0) == 0);
    check_exact((char *)fields, 0, 0);
}

static void json_services(void) {
    UBFH *fields = sample();
    receive_as("FML32");
    CHECK(tpcall("mirror", (char *)fields, 0, &reply, &length, 0) == 0 &&
          Bcmp(fields, (UBFH *)reply) == 0);
    CHECK(tpcall("script", (char *)fields, 0, &reply, &length, 0) == 0 &&
          Bcmp(fields, (UBFH *)reply) == 0);
    char *unknown = typed("JSON", "{\"NOBODY\": 1}");
    FAILS(tpcall("mirror", unknown, 0, &reply, &length, 0), TPEOTYPE);
    receive_as("STRING");
    CHECK(tpcall("mirror", unknown, 0, &reply, &length, 0) == 0);
    CHECK(has_type(reply, "JSON") && SAME(reply, "{\"NOBODY\":1}"));
    CHECK(tpcall("mirror", (char *)fields, 0, &reply, &length, 0) == 0);
    puts(reply);
    receive_as("CARRAY");
    CHECK(tpcall("offered", reply, 1, &reply, &length, 0) == 0 && has_type(reply, "CARRAY") &&
          length == 1);
    FAILS(call("throw", "TPESVCFAIL", 0), TPEOTYPE);
    receive_as("STRING");
    FAILS(call("throw", "TPESVCFAIL", 0), TPESVCFAIL);
    CHECK(SAME(reply, "sold out") && tpurcode == 3);
    FAILS(call("throw", "DECLINED", 0), TPESVCFAIL);
    CHECK(length == 0 && tpurcode == 0 && strstr(tpstrerror(tperrno), "DECLINED"));
    FAILS(call("throw", "HANDLER_FAILED", 0), TPESVCERR);
    FAILS(call("throw", "UNKNOWN_SERVICE", 0), TPESVCERR);
    CHECK(tpenqueue("space", "jobs", NULL, (char *)fields, 0, 0) == 0);
    int cd = tpconnect("shout", NULL, 0, TPSENDONLY);
    FAILS(send_text(cd, "\xff", 0), TPEITYPE);
    CHECK(send_text(cd, "a", 0) == 0 && send_text(cd, "b", TPRECVONLY) == 0);
    CHECK(RECEIVE(cd) == 0 && SAME(reply, "A") && RECEIVE(cd) == 0 && SAME(reply, "B"));
    HAS_EVENT(RECEIVE(cd), TPEV_SVCSUCC);
    CHECK(SAME(reply, "done"));
    tpfree(unknown);
    tpfree((char *)fields);
}

static void conversations(void) {
    FAILS(tpconnect("CHAT", NULL, 0, 0), TPEINVAL);
    FAILS(tpconnect("CHAT", NULL, 0, TPSENDONLY | TPRECVONLY), TPEINVAL);
    FAILS(tpconnect("NOBODY", NULL, 0, TPSENDONLY), TPENOENT);
    BRIEFLY();
    FAILS(tpconnect("never", NULL, 0, TPSENDONLY), TPETIME);
    reply = typed("STRING", "first");
    int cd = tpconnect("CHAT", reply, 0, TPRECVONLY);
    FAILS(send_text(cd, "early", 0), TPEPROTO);
    FAILS(tprecv(cd, &reply, &length, 0, NULL), TPEINVAL);
    FAILS(tpgetrply(&cd, &reply, &length, 0), TPEBADDESC);
    CHECK(tprecv(cd, &reply, NULL, 0, &event) == 0 && SAME(reply, "first"));
    HAS_EVENT(RECEIVE(cd), TPEV_SENDONLY);
    FAILS(RECEIVE(cd), TPEPROTO);
    CHECK(send_text(cd, "second", 0) == 0 && send_text(cd, "third", TPRECVONLY | TPNOTIME) == 0);
    receive_as("CARRAY");
    FAILS(tprecv(cd, &reply, &length, TPNOCHANGE, &event), TPEOTYPE);
    HAS_EVENT(RECEIVE(cd), TPEV_SENDONLY);
    CHECK(send_text(cd, "succeed", TPRECVONLY) == 0);
    HAS_EVENT(RECEIVE(cd), TPEV_SVCSUCC);
    CHECK(SAME(reply, "succeed") && tpurcode == 7);
    FAILS(RECEIVE(cd), TPEBADDESC);
    FAILS(tpdiscon(cd), TPEBADDESC);

    cd = tpconnect("CHAT", NULL, 0, TPSENDONLY);
    CHECK(send_text(cd, "fail", TPRECVONLY) == 0);
    HAS_EVENT(RECEIVE(cd), TPEV_SVCFAIL);
    CHECK(SAME(reply, "fail") && tpurcode == 8);
    /* The service returns without having control. */
    for (int fails = 0; fails < 2; fails++) {
        cd = tpconnect("CHAT", NULL, 0, TPSENDONLY);
        while (send_text(cd, fails ? "fail" : "succeed", 0) == 0) {}
        CHECK(tperrno == TPEEVENT && event == (fails ? TPEV_SVCFAIL : TPEV_SVCERR));
    }
    strcpy(reply = tprealloc(reply, 30000), "watch");
    CHECK(tpdiscon(tpconnect("CHAT", reply, 0, TPSENDONLY)) == 0);
    TAKES("seen", "watch");

    strcpy(reply, "stall");
    cd = tpconnect("CHAT", reply, 0, TPRECVONLY);
    FAILS(tprecv(cd, &reply, &length, TPNOBLOCK, &event), TPEBLOCK);
    BRIEFLY();
    FAILS(RECEIVE(cd), TPETIME);
    CHECK(tpdiscon(cd) == 0);
    cd = tpconnect("CHAT", reply, 0, TPSENDONLY);
    memset(reply, 'x', 29999);
    while (tpsend(cd, reply, 0, TPNOBLOCK, &event) == 0) {}
    CHECK(tperrno == TPEBLOCK && tpsblktime(50, TPBLK_ALL | TPBLK_MILLISECOND) == 0);
    while (tpsend(cd, reply, 0, 0, &event) == 0) {}
    CHECK(tperrno == TPETIME && tpdiscon(cd) == 0);
    /* The service takes only the start of a long message. */
    strcpy(reply = tprealloc(reply, 2000000), "stall");
    CHECK(tpsblktime(0, TPBLK_ALL) == 0 && (cd = tpconnect("CHAT", reply, 0, TPSENDONLY)) > 0);
    memset(reply, 'x', 1999999);
    do {
        BRIEFLY();
        FAILS(tpsend(cd, reply, 0, 0, &event), TPETIME);
    } while (!strstr(tpstrerror(tperrno), "disconnected"));
    FAILS(tpdiscon(cd), TPEBADDESC);
}

static void *resume_and_commit(void *id) {
    CHECK(tpgetlev() == 0 && tpresume((TPTRANID *)id, 0) == 0 && tpcommit(0) == 0);
    return NULL;
}

static void transactions(void) {
    TPTRANID id;
    FAILS(tpcommit(0), TPEPROTO);
    FAILS(tpabort(0), TPEPROTO);
    FAILS(tpsuspend(&id, 0), TPEPROTO);
    FAILS(tpbegin(1, 1), TPEINVAL);
    CHECK(tpopen() == 0 && tpbegin(0, 0) == 0 && tpgetlev() == 1);
    FAILS(tpbegin(0, 0), TPEPROTO);
    FAILS(tpcommit(1), TPEINVAL);
    FAILS(tpclose(), TPEPROTO);
    FAILS(tpterm(), TPEPROTO);
    FAILS(tpacall("ECHO", NULL, 0, TPNOREPLY), TPEINVAL);
    CHECK(tppost("news", NULL, 0, 0) == 0);
    FAILS(tpconnect("stage", NULL, 0, TPSENDONLY), TPETRAN);
    FAILS(call("NOBODY", NULL, 0), TPENOENT);
    FAILS(call("FAIL", NULL, TPNOTRAN), TPESVCFAIL);
    CHECK(tppost("news", NULL, 0, TPNOTRAN) == 0 &&
          tpdiscon(tpconnect("CHAT", NULL, 0, TPSENDONLY | TPNOTRAN)) == 0);
    CHECK(call("DESCRIBE", NULL, TPNOTRAN) == 0 && SAME(reply, "none 0 0"));
    CHECK(call("ACT", "participate", 0) == 0 && call("TO_stage", "far", 0) == 0 &&
          SAME(reply, "far"));
    int cd = tpacall("DESCRIBE", NULL, 0, 0);
    FAILS(tpcancel(cd), TPETRAN);
    FAILS(tpsuspend(&id, 0), TPEPROTO);
    CHECK(tpgetrply(&cd, &reply, &length, 0) == 0 && SAME(reply, "none 16 1"));
    CHECK(enqueue("jobs", "committed", NULL, 0) == 0 && tpsuspend(&id, 0) == 0 && tpgetlev() == 0);
    IS_EMPTY("jobs");
    CHECK(tpterm() == 0);
    pthread_t thread;
    CHECK(pthread_create(&thread, NULL, resume_and_commit, &id) == 0 &&
          pthread_join(thread, NULL) == 0);
    FAILS(tpresume(&id, 0), TPEINVAL);
    FAILS(tpresume(NULL, 0), TPEINVAL);

    CHECK(tpbegin(60, 0) == 0 && enqueue("jobs", "aborted", NULL, 0) == 0);
    TAKES("jobs", "committed");
    CHECK(enqueue("seen", "outside", NULL, TPNOTRAN) == 0 && tpabort(0) == 0);
    TAKES("seen", "outside");
    CHECK(tpbegin(60, 0) == 0);
    TAKES("jobs", "committed");
    CHECK(tpcommit(0) == 0);

    const struct {
        const char *service, *text;
        int error;
    } failures[] = {{"FAIL", "", TPESVCFAIL},
                    {"TO_FAIL", "", TPESVCFAIL},
                    {"ACT", "ignore failure", TPESVCERR},
                    {"ACT", "suspended", TPESVCERR},
                    {"TO_NOBODY", "", TPESVCERR},
                    {"mirror", "", TPETRAN}};
    for (size_t i = 0; i < sizeof failures / sizeof *failures; i++) {
        CHECK(tpbegin(60, 0) == 0 && enqueue("jobs", "aborted", NULL, 0) == 0);
        FAILS(call(failures[i].service, failures[i].text, 0), failures[i].error);
        FAILS(call("ECHO", NULL, 0), TPETRAN);
        FAILS(tpcommit(0), TPEABORT);
    }
    char *large = tpalloc("CARRAY", NULL, 50000);
    CHECK(tpbegin(60, 0) == 0 && enqueue("jobs", "aborted", NULL, 0) == 0);
    FAILS(tpcall("FAIL", large, 50000, &large, &length, 0), TPESVCFAIL);
    FAILS(tpcommit(0), TPEABORT);
    tpfree(large);
    CHECK(tpbegin(60, 0) == 0 && (cd = tpacall("ECHO", NULL, 0, 0)) > 0);
    FAILS(tpcommit(0), TPEABORT);
    FAILS(tpgetrply(&cd, &reply, &length, 0), TPEBADDESC);
    for (int i = 0; i < 3; i++) {
        CHECK(tpbegin(60, 0) == 0 && (i != 1 || (cd = tpacall("never", NULL, 0, 0)) > 0));
        BRIEFLY();
        FAILS(i == 0   ? call("never", NULL, 0)
              : i == 1 ? tpgetrply(&cd, &reply, &length, 0)
                       : dequeue("jobs", TPQWAIT, 0),
              TPETIME);
        FAILS(call("ECHO", NULL, 0), TPETRAN);
        FAILS(tpcommit(0), TPEABORT);
    }
    CHECK(tpbegin(60, 0) == 0 && enqueue("absent", "x", NULL, 0) == 0);
    FAILS(tpcommit(0), TPEABORT);
    IS_EMPTY("jobs");
    CHECK(call("ACT", "transact", 0) == 0 && SAME(reply, "none 16 1"));
    TAKES("seen", "transact");
    CHECK(tpscmt(TP_CMT_LOGGED) == TP_CMT_COMPLETE && tpclose() == 0);
    FAILS(tpscmt(0), TPEINVAL);
}

static void tx(void) {
    TXINFO info;
    CHECK(tx_begin() == TX_PROTOCOL_ERROR && tx_info(&info) == TX_PROTOCOL_ERROR);
    CHECK(tx_set_transaction_timeout(1) == TX_PROTOCOL_ERROR && tx_close() == TX_OK);
    CHECK(tx_open() == TX_OK && tx_info(&info) == 0 && info.xid.formatID == -1);
    CHECK(tx_commit() == TX_PROTOCOL_ERROR && tx_rollback() == TX_PROTOCOL_ERROR);
    CHECK(tx_set_commit_return(9) == TX_EINVAL && tx_set_transaction_control(9) == TX_EINVAL);
    CHECK(tx_set_transaction_timeout(-1) == TX_EINVAL && tx_set_transaction_timeout(60) == TX_OK);
    CHECK(tx_set_commit_return(TX_COMMIT_DECISION_LOGGED) == TX_OK);
    CHECK(tx_set_transaction_control(TX_CHAINED) == TX_OK && tx_begin() == TX_OK);
    CHECK(tx_begin() == TX_PROTOCOL_ERROR && tx_close() == TX_PROTOCOL_ERROR);
    CHECK(tx_info(&info) == 1 && info.xid.gtrid_length > 0 && info.transaction_state == TX_ACTIVE);
    CHECK(info.when_return == TX_COMMIT_DECISION_LOGGED && info.transaction_timeout == 60);
    CHECK(enqueue("jobs", "first", NULL, 0) == 0 && tx_commit() == TX_OK && tx_info(NULL) == 1);
    CHECK(enqueue("jobs", "second", NULL, 0) == 0 && tx_rollback() == TX_OK);
    FAILS(call("FAIL", NULL, 0), TPESVCFAIL);
    CHECK(tx_info(&info) == 1 && info.transaction_state == TX_ROLLBACK_ONLY);
    CHECK(tx_set_transaction_timeout(1) == TX_OK && tx_commit() == TX_ROLLBACK);
    FAILS(call("never", NULL, 0), TPETIME);
    while (tx_info(&info) == 1 && info.transaction_state != TX_TIMEOUT_ROLLBACK_ONLY)
        poll(NULL, 0, 10);
    FAILS(call("ECHO", NULL, 0), TPETIME);
    CHECK(tx_set_transaction_control(TX_UNCHAINED) == TX_OK && tx_commit() == TX_ROLLBACK);
    CHECK(tx_info(NULL) == 0 && tx_close() == TX_OK);
    TAKES("jobs", "first");
    IS_EMPTY("jobs");
}

static void queues(void) {
    TPQCTL control;
    memset(&control, 0, sizeof control);
    DIAGNOSES(enqueue("absent", "x", &control, 0), control, QMEBADQUEUE);
    DIAGNOSES(dequeue("absent", 0, 0), taken, QMEBADQUEUE);
    DIAGNOSES(dequeue("jobs", 0x8, 0), taken, QMEINVAL);
    DIAGNOSES(dequeue("jobs", TPQPEEK, 0), taken, QMENOMSG);
    FAILS(enqueue(NULL, "x", &control, 0), TPEINVAL);
    FAILS(tpdequeue("space", "jobs", &control, NULL, &length, 0), TPEINVAL);
    FAILS(dequeue("jobs", TPQWAIT, TPNOBLOCK), TPEBLOCK);
    BRIEFLY();
    FAILS(dequeue("jobs", TPQWAIT, 0), TPETIME);
    control.flags = TPQTIME_REL;
    control.deq_time = 3600;
    CHECK(enqueue("small", "later", &control, 0) == 0);
    IS_EMPTY("small");
    DIAGNOSES(enqueue("small", "x", &control, 0), control, QMENOSPACE);
    control.flags = TPQTIME_ABS | TPQTIME_REL;
    DIAGNOSES(enqueue("jobs", "x", &control, 0), control, QMEINVAL);
    control.flags = TPQTIME_ABS;
    control.deq_time = 1000000000;
    CHECK(enqueue("jobs", "usual", &control, 0) == 0);
    control.flags = TPQPRIORITY | TPQCORRID | TPQREPLYQ | TPQFAILUREQ | TPQMSGID;
    DIAGNOSES(enqueue("jobs", "x", &control, 0), control, QMEINVAL);
    control.priority = 100;
    control.urcode = LONG_MAX;
    memcpy(control.corrid, "a\0b", 3);
    strcpy(control.replyqueue, "replies");
    strcpy(control.failurequeue, "failures");
    CHECK(enqueue("jobs", "urgent", &control, 0) == 0 && *control.msgid);
    receive_as("CARRAY");
    FAILS(dequeue("jobs", 0, TPNOCHANGE), TPEOTYPE);
    CHECK(dequeue("jobs", TPQPEEK, 0) == 0 && SAME(reply, "urgent"));
    CHECK(dequeue("jobs", 0, 0) == 0 && SAME(reply, "urgent") && taken.flags == control.flags);
    CHECK(taken.priority == 100 && taken.urcode == LONG_MAX && SAME(taken.msgid, control.msgid));
    CHECK(memcmp(taken.corrid, control.corrid, TMCORRIDLEN) == 0 &&
          SAME(taken.replyqueue, "replies"));
    CHECK(SAME(taken.failurequeue, "failures"));
    TAKES("jobs", "usual");
    CHECK(!(taken.flags & TPQCORRID) && taken.priority == 50);
    IS_EMPTY("jobs");
}

/* Each of these queues calls the service of its name. A long failure travels differently. */
static void forwarded(void) {
    const char *const queues[] = {"ECHO", "TO_ECHO", "FAIL", "TO_FAIL"};
    TPQCTL control;
    memset(&control, 0, sizeof control);
    control.flags = TPQPRIORITY | TPQCORRID | TPQREPLYQ | TPQFAILUREQ;
    control.priority = 70;
    strcpy(control.replyqueue, "replies");
    strcpy(control.failurequeue, "failures");
    static char photo[100000];
    for (int i = 0; i < 8; i++) {
        int fails = i % 4 >= 2;
        FBFR32 *sent = (FBFR32 *)tpalloc("FML32", NULL, 2 * sizeof photo);
        CHECK(Fadd32(sent, PHOTO, photo, i < 4 ? 1 : sizeof photo) == 0);
        CHECK(Fadd32(sent, NAME, i < 4 ? "Ada" : "\xff", 0) == 0);
        control.corrid[31] = (char)i;
        CHECK(tpenqueue("space", queues[i % 4], &control, (char *)sent, 0, 0) == 0);
        CHECK(dequeue(fails ? "failures" : "replies", TPQWAIT, 0) == 0);
        CHECK(has_type(reply, "FML32") && Fcmp32(sent, (FBFR32 *)reply) == 0);
        CHECK(taken.urcode == (fails ? 42 : LONG_MIN) && taken.priority == 70);
        CHECK(memcmp(taken.corrid, control.corrid, TMCORRIDLEN) == 0);
        tpfree((char *)sent);
    }
}

/* The test's proxy takes the job of "lost" away, and the job of "unreadable" has a NUL. */
static void diagnostics(void) {
    CHECK(enqueue("lost", "x", NULL, 0) == 0);
    DIAGNOSES(dequeue("lost", TPQWAIT, 0), taken, QMEINUSE);
    DIAGNOSES(dequeue("unreadable", TPQWAIT, 0), taken, QMESYSTEM);
    CHECK(!reply && *taken.diagmsg);
}

/* The test limits the size of allocations. */
static void no_memory(void) {
    reply = typed("STRING", "kept");
    IS_NULL(tpalloc("CARRAY", NULL, 1 << 30), TPEOS);
    IS_NULL(tprealloc(reply, 1 << 30), TPEOS);
    CHECK(has_type(reply, "STRING") && SAME(reply, "kept"));
}

static int post(const char *name, const char *text, long flags) {
    char *data = typed("STRING", text);
    int count = tppost(name, data, 0, flags);
    tpfree(data);
    return count;
}

static void events(void) {
    TPEVCTL control;
    memset(&control, 0, sizeof control);
    strcpy(control.name1, "RECORD");
    FAILS(tpsubscribe("a", NULL, &control, 0), TPEINVAL);
    control.flags = TPEVSERVICE | TPEVPERSIST;
    FAILS(tpsubscribe("", NULL, &control, 0), TPEINVAL);
    FAILS(tpsubscribe("a(", NULL, &control, 0), TPEINVAL);
    FAILS(tpsubscribe("a", "(COUNT > 1", &control, 0), TPEINVAL);
    FAILS(tppost(NULL, NULL, 0, 0), TPEINVAL);
    FAILS(tppost(".reserved", NULL, 0, 0), TPEINVAL);
    long handle = tpsubscribe("order\\.(new|paid)", "^big", &control, 0);
    CHECK(handle > 0);
    FAILS(tpsubscribe("order\\.(new|paid)", "^big", &control, 0), TPEMATCH);
    control.flags = TPEVQUEUE;
    strcpy(control.name2, "jobs");
    CHECK(tpsubscribe("ALARM", NULL, &control, 0) > 0);
    CHECK(post("order.newer", "big 1", 0) >= 0 && post("order.new", "small", 0) == 1 &&
          tpurcode == 1);
    CHECK(post("order.paid", "big \xff", TPNOREPLY) == 0 && post("ALARM", "fire", 0) == 1);
    TAKES("seen", "big \xff");
    TAKES("jobs", "fire");
    long spaced = tpsubscribe("big sale\\.[a-z]+ > [*]", NULL, &control, 0);
    long literal = tpsubscribe("up%20", NULL, &control, 0);
    CHECK(post("big sale.x > 1", "other", 0) == 1 && post("big sale.x > *", "spaced", 0) == 1);
    TAKES("jobs", "spaced");
    CHECK(post("up%20", "literal", 0) == 1);
    TAKES("jobs", "literal");
    CHECK(tpunsubscribe(spaced, 0) == 1 && tpunsubscribe(literal, 0) == 1);
    CHECK(post("startup", "from tpsvrinit", 0) == 1);
    TAKES("seen", "from tpsvrinit");
    CHECK(tpunsubscribe(handle, 0) == 1);
    FAILS(tpunsubscribe(handle, 0), TPEINVAL);
    CHECK(tpunsubscribe(-1, 0) == 1 && post("ALARM", "nobody", 0) == 0);
    IS_EMPTY("seen");
}

static void *work(void *argument) {
    char text[32];
    for (int i = 0; i < 10; i++) {
        sprintf(text, "%p %d", argument, i);
        FAILS(call("FAIL", text, 0), TPESVCFAIL);
        CHECK(SAME(reply, text) && tpurcode == 42);
        int cd = tpacall("ECHO", reply, 0, 0);
        CHECK(tpgetrply(&cd, &reply, &length, TPGETANY) == 0 && SAME(reply, text) &&
              tpurcode == LONG_MIN);
        CHECK(i % 5 || (tpbegin(60, 0) == 0 && call("ECHO", text, 0) == 0 && tpcommit(0) == 0));
    }
    tpfree(reply);
    CHECK(*(int *)argument % 2 || tpterm() == 0);
    return NULL;
}

static void threads(void) {
    pthread_t all[6];
    int numbers[] = {0, 1, 2, 3, 4, 5};
    for (int i = 0; i < 6; i++) CHECK(pthread_create(&all[i], NULL, work, &numbers[i]) == 0);
    for (int i = 0; i < 6; i++) pthread_join(all[i], NULL);
    CHECK(tperrno == 0 && tpurcode == 0);
}

static void await_other_server(long pid) {
    while (call("DESCRIBE", NULL, 0) < 0 || tpurcode == pid) poll(NULL, 0, 20);
}

static void restarts(void) {
    FAILS(call("ACT", "exit", 0), TPESVCFAIL);
    printf("%ld\n", tpurcode);
    await_other_server(tpurcode);
    long pid = tpurcode;
    int cd = tpconnect("CHAT", NULL, 0, TPSENDONLY);
    CHECK(send_text(cd, "wait", TPRECVONLY) == 0 && RECEIVE(cd) == 0);
    HAS_EVENT(RECEIVE(cd), TPEV_SENDONLY);
    FAILS(call("ACT", "crash", 0), TPESVCERR);
    while (send_text(cd, "anybody", 0) == 0) {}
    CHECK(tperrno == TPEEVENT && event == TPEV_SVCERR);
    await_other_server(pid);
}

/* The test's handler ends the member that this client uses. */
static void failover(void) {
    FAILS(call("end-member", NULL, 0), TPESVCERR);
    CHECK(tperrordetail(0) == TPED_DOMAINUNREACHABLE);
    CHECK(call("TOUPPER", "again", 0) == 0 && SAME(reply, "AGAIN"));
}

/* The test's participant revokes this client's token while it commits. */
static void hazard(void) {
    CHECK(tpbegin(30, 0) == 0 && call("revoke-in-commit", NULL, 0) == 0);
    FAILS(tpcommit(0), TPEHAZARD);
}

static void tx_hazard(void) {
    CHECK(tx_open() == TX_OK && tx_set_transaction_control(TX_CHAINED) == TX_OK);
    CHECK(tx_begin() == TX_OK && call("revoke-in-commit", NULL, 0) == 0);
    CHECK(tx_commit() == TX_HAZARD_NO_BEGIN && tx_info(NULL) == 0);
}

static void unreachable(void) {
    FAILS(tpinit(NULL), TPESYSTEM);
    CHECK(tperrordetail(0) == TPED_TERM);
    FAILS(tpchkauth(), TPESYSTEM);
}

static void refused(void) {
    FAILS(tpinit(NULL), TPEPERM);
    CHECK(tx_open() == TX_ERROR);
}

static void forbidden(void) {
    FAILS(call("ECHO", NULL, 0), TPEPERM);
    CHECK(tperrordetail(0) == TPED_PERM);
    FAILS(tpacall("ECHO", NULL, 0, 0), TPEPERM);
    FAILS(tpconnect("CHAT", NULL, 0, TPSENDONLY), TPEPERM);
    FAILS(tpbegin(1, 0), TPEPERM);
    FAILS(enqueue("jobs", "x", NULL, 0), TPEPERM);
    FAILS(tppost("news", NULL, 0, 0), TPEPERM);
}

int main(int argc, char **argv) {
#define CASE(name)                                                                                 \
    { #name, name }
    const struct {
        const char *name;
        void (*run)(void);
    } cases[] = {CASE(calls),        CASE(services), CASE(asynchronous),  CASE(limits),
                 CASE(no_reply),     CASE(exact),    CASE(json_services), CASE(conversations),
                 CASE(transactions), CASE(tx),       CASE(queues),        CASE(events),
                 CASE(threads),      CASE(restarts), CASE(failover),      CASE(hazard),
                 CASE(unreachable),  CASE(refused),  CASE(forbidden),     CASE(tx_hazard),
                 CASE(diagnostics),  CASE(no_memory), CASE(forwarded)};
    size_t i = 0;
    while (argc < 2 || !SAME(cases[i].name, argv[1])) CHECK(++i < sizeof cases / sizeof *cases);
    cases[i].run();
    tpfree(reply);
    CHECK(tpterm() == 0);
    return 0;
}
