/* The direct path: see docs/reference/direct-calls.md. Not installed. */
#ifndef MUSTER_DIRECT_H
#define MUSTER_DIRECT_H

#include "internal.h"

#include <sys/types.h>

enum { DIRECT_BYTES = 65536 }; /* of a line: it fits an empty socket, so no write ever waits */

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
/* Compares in constant time. */
bool muster_starts_with_secret(const muster_buffer *buffer, const char *secret);
int64_t muster_microseconds(clockid_t clock);

/* request.c */

int muster_timeout_of(const muster_client *client, const muster_options *options);
cJSON *muster_request_by_node(muster_client *client, const char *service, const cJSON *body,
                              const muster_options *options, muster_error **error);

/* direct_worker.c. All are locked. */

/* Takes a `ticket`, `revoke`, `renew`, `pause` or `resume`, and ignores other messages. */
void muster_receive_ticket(muster_worker *worker, const cJSON *message);
/* Reports to the node, and hands it the slow calls. Returns when to do so again. */
int64_t muster_review_tickets(muster_worker *worker);
bool muster_has_tickets(const muster_worker *worker);
/* Unlocks until a client calls or muster_wake_direct. Returns the call's message, or NULL. */
cJSON *muster_await_direct(muster_worker *worker, bool *is_lossy);
/* Wakes one thread in muster_await_direct. */
void muster_wake_direct(muster_worker *worker);
/* Sends a direct call's reply to its client. If that is NULL or too long, or the node has adopted
 * the call, it returns false, and the answer must go to the node. */
bool muster_reply_directly(muster_call *call, muster_buffer *reply);
/* Hands all running direct calls to the node. */
void muster_move_calls(muster_worker *worker);
void muster_revoke_tickets(muster_worker *worker);
void muster_free_tickets(muster_worker *worker);

#endif
