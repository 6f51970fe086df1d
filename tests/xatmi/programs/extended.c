/* Enduro/X's extensions. Without an argument this is a server, and otherwise one of its clients. */
#define _GNU_SOURCE
#include "check.h"

#include <ndebug.h>
#include <poll.h>
#include <sys/wait.h>

static int periods, reads, waits, pipe_ends[2];
static char *text, *late_handle, *late_request;
static long length;

static void reply(const char *value) { tpreturn(TPSUCCESS, 0, typed("STRING", value), 0, 0); }

static int count(int *counter) {
    CHECK(gettid() == getpid() && !xatmi_current_call());
    ++*counter;
    return 0;
}

static int on_period(void) {
    return count(&periods) || tpext_delperiodcb() || tpbegin(30, 0);
}

static int before_wait(void) { return count(&waits); }
static int refuse(void) { return -1; }

/* Reads nothing, so the pipe stays ready. */
static int on_readable(int fd, uint32_t events, void *counter) {
    CHECK(fd == pipe_ends[0] && events == POLLIN);
    return count(counter);
}

static void callbacks(TPSVCINFO *request) {
    CHECK(!tpgetlev());
    if (SAME(request->data, "write")) CHECK(write(pipe_ends[1], "x", 1) == 1);
    if (SAME(request->data, "refuse")) CHECK(tpext_addb4pollcb(refuse) == 0);
    if (SAME(request->data, "remove")) {
        CHECK(tpext_delpollerfd(pipe_ends[0]) == 0 && tpext_delb4pollcb() == 0);
        FAILS(tpext_delpollerfd(pipe_ends[0]), TPEMATCH);
        reads = waits = 0;
    }
    char counts[40];
    sprintf(counts, "%d %d %d", periods, reads > 100, waits > reads);
    reply(counts);
}

static void *answer_twice(void *handle) {
    CHECK(tpsrvsetctxdata(handle, SYS_SRV_THREAD) == 0);
    tpreturn(TPFAIL, 7, typed("STRING", "first"), 0, 0);
    CHECK(tpsrvsetctxdata(handle, 0) == 0);
    reply("second");
    tpsrvfreectxdata(handle);
    return NULL;
}

static void *forward(void *handle) {
    FAILS(tpsrvsetctxdata("other", 0), TPEINVAL);
    CHECK(tpsrvsetctxdata(handle, 0) == 0);
    tpsrvfreectxdata(handle);
    tpforward("DESCRIBE", NULL, 0, 0);
    return NULL;
}

static void *answer_late(void *unused) {
    CHECK(tpsrvsetctxdata(late_handle, 0) == 0 && SAME(late_request, "lose"));
    tpsrvfreectxdata(late_handle);
    tpreturn(TPSUCCESS, 0, late_request, 0, 0);
    FAILS(tptypes(late_request, NULL, NULL), TPEINVAL);
    return unused;
}

static void delegate(TPSVCINFO *request) {
    pthread_t thread;
    if (SAME(request->data, "late")) {
        if (!late_handle) reply("not started");
        CHECK(pthread_create(&thread, NULL, answer_late, NULL) == 0);
        CHECK(pthread_join(thread, NULL) == 0);
        reply("dropped");
    }
    char *handle = tpsrvgetctxdata();
    if (!handle) reply(tperrno == TPEPROTO ? "refused" : "failed");
    void *(*run)(void *) = SAME(request->data, "forward") ? forward : answer_twice;
    if (SAME(request->data, "lose")) {
        late_handle = handle;
        late_request = request->data;
    } else {
        CHECK(pthread_create(&thread, NULL, run, handle) == 0 && pthread_detach(thread) == 0);
    }
    tpcontinue();
}

static void describe(TPSVCINFO *request) {
    char type[8] = "", description[200];
    tptypes(request->data, type, NULL);
    sprintf(description, "%s %s %ld %d", request->fname, type, request->len, tpgetsrvid());
    reply(description);
}

static void ignore_failure(TPSVCINFO *request) {
    FAILS(tpcall("failing", NULL, 0, &request->data, &length, 0), TPESVCERR);
    reply("ignored");
}

static int start(int argc, char **argv) {
    (void)argc, (void)argv;
    CHECK(pipe(pipe_ends) == 0);
    FAILS(tpext_addperiodcb(0, on_period), TPEINVAL);
    CHECK(tpext_addperiodcb(1, on_period) == 0 && tpext_addb4pollcb(before_wait) == 0);
    CHECK(tpext_addpollerfd(pipe_ends[0], POLLIN, &reads, on_readable) == 0);
    FAILS(tpext_addpollerfd(pipe_ends[0], POLLIN, &reads, on_readable), TPEMATCH);
    FAILS(tpadvertise("A_NAME_OF_THIRTY_ONE_CHARACTERS", describe), TPEINVAL);
    return tpadvertise("CALLBACKS", callbacks) | tpadvertise("DELEGATE", delegate) |
           tpadvertise("IGNORE", ignore_failure);
}

static int call(const char *service, const char *value) {
    return tpcall(service, strcpy(text, value), 0, &text, &length, 0);
}

static void check_callbacks(void) {
    FAILS(tpext_addperiodcb(1, on_period), TPEPROTO);
    CHECK(call("CALLBACKS", "write") == 0);
    /* Enough calls for the direct path, none of which the busy descriptor may starve. */
    for (int i = 0; i < 300; i++) CHECK(call("CALLBACKS", "") == 0);
    CHECK(SAME(text, "1 1 1"));
    CHECK(call("CALLBACKS", "remove") == 0 && call("CALLBACKS", "") == 0 && SAME(text, "1 0 0"));
}

static void check_delegation(void) {
    IS_NULL(tpsrvgetctxdata(), TPEPROTO);
    for (int i = 0; i < 100; i++) {
        FAILS(call("DELEGATE", "answer"), TPESVCFAIL);
        CHECK(tpurcode == 7 && SAME(text, "first"));
    }
    /* A call can expire before it starts. */
    for (int ms = 200; !SAME(text, "dropped"); ms *= 2) {
        CHECK(ms < 20000 && tpsblktime(ms, TPBLK_NEXT | TPBLK_MILLISECOND) == 0);
        FAILS(call("DELEGATE", "lose"), TPETIME);
        CHECK(call("DELEGATE", "late") == 0);
    }
    CHECK(call("DELEGATE", "forward") == 0 && SAME(text, "describe NULL 0 12"));
    CHECK(tpbegin(30, 0) == 0 && call("DELEGATE", "answer") == 0 && SAME(text, "refused"));
    CHECK(tpcommit(0) == 0);
}

static void check_results(void) {
    int cd, status;
    pid_t child = ndrx_fork();
    if (child == 0) _exit(3);
    CHECK(waitpid(child, &status, 0) == child && WEXITSTATUS(status) == 3);
    CHECK(userlog("100%%") == 0);
    FAILS(tpgetsrvid(), TPEINVAL);
    FAILS(tpdiscon(99), TPEINVAL);
    FAILS(tpgetrply(&cd, &text, &length, TPGETANY | TPNOBLOCK), TPEBLOCK);
    CHECK(tpcall("DESCRIBE", tpalloc("UBF", NULL, 0), 0, &text, &length, 0) == 0);
    CHECK(SAME(text, "describe UBF 1024 12"));
    CHECK(tpbegin(30, 0) == 0 && call("IGNORE", "") == 0 && SAME(text, "ignored"));
    FAILS(tpcommit(0), TPEABORT);
    while (tpacall("stuck", NULL, 0, TPNOBLOCK) > 0) {}
    CHECK(tperrno == TPEBLOCK);
    FAILS(tpcall("stuck", NULL, 0, &text, &length, TPNOBLOCK), TPEBLOCK);
    CHECK(tpcall("DESCRIBE", NULL, 0, &text, &length, TPNOBLOCK) == 0);
}

static void check_posts(void) {
    TPEVCTL control = {.flags = TPEVSERVICE, .name1 = "DESCRIBE"};
    CHECK(tpsubscribe("st.ck", "^low", &control, 0) > 0);
    CHECK(tpsubscribe("price", "COUNT > 1", &control, 0) > 0);
    CHECK(tppost("stock", strcpy(text, "low"), 0, 0) == 1 && tppost("other", text, 0, 0) == 0);
    CHECK(tppost("stock", strcpy(text, "high"), 0, 0) == 0);
    UBFH *fields = (UBFH *)tpalloc("UBF", NULL, 0);
    CHECK(tppost("price", (char *)fields, 0, 0) == 0);
    CHECK(Badds(fields, Bfldid("COUNT"), "2") == 0 && tppost("price", (char *)fields, 0, 0) == 1);
    /* A poster does not run an expression that could be slow. */
    CHECK(tpsubscribe("(a+)+b", NULL, &control, 0) > 0 && tppost("other", text, 0, 0) == 1);
    CHECK(tpunsubscribe(-1, 0) == 3);
}

int main(int argc, char **argv) {
    struct tmdsptchtbl_t table[] = {
        {"DESCRIBE", "describe", describe, 0, 0}, {"", "spare", describe, 0, 0}, {0}};
    struct tmsvrargs_t server = {.svctab = table, .p_tpsvrinit = start};
    if (argc == 1) return _tmstartserver(argc, argv, &server);
    text = typed("STRING", "");
    if (SAME(argv[1], "callbacks")) check_callbacks();
    if (SAME(argv[1], "delegation")) check_delegation();
    if (SAME(argv[1], "results")) check_results();
    if (SAME(argv[1], "posts")) check_posts();
    return tpterm();
}
