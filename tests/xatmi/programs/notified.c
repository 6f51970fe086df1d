/* The clients of notify_checks.ts. The first argument names the case. */
#define _GNU_SOURCE
#include "check.h"
#include "fields.fd.h"

#include <poll.h>
#include <pthread.h>
#include <unistd.h>
#include <xa.h>

static char *reply;
static long length;
static char **arguments;
static pthread_t main_thread;
static char heard[1024]; /* a word for each message */
static long heard_count;

static int call(const char *service, const char *text) {
    char *data = text ? typed("STRING", text) : NULL;
    int status = tpcall(service, data, 0, &reply, &length, 0);
    tpfree(data);
    return status;
}

static int start(const char *service, const char *text, long flags) {
    char *data = typed("STRING", text);
    int cd = tpacall(service, data, 0, flags);
    tpfree(data);
    CHECK(cd >= 0);
    return cd;
}

static long code_of(int cd) {
    CHECK(tpgetrply(&cd, &reply, &length, 0) == 0);
    return tpurcode;
}

static void on_message(char *data, long size, long flags) {
    CHECK(pthread_equal(pthread_self(), main_thread) && flags == 0);
    FAILS(tpchkunsol(), TPEPROTO);
    FAILS(tpterm(), TPEPROTO);
    heard_count++;
    char *end = heard + strlen(heard);
    if (end > heard + sizeof heard - 64) return;
    if (!data) {
        strcpy(end, "none ");
    } else if (has_type(data, "FML32") || has_type(data, "UBF")) {
        sprintf(end, "%s ", Fvals32((FBFR32 *)data, NAME, 0));
    } else if (has_type(data, "CARRAY")) {
        sprintf(end, "%ld ", size);
        CHECK(tprealloc(data, 2 * size + 4096));
    } else {
        sprintf(end, "%.60s ", data);
    }
}

static int has_heard(const char *expected) {
    while (strlen(heard) < strlen(expected)) {
        CHECK(tpchkunsol() >= 0);
        poll(NULL, 0, 2);
    }
    int is_same = SAME(heard, expected);
    if (!is_same) fprintf(stderr, "heard %s\n", heard);
    *heard = '\0';
    return is_same;
}

static CLIENTID own_id(void) {
    CLIENTID client;
    CHECK(call("WHO", NULL) == 0 && tpconvert(reply, (char *)&client, TPCONVCLTID) == 0);
    return client;
}

static void priorities(void) {
    CHECK(tpgprio() == 50);
    FAILS(tpsprio(1, TPNOTRAN), TPEINVAL);
    const int settings[][3] = {{7, TPABSOLUTE, 7}, {0, TPABSOLUTE, 50},  {101, TPABSOLUTE, 50},
                               {-10, 0, 40},       {2147483647, 0, 100}, {-101, 0, 1}};
    for (int i = 0; i < 6; i++) {
        CHECK(tpsprio(settings[i][0], settings[i][1]) == 0 && call("WHO", NULL) == 0);
        CHECK(tpurcode == settings[i][2] && tpgprio() == settings[i][2]);
    }
    CHECK(call("WHO", NULL) == 0 && tpurcode == 50 && tpgprio() == 50);
    CHECK(tpsprio(9, 0) == 0 && call("FORWARD", "WHO") == 0 && tpurcode == 50);
    CHECK(call("FORWARD", "WHO 70") == 0 && tpurcode == 70);

    CHECK(call("COUNT", NULL) == 0);
    long before = tpurcode;
    int holding = start("HOLD", "6", 0);
    CHECK(call("held", NULL) == 0);
    CHECK(tpsprio(1, TPABSOLUTE) == 0);
    int low = start("COUNT", "", 0), first = start("COUNT", "", 0), second = start("COUNT", "", 0);
    int forwarded = start("FORWARD", "COUNT 80", 0);
    CHECK(tpsprio(10, 0) == 0 && start("COUNT", "", TPNOREPLY) == 0);
    CHECK(tpsprio(100, TPABSOLUTE) == 0 && call("COUNT", NULL) == 0 && tpurcode == before + 1);
    CHECK(code_of(forwarded) == before + 2 && code_of(first) == before + 4);
    CHECK(code_of(second) == before + 5 && code_of(low) == before + 6 && code_of(holding) == 0);

    TPQCTL control;
    char *data = typed("STRING", "usual");
    CHECK(tpenqueue("space", "jobs", NULL, data, 0, 0) == 0 && tpsprio(40, 0) == 0);
    CHECK(tpenqueue("space", "jobs", NULL, strcpy(data, "first"), 0, 0) == 0 && tpgprio() == 90);
    memset(&control, 0, sizeof control);
    CHECK(tpdequeue("space", "jobs", &control, &data, &length, 0) == 0 && SAME(data, "first"));
    CHECK(control.priority == 90 && tpgprio() == 50);
    tpfree(data);
}

static void identifiers(void) {
    CLIENTID own = own_id(), other;
    char text[TPCONVMAXSTR];
    strcpy(text, reply);
    CHECK(call("FORWARD", "WHO") == 0 && SAME(reply, text));
    CHECK(call("NEST", "") == 0 && SAME(reply, text));
    CHECK(call("TELL", "dropped") == 0 && tpurcode == 0);
    CHECK(call("TELL_ACK", "refused") == 0 && tpurcode == TPENOENT);
    CHECK(tpsetunsol(on_message) == NULL && call("WHO", NULL) == 0 && SAME(reply, text));
    CHECK(call("TELL_STORED", text) == 0 && tpurcode == 0 && has_heard("stored "));
    CHECK(tpterm() == 0);
    other = own_id();
    CHECK(memcmp(&own, &other, sizeof own) != 0);
    /* The member that is asked learns of the client's end a moment later. */
    while (call("TELL_STORED", text) == 0 && tpurcode == 0) poll(NULL, 0, 2);
    CHECK(tpurcode == TPENOENT && tpchkunsol() == 0);

    FAILS(tpnotify(NULL, NULL, 0, 0), TPEINVAL);
    FAILS(tpnotify(&own, NULL, 0, TPNOREPLY), TPEINVAL);
    FAILS(tpnotify(&own, text, 0, 0), TPEINVAL);
    FAILS(tpnotify((CLIENTID *)memset(&other, 'x', sizeof other), NULL, 0, 0), TPEINVAL);
    FAILS(tpnotify((CLIENTID *)memset(&other, 0, sizeof other), NULL, 0, 0), TPENOENT);
    XID xid = {7, 1, 2, "abc"}, copy;
    CHECK(tpconvert(text, (char *)&xid, TPTOSTRING | TPCONVXID) == 0);
    CHECK(tpconvert(text, (char *)&copy, TPCONVXID) == 0 && memcmp(&xid, &copy, sizeof xid) == 0);
    FAILS(tpconvert(text, (char *)&copy, TPCONVTRANID), TPEINVAL);
    FAILS(tpconvert(text, (char *)&copy, 0), TPEINVAL);
}

static void messages(void) {
    CHECK(tpsetunsol(on_message) == NULL && tpsetunsol(on_message) == on_message);
    CHECK(tpsetunsol(TPUNSOLERR) == TPUNSOLERR && tperrno == TPEINVAL);
    CHECK(call("TELL", "one") == 0 && call("TELL", NULL) == 0 && has_heard("one none "));
    /* The server waits for the handler, so that must run while the client waits for the server. */
    CHECK(call("TELL_ACK", "during") == 0 && tpurcode == 0 && SAME(heard, "during "));
    CHECK(code_of(start("TELL_ACK", "later", 0)) == 0 && has_heard("during later "));
    CHECK(call("FORWARD", "TELL") == 0 && has_heard("TELL "));
    CHECK(call("OVERHEAR", "") == 0 && tpurcode == 1 && tpchkunsol() == 0);

    CLIENTID own = own_id();
    char *bytes = tpalloc("CARRAY", NULL, 70000);
    CHECK(tpnotify(&own, bytes, 3, TPACK) == 0 && SAME(heard, "3 ") && has_heard("3 "));
    FAILS(tpnotify(&own, bytes, 70000, 0), TPEINVAL);
    /* A client that does not read makes the sender wait, and loses nothing. */
    long sent = heard_count = 0;
    for (;; sent++) {
        CHECK(sent < 200 && tpsblktime(1, TPBLK_NEXT) == 0);
        if (tpnotify(&own, bytes, 40000, 0) < 0) break;
    }
    CHECK(tperrno == TPETIME && tpnotify(&own, bytes, 40000, TPNOBLOCK) == 0);
    for (long handled = 0; handled < sent + 2; poll(NULL, 0, 2)) handled += tpchkunsol();
    CHECK(heard_count == sent + 2);
    tpfree(bytes);
}

static void post_account(const char *type, const char *name, long account) {
    FBFR32 *fields = (FBFR32 *)tpalloc(type, NULL, 0);
    CHECK(Fchg32(fields, ACCOUNT, 0, (char *)&account, 0) == 0);
    CHECK(Fchgs32(fields, NAME, 0, name) == 0);
    CHECK(tppost("account.new", (char *)fields, 0, 0) >= 0);
    tpfree((char *)fields);
}

static void events(void) {
    CHECK(tpsetunsol(on_message) == NULL);
    long all = tpsubscribe(".*", "", NULL, 0);
    FAILS(tpsubscribe(".*", NULL, NULL, 0), TPEMATCH);
    char *text = typed("STRING", "posted");
    CHECK(tpbroadcast(NULL, NULL, NULL, NULL, 0, 0) == 0 && has_heard("none "));
    CHECK(tpbegin(30, 0) == 0 && tppost("NEWS", text, 0, 0) == 1 && tpabort(0) == 0);
    CHECK(has_heard("posted "));
    /* A client that does not read must not hold up those who post. */
    char *bytes = tpalloc("CARRAY", NULL, 40000);
    for (int i = 0; i < 80; i++) CHECK(tppost("NEWS", bytes, 40000, 0) == 1);
    tpfree(bytes);
    CHECK(tpunsubscribe(all, 0) == 1 && tpchkunsol() == 0);
    FAILS(tpunsubscribe(all, 0), TPEINVAL);

    FAILS(tpsubscribe("account\\..*", "(ACCOUNT > 1", NULL, 0), TPEINVAL);
    FAILS(tpsubscribe("account\\..*", "unknown[0-9", NULL, 0), TPEINVAL);
    CHECK(tpsubscribe("account\\..*", "ACCOUNT > 10 && NAME %% 'A.*'", NULL, 0) > 0);
    TPEVCTL control;
    memset(&control, 0, sizeof control);
    control.flags = TPEVQUEUE;
    strcpy(control.name1, "space");
    strcpy(control.name2, "events");
    CHECK(tpsubscribe("account.new", "NAME == 'Bob'", &control, 0) > 0);
    post_account("FML32", "Al", 10);
    post_account("FML32", "Bob", 11);
    CHECK(tppost("account.new", text, 0, 0) == 2);
    post_account("FML32", "Ada", 11);
    /* Tuxedo matches the whole value, and Enduro/X any part. */
    post_account("FML32", "McAdam", 11);
    post_account("UBF", "McAllen", 11);
    CHECK(has_heard("Ada McAllen "));
    control.qctl.flags = TPQWAIT;
    CHECK(tpdequeue("space", "events", &control.qctl, &text, &length, 0) == 0);
    CHECK(SAME(Fvals32((FBFR32 *)text, NAME, 0), "Bob") && tpunsubscribe(-1, 0) == 2);
    tpfree(text);
}

/* Prints what it hears until "end" has come twice. Arguments: usrname, cltname. */
static void listener(void) {
    TPINIT *info = (TPINIT *)tpalloc("TPINIT", NULL, TPINITNEED(0));
    strcpy(info->usrname, arguments[2]);
    strcpy(info->cltname, arguments[3]);
    info->flags = TPU_DIP;
    CHECK(tpsetunsol(on_message) == NULL && tpinit(info) == 0);
    own_id();
    CHECK(call("joined", reply) == 0);
    for (char *end; !(end = strstr(heard, "end ")) || !strstr(end + 1, "end "); poll(NULL, 0, 5)) {
        CHECK(tpchkunsol() >= 0);
    }
    puts(heard);
    tpfree((char *)info);
}

static int broadcast(const char *lmid, const char *user, const char *name, const char *text,
                     long flags) {
    char *data = typed("STRING", text);
    int status = tpbroadcast((char *)lmid, (char *)user, (char *)name, data, 0, flags);
    tpfree(data);
    return status;
}

/* Argument: the id of a client that may not hear broadcasts. */
static void broadcaster(void) {
    FAILS(broadcast(NULL, NULL, "a(", "", TPREGEXMATCH), TPEINVAL);
    FAILS(broadcast(NULL, NULL, "a{999}{999}", "", TPREGEXMATCH), TPEINVAL);
    FAILS(broadcast(NULL, NULL, "((a+)+)+", "", TPREGEXMATCH), TPEINVAL);
    FAILS(broadcast("(^|$)*", NULL, NULL, "", TPREGEXMATCH), TPEINVAL);
    FAILS(broadcast(NULL, NULL, "a+?+", "", TPREGEXMATCH), TPEINVAL);
    CHECK(broadcast(NULL, NULL, "^[0-9]+\\)*\\w+(x|y)?$", "nobody", TPREGEXMATCH) == 0);
    FAILS(broadcast(NULL, "a name that is longer than any user's", NULL, "", 0), TPEINVAL);
    FAILS(broadcast(NULL, NULL, NULL, "", TPACK), TPEINVAL);
    CHECK(broadcast("", NULL, NULL, "all", 0) == 0);
    CHECK(broadcast("SITE1", NULL, NULL, "site", 0) == 0);
    CHECK(broadcast(NULL, "ada", NULL, "ada", 0) == 0);
    CHECK(broadcast(NULL, "ada", "clerk", "nobody", 0) == 0);
    CHECK(broadcast(NULL, "B. B>", NULL, "bob", 0) == 0);
    CHECK(broadcast(NULL, NULL, "teller", "teller", 0) == 0);
    CHECK(broadcast(NULL, NULL, "^(cl|tel)", "staff", TPREGEXMATCH) == 0);
    CHECK(broadcast(NULL, NULL, "notified", "program", 0) == 0);
    CHECK(broadcast(NULL, "", "", "nameless", 0) == 0);
    const char *const users[] = {NULL, "ada", "B. B>", ""};
    for (int i = 0; i < 4; i++) CHECK(broadcast(NULL, users[i], NULL, "end", 0) == 0);
    CLIENTID client;
    char *end = typed("STRING", "end");
    CHECK(tpconvert(arguments[2], (char *)&client, TPCONVCLTID) == 0);
    CHECK(tpnotify(&client, end, 0, TPACK) == 0 && tpnotify(&client, end, 0, TPACK) == 0);
    tpfree(end);
}

static void forbidden(void) {
    CHECK(tpsetunsol(on_message) == NULL);
    CLIENTID own = own_id();
    FAILS(tpnotify(&own, NULL, 0, 0), TPEPERM);
    FAILS(broadcast(NULL, NULL, NULL, "", 0), TPEPERM);
    FAILS(tpsubscribe("NEWS", NULL, NULL, 0), TPEPERM);
}

static void ignoring(void) {
    TPINIT *info = (TPINIT *)tpalloc("TPINIT", NULL, TPINITNEED(0));
    info->flags = TPU_IGN;
    CHECK(tpinit(info) == 0 && tpsetunsol(on_message) == NULL);
    CHECK(call("TELL_ACK", "unheard") == 0 && tpurcode == TPENOENT && tpchkunsol() == 0);
    tpfree((char *)info);
}

/* The test's handler ends the member that this client uses. */
static void failover(void) {
    char id[TPCONVMAXSTR];
    CHECK(tpsetunsol(on_message) == NULL && call("WHO", NULL) == 0);
    strcpy(id, reply);
    call("end-member", NULL);
    while (heard_count == 0) {
        call("TELL_STORED", id);
        poll(NULL, 0, 20);
    }
}

int main(int argc, char **argv) {
    static const struct {
        const char *name;
        void (*run)(void);
    } cases[] = {{"priorities", priorities}, {"identifiers", identifiers}, {"messages", messages},
                 {"events", events},         {"listener", listener},       {"ignoring", ignoring},
                 {"forbidden", forbidden},   {"broadcaster", broadcaster}, {"failover", failover}};
    alarm(60); /* A message that never comes must not hang the test. */
    arguments = argv;
    main_thread = pthread_self();
    reply = tpalloc("STRING", NULL, 0);
    for (size_t i = 0; argc > 1 && i < sizeof cases / sizeof *cases; i++) {
        if (!SAME(argv[1], cases[i].name)) continue;
        cases[i].run();
        tpfree(reply);
        return 0;
    }
    return 2;
}
