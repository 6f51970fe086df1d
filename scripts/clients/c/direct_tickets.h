/* A worker's tickets, shared by direct_tickets.c and direct_worker.c. All functions are locked. */
#ifndef MUSTER_DIRECT_TICKETS_H
#define MUSTER_DIRECT_TICKETS_H

#include "direct.h"

enum { TICKETS = 64, BUCKETS = 124 }; /* the protocol fixes both */

typedef struct ticket_usage {
    int64_t calls, busy_us, total_us;
    int latency[BUCKETS];
} ticket_usage;

typedef struct ticket {
    cJSON *terms; /* the node's message; NULL once the ticket's end has been reported */
    int64_t id, expires_at;
    int fd; /* -1 once it has ended */
    bool is_verified, is_running, is_revoked;
    bool is_watched; /* a thread spins on the mailbox without the lock, so that must stay mapped */
    muster_mailbox mailbox;
    uint32_t seat;
    muster_buffer line;
    int64_t sent_us, started_us, answered_us, deadline; /* of its latest call */
    ticket_usage usage;
} ticket;

struct muster_tickets {
    int epoll_fd, wake_fd;
    size_t count, waiting_threads;
    size_t used;       /* no ticket has a higher index in `all` than this minus one */
    size_t last_taken; /* the index of the ticket whose mailbox had the latest call */
    int64_t watch_id;  /* the ticket on which the next idle thread spins, or 0 */
    int64_t review_at, reported_at;
    int64_t pause_id; /* 0 unless the node has paused direct calls */
    bool awaits_renewal, has_news;
    ticket all[TICKETS];
};

static inline bool is_open(const ticket *each) { return each->terms && each->fd >= 0; }

/* Returns NULL unless the ticket is open. */
ticket *muster_find_ticket(muster_tickets *self, int64_t id);
/* Adds a ticket's socket to the epoll set, or with EPOLL_CTL_MOD repeats its event. */
bool muster_watch_socket(const muster_tickets *self, int operation, const ticket *each);
/* Its events have the ticket's id negated. */
bool muster_watch_doorbell(const muster_tickets *self, const ticket *each);
/* Returns whether the client got the last word. */
bool muster_end_ticket(muster_tickets *self, ticket *each, const char *word);
/* Ends a ticket now, or after its running call. */
void muster_revoke_ticket(muster_tickets *self, ticket *each);
/* Hands a ticket's running call to the node. */
void muster_move_call(muster_worker *worker, ticket *each);
/* During a pause, tells the node how many threads run calls that it does not know. */
void muster_confirm_pause(muster_worker *worker);

#endif
