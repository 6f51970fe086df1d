/* A standalone client: choosing and dialing members, and the thread that covers for idle programs.
 */
#include "internal.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

enum {
    DIAL_MS = 2000, /* for each address */
    PATIENCE_MS = 10000, /* for a node that has accepted the connection, or is still joining */
    FIRST_PAUSE_MS = 50, /* between failed dials; it stays near a quarter of the outage so far */
    LONGEST_PAUSE_MS = 2000,
    DISCOVERED = 8, /* enough to include every voter */
    IDLE_MS = 250,  /* how late an idle client sees a ping or a deadline */
};

typedef struct candidate {
    muster_address address;
    int64_t tried; /* the number of the latest attempt */
} candidate;

struct muster_connector {
    muster_settings settings;
    char *authority;
    pthread_t thread;
    /* The given addresses, then discovered members, which come last since NAT may hide them. */
    candidate *candidates;
    size_t count;
    char cluster[64]; /* the first to answer: leases and revisions mean nothing in another */
    int64_t attempts;
    int64_t pause_ms, dial_at; /* zero unless the last dial failed */
};

static const candidate *find(const candidate *all, size_t count, const muster_address *address) {
    for (size_t i = 0; i < count; i++) {
        const muster_address *other = &all[i].address;
        if (!strcmp(other->host, address->host) && !strcmp(other->port, address->port))
            return &all[i];
    }
    return NULL;
}

static void discover(muster_connector *self, const cJSON *page) {
    /* Only this node accepts a program's token. */
    if (cJSON_IsTrue(cJSON_GetObjectItem(page, "localToken"))) return;
    size_t given = self->settings.address_count, count = 0;
    const cJSON *members = cJSON_GetObjectItem(page, "members");
    candidate found[DISCOVERED];
    for (int wants_voters = 1; wants_voters >= 0 && members; wants_voters--) {
        for (const cJSON *each = members->child; each && count < DISCOVERED; each = each->next) {
            bool is_voter =
                muster_field_is(each, "role", "master") || muster_field_is(each, "role", "voter");
            muster_address *address = &found[count].address;
            if (is_voter != wants_voters || !muster_field_is(each, "state", "alive") ||
                !muster_parse_address(muster_string_at(each, "address"), address) ||
                find(self->candidates, given, address)) {
                continue;
            }
            const candidate *known = find(self->candidates, self->count, address);
            found[count++].tried = known ? known->tried : 0;
        }
    }
    if (count > 0) memcpy(self->candidates + given, found, count * sizeof *found);
    self->count = given + count;
}

static void receive(muster_client *client, cJSON *message, bool is_lossy) {
    (void)is_lossy;
    if (muster_field_is(message, "type", "members")) discover(client->connector, message);
    cJSON_Delete(message);
}

static muster_error *unreachable(const char *reason) {
    return muster_retryable(muster_error_new("UNREACHABLE", "%s", reason));
}

/* Returns the events, or 0 after the deadline. */
static int wait_for(int socket, short events, int64_t deadline) {
    struct pollfd watched = {socket, events, 0};
    while (poll(&watched, 1, muster_ms_until(deadline)) < 0 && errno == EINTR) continue;
    return watched.revents;
}

static muster_error *open_socket(const muster_address *to, int64_t deadline, muster_link **link) {
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV}, *all;
    int failure = getaddrinfo(to->host, to->port, &hints, &all);
    if (failure) return unreachable(gai_strerror(failure));
    for (const struct addrinfo *each = all; each && !*link; each = each->ai_next) {
        int fd = socket(each->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        if (fd < 0) {
            failure = errno;
            continue;
        }
        *link = muster_link_new(fd, fd, false);
        setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
        failure = connect(fd, each->ai_addr, each->ai_addrlen) == 0 ? 0 : errno;
        if (failure == EINPROGRESS) {
            /* An address that drops packets leaves time for the host's next one. */
            int64_t until =
                each->ai_next ? muster_deadline(muster_ms_until(deadline) / 2) : deadline;
            failure = ETIMEDOUT;
            if (wait_for(fd, POLLOUT, until)) {
                getsockopt(fd, SOL_SOCKET, SO_ERROR, &failure, &(socklen_t){sizeof failure});
            }
        }
        if (failure) {
            muster_link_free(*link);
            *link = NULL;
        }
    }
    freeaddrinfo(all);
    return *link ? NULL : unreachable(strerror(failure));
}

static void take_greeting(void *context, muster_link *link, cJSON *message, bool is_lossy) {
    (void)context, (void)is_lossy;
    if (!link->greeting) {
        link->greeting = message;
        return;
    }
    /* A member that is cut off says so at once. It is used until a request fails there. */
    cJSON_Delete(message);
}

/* One step of the handshake. */
static muster_error *exchange(muster_link *link, int64_t deadline) {
    muster_link_flush(link);
    short events = muster_length(&link->unsent) > 0 ? POLLIN | POLLOUT : POLLIN;
    if (!wait_for(link->input, events, deadline)) return unreachable("no answer");
    muster_link_read(link);
    muster_link_parse(link, take_greeting, NULL);
    if (link->greeting) return NULL;
    if (!link->is_closed) return muster_now() > deadline ? unreachable("no answer") : NULL;
    muster_error *failure = link->tls ? link->tls->failure : NULL;
    if (!failure)
        return unreachable(link->is_garbled ? "it is not a Muster node" : "connection closed");
    link->tls->failure = NULL;
    return failure;
}

static muster_error *pin(muster_connector *self, const char *cluster) {
    if (!*cluster) { /* It may yet join another cluster, and take the link with it. */
        return muster_retryable(muster_error_new("NOT_A_MEMBER", "it is still joining a cluster"));
    }
    if (!*self->cluster) snprintf(self->cluster, sizeof self->cluster, "%s", cluster);
    if (strcmp(cluster, self->cluster) == 0) return NULL;
    return muster_error_new("OTHER_CLUSTER", "The node belongs to cluster %s", cluster);
}

/* Only the thread that dials uses `self->cluster`. */
static muster_error *greet(muster_connector *self, muster_link *link, int64_t deadline) {
    const char *secret = *self->settings.secret ? self->settings.secret : NULL;
    muster_error *error = NULL;
    if (secret) {
        link->tls = muster_tls_new(&self->settings, self->authority);
        if (!link->tls || !link->tls->decrypt(link->tls, NULL, 0, &link->received, &link->unsent)) {
            return unreachable("OpenSSL cannot start a session");
        }
        while (!error && !link->tls->is_verified) error = exchange(link, deadline);
        if (error) return error;
    }
    cJSON *hello = muster_allocated(
        cJSON_Parse("{\"type\":\"hello\",\"protocol\":1,\"role\":\"client\",\"batch\":true,"
                    "\"capabilities\":[\"streams\",\"forward\",\"transactions\"]}"));
    muster_put(hello, "version", cJSON_CreateNumber(CLUSTER_VERSION));
    muster_put_string(hello, "cluster", *self->cluster ? self->cluster : NULL);
    muster_put_string(hello, "token", secret);
    muster_buffer text = {0};
    error = muster_encode(&text, hello, 1);
    muster_append_text(&text, "\n\n"); /* A line-based server then answers instead of waiting. */
    if (!error) muster_link_queue(link, text.data, text.end);
    cJSON_Delete(hello);
    free(text.data);
    while (!error && !link->greeting) error = exchange(link, deadline);
    if (error) return error;
    link->has_batches = cJSON_IsTrue(cJSON_GetObjectItem(link->greeting, "batch"));
    if (muster_field_is(link->greeting, "type", "welcome")) {
        error = muster_check_version(link);
        return error ? error : pin(self, muster_string_at(link->greeting, "cluster"));
    }
    if (*muster_string_at(link->greeting, "code")) return muster_error_from(link->greeting);
    return unreachable("it is not a Muster node");
}

/* The least recently tried of those that this round has not tried, or NULL. */
static candidate *next_candidate(muster_connector *self, int64_t round) {
    candidate *best = NULL;
    for (size_t i = 0; i < self->count && !(best && i == self->settings.address_count); i++) {
        candidate *each = &self->candidates[i];
        if (each->tried <= round && (!best || each->tried < best->tried)) best = each;
    }
    return best;
}

static bool has_free_slot(const void *client) {
    return ((const muster_client *)client)->link_count < MAX_LINKS;
}

static void adopt(muster_client *client, muster_link *link) {
    if (!has_free_slot(client)) {
        muster_close_link(client, client->links[0]);
        muster_interrupt_poll(client);
        muster_await(client, has_free_slot, client, NEVER);
    }
    static const char members[] = "{\"type\":\"members\"}";
    link->serial = client->connector->attempts;
    client->links[client->link_count++] = client->current = link;
    muster_link_queue(link, members, strlen(members));
    muster_transmit(client, link, false);
}

static void describe(muster_buffer *out, const muster_address *address, const muster_error *error) {
    char text[sizeof *address + 512];
    snprintf(text, sizeof text,
             strchr(address->host, ':') ? "%s[%s]:%s (%.400s)" : "%s%s:%s (%.400s)",
             out->end > 0 ? ", " : "", address->host, address->port, error->message);
    muster_append_text(out, text);
}

static muster_error *dial_each(muster_client *client, int64_t deadline) {
    muster_connector *self = client->connector;
    muster_buffer failures = {0};
    char code[64] = ""; /* of the first refusal */
    bool is_refused = true, is_joining = false;
    muster_error *final = NULL; /* Waiting for the other members would not help. */
    muster_link *link = NULL;
    /* A busy node queues handshakes, and giving one up wastes its work. But a hung one must not
     * hold up the addresses after it. */
    int last_ms = self->pause_ms || self->count == 1 ? PATIENCE_MS : DIAL_MS;
    int64_t round = self->attempts;
    for (candidate *next; !link && (next = next_candidate(self, round));) {
        if (failures.end > 0 && muster_now() >= deadline) {
            is_refused = false;
            break;
        }
        next->tried = ++self->attempts;
        muster_address address = next->address;
        int each_ms = next_candidate(self, round) ? DIAL_MS : last_ms;
        pthread_mutex_unlock(&client->mutex);
        int64_t until = muster_min(deadline, muster_deadline(each_ms));
        muster_error *error =
            open_socket(&address, muster_min(until, muster_deadline(DIAL_MS)), &link);
        if (!error && (error = greet(self, link, until))) {
            muster_link_free(link);
            link = NULL;
        }
        pthread_mutex_lock(&client->mutex);
        if (!error) break;
        describe(&failures, &address, error);
        is_refused = is_refused && !error->retryable;
        if (!*code) snprintf(code, sizeof code, "%s", error->code);
        is_joining = is_joining || strcmp(error->code, "NOT_A_MEMBER") == 0;
        if (!final && (strcmp(error->code, "PROTOCOL_MISMATCH") == 0 ||
                       strcmp(error->code, "OTHER_CLUSTER") == 0)) {
            final = error;
        } else {
            muster_error_free(error);
        }
    }
    muster_error *error = NULL;
    if (link) {
        adopt(client, link);
        muster_error_free(final);
    } else if (final) {
        error = final;
    } else {
        const char *outage = is_joining ? "NOT_A_MEMBER" : "NO_CLUSTER";
        error = muster_error_new(is_refused ? code : outage, "Cannot connect to %s",
                                 muster_terminated(&failures));
        error->retryable = !is_refused;
    }
    free(failures.data);
    return error;
}

/* With jitter, since all clients lose a node at once. */
static void back_off(muster_connector *self) {
    int64_t grown = muster_min(self->pause_ms + self->pause_ms / 4, LONGEST_PAUSE_MS);
    self->pause_ms = grown ? grown : FIRST_PAUSE_MS;
    struct timespec noise; /* The state of rand() is the program's. */
    clock_gettime(CLOCK_MONOTONIC, &noise);
    self->dial_at = muster_now() + self->pause_ms - noise.tv_nsec / 1000 % (self->pause_ms / 2);
}

static bool never(const void *unused) {
    (void)unused;
    return false;
}

static muster_error *dial(muster_client *client, int64_t deadline) {
    muster_connector *self = client->connector;
    int64_t give_up_at = muster_min(deadline, muster_deadline(PATIENCE_MS));
    muster_error *error = NULL;
    client->is_dialing = true;
    do {
        muster_error_free(error);
        /* A call with little time still gets half of it for a dial. */
        int64_t now = muster_now(), dial_at = muster_min(self->dial_at, now + (deadline - now) / 2);
        if (dial_at > now) muster_await(client, never, NULL, dial_at);
        if ((error = dial_each(client, deadline))) back_off(self);
    } while (error && strcmp(error->code, "NOT_A_MEMBER") == 0 && self->dial_at < give_up_at);
    if (!error) self->pause_ms = self->dial_at = 0;
    client->is_dialing = false;
    muster_notify(client);
    muster_interrupt_poll(client);
    return error;
}

/* Sends deferred calls and answers pings while no thread of the program waits. */
static void *run_background(void *argument) {
    muster_client *client = argument;
    pthread_mutex_lock(&client->mutex);
    while (!client->is_closing) {
        int64_t now = muster_now();
        muster_wait_until(&client->tick, &client->mutex,
                          now + (now < client->hurried_until ? 1 : IDLE_MS));
        for (size_t i = 0; i < client->link_count; i++)
            muster_transmit(client, client->links[i], false);
        muster_refresh(client);
    }
    pthread_mutex_unlock(&client->mutex);
    return NULL;
}

static void free_client(muster_client *client) {
    free(client->connector->settings.addresses);
    free(client->connector->candidates);
    free(client->connector->authority);
    free(client->connector);
    free(client);
}

static muster_error *start_client(muster_client *client) {
    muster_connector *self = client->connector;
    self->count = self->settings.address_count;
    self->candidates = muster_allocated(calloc(self->count + DISCOVERED, sizeof(candidate)));
    for (size_t i = 0; i < self->count; i++)
        self->candidates[i].address = self->settings.addresses[i];
    client->timeout_ms = self->settings.timeout_ms;
    client->dial = dial;
    client->receive = receive;
    if (!muster_client_init(client)) {
        return muster_error_new("NOT_PERMITTED", "Cannot create an eventfd: %s", strerror(errno));
    }
    pthread_mutex_lock(&client->mutex);
    muster_error *error = dial(client, NEVER);
    pthread_mutex_unlock(&client->mutex);
    if (!error) error = muster_spawn(&self->thread, run_background, client);
    if (error) muster_client_destroy(client);
    return error;
}

muster_client *muster_connect(const muster_config *config, muster_error **out) {
    static const muster_config defaults;
    if (!config) config = &defaults;
    muster_client *client = muster_allocated(calloc(1, sizeof *client));
    muster_connector *self = client->connector = muster_allocated(calloc(1, sizeof *self));
    if (config->authority) self->authority = muster_allocated(strdup(config->authority));
    muster_error *error = muster_resolve(config, &self->settings);
    if (!error && *self->settings.secret) error = muster_tls_check(self->authority);
    if (!error) error = start_client(client);
    muster_report(out, error ? muster_unstarted(error) : NULL);
    if (!error) return client;
    free_client(client);
    return NULL;
}

static bool has_no_detached(const void *client) {
    return ((const muster_client *)client)->detached_count == 0;
}

void muster_close(muster_client *client) {
    muster_error *refusal = muster_check_client(client);
    bool is_ours = !refusal;
    muster_error_free(refusal);
    if (!is_ours || !client->connector) return;
    muster_client_end_attachments(client);
    pthread_mutex_lock(&client->mutex);
    /* Disconnecting would cancel them. */
    muster_await(client, has_no_detached, client, muster_deadline(client->timeout_ms));
    client->is_closing = true;
    pthread_cond_signal(&client->tick);
    pthread_mutex_unlock(&client->mutex);
    pthread_join(client->connector->thread, NULL);
    muster_client_destroy(client);
    free_client(client);
}
