/* Runs the library's functions for c_client_slow_test.ts, each request on a thread of its own. With
 * --worker it serves the same requests as the service "do", through the worker's client. Objects of
 * the library are passed as their addresses. */
#define _POSIX_C_SOURCE 200809L
#include <muster.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#pragma GCC diagnostic ignored "-Wunused-parameter"
#define AT(index) cJSON_GetArrayItem(arguments, index)
#define TEXT(index) cJSON_GetStringValue(AT(index))
#define INTEGER(index) (AT(index) ? AT(index)->valueint : 0)
#define OBJECT(index) object_of(AT(index))
#define IS(name) (strcmp(what, name) == 0)
#define FIELD cJSON_GetObjectItem

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static char addresses[1024], authority[16384];
static muster_client *shared;
static atomic_int running, is_interrupted;

static void *object_of(const cJSON *handle) {
    return cJSON_IsNumber(handle) ? (void *)(uintptr_t)handle->valuedouble : NULL;
}

static cJSON *handle_of(const void *object) {
    return object ? cJSON_CreateNumber((double)(uintptr_t)object) : NULL;
}

static cJSON *flow_of(muster_flow flow, cJSON *chunk) {
    static const char *const names[] = {"ok", "wait", "end", "failed"};
    cJSON *result = cJSON_CreateStringArray(&names[flow], 1);
    if (chunk) cJSON_AddItemToArray(result, chunk);
    return result;
}

static cJSON *pid(muster_call *call, const cJSON *body, void *data) {
    return cJSON_CreateNumber(getpid());
}

/* Keeps `window` calls in flight, and counts those that got their own number back. */
static cJSON *pipeline(muster_client *client, int count, int window, muster_error **error) {
    muster_pending *calls[64] = {0};
    int numbers[64] = {0}, started = 0, matched = 0;
    for (int slot = 0; slot >= 0;) {
        if (calls[slot]) {
            cJSON *reply = muster_finish(calls[slot], *error ? NULL : error);
            matched += reply && reply->valueint == numbers[slot];
            cJSON_Delete(reply);
            calls[slot] = NULL;
        }
        if (started < count && !*error) {
            cJSON *body = cJSON_CreateNumber(numbers[slot] = started++);
            calls[slot] = muster_start(client, "echo", body, NULL, error);
            cJSON_Delete(body);
        }
        slot = started < window && !*error ? started : muster_wait_any(calls, 64, MUSTER_FOREVER);
    }
    return cJSON_CreateNumber(matched);
}

/* ThreadSanitizer runs no handler in a thread that waits in getline, so main blocks SIGINT. */
static void mask_interrupt(int how) {
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGINT);
    pthread_sigmask(how, &set, NULL);
}

static cJSON *call_until_interrupted(muster_pending *call, muster_error **error) {
    mask_interrupt(SIG_UNBLOCK);
    while (call && !is_interrupted) {
        if (muster_wait_any(&call, 1, 10) == 0) return muster_finish(call, error);
    }
    muster_cancel(call);
    if (call) *error = muster_error_new("CANCELLED", "Interrupted");
    return NULL;
}

/* Returns 0 if a child of fork cannot use the client, and can close it. */
static cJSON *use_in_child(muster_client *client, int attempts) {
    int status = -1;
    pid_t child = fork();
    if (child == 0) {
        alarm(2);
        muster_error *error;
        muster_request(client, "echo", NULL, NULL, &error);
        muster_close(client);
        _exit(error && strstr(error->message, "fork") ? EXIT_SUCCESS : EXIT_FAILURE);
    }
    waitpid(child, &status, 0);
    /* The sanitizer's allocator hangs if another thread held its lock at the fork. */
    bool is_hung = WIFSIGNALED(status) && WTERMSIG(status) == SIGALRM;
    return is_hung && attempts > 1 ? use_in_child(client, attempts - 1) : cJSON_CreateNumber(status);
}

static cJSON *publish_and_exit(muster_client *client, const char *topic, int count,
                               muster_error **error) {
    for (int number = 0; number < count && !*error; number++) {
        cJSON *body = cJSON_CreateNumber(number);
        cJSON_Delete(muster_post(client, topic, body, false, NULL, error));
        cJSON_Delete(body);
    }
    if (!*error) _exit(EXIT_SUCCESS);
    return NULL;
}

static cJSON *publish_queued(muster_client *client, const cJSON *events, const char *ending,
                             muster_error **error) {
    for (const cJSON *event = events->child; event && !*error; event = event->next) {
        const char *topic = event->child->valuestring;
        if (!event->next && strcmp(ending, "publish") == 0)
            return muster_post(client, topic, event->child->next, false, NULL, error);
        *error = muster_post_async(client, topic, event->child->next);
    }
    if (strcmp(ending, "close") == 0) {
        muster_close(client);
        _exit(EXIT_SUCCESS);
    }
    if (!*error) *error = muster_flush(client);
    return NULL;
}

/* Works until the queue is empty, and returns the codes of its errors. A job's result is its body. */
static cJSON *work_off(muster_client *client, const char *queue, bool takes_next) {
    cJSON *codes = cJSON_CreateArray();
    for (muster_job *job = NULL;;) {
        muster_error *error = NULL;
        if (job) {
            cJSON *result = cJSON_Duplicate(FIELD(muster_job_message(job), "body"), true);
            error = takes_next ? muster_settle_and_take(&job, MUSTER_JOB_DONE, result)
                               : muster_settle(job, MUSTER_JOB_DONE, result);
            if (!takes_next) job = NULL;
            cJSON_Delete(result);
        } else if (!(job = muster_dequeue(client, queue, 0, &error)) && !error) {
            return codes;
        }
        if (error) cJSON_AddItemToArray(codes, cJSON_CreateString(error->code));
        muster_error_free(error);
    }
}

static cJSON *perform(muster_client *client, muster_call *served, const cJSON *request,
                      muster_error **error) {
    const char *what = FIELD(request, "do")->valuestring;
    const cJSON *arguments = FIELD(request, "arguments"), *given = FIELD(request, "options");
    const muster_options options = {
        .timeout_ms = FIELD(given, "timeoutMs") ? FIELD(given, "timeoutMs")->valueint : 0,
        .node = cJSON_GetStringValue(FIELD(given, "node")),
        .tx = object_of(FIELD(given, "tx")),
        .parent = cJSON_IsTrue(FIELD(given, "nested")) ? served : NULL,
    };
    const char *until = cJSON_GetStringValue(FIELD(request, "until"));
    cJSON *chunk = NULL;
    if (until && strcmp(until, "interrupted") == 0) {
        return call_until_interrupted(muster_start(client, TEXT(0), AT(1), &options, error), error);
    }
    if (IS("call")) return muster_request(client, TEXT(0), AT(1), &options, error);
    if (IS("start")) return handle_of(muster_start(client, TEXT(0), AT(1), &options, error));
    if (IS("finish")) return muster_finish(OBJECT(0), error);
    if (IS("pipeline")) return pipeline(client, INTEGER(0), INTEGER(1), error);
    if (IS("any")) {
        muster_pending *calls[] = {OBJECT(1), NULL, OBJECT(2)};
        return cJSON_CreateNumber(muster_wait_any(calls, 3, INTEGER(0)));
    }
    if (IS("open")) return handle_of(muster_open_stream(client, TEXT(0), AT(1), &options, error));
    if (IS("opened")) return flow_of(muster_await_open(OBJECT(0), MUSTER_FOREVER), NULL);
    if (IS("send")) return flow_of(muster_send(OBJECT(0), AT(1), INTEGER(2), error), NULL);
    if (IS("receive")) {
        muster_flow flow = muster_receive(OBJECT(0), INTEGER(1), &chunk);
        return flow_of(flow, chunk);
    }
    if (IS("begin")) return handle_of(muster_begin(client, 0, TEXT(0), error));
    if (IS("queue")) return muster_queue_request(client, AT(0), error);
    if (IS("enqueue")) return muster_enqueue(client, TEXT(0), AT(1), AT(2), &options, error);
    if (IS("dequeue")) return handle_of(muster_dequeue(client, TEXT(0), INTEGER(1), error));
    if (IS("job")) return cJSON_Duplicate(muster_job_message(OBJECT(0)), true);
    if (IS("is-cancelled")) return cJSON_CreateBool(muster_job_cancelled(OBJECT(0)));
    if (IS("post")) return muster_post(client, TEXT(0), AT(1), true, &options, error);
    if (IS("publish")) return muster_post(client, TEXT(0), AT(1), false, &options, error);
    if (IS("publish-and-exit")) return publish_and_exit(client, TEXT(0), INTEGER(1), error);
    if (IS("publish-queued")) return publish_queued(client, AT(0), TEXT(1), error);
    if (IS("work-off")) return work_off(client, TEXT(0), cJSON_IsTrue(AT(1)));
    if (IS("subscribe")) return handle_of(muster_subscribe(client, TEXT(0), TEXT(1), error));
    if (IS("next")) return muster_next_event(OBJECT(0), INTEGER(1), error);
    if (IS("subscribe-service")) {
        return handle_of(muster_subscribe_service(client, TEXT(0), NULL, TEXT(1), error));
    }
    if (IS("fork")) return use_in_child(client, 4);
    if (IS("pid")) return pid(NULL, NULL, NULL);
    if (IS("cancel")) muster_cancel(OBJECT(0));
    if (IS("detach")) muster_detach(OBJECT(0));
    if (IS("end")) muster_end_input(OBJECT(0));
    if (IS("unsubscribe")) muster_unsubscribe(OBJECT(0));
    if (IS("stop")) muster_stop(client);
    if (IS("commit")) *error = muster_commit(OBJECT(0));
    if (IS("abort")) *error = muster_abort(OBJECT(0), "\xff changed my mind");
    if (IS("put")) *error = muster_tx_put(OBJECT(0), TEXT(1), AT(2));
    if (IS("if")) *error = muster_tx_if(OBJECT(0), AT(1));
    if (IS("done")) *error = muster_tx_done(OBJECT(0), OBJECT(1), AT(2));
    if (IS("settle")) *error = muster_settle(OBJECT(0), (muster_settlement)INTEGER(1), AT(2));
    if (IS("advertise")) *error = muster_advertise(client, &(muster_service){TEXT(0), pid, NULL});
    if (IS("withdraw")) *error = muster_withdraw(client, TEXT(0));
    return NULL;
}

static void *answer(void *line) {
    cJSON *request = cJSON_Parse(line), *reply = cJSON_CreateObject();
    muster_error *error = NULL;
    pthread_mutex_lock(&mutex);
    muster_config config = {addresses, getenv("TOKEN"), *authority ? authority : NULL, 0};
    if (!shared) shared = muster_connect(&config, &error);
    muster_client *client = shared;
    pthread_mutex_unlock(&mutex);
    cJSON *result = client ? perform(client, NULL, request, &error) : NULL;
    cJSON_AddNumberToObject(reply, "id", FIELD(request, "id")->valuedouble);
    if (result) cJSON_AddItemToObject(reply, "result", result);
    if (error) {
        cJSON *failure = cJSON_AddObjectToObject(reply, "error");
        cJSON_AddStringToObject(failure, "code", error->code);
        cJSON_AddStringToObject(failure, "message", error->message);
        cJSON_AddBoolToObject(failure, "retryable", error->retryable);
        cJSON_AddBoolToObject(failure, "started", !muster_not_started(error));
        if (error->details) cJSON_AddItemReferenceToObject(failure, "details", error->details);
    }
    char *text = cJSON_PrintUnformatted(reply);
    pthread_mutex_lock(&mutex); /* It also orders this thread before those that get its handle. */
    printf("%s\n", text);
    fflush(stdout);
    pthread_mutex_unlock(&mutex);
    cJSON_free(text);
    cJSON_Delete(reply);
    cJSON_Delete(request);
    muster_error_free(error);
    free(line);
    running--;
    return NULL;
}

static cJSON *serve(muster_call *call, const cJSON *body, void *data) {
    muster_error *error = NULL;
    cJSON *result = perform(muster_client_of(call), call, body, &error);
    if (!error) return result ? result : cJSON_CreateNull();
    cJSON_Delete(result);
    return muster_fail_with(call, error);
}

static bool start(muster_client *client, void *data) {
    muster_error *error = muster_advertise(client, &(muster_service){"do", serve, NULL});
    const char *early = getenv("ADVERTISE");
    if (!error && early) {
        cJSON_Delete(muster_request(client, "echo", NULL, NULL, &error));
        if (!error) error = muster_advertise(client, &(muster_service){early, pid, NULL});
    }
    if (error) fprintf(stderr, "%s\n", error->message);
    bool has_started = !error;
    muster_error_free(error);
    return has_started;
}

static void interrupt(int number) { is_interrupted = 1; }

/* It is registered before OpenSSL's own exit handler would be, and so runs after it. */
static void call_at_exit(void) {
    muster_client *client = muster_connect(NULL, NULL);
    cJSON_Delete(muster_request(client, getenv("AT_EXIT"), NULL, NULL, NULL));
    muster_close(client);
}

int main(int count, char **words) {
    if (getenv("AT_EXIT")) atexit(call_at_exit);
    if (count > 1 && strcmp(words[1], "--worker") == 0) {
        return muster_run(&(muster_server){.start = start, .transactional = true});
    }
    for (int i = 1; i < count; i++) {
        size_t length = strlen(addresses);
        snprintf(addresses + length, sizeof addresses - length, i > 1 ? ",%s" : "%s", words[i]);
    }
    const char *path = getenv("AUTHORITY");
    FILE *file = path ? fopen(path, "r") : NULL;
    if (file) {
        authority[fread(authority, 1, sizeof authority - 1, file)] = '\0';
        fclose(file);
    }
    sigaction(SIGINT, &(struct sigaction){.sa_handler = interrupt, .sa_flags = SA_RESTART}, NULL);
    mask_interrupt(SIG_BLOCK);
    char *line = NULL;
    for (size_t size = 0; getline(&line, &size, stdin) > 0;) {
        pthread_t thread;
        running++;
        if (pthread_create(&thread, NULL, answer, strdup(line)) != 0) abort();
        pthread_detach(thread);
    }
    free(line);
    while (running > 0) nanosleep(&(struct timespec){0, 1000000}, NULL);
    muster_close(shared);
    return 0;
}
