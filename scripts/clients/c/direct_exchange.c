/* A client sends one direct call and waits for its end, over a socket or through a mailbox. */
#include "direct.h"

#include <errno.h>
#include <poll.h>

enum { CHECK_MS = 10 }; /* A dying worker wakes no futex, so its socket is checked this often. */

/* The length of the line or frame at the start of the input, or 0 if that is incomplete. */
static size_t answer_bytes(const muster_buffer *input) {
    if (muster_is_frame(input)) return muster_frame_bytes(input);
    const char *end = memchr(input->data, '\n', input->end);
    return end ? (size_t)(end + 1 - input->data) : 0;
}

static bool starts_with(const muster_buffer *input, const char *word) {
    return input->end >= strlen(word) && memcmp(input->data, word, strlen(word)) == 0;
}

/* Linux resets a connection only if it was closed with unread input, which can only be the call. */
static muster_outcome read_answer(muster_grant *grant, muster_buffer *input, int64_t deadline) {
    int fd = grant->fds[grant->taker];
    input->end = 0;
    for (;;) {
        int left = muster_ms_until(deadline);
        /* A blocking recv would save a system call, but Linux also wakes it when the worker reads
         * the call. This thread would then preempt the worker, which runs at a lower priority. */
        poll(&(struct pollfd){fd, POLLIN, 0}, 1, left);
        errno = 0;
        bool is_open = muster_direct_read(fd, input);
        bool is_unread = !is_open && errno == ECONNRESET && input->end == 0;
        if (is_unread || starts_with(input, BYE)) return DIRECT_UNSTARTED;
        if (starts_with(input, MOVED)) return DIRECT_MOVED;
        size_t length = answer_bytes(input);
        if (length > 0) {
            if (length < input->end) grant->is_ending = true;
            input->end = length;
            return DIRECT_ANSWERED;
        }
        if (!is_open || left == 0) return DIRECT_LOST;
    }
}

/* Beside a mailbox, a worker writes to its socket only to end its ticket. */
static bool has_any_ended(const muster_grant *grant, struct pollfd *sockets) {
    for (size_t seat = 0; seat < grant->seats; seat++)
        sockets[seat] = (struct pollfd){grant->fds[seat], POLLIN, 0};
    return poll(sockets, grant->seats, 0) > 0;
}

static muster_outcome read_reply(const muster_grant *grant, muster_buffer *input) {
    if (!muster_mailbox_read(&grant->mailbox, input)) return DIRECT_LOST;
    return answer_bytes(input) == input->end ? DIRECT_ANSWERED : DIRECT_LOST;
}

static muster_outcome await_mailbox(muster_grant *grant, muster_buffer *input, int64_t deadline) {
    muster_mailbox *mailbox = &grant->mailbox;
    while (muster_mailbox_state(mailbox) != MAILBOX_DONE) {
        /* A short call keeps some of its time for the node, in case its workers are gone. */
        int wait_ms = (int)muster_min(CHECK_MS, (muster_ms_until(deadline) + 1) / 2);
        if (muster_mailbox_sleep(mailbox, wait_ms)) break;
        /* Sockets first: if a worker has ended by then, what it had taken stays unanswered. */
        struct pollfd sockets[MAILBOX_SEATS];
        if (has_any_ended(grant, sockets)) grant->is_ending = true;
        uint32_t state = muster_mailbox_state(mailbox);
        if (state == MAILBOX_DONE) break;
        if (state == MAILBOX_CLOSED || state >= MAILBOX_TAKEN + grant->seats) return DIRECT_LOST;
        if (state >= MAILBOX_TAKEN && sockets[state - MAILBOX_TAKEN].revents) {
            grant->taker = state - MAILBOX_TAKEN;
            return read_answer(grant, input, deadline);
        }
        if (muster_now() >= deadline) return DIRECT_LOST;
        if (state != MAILBOX_POSTED) continue;
        if (grant->is_ending && muster_mailbox_withdraw(mailbox)) return DIRECT_UNSTARTED;
        muster_mailbox_ring(mailbox); /* The worker that was woken could not take the call. */
    }
    return read_reply(grant, input);
}

muster_outcome muster_exchange(muster_grant *grant, muster_buffer *message, int64_t deadline) {
    if (grant->mailbox.shared) {
        bool is_posted = muster_mailbox_post(&grant->mailbox, message);
        return is_posted ? await_mailbox(grant, message, deadline) : DIRECT_UNSTARTED;
    }
    bool is_sent = muster_direct_send(grant->fds[0], message->data, message->end);
    return is_sent ? read_answer(grant, message, deadline) : DIRECT_UNSTARTED;
}
