/* Receives unsolicited messages, and runs the handler in the client's own thread. Until that thread
 * asks for them, they wait in the streams of its subscriptions and at the node. */
#include "calls.h"
#include "notify.h"

#include <ctype.h>
#include <errno.h>
#include <regex.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

/* Events that one call takes from each source, so that it returns although more keep coming. */
enum { EVENTS_AT_ONCE = 10000 };

static _Atomic(xatmi_unsolicited_handler) default_handler;

static const char *sealed_string(const cJSON *event, const char *key) {
    return cJSON_GetStringValue(xatmi_get(xatmi_get(xatmi_get(event, "body"), XATMI_SEAL), key));
}

static int read_any(const void *data, const cJSON *event, xatmi_buffer *buffer) {
    (void)data;
    return xatmi_from_json(xatmi_get(event, "body"), NULL, NULL, TPEITYPE, buffer) < 0 ? -1 : 1;
}

/* Whether a broadcast that names `key` selects a client with that name. */
static bool selects(const cJSON *event, const char *key, const char *name) {
    const char *wanted = sealed_string(event, key);
    if (!wanted) return true;
    if (!sealed_string(event, "match")) return strcmp(wanted, name) == 0;
    regex_t expression;
    if (xatmi_compile_name(&expression, wanted) < 0) return false;
    bool matches = regexec(&expression, name, 0, NULL, 0) == 0;
    regfree(&expression);
    return matches;
}

static int read_broadcast(const void *data, const cJSON *event, xatmi_buffer *buffer) {
    const xatmi_messages *messages = data;
    char host[256] = "";
    const char *lmid = getenv("XATMI_LMID");
    if (!lmid) lmid = getenv("NDRX_NODEID");
    if (!lmid) gethostname(host, sizeof host - 1);
    /* A client without a name is known by that of its program. */
    bool is_selected =
        selects(event, "lmid", lmid ? lmid : host) &&
        (selects(event, "cltname", messages->cltname) ||
         (!*messages->cltname && selects(event, "cltname", program_invocation_short_name)));
    return is_selected ? read_any(NULL, event, buffer) : 0;
}

int xatmi_compile_name(regex_t *expression, const char *text) {
    /* Counted or nested repetitions and back-references could cost every client minutes. */
    bool is_cheap = strlen(text) <= XATMI_NAME_BYTES && !strchr(text, '{');
    for (const char *at = text; is_cheap && *at; at++) {
        if (*at == '\\' && at[1]) {
            is_cheap = !strchr("123456789bB", *++at);
        } else if (strchr(")*+?", *at)) {
            is_cheap = at[1] != '*' && at[1] != '+';
        }
    }
    return is_cheap && regcomp(expression, text, REG_EXTENDED | REG_NOSUB) == 0 ? 0 : -1;
}

void xatmi_broadcast_topic(const char *usrname, char topic[XATMI_TOPIC_BYTES]) {
    char *end = stpcpy(topic, usrname ? XATMI_BROADCAST_PREFIX "user." : XATMI_BROADCAST_PREFIX);
    if (!usrname || !*usrname) strcpy(end, usrname ? "%" : "all");
    for (size_t i = 0; usrname && usrname[i] && i <= MAXTIDENT; i++) {
        unsigned char each = (unsigned char)usrname[i];
        bool is_plain = each < 0x80 && (isalnum(each) || strchr("-_@", each));
        end += sprintf(end, is_plain ? "%c" : "%%%02X", each);
    }
}

static muster_error *subscribe(xatmi_messages *messages, muster_client *client, cJSON *request,
                               xatmi_source source) {
    muster_error *error = NULL;
    muster_subscription *added = NULL;
    if (messages->count == XATMI_SOURCES) {
        error = muster_error_new("TOO_MANY", "A client can have %d subscriptions", XATMI_SOURCES);
    } else {
        added = muster_subscribe_with(client, request, &error);
    }
    cJSON_Delete(request);
    if (!added) return error;
    messages->client = client;
    messages->subscriptions[messages->count] = added;
    messages->sources[messages->count++] = source;
    return NULL;
}

static cJSON *request_for(const char *key, const char *value, bool is_lossy) {
    cJSON *request = xatmi_object();
    xatmi_put(request, key, cJSON_CreateString(value));
    if (is_lossy) xatmi_put(request, "lossy", cJSON_CreateTrue());
    return request;
}

muster_error *xatmi_add_source(xatmi_messages *messages, muster_client *client, const char *pattern,
                               xatmi_source source) {
    /* A client that is busy elsewhere must not hold up those who post. */
    return subscribe(messages, client, request_for("pattern", pattern, true), source);
}

void xatmi_remove_source(xatmi_messages *messages, size_t index) {
    xatmi_source *source = &messages->sources[index];
    muster_subscription **subscription = &messages->subscriptions[index];
    muster_unsubscribe(*subscription);
    if (source->read == read_any) *messages->inbox = '\0';
    if (source->release) source->release(source->data);
    size_t later = --messages->count - index;
    memmove(source, source + 1, later * sizeof *source);
    memmove(subscription, subscription + 1, later * sizeof(void *));
}

static void remove_sources(xatmi_messages *messages,
                           int (*reader)(const void *, const cJSON *, xatmi_buffer *)) {
    for (size_t i = messages->count; i-- > 0;) {
        if (messages->sources[i].read == reader) xatmi_remove_source(messages, i);
    }
}

/* A client whose token does not allow broadcasts still gets its own messages. */
static muster_error *subscribe_to_broadcasts(xatmi_messages *messages, muster_client *client) {
    const char *const users[] = {NULL, messages->usrname};
    for (size_t i = 0; i < 2; i++) {
        char topic[XATMI_TOPIC_BYTES];
        xatmi_broadcast_topic(users[i], topic);
        muster_error *error = xatmi_add_source(
            messages, client, topic, (xatmi_source){.read = read_broadcast, .data = messages});
        if (error && strcmp(error->code, "FORBIDDEN") != 0) return error;
        if (error) userlog("xatmi: cannot receive broadcasts on %s: %s", topic, error->message);
        muster_error_free(error);
    }
    return NULL;
}

muster_error *xatmi_set_handler(xatmi_messages *messages, muster_client *client,
                                xatmi_unsolicited_handler handler) {
    bool is_listening = handler && !messages->is_ignoring;
    muster_error *error = NULL;
    if (is_listening && !*messages->inbox) {
        cJSON *request = request_for("inbox", xatmi_inbox_id(messages), false);
        error = subscribe(messages, client, request, (xatmi_source){.read = read_any});
        if (error) return error;
        snprintf(messages->inbox, sizeof messages->inbox, "%s",
                 muster_subscribed(messages->subscriptions[messages->count - 1]));
        error = subscribe_to_broadcasts(messages, client);
    }
    if (!is_listening || error) {
        remove_sources(messages, read_any);
        remove_sources(messages, read_broadcast);
    }
    if (!error) messages->handler = handler;
    return error;
}

void xatmi_set_default_handler(xatmi_unsolicited_handler handler) { default_handler = handler; }

void xatmi_name_client(xatmi_messages *messages, muster_client *client, const TPINIT *info) {
    muster_error *error = NULL;
    if (info) {
        bool is_other_user = strncmp(messages->usrname, info->usrname, MAXTIDENT + 1) != 0;
        snprintf(messages->usrname, sizeof messages->usrname, "%.*s", MAXTIDENT + 1, info->usrname);
        snprintf(messages->cltname, sizeof messages->cltname, "%.*s", MAXTIDENT + 1, info->cltname);
        messages->is_ignoring = (info->flags & TPU_MASK) == TPU_IGN;
        if (is_other_user && *messages->inbox) {
            remove_sources(messages, read_broadcast);
            error = subscribe_to_broadcasts(messages, client);
        }
    }
    xatmi_unsolicited_handler handler = messages->handler ? messages->handler : default_handler;
    if (!error) error = xatmi_set_handler(messages, client, handler);
    if (error) userlog("xatmi: cannot receive unsolicited messages: %s", error->message);
    muster_error_free(error);
}

void xatmi_end_messages(xatmi_messages *messages) {
    while (messages->count > 0) xatmi_remove_source(messages, messages->count - 1);
    memset(messages, 0, sizeof *messages);
}

int xatmi_check_outside_handler(const xatmi_messages *messages) {
    if (!messages->is_handling) return 0;
    return xatmi_fail(TPEPROTO, "a handler of unsolicited messages cannot make this call");
}

static void acknowledge(const xatmi_messages *messages, const char *topic) {
    if (!topic || strncmp(topic, XATMI_INBOX_PREFIX, strlen(XATMI_INBOX_PREFIX)) != 0) return;
    muster_error *error;
    cJSON_Delete(muster_post(messages->client, topic, NULL, false, NULL, &error));
    if (error) userlog("xatmi: cannot acknowledge a message: %s", error->message);
    muster_error_free(error);
}

/* Returns whether the handler ran. It may add and remove sources. */
static bool handle(xatmi_messages *messages, xatmi_source source, const cJSON *event) {
    if (!messages->handler || messages->is_ignoring) return false;
    if (xatmi_get(event, "lost")) {
        userlog("xatmi: unsolicited messages may have been lost");
        return false;
    }
    xatmi_buffer buffer = {0};
    int status = source.read(source.data, event, &buffer);
    if (status < 0) userlog("xatmi: dropped an unsolicited message: %s", xatmi_cause());
    if (status <= 0) return false;
    /* Like a service's request, the buffer may be resized. */
    char *data = buffer.data;
    xatmi_track_buffer(&data);
    int priorities[] = {messages->next_priority, messages->last_priority};
    messages->next_priority = 0;
    messages->is_handling = true;
    messages->handler(data, (long)buffer.length, 0);
    messages->is_handling = false;
    messages->next_priority = priorities[0];
    messages->last_priority = priorities[1];
    xatmi_free_buffer(data);
    if (source.read == read_any) acknowledge(messages, sealed_string(event, "ack"));
    return true;
}

static cJSON *take_event(xatmi_messages *messages, size_t index) {
    xatmi_source *source = &messages->sources[index];
    muster_subscription *subscription = messages->subscriptions[index];
    muster_error *error;
    cJSON *event = muster_next_event(subscription, 0, &error);
    /* On another member, the topic may differ. */
    if (source->read == read_any && xatmi_get(event, "lost"))
        snprintf(messages->inbox, XATMI_TOPIC_BYTES, "%s", muster_subscribed(subscription));
    if (error && !source->has_failed)
        userlog("xatmi: cannot receive unsolicited messages: %s", error->message);
    if (error || event) source->has_failed = error != NULL;
    muster_error_free(error);
    return event;
}

static size_t listening_count(const xatmi_messages *messages) {
    return messages->is_handling ? 0 : messages->count;
}

int xatmi_dispatch(xatmi_messages *messages) {
    int handled = 0;
    for (size_t i = 0; i < listening_count(messages); i++) {
        cJSON *event;
        for (int left = EVENTS_AT_ONCE; left > 0 && (event = take_event(messages, i)); left--) {
            handled += handle(messages, messages->sources[i], event);
            cJSON_Delete(event);
            if (i >= messages->count) break;
        }
    }
    return handled;
}

static int left_ms(int64_t started_ms, int wait_ms) {
    int64_t left = started_ms + wait_ms - xatmi_now_ms();
    return wait_ms < 0 ? wait_ms : left > 0 ? (int)left : 0;
}

int xatmi_wait_any(xatmi_messages *messages, muster_pending *const *calls, size_t count,
                   int wait_ms) {
    for (int64_t started_ms = xatmi_now_ms();;) {
        int left = left_ms(started_ms, wait_ms);
        if (listening_count(messages) == 0) return muster_wait_any(calls, count, left);
        int index =
            muster_wait_any_or_event(calls, count, messages->subscriptions, messages->count, left);
        xatmi_dispatch(messages);
        if (index >= 0 || left == 0) return index;
    }
}

cJSON *xatmi_request_reply(xatmi_messages *messages, muster_client *client, const char *service,
                           const cJSON *body, const muster_options *options, muster_error **error) {
    if (listening_count(messages) == 0)
        return muster_request(client, service, body, options, error);
    muster_pending *pending = muster_start(client, service, body, options, error);
    if (!pending) return NULL;
    xatmi_wait_any(messages, &pending, 1, MUSTER_FOREVER); /* The call has its own timeout. */
    return muster_finish(pending, error);
}

cJSON *xatmi_next_event(xatmi_messages *messages, muster_subscription *subscription, int wait_ms,
                        muster_error **error) {
    for (int64_t started_ms = xatmi_now_ms();;) {
        muster_subscription *all[XATMI_SOURCES + 1] = {subscription};
        size_t count = listening_count(messages);
        memcpy(all + 1, messages->subscriptions, count * sizeof(void *));
        int left = left_ms(started_ms, wait_ms);
        muster_wait_any_or_event(NULL, 0, all, count + 1, left);
        xatmi_dispatch(messages);
        cJSON *event = muster_next_event(subscription, 0, error);
        if (event || *error || left == 0) return event;
    }
}
