/* A context's priorities, client id and unsolicited messages. Not installed. The first two files
 * are below context.c. */
#ifndef XATMI_NOTIFY_H
#define XATMI_NOTIFY_H

#include "buffers.h"

#include "../muster.h"

#include <regex.h>

/* What every inbox's topic starts with, and every topic of tpbroadcast. */
#define XATMI_INBOX_PREFIX "$client."
#define XATMI_BROADCAST_PREFIX "xatmi.broadcast."

enum {
    XATMI_USUAL_PRIORITY = 50,
    XATMI_HIGHEST_PRIORITY = 100,
    /* Characters of an inbox's id. For this length and a leading "_", nodes keep the topic short
     * enough for a CLIENTID. */
    XATMI_INBOX_CHARACTERS = 16,
    /* Bytes of a name or an expression that tpbroadcast takes. */
    XATMI_NAME_BYTES = 64,
    /* Bytes of a topic, with its NUL. */
    XATMI_TOPIC_BYTES = 129,
    /* Subscriptions that feed one handler: its inbox, two for broadcasts, and events. */
    XATMI_SOURCES = 67,
};

/* A subscription whose events go to the handler. */
typedef struct xatmi_source {
    long handle; /* of tpsubscribe, or 0 */
    /* Returns 1 with a new buffer, 0 if the event is not for this client, or -1. */
    int (*read)(const void *data, const cJSON *event, xatmi_buffer *buffer);
    void (*release)(void *data); /* or NULL */
    void *data;
    bool has_failed; /* and that has been logged */
} xatmi_source;

/* All zeros in a new context. */
typedef struct xatmi_messages {
    int next_priority, last_priority; /* 0 until there is one */
    char id[XATMI_INBOX_CHARACTERS + 1];
    char inbox[XATMI_TOPIC_BYTES]; /* the topic for that id, while it is subscribed to */
    const char *caller;            /* the inbox of the request being served, or NULL */
    char usrname[MAXTIDENT + 2], cltname[MAXTIDENT + 2];
    bool is_ignoring; /* TPU_IGN */
    xatmi_unsolicited_handler handler;
    bool is_handling;
    muster_client *client; /* that of the subscriptions */
    size_t count;          /* of the next two */
    muster_subscription *subscriptions[XATMI_SOURCES];
    xatmi_source sources[XATMI_SOURCES];
} xatmi_messages;

/* client_id.c */

/* Fills `id` with "_" and random characters. */
void xatmi_new_inbox_id(char id[XATMI_INBOX_CHARACTERS + 1]);
const char *xatmi_inbox_id(xatmi_messages *messages);
/* The topic on which that client is notified. Fails with TPEINVAL or TPENOENT. */
int xatmi_topic_of(const CLIENTID *client, char topic[XATMI_TOPIC_BYTES]);
/* The priority of the request that is about to be sent. It uses up that of tpsprio. */
int xatmi_take_priority(xatmi_messages *messages);
/* Adds a priority to a request's metadata, unless it is the usual one. */
void xatmi_put_priority(cJSON *meta, int priority);
/* The client id that a request carries. */
const char *xatmi_inbox_of(xatmi_messages *messages);
/* Adds the priority and, unless `options` is NULL, the client id to a request. */
void xatmi_describe_call(xatmi_messages *messages, cJSON *meta, muster_options *options);
/* Reads both from a call's message, which must live until xatmi_end_request. */
void xatmi_begin_request(xatmi_messages *messages, const cJSON *message, CLIENTID *client);
void xatmi_end_request(xatmi_messages *messages);

/* dispatch.c */

/* Compiles an expression of tpbroadcast, or returns -1. */
int xatmi_compile_name(regex_t *expression, const char *text);
/* The topic of broadcasts to one user, or to all for NULL. */
void xatmi_broadcast_topic(const char *usrname, char topic[XATMI_TOPIC_BYTES]);
/* Subscribes to the inbox and to broadcasts, or for NULL unsubscribes. */
muster_error *xatmi_set_handler(xatmi_messages *messages, muster_client *client,
                                xatmi_unsolicited_handler handler);
/* Sets the handler that contexts get from tpinit. */
void xatmi_set_default_handler(xatmi_unsolicited_handler handler);
/* Does tpinit's part. `info` may be NULL. */
void xatmi_name_client(xatmi_messages *messages, muster_client *client, const TPINIT *info);
/* Subscribes to a pattern. If that fails, the source's data is not released. */
muster_error *xatmi_add_source(xatmi_messages *messages, muster_client *client, const char *pattern,
                               xatmi_source source);
void xatmi_remove_source(xatmi_messages *messages, size_t index);
/* Unsubscribes, and forgets the client's id, names and handler. */
void xatmi_end_messages(xatmi_messages *messages);
/* Runs the handler for the messages that have arrived, and returns how often. */
int xatmi_dispatch(xatmi_messages *messages);
/* Like muster_wait_any, muster_request and muster_next_event, and they run the handler too. */
int xatmi_wait_any(xatmi_messages *messages, muster_pending *const *calls, size_t count,
                   int wait_ms);
cJSON *xatmi_request_reply(xatmi_messages *messages, muster_client *client, const char *service,
                           const cJSON *body, const muster_options *options, muster_error **error);
cJSON *xatmi_next_event(xatmi_messages *messages, muster_subscription *subscription, int wait_ms,
                        muster_error **error);
/* Fails with TPEPROTO in the handler, where the interrupted call still needs its state. */
int xatmi_check_outside_handler(const xatmi_messages *messages);

/* event.c */

struct xatmi_context;
/* Like xatmi_fail_with, with the errors that the event calls have. */
int xatmi_fail_with_event_error(muster_error *error);
/* Publishes and frees `body`. Returns the number of subscriptions and queues that get it, or -1. */
long xatmi_publish(struct xatmi_context *context, const char *topic, cJSON *body, bool waits,
                   int timeout_ms);

#endif
