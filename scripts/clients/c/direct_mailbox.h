/* A mailbox: memory that one client shares with the workers of a program, for one call at a time.
 * Each worker has a *seat*, its number for this mailbox. Not installed.
 *
 *     done ──client posts──▶ posted ──a worker takes──▶ taken by SEAT ──it replies──▶ done
 *                              └──client withdraws──▶ closed
 *
 * Each step is a compare-and-swap, so a call is taken once or withdrawn, never both. The peer may
 * write anything at any moment: each side copies the bytes out before it checks them, and any other
 * state counts as closed.
 *
 * The client wakes workers with a *doorbell*, an eventfd that they watch together with their
 * sockets. A worker only ever wakes the client with a futex, since a write to a descriptor of the
 * client could block. */
#ifndef MUSTER_DIRECT_MAILBOX_H
#define MUSTER_DIRECT_MAILBOX_H

#include "internal.h"

enum { MAILBOX_SEATS = 16 }; /* the protocol fixes this */
enum { MAILBOX_CLOSED, MAILBOX_DONE, MAILBOX_POSTED, MAILBOX_TAKEN = 256 /* plus the seat */ };

typedef struct muster_shared muster_shared;

/* One side's private view. */
typedef struct muster_mailbox {
    muster_shared *shared; /* or NULL */
    int doorbell;
    unsigned skips, penalty; /* waits without spinning: those left, and those after a failed spin */
} muster_mailbox;

/* Whether this process may use mailboxes: see MUSTER_MAILBOX. */
bool muster_allows_mailbox(void);
/* Returns the descriptor of the memory, which the caller passes on and closes, or -1. */
int muster_mailbox_create(muster_mailbox *mailbox);
/* Maps a client's memory if that cannot shrink. Takes both descriptors, which may be -1. */
bool muster_mailbox_attach(muster_mailbox *mailbox, int memory, int doorbell);
void muster_mailbox_free(muster_mailbox *mailbox);
uint32_t muster_mailbox_state(const muster_mailbox *mailbox);
/* Replaces the content of `message`. Returns false if the length is impossible. */
bool muster_mailbox_read(const muster_mailbox *mailbox, muster_buffer *message);

/* The client */

/* Posts a call, and may spin briefly for the reply. Returns false if the mailbox is broken. */
bool muster_mailbox_post(muster_mailbox *mailbox, const muster_buffer *call);
/* Sleeps until the reply is there, a worker has news, or the time is up. If it returns false, the
 * caller must check its sockets. */
bool muster_mailbox_sleep(muster_mailbox *mailbox, int wait_ms);
/* Wakes an idle worker. */
void muster_mailbox_ring(const muster_mailbox *mailbox);
/* Returns whether the call was still posted, and so will never start. */
bool muster_mailbox_withdraw(muster_mailbox *mailbox);
void muster_mailbox_close(muster_mailbox *mailbox);

/* A worker */

bool muster_mailbox_take(muster_mailbox *mailbox, uint32_t seat);
/* Decides whether this side spins in its next wait. */
bool muster_mailbox_may_watch(muster_mailbox *mailbox);
/* Returns false if the mailbox is closed. With `will_watch`, the next call needs no doorbell. */
bool muster_mailbox_reply(muster_mailbox *mailbox, uint32_t seat, const muster_buffer *reply,
                          bool will_watch);
/* Spins briefly, and returns whether the next call has come. Changes nothing, so needs no lock. */
bool muster_mailbox_watch(const muster_mailbox *mailbox);
/* Records whether a spin has succeeded. */
void muster_mailbox_spun(muster_mailbox *mailbox, bool has_succeeded);
/* Has the client read its sockets, and ring again if its call is still posted. */
void muster_mailbox_alert(muster_mailbox *mailbox);

#endif
