/* The direct path: see scripts/spec/direct-calls.md. Not installed. */
#ifndef MUSTER_DIRECT_H
#define MUSTER_DIRECT_H

#include "direct_mailbox.h"

#include <sys/types.h>

enum { DIRECT_BYTES = 65536 }; /* of a line or frame: it fits an empty socket, so no write waits */

/* The lines with which a worker ends a ticket. */
#define BYE "bye\n"
#define MOVED "moved\n"
#define NO_MAILBOX "no-mailbox\n"

/* direct_socket.c */

/* Whether the variable MUSTER_DIRECT has that value. */
bool muster_direct_is(const char *mode);
/* Listens on an abstract name, or connects to it, without blocking. Returns -1 on failure. */
int muster_direct_open(const char *name, bool listens);
/* Also ends the connection if a child of fork has the descriptor. */
void muster_direct_close(int fd);
/* Returns whether all was written. */
bool muster_direct_send(int fd, const char *bytes, size_t length);
/* Reads once, without waiting. Returns false at the end of the input, or beyond DIRECT_BYTES. */
bool muster_direct_read(int fd, muster_buffer *buffer);
/* Like those two, with the memory and the doorbell of a mailbox. One that is missing stays -1. */
bool muster_send_descriptors(int fd, const char *text, const int descriptors[2]);
bool muster_read_descriptors(int fd, muster_buffer *buffer, int descriptors[2]);
/* Compares in constant time. */
bool muster_starts_with_secret(const muster_buffer *buffer, const char *secret);
int64_t muster_microseconds(clockid_t clock);

/* direct_frame.c */

/* A call's timeout, and the Unix time at which it was sent. */
typedef struct muster_timing {
    int64_t timeout_ms, sent_at_us;
} muster_timing;

/* Replaces the content of `out`. Returns false if the frame is too long. */
bool muster_encode_frame(muster_buffer *out, const muster_frame *frame, muster_timing timing);
bool muster_is_frame(const muster_buffer *input);
/* The length of the frame at the start of the input, or 0 if that is incomplete. */
size_t muster_frame_bytes(const muster_buffer *input);
/* Copies a complete frame. `timing` may be NULL. */
muster_frame *muster_decode_frame(const muster_buffer *input, muster_timing *timing);

/* direct_grant.c */

/* What a client holds for one call at a time: a ticket, or one for each seat of a mailbox. */
typedef struct muster_grant {
    cJSON *terms; /* the node's reply, or NULL */
    size_t seats;
    int fds[MAILBOX_SEATS];
    muster_mailbox mailbox;
    size_t taker; /* the seat whose socket has the answer */
    bool takes_frames;
    bool is_ending;      /* one of its tickets has ended */
    bool avoids_mailbox; /* one could not be set up; this outlasts the grant */
} muster_grant;

/* Leaves `terms` NULL after a refusal. `options` are the call's. `input` is scratch space. */
void muster_ask_for_grant(muster_client *client, muster_grant *grant, const char *service,
                          muster_options options, muster_buffer *input);
/* The "key" or "proof" of a seat. */
const char *muster_secret_of(const muster_grant *grant, size_t seat, const char *name);
void muster_drop_grant(muster_grant *grant);

/* direct_exchange.c */

typedef enum muster_outcome {
    DIRECT_ANSWERED,
    DIRECT_UNSTARTED,
    DIRECT_MOVED, /* the node has adopted it */
    DIRECT_LOST,  /* it may have started, and its worker is gone or its time is up */
} muster_outcome;

/* Sends a line or frame. If the call is answered, `message` then holds the answer. */
muster_outcome muster_exchange(muster_grant *grant, muster_buffer *message, int64_t deadline);

/* request.c */

int muster_timeout_of(const muster_client *client, const muster_options *options);
cJSON *muster_request_by_node(muster_client *client, const char *service, const cJSON *body,
                              const muster_options *options, muster_error **error);

/* direct_tickets.c. All are locked. */

/* Takes a `ticket`, `revoke`, `renew`, `pause` or `resume`, and ignores other messages. */
void muster_receive_ticket(muster_worker *worker, const cJSON *message);
/* Reports to the node, and hands it the slow calls. Returns when to do so again. */
int64_t muster_review_tickets(muster_worker *worker);
/* Whether the worker has tickets, and the node has not paused them. */
bool muster_takes_direct_calls(const muster_worker *worker);
/* Hands all running direct calls to the node. */
void muster_move_calls(muster_worker *worker);
void muster_revoke_tickets(muster_worker *worker);
void muster_free_tickets(muster_worker *worker);

/* direct_worker.c. All are locked. */

/* A direct call that has started. Without one, `message` is NULL. */
typedef struct muster_arrival {
    cJSON *message;
    muster_frame *frame; /* or NULL */
    bool is_lossy;
} muster_arrival;

/* May unlock until a client calls or muster_wake_direct. */
muster_arrival muster_await_direct(muster_worker *worker);
/* Wakes one thread in muster_await_direct. */
void muster_wake_direct(muster_worker *worker);
/* Sends a direct call's line or frame to its client. If that is NULL or too long, or the node has
 * adopted the call, it returns false, and the answer must go to the node. */
bool muster_reply_directly(muster_call *call, const muster_buffer *reply);

#endif
