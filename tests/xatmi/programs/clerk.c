/* A server with a ledger that runs scripts: its argument, and each request. See clerks.ts. */
#define _DEFAULT_SOURCE
#include "check.h"

#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <unistd.h>
#include <userlog.h>
#include <xatmi_extensions.h>

enum { TEXT_BYTES = 2048 };

static char fatal_point[16], idle_script[TEXT_BYTES];
static TPTRANID suspended;
static _Thread_local char said[TEXT_BYTES], next_service[128];
static _Thread_local bool has_begun;

static void serve(TPSVCINFO *request);
static int run(char *script);

static int say(int status, const char *text) {
    snprintf(said, sizeof said, "%s", text);
    return status;
}

#ifdef ON_POSTGRESQL
#include "postgresql_ledger.h"
#else
#include "berkeley_ledger.h"
#endif

static bool receives(int cd, char **data, long wanted) {
    long length, event;
    return tprecv(cd, data, &length, 0, &event) < 0 && event == wanted;
}

static bool exchange(int cd, char **data, long wanted) {
    long event;
    return tpsend(cd, *data, 0, TPRECVONLY, &event) == 0 && receives(cd, data, wanted);
}

static int converse(const char *how, const char *service, char **data) {
    int cd = tpconnect(service, NULL, 0, TPSENDONLY);
    if (cd < 0 || !exchange(cd, data, TPEV_SENDONLY)) return -1;
    if (SAME(how, "talk")) return exchange(cd, data, TPEV_SVCSUCC) ? 0 : -1;
    return SAME(how, "drop") ? tpdiscon(cd) : 0;
}

static int use_queue(bool puts, const char *queue, char **data) {
    TPQCTL control = {.flags = puts ? TPQCORRID : **data ? TPQGETBYCORRID : 0};
    long length;
    snprintf(control.corrid, sizeof control.corrid, "%s", *data);
    if (puts) return tpenqueue("space", queue, &control, *data, 0, 0);
    return tpdequeue("space", queue, &control, data, &length, 0) < 0 ? -1 : say(0, *data);
}

static int subscribe(const char *event, const char *target) {
    TPEVCTL control = {.flags = TPEVTRAN | (*target == '@' ? TPEVQUEUE : TPEVSERVICE)};
    if (strcmp(event, "both") != 0) snprintf(control.name1, sizeof control.name1, "%s", target);
    snprintf(control.name2, sizeof control.name2, "%s", target + 1);
    return tpsubscribe(event, NULL, &control, 0) < 0 ? -1 : 0;
}

static void *run_in_thread(void *script) { return run(script) == 0 ? script : NULL; }

static int run_when_idle(void) {
    int status = run(idle_script);
    *idle_script = '\0';
    return status;
}

static int run_whenever_idle(void) {
    char script[TEXT_BYTES];
    return run(strcpy(script, idle_script));
}

static int step(const char *verb, char *name, char **data) {
    long length;
    if (SAME(verb, "begin")) return (has_begun = tpbegin(strtoul(name, NULL, 10), 0) == 0) - 1;
    if (SAME(verb, "commit")) return tpcommit(0);
    if (SAME(verb, "abort")) return tpabort(0);
    if (SAME(verb, "suspend")) return tpsuspend(&suspended, 0);
    if (SAME(verb, "resume")) return tpresume(&suspended, 0);
    if (SAME(verb, "level")) return say(0, tpgetlev() ? "1" : "0");
    if (SAME(verb, "book")) return book(name);
#ifdef ON_POSTGRESQL
    if (SAME(verb, "sql")) return use_connection(name, *data);
#else
    if (SAME(verb, "dump")) return dump(*data);
#endif
    if (SAME(verb, "put") || SAME(verb, "get")) return use_queue(*verb == 'p', name, data);
    if (SAME(verb, "talk") || SAME(verb, "drop") || SAME(verb, "open"))
        return converse(verb, name, data);
    if (SAME(verb, "offer")) return tpadvertise(name, serve);
    if (SAME(verb, "subscribe")) return subscribe(name, *data);
    if (SAME(verb, "pid")) return snprintf(said, sizeof said, "%d", getpid());
    if (SAME(verb, "die")) return snprintf(fatal_point, sizeof fatal_point, "%s", name);
    if (SAME(verb, "forward"))
        return say(snprintf(next_service, sizeof next_service, "%s", name), *data);
    if (SAME(verb, "idle") || SAME(verb, "always")) {
        snprintf(idle_script, sizeof idle_script, "%s", *data);
        return tpext_addb4pollcb(*verb == 'i' ? run_when_idle : run_whenever_idle);
    }
    if (SAME(verb, "post")) {
        int count = tppost(name, *data, 0, 0);
        return count == 0 ? say(-1, "nobody has subscribed") : count;
    }
    if (SAME(verb, "call") || SAME(verb, "outside")) {
        int status = tpcall(name, *data, 0, data, &length, *verb == 'o' ? TPNOTRAN : 0);
        return status == 0 || tperrno == TPESVCFAIL ? say(status, *data) : status;
    }
    if (!SAME(verb, "thread")) return say(-1, "as asked");
    pthread_t thread;
    void *result;
    CHECK(pthread_create(&thread, NULL, run_in_thread, *data) == 0);
    CHECK(pthread_join(thread, &result) == 0);
    return result ? 0 : say(-1, "it failed");
}

static int run(char *script) {
    has_begun = false;
    while (*script) {
        char *verb = script, *end = script;
        for (int depth = 0; *end && (depth > 0 || *end != ' '); end++)
            depth += (*end == '(') - (*end == ')');
        script = end + (*end != '\0');
        end[end[-1] == ')' ? -1 : 0] = '\0';
        char *text = verb, *name = strsep(&text, "("), *data = typed("STRING", text ? text : "");
        strsep(&name, ":");
        *said = '\0';
        int status = step(verb + (*verb == '-'), name ? name : "", &data);
        tpfree(data);
        if (status >= 0 || *verb == '-') continue;
        char why[TEXT_BYTES];
        snprintf(why, sizeof why, "%.20s: %.2000s", verb, *said ? said : tpstrerror(tperrno));
        if (has_begun) tpabort(0);
        return say(-1, why);
    }
    return 0;
}

static void serve(TPSVCINFO *request) {
    bool converses = request->flags & TPCONV;
    char *script = converses ? typed("STRING", "") : request->data;
    *next_service = '\0';
    bool is_good =
        (!converses || receives(request->cd, &script, TPEV_SENDONLY)) && run(script) == 0;
    /* It reports a success even after a disconnect, which must not commit all the same. */
    if (is_good && converses) exchange(request->cd, &script, TPEV_SENDONLY);
    tpfree(script);
    if (*next_service) tpforward(next_service, typed("STRING", said), 0, 0);
    tpreturn(is_good ? TPSUCCESS : TPFAIL, 0, typed("STRING", said), 0, 0);
}

int tpsvrinit(int argc, char **argv) {
    CHECK(argc == 2 && tpopen() == 0);
    open_ledger();
    if (run(argv[1]) == 0) return 0;
    userlog("%s", said);
    return -1;
}
