/* The services of stream_cases.ts. */
#include <muster.h>
#include <stdatomic.h>
#include <string.h>

static atomic_int chunks, running;

static cJSON *count(muster_call *call, const cJSON *body, void *data) {
    (void)data;
    for (int i = 0; i < body->valueint; i++) {
        if (!muster_yield(call, cJSON_CreateNumber(i))) return NULL;
    }
    return muster_end(call, cJSON_CreateString("done"));
}

static cJSON *endless(muster_call *call, const cJSON *body, void *data) {
    (void)body, (void)data;
    char text[1023] = "";
    for (int i = 0; i < 511; i++) strcat(text, "é");
    running = 1;
    chunks = 1;
    while (muster_yield(call, cJSON_CreateString(text))) chunks++;
    running = 0;
    return muster_end(call, NULL); /* The library must still report the failure. */
}

static cJSON *progress(muster_call *call, const cJSON *body, void *data) {
    (void)call, (void)body, (void)data;
    cJSON *reply = cJSON_CreateObject();
    cJSON_AddNumberToObject(reply, "chunks", chunks);
    cJSON_AddBoolToObject(reply, "running", running);
    return reply;
}

static cJSON *broken(muster_call *call, const cJSON *body, void *data) {
    (void)data;
    char large[65537] = "";
    memset(large, 'x', sizeof large - 1);
    muster_yield(call, cJSON_CreateNumber(1));
    if (cJSON_IsString(body) && !muster_yield(call, cJSON_CreateString(large))) return NULL;
    return muster_fail(call, "SOLD_OUT", "No more");
}

static cJSON *handover(muster_call *call, const cJSON *body, void *data) {
    (void)data;
    const char *service = cJSON_GetStringValue(cJSON_GetObjectItem(body, "service"));
    return muster_forward(call, service, cJSON_GetObjectItem(body, "body"));
}

static cJSON *mirror(muster_call *call, const cJSON *body, void *data) {
    (void)body, (void)data;
    cJSON *chunk;
    while (muster_read(call, MUSTER_FOREVER, &chunk) == MUSTER_OK) muster_yield(call, chunk);
    return muster_end(call, NULL);
}

static cJSON *nested(muster_call *call, const cJSON *body, void *data) {
    (void)data;
    const char *service = cJSON_GetStringValue(cJSON_GetObjectItem(body, "service"));
    muster_options options = {.parent = call};
    muster_error *error;
    muster_pending *stream = muster_open_stream(muster_client_of(call), service,
                                                cJSON_GetObjectItem(body, "body"), &options, &error);
    if (!stream) return muster_fail_with(call, error);
    cJSON *chunk;
    while (muster_receive(stream, MUSTER_FOREVER, &chunk) == MUSTER_OK) muster_yield(call, chunk);
    cJSON *result = muster_finish(stream, &error);
    return result ? muster_end(call, result) : muster_fail_with(call, error);
}

static cJSON *announce(muster_call *call, const cJSON *body, void *data) {
    (void)data;
    muster_error *error = muster_publish(call, "out", body, true);
    return error ? muster_fail_with(call, error) : cJSON_CreateNull();
}

int main(void) {
    const muster_service services[] = {
        {"count", count, NULL},   {"endless", endless, NULL},   {"progress", progress, NULL},
        {"broken", broken, NULL}, {"handover", handover, NULL}, {"announce", announce, NULL},
        {"mirror", mirror, NULL}, {"nested", nested, NULL},
    };
    return muster_serve(services, sizeof services / sizeof *services);
}
