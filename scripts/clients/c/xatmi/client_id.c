/* What a request says beside its buffer: its priority, and which client it came from.
 *
 * A CLIENTID holds a string: the topic of the client's inbox without its prefix, so it is valid in
 * any process. Clients in other languages have longer topics. Their CLIENTID is "#" and a hash, and
 * only the process that served them can resolve it. */
#include "calls.h"
#include "notify.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/random.h>

/* The latest topics that a process can resolve: as many as a node has subscriptions. */
enum { LONG_TOPICS = 4096 };

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* guards the rest */
static struct {
    uint64_t hash;
    char *topic;
} long_topics[LONG_TOPICS];
static size_t next_slot;

void xatmi_new_inbox_id(char id[XATMI_INBOX_CHARACTERS + 1]) {
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    unsigned char random[XATMI_INBOX_CHARACTERS];
    if (getentropy(random, sizeof random) != 0) abort();
    for (size_t i = 0; i < sizeof random; i++) id[i] = digits[random[i] % 64];
    id[0] = '_';
    id[sizeof random] = '\0';
}

const char *xatmi_inbox_id(xatmi_messages *messages) {
    if (!*messages->id) xatmi_new_inbox_id(messages->id);
    return messages->id;
}

/* Locked. */
static const char *long_topic(uint64_t hash) {
    for (size_t i = 0; i < LONG_TOPICS && long_topics[i].topic; i++) {
        if (long_topics[i].hash == hash) return long_topics[i].topic;
    }
    return NULL;
}

static void set_client_id(CLIENTID *client, const char *topic) {
    char *text = (char *)client;
    const char *name = topic + strlen(XATMI_INBOX_PREFIX);
    if (strlen(name) < sizeof *client && *name != '#') {
        strcpy(text, name);
        return;
    }
    uint64_t hash = xatmi_hash(topic);
    snprintf(text, sizeof *client, "#%016" PRIx64, hash);
    pthread_mutex_lock(&mutex);
    if (!long_topic(hash)) {
        free(long_topics[next_slot].topic);
        long_topics[next_slot].topic = xatmi_allocated(strdup(topic));
        long_topics[next_slot].hash = hash;
        next_slot = (next_slot + 1) % LONG_TOPICS;
    }
    pthread_mutex_unlock(&mutex);
}

int xatmi_topic_of(const CLIENTID *client, char topic[XATMI_TOPIC_BYTES]) {
    const char *text = (const char *)client;
    if (!client || !memchr(text, '\0', sizeof *client) || !xatmi_is_utf8(text) ||
        (*text && *text != '#' && !strchr(text, '.'))) {
        return xatmi_fail(TPEINVAL, "that is not the CLIENTID of a request");
    }
    if (!*text) return xatmi_fail(TPENOENT, "the request's caller cannot be notified");
    if (*text != '#') {
        snprintf(topic, XATMI_TOPIC_BYTES, XATMI_INBOX_PREFIX "%s", text);
        return 0;
    }
    pthread_mutex_lock(&mutex);
    const char *found = long_topic(strtoull(text + 1, NULL, 16));
    if (found) snprintf(topic, XATMI_TOPIC_BYTES, "%s", found);
    pthread_mutex_unlock(&mutex);
    return found ? 0 : xatmi_fail(TPENOENT, "only a process that it has called knows that client");
}

int xatmi_take_priority(xatmi_messages *messages) {
    int priority = messages->next_priority ? messages->next_priority : XATMI_USUAL_PRIORITY;
    messages->next_priority = 0;
    return messages->last_priority = priority;
}

void xatmi_put_priority(cJSON *meta, int priority) {
    if (priority != XATMI_USUAL_PRIORITY) xatmi_put(meta, "priority", cJSON_CreateNumber(priority));
}

/* A service passes on the id of its own client, unless it wants the messages itself. */
const char *xatmi_inbox_of(xatmi_messages *messages) {
    if (*messages->inbox) return messages->inbox;
    return messages->caller ? messages->caller : xatmi_inbox_id(messages);
}

void xatmi_describe_call(xatmi_messages *messages, cJSON *meta, muster_options *options) {
    xatmi_put_priority(meta, xatmi_take_priority(messages));
    if (options) options->inbox = xatmi_inbox_of(messages);
}

void xatmi_begin_request(xatmi_messages *messages, const cJSON *message, CLIENTID *client) {
    long priority = 0;
    xatmi_long_from_json(xatmi_get(xatmi_get(message, "meta"), "priority"), &priority);
    bool is_valid = priority >= 1 && priority <= XATMI_HIGHEST_PRIORITY;
    messages->last_priority = is_valid ? (int)priority : XATMI_USUAL_PRIORITY;
    const char *topic = cJSON_GetStringValue(xatmi_get(message, "inbox"));
    bool is_inbox = topic && strncmp(topic, XATMI_INBOX_PREFIX, strlen(XATMI_INBOX_PREFIX)) == 0;
    messages->caller = is_inbox ? topic : NULL;
    memset(client, 0, sizeof *client);
    if (is_inbox) set_client_id(client, topic);
}

void xatmi_end_request(xatmi_messages *messages) {
    messages->caller = NULL;
    messages->next_priority = 0;
}
