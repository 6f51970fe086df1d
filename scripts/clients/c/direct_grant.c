/* How a client gets its tickets, and connects to their workers. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE /* accept4 */
#endif
#include "direct.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

enum { TICKET_MS = 250 }; /* the longest wait for a ticket, and at most half of the call's time */

static bool has_refused_mailbox(int fd) {
    char word[sizeof NO_MAILBOX] = "";
    return recv(fd, word, sizeof word - 1, MSG_DONTWAIT) > 0 && strcmp(word, NO_MAILBOX) == 0;
}

void muster_drop_grant(muster_grant *grant) {
    bool avoids_mailbox = grant->avoids_mailbox;
    if (grant->mailbox.shared) muster_mailbox_close(&grant->mailbox);
    for (size_t seat = 0; seat < grant->seats; seat++) {
        if (grant->mailbox.shared && has_refused_mailbox(grant->fds[seat])) avoids_mailbox = true;
        muster_direct_close(grant->fds[seat]);
    }
    muster_mailbox_free(&grant->mailbox);
    cJSON_Delete(grant->terms);
    *grant = (muster_grant){.avoids_mailbox = avoids_mailbox};
}

const char *muster_secret_of(const muster_grant *grant, size_t seat, const char *name) {
    const cJSON *seats = cJSON_GetObjectItemCaseSensitive(grant->terms, "seats");
    return muster_string_at(seats ? cJSON_GetArrayItem(seats, (int)seat) : grant->terms, name);
}

/* The workers have connected before the node answers. Anyone else may have too, hence the proof. */
static bool accept_worker(muster_grant *grant, int listener, muster_buffer *input) {
    int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    input->end = 0;
    bool is_open = fd >= 0 && muster_direct_read(fd, input);
    for (size_t seat = 0; is_open && seat < grant->seats; seat++) {
        const char *proof = muster_secret_of(grant, seat, "proof");
        if (grant->fds[seat] >= 0 || input->end != strlen(proof)) continue;
        if (!muster_starts_with_secret(input, proof)) continue;
        grant->fds[seat] = fd;
        return true;
    }
    muster_direct_close(fd);
    return false;
}

/* Sends each worker its key, and with that the mailbox unless `memory` is -1. */
static bool send_keys(const muster_grant *grant, int memory) {
    const int shared[] = {memory, grant->mailbox.doorbell};
    for (size_t seat = 0; seat < grant->seats; seat++) {
        const char *key = muster_secret_of(grant, seat, "key");
        bool is_sent = memory < 0 ? muster_direct_send(grant->fds[seat], key, strlen(key))
                                  : muster_send_descriptors(grant->fds[seat], key, shared);
        if (!is_sent) return false;
    }
    return true;
}

static bool connect_workers(muster_grant *grant, int listener, muster_buffer *input) {
    const cJSON *seats = cJSON_GetObjectItemCaseSensitive(grant->terms, "seats");
    int count = seats ? cJSON_GetArraySize(seats) : 1;
    if (count < 1 || count > MAILBOX_SEATS) return false;
    while (grant->seats < (size_t)count) grant->fds[grant->seats++] = -1;
    grant->takes_frames = cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(grant->terms, "frames"));
    while (count-- > 0) {
        if (!accept_worker(grant, listener, input)) return false;
    }
    if (!seats) return send_keys(grant, -1);
    int memory = muster_mailbox_create(&grant->mailbox);
    grant->avoids_mailbox = memory < 0;
    if (memory < 0) return false;
    bool is_sent = send_keys(grant, memory);
    /* A worker that has just ended its ticket is no reason to give up on mailboxes. */
    grant->avoids_mailbox = !is_sent && errno != EPIPE && errno != ECONNRESET;
    close(memory);
    return is_sent;
}

void muster_ask_for_grant(muster_client *client, muster_grant *grant, const char *service,
                          muster_options options, muster_buffer *input) {
    uint64_t random[2];
    char name[sizeof "muster-" + 2 * sizeof random];
    if (muster_direct_is("off")) return;
    if (getentropy(random, sizeof random) != 0) return;
    snprintf(name, sizeof name, "muster-%016" PRIx64 "%016" PRIx64, random[0], random[1]);
    int listener = muster_direct_open(name, true);
    if (listener < 0) return;
    cJSON *request = muster_object_with("op", "ticket");
    muster_put_string(request, "service", service);
    muster_put_string(request, "socket", name);
    muster_put(request, "resends", cJSON_CreateTrue());
    if (!grant->avoids_mailbox && muster_allows_mailbox())
        muster_put(request, "mailbox", cJSON_CreateTrue());
    options.timeout_ms = (int)muster_min(TICKET_MS, options.timeout_ms / 2 + 1);
    grant->terms = muster_request_by_node(client, "muster.direct", request, &options, NULL);
    if (grant->terms && !connect_workers(grant, listener, input)) muster_drop_grant(grant);
    cJSON_Delete(request);
    close(listener);
}
