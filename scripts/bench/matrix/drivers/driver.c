/* The matrix's driver in C. driver.mjs describes the protocol. It exits at the first failure. */
#define _POSIX_C_SOURCE 200809L
#include <muster.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { TIMEOUT_MS = 60000, MAX_IN_FLIGHT = 64, NAME_BYTES = 128 };

/* A request, which counts and checks the values that it receives. */
typedef struct batch {
    muster_client *client;
    const char *name;
    int count;
    const cJSON *value;
    void (*action)(struct batch *);
    atomic_int tickets;
    atomic_int received;
    cJSON *last; /* a copy of the last value */
} batch;

static void say(cJSON *reply) {
    char *line = cJSON_PrintUnformatted(reply);
    puts(line);
    fflush(stdout);
    free(line);
    cJSON_Delete(reply);
}

static void require(bool holds, const char *message) {
    if (holds) return;
    cJSON *reply = cJSON_CreateObject();
    cJSON_AddStringToObject(reply, "error", message);
    say(reply);
    _Exit(1);
}

static void check(const muster_error *error) {
    if (error) require(false, error->message);
}

static double now_ms(void) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
}

static const cJSON *field(const cJSON *object, const char *name) {
    return cJSON_GetObjectItemCaseSensitive(object, name);
}

static void add(batch *b, const cJSON *value) {
    require(cJSON_Compare(field(value, "id"), field(b->value, "id"), true),
            "Received a wrong value");
    if (atomic_fetch_add(&b->received, 1) + 1 == b->count) b->last = cJSON_Duplicate(value, true);
}

static void call(batch *b) {
    char service[NAME_BYTES];
    snprintf(service, sizeof service, "%s.echo", b->name);
    muster_error *error;
    const muster_options options = {.timeout_ms = TIMEOUT_MS};
    cJSON *reply = muster_request(b->client, service, b->value, &options, &error);
    check(error);
    add(b, reply);
    cJSON_Delete(reply);
}

static void put(batch *b) {
    muster_error *error;
    cJSON_Delete(muster_enqueue(b->client, b->name, b->value, NULL, NULL, &error));
    check(error);
}

static bool take_ticket(batch *b) { return atomic_fetch_add(&b->tickets, 1) < b->count; }

/* The loop of docs/c.md. A thread takes a job only if it has a ticket for it. */
static void work(batch *b) {
    for (muster_job *job = NULL;;) {
        muster_error *error = NULL;
        if (!job) job = muster_dequeue(b->client, b->name, TIMEOUT_MS, &error);
        check(error);
        require(job != NULL, "A job is missing");
        add(b, field(muster_job_message(job), "body"));
#ifndef OLD_LIBRARY /* It has no muster_settle_and_take. */
        if (take_ticket(b)) {
            check(muster_settle_and_take(&job, MUSTER_JOB_DONE, NULL));
            continue;
        }
#endif
        check(muster_settle(job, MUSTER_JOB_DONE, NULL));
        return;
    }
}

static void publish(batch *b) {
#ifdef OLD_LIBRARY /* The library of an older revision can only wait for each event. */
    for (int sent = 0; sent < b->count; sent++) {
        muster_error *error;
        cJSON_Delete(muster_post(b->client, b->name, b->value, false, NULL, &error));
        check(error);
    }
#else
    for (int sent = 0; sent < b->count; sent++) {
        check(muster_post_async(b->client, b->name, b->value));
    }
    check(muster_flush(b->client));
#endif
}

static void read_stream(batch *b, const cJSON *request) {
    char service[NAME_BYTES];
    snprintf(service, sizeof service, "%s.chunks", b->name);
    muster_error *error;
    muster_pending *stream = muster_open_stream(b->client, service, request, NULL, &error);
    check(error);
    for (cJSON *chunk; muster_receive(stream, TIMEOUT_MS, &chunk) == MUSTER_OK;) {
        add(b, chunk);
        cJSON_Delete(chunk);
    }
    cJSON_Delete(muster_finish(stream, &error));
    check(error);
}

static void *loop(void *data) {
    batch *b = data;
    while (take_ticket(b)) b->action(b);
    return NULL;
}

/* Runs an action `count` times, in `in_flight` threads. */
static void repeat(batch *b, int in_flight, void (*action)(batch *)) {
    pthread_t threads[MAX_IN_FLIGHT];
    require(in_flight <= MAX_IN_FLIGHT, "Too many threads");
    b->action = action;
    for (int i = 0; i < in_flight; i++) {
        require(pthread_create(&threads[i], NULL, loop, b) == 0, "Cannot start a thread");
    }
    for (int i = 0; i < in_flight; i++) pthread_join(threads[i], NULL);
}

static void answer(muster_client *client, const cJSON *request) {
    const char *op = field(request, "op")->valuestring;
    const int in_flight = field(request, "inFlight")->valueint;
    batch b = {.client = client,
               .name = field(request, "name")->valuestring,
               .count = field(request, "count")->valueint,
               .value = field(request, "value")};
    cJSON *reply = cJSON_CreateObject();
    cJSON_AddNumberToObject(reply, "startedAt", now_ms());
    if (strcmp(op, "call") == 0) repeat(&b, in_flight, call);
    else if (strcmp(op, "put") == 0) repeat(&b, in_flight, put);
    else if (strcmp(op, "jobs") == 0) repeat(&b, in_flight, work);
    else if (strcmp(op, "events") == 0) publish(&b);
    else if (strcmp(op, "streams") == 0) read_stream(&b, request);
    else require(false, "Unknown operation");
    cJSON_AddNumberToObject(reply, "endedAt", now_ms());
    if (strcmp(op, "put") != 0 && strcmp(op, "events") != 0) {
        require(b.received == b.count, "Received a wrong number of values");
        require(cJSON_Compare(b.last, b.value, true), "Received a changed value");
    }
    cJSON_Delete(b.last);
    say(reply);
}

int main(void) {
    muster_error *error;
    muster_client *client = muster_connect(NULL, &error);
    check(error);
    say(cJSON_CreateObject());
    char *line = NULL;
    for (size_t capacity = 0; getline(&line, &capacity, stdin) > 0;) {
        cJSON *request = cJSON_Parse(line);
        answer(client, request);
        cJSON_Delete(request);
    }
    free(line);
    muster_close(client);
}
