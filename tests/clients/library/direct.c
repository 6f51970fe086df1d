/* The worker and the client of tests/hosting/workers/direct. go/direct is the same in Go,
 * without the "once" calls of the tests of mailboxes. */
#define _POSIX_C_SOURCE 200809L
#include <muster.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define TRACE "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
#define IS(name) (strcmp(op, name) == 0)

static atomic_int running;

/* Appends the body and its path to the file RUNS. A "freeze" stops the process in the handler. */
static cJSON *run_once(const cJSON *body, bool is_direct) {
    bool freezes = strncmp(body->valuestring, "once-freeze", strlen("once-freeze")) == 0;
    FILE *runs = fopen(getenv("RUNS"), "a");
    if (!runs) abort();
    fprintf(runs, "%s %s\n", body->valuestring, is_direct ? "direct" : "node");
    fclose(runs);
    if (freezes && is_direct) raise(SIGSTOP);
    return cJSON_CreateString("ran");
}

/* A number is the concurrency to check, and `true` is slow. The rest needs the direct path. */
static cJSON *work(muster_call *call, const cJSON *body, void *data) {
    (void)data;
    if (cJSON_IsNumber(body)) {
        bool is_over = ++running > body->valueint;
        nanosleep(&(struct timespec){0, 100000}, NULL);
        running--;
        return is_over ? muster_fail(call, "CROWDED", "Too many") : cJSON_CreateNumber(getpid());
    }
    if (cJSON_IsTrue(body)) nanosleep(&(struct timespec){0, 5000000}, NULL);
    bool is_direct = muster_message(call)->child == body;
    const char *op = cJSON_IsString(body) ? body->valuestring : "";
    if (strncmp(op, "once", strlen("once")) == 0) return run_once(body, is_direct);
    if (!is_direct) return cJSON_CreateString("node");
    if (IS("pid")) return cJSON_CreateNumber(getpid());
    if (IS("message")) return cJSON_Duplicate(muster_message(call), true);
    if (IS("fail")) return muster_fail(call, "NO_LUCK", "No luck");
    if (IS("forward")) return muster_forward(call, "other", body);
    if (IS("nest")) return muster_invoke(call, "other", body, 0, NULL);
    if (IS("long")) return cJSON_CreateString(memset((char[100001]){0}, 'x', 100000));
    if (IS("stop")) muster_stop(muster_client_of(call));
    if (IS("crash")) nanosleep(&(struct timespec){0, 8000000}, NULL); /* Others queue up. */
    if (IS("die") || IS("crash")) {
        fputs("dying\n", stderr);
        raise(SIGKILL);
    }
    if (IS("hang")) sleep(600);
    if (IS("wait")) {
        fputs("waiting\n", stderr);
        if (muster_wait_cancelled(call, 600000)) fputs("cancelled\n", stderr);
        return muster_fail(call, "TIMEOUT", "Cancelled");
    }
    return cJSON_Duplicate(body, true);
}

/* For each line "COUNT TIMEOUT BODY", the client prints the last reply or the first error. */
int main(int count, char **arguments) {
    (void)arguments;
    const muster_service service = {"work", work, NULL};
    if (count == 1) return muster_serve_transactional(&service, 1, NULL);
    muster_client *client = muster_connect(NULL, NULL);
    muster_options options = {0};
    char text[100];
    while (scanf("%d %d %99s", &count, &options.timeout_ms, text) == 3) {
        cJSON *body = cJSON_Parse(text), *reply = NULL;
        muster_error *error = NULL;
        options.traceparent = strcmp(text, "\"traced\"") == 0 ? TRACE : NULL;
        while (!error && count-- > 0) {
            cJSON_Delete(reply);
            reply = muster_request(client, "work", body, &options, &error);
        }
        char *printed = cJSON_PrintUnformatted(reply);
        if (error) printf("\"%s%s\"\n", error->code, muster_in_doubt(error) ? " unknown" : "");
        if (printed) puts(printed);
        fflush(stdout);
        free(printed);
        cJSON_Delete(body);
        cJSON_Delete(reply);
        muster_error_free(error);
    }
    muster_close(client);
    return 0;
}
