/* The worker's life: one thread reads messages, and another runs `start`, handlers and `stop`, with
 * further threads if the concurrency is above 1. */
#include "direct.h"

#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { EXIT_GRACE_MS = 500 }; /* for handlers that still run when the input ends */

/* Moves the protocol off descriptors 0 and 1, out of reach of handlers and their children. */
static bool take_stdio(muster_client *client) {
    muster_link *link = muster_link_new(fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 3),
                                        fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 3), true);
    client->links[client->link_count++] = client->current = link;
    return link->input >= 0 && link->output >= 0 && freopen("/dev/null", "r", stdin) &&
           dup2(STDERR_FILENO, STDOUT_FILENO) >= 0 && fflush(stdout) == 0;
}

static void send_ready(muster_worker *worker) {
    const muster_server *server = &worker->server;
    cJSON *ready = muster_object_with("type", "ready");
    pthread_mutex_lock(&worker->client.mutex);
    muster_put(ready, "services", muster_ready_services(worker));
    worker->is_ready = true;
    pthread_mutex_unlock(&worker->client.mutex);
    muster_put(ready, "ping", cJSON_CreateTrue());
    muster_put(ready, "ahead", cJSON_CreateTrue());
    if (server->finish_ms > 0) muster_put(ready, "finishMs", cJSON_CreateNumber(server->finish_ms));
    if (server->finish_ms > 0 && server->stop) muster_put(ready, "stop", cJSON_CreateTrue());
    const char *const own[] = {"streams", "forward", "transactions", "one-phase"};
    cJSON *capabilities = cJSON_CreateStringArray(own, server->transactional ? 4 : 2);
    muster_put(ready, "capabilities", capabilities);
    for (const char *const *name = server->capabilities; name && *name; name++) {
        cJSON_AddItemToArray(capabilities, muster_allocated(cJSON_CreateString(*name)));
    }
    muster_put(ready, "pause", cJSON_CreateTrue());
    if (worker->frame_handler) muster_put(ready, "frames", cJSON_CreateTrue());
    if (muster_allows_mailbox()) muster_put(ready, "mailbox", cJSON_CreateTrue());
    if (muster_direct_is("always")) {
        muster_put_string(ready, "direct", "always");
    } else if (!muster_direct_is("off")) {
        muster_put(ready, "direct", cJSON_CreateTrue());
    }
    if (server->hooks && server->hooks->prepared) {
        muster_put(ready, "prepared", muster_copy(server->hooks->prepared));
    }
    muster_error_free(muster_write(worker, ready));
}

static muster_call *add_call(muster_worker *worker, cJSON *message, bool is_lossy) {
    muster_call *call = muster_allocated(malloc(sizeof *call));
    *call = (muster_call){.worker = worker, .message = message, .is_lossy = is_lossy};
    call->id = muster_count_at(message, "id");
    call->window.send_limit = WINDOW_BYTES;
    const muster_service *service =
        muster_find_service(worker, muster_string_at(message, "service"));
    if (service) {
        call->handler = service->handler;
        call->data = service->data;
    }
    if (worker->server.transactional) muster_enter_branch(call);
    muster_call **link = &worker->calls;
    while (*link) link = &(*link)->next;
    *link = call;
    return call;
}

static void remove_call(muster_worker *worker, muster_call *call) {
    muster_call **link = &worker->calls;
    while (*link != call) link = &(*link)->next;
    *link = call->next;
    muster_window_clear(&call->window);
    muster_error_free(call->error);
    cJSON_Delete(call->message);
    cJSON_Delete(call->forward_meta);
    free(call->frame);
    free(call->forward);
    free(call);
    pthread_cond_broadcast(&worker->call_finished);
}

/* Locked. Gives the node back the plain calls that wait for a thread. */
static void return_calls(muster_worker *worker) {
    muster_buffer line = {0};
    for (muster_call *call = worker->calls, *next; call; call = next) {
        next = call->next;
        if (call->is_running || call->branch || cJSON_HasObjectItem(call->message, "stream"))
            continue;
        muster_append_text(&line, line.end > 0 ? "," : "{\"type\":\"returned\",\"ids\":[");
        muster_append_integer(&line, call->id);
        remove_call(worker, call);
    }
    if (line.end == 0) return;
    muster_append_text(&line, "]}");
    muster_link_queue(worker->client.current, line.data, line.end);
    free(line.data);
}

static void cancel_call(muster_call *call) {
    call->is_cancelled = true;
    muster_cancel_children(muster_client_of(call), call->id);
}

/* Locked. Takes no further calls. */
static void begin_exit(muster_worker *worker) {
    worker->is_exiting = true;
    pthread_cond_broadcast(&worker->call_arrived);
    muster_wake_direct(worker);
}

static void receive(muster_client *client, cJSON *message, bool is_lossy) {
    muster_worker *worker = client->worker;
    const char *type = muster_string_at(message, "type");
    if (!client->current->greeting) {
        client->current->greeting = message;
        return;
    }
    if (strcmp(type, "call") == 0 && !worker->is_exiting) {
        add_call(worker, message, is_lossy);
        pthread_cond_signal(&worker->call_arrived);
        muster_wake_direct(worker);
        return;
    }
    muster_receive_ticket(worker, message);
    if (strcmp(type, "stop") == 0) begin_exit(worker);
    if (strcmp(type, "recall") == 0) return_calls(worker);
    muster_call *call = worker->calls;
    for (int64_t id = muster_count_at(message, "id"); call && call->id != id;) call = call->next;
    bool is_flow = !strcmp(type, "credit") || !strcmp(type, "input") || !strcmp(type, "end");
    if (call && (is_flow ? !muster_window_put(&call->window, message, is_lossy)
                         : strcmp(type, "cancel") == 0)) {
        cancel_call(call);
    }
    cJSON_Delete(message);
}

static muster_call *first_waiting(const muster_worker *worker) {
    muster_call *call = worker->is_starting ? NULL : worker->calls;
    while (call && call->is_running) call = call->next;
    return call;
}

void muster_set_task(muster_client *client, void (*task)(muster_client *)) {
    if (!client || !client->worker) return;
    muster_worker *worker = client->worker;
    pthread_mutex_lock(&client->mutex);
    worker->task = task;
    worker->task_state = TASK_IDLE;
    pthread_cond_broadcast(&worker->call_finished);
    pthread_mutex_unlock(&client->mutex);
}

bool muster_await_task(muster_client *client) {
    if (!client || !client->worker) return false;
    muster_worker *worker = client->worker;
    pthread_mutex_lock(&client->mutex);
    if (worker->task) worker->task_state = TASK_DUE;
    pthread_cond_signal(&worker->call_arrived);
    muster_wake_direct(worker);
    while (worker->task_state != TASK_IDLE)
        pthread_cond_wait(&worker->call_finished, &client->mutex);
    bool has_task = worker->task != NULL;
    pthread_mutex_unlock(&client->mutex);
    return has_task;
}

/* Locked. A task may wait for a branch's locks, so a thread must be left to finish that branch. */
static bool can_run_task(const muster_worker *worker) {
    return worker->task && !worker->is_in_task && !worker->is_starting && !worker->is_stopping &&
           (muster_concurrency(&worker->client) > 1 || !muster_holds_callers_locks(worker));
}

/* Locked, and unlocks meanwhile. */
static void run_task(muster_worker *worker) {
    void (*task)(muster_client *) = worker->task;
    bool is_awaited = worker->task_state == TASK_DUE;
    if (is_awaited) worker->task_state = TASK_RUNNING;
    worker->is_in_task = true;
    worker->is_task_owed = false;
    pthread_mutex_unlock(&worker->client.mutex);
    task(&worker->client);
    pthread_mutex_lock(&worker->client.mutex);
    worker->is_in_task = false;
    if (!is_awaited || worker->task_state != TASK_RUNNING) return;
    worker->task_state = TASK_IDLE;
    pthread_cond_broadcast(&worker->call_finished);
}

/* Locked, and unlocks meanwhile. */
static void run_call(muster_worker *worker, muster_call *call) {
    call->is_running = true;
    /* Several wake-ups may have reached one thread. */
    if (worker->tickets && first_waiting(worker)) muster_wake_direct(worker);
    pthread_mutex_unlock(&worker->client.mutex);
    muster_answer(call);
    pthread_mutex_lock(&worker->client.mutex);
    remove_call(worker, call);
}

static bool is_branch_request(const muster_call *call) {
    return muster_field_is(call->message, "service", "muster.branch");
}

/* Locked, and unlocks meanwhile. Not for a thread that is inside the program's code. */
static void run_call_and_task(muster_worker *worker, muster_call *call) {
    /* A task that commits causes branch requests, which other threads of a pool may take. */
    bool skips_task = is_branch_request(call) && muster_concurrency(&worker->client) > 1;
    run_call(worker, call);
    if (skips_task) return;
    if (worker->is_in_task) worker->is_task_owed = true;
    if (can_run_task(worker)) run_task(worker);
}

static muster_call *first_branch_request(const muster_worker *worker) {
    muster_call *call = worker->calls;
    while (call && (call->is_running || !is_branch_request(call))) call = call->next;
    return call;
}

static bool has_reply_or_request(const void *argument) {
    const muster_pending *pending = argument;
    return !pending->link || first_branch_request(pending->client->worker);
}

static void await_deciding(muster_pending *pending) {
    muster_client *client = pending->client;
    pthread_mutex_lock(&client->mutex);
    for (;;) {
        muster_await(client, has_reply_or_request, pending, NEVER);
        muster_call *call = first_branch_request(client->worker);
        if (!call && !pending->link) break;
        if (call) run_call(client->worker, call);
    }
    if (client->worker->task_state == TASK_DUE) { /* It may have waited for one of those branches. */
        pthread_cond_signal(&client->worker->call_arrived);
        muster_wake_direct(client->worker);
    }
    pthread_mutex_unlock(&client->mutex);
}

/* The node's calls go first, so that local clients cannot starve the others. */
static void *run_calls(void *argument) {
    muster_worker *worker = argument;
    pthread_mutex_t *mutex = &worker->client.mutex;
    pthread_mutex_lock(mutex);
    for (;;) {
        muster_call *call = first_waiting(worker);
        if (call) {
            run_call_and_task(worker, call);
        } else if (!worker->is_starting && (worker->is_stopping || worker->is_exiting)) {
            muster_wake_direct(worker);
            break;
        } else if ((worker->task_state == TASK_DUE || worker->is_task_owed) && can_run_task(worker)) {
            run_task(worker);
        } else if (muster_takes_direct_calls(worker)) {
            muster_arrival arrival = muster_await_direct(worker);
            if (!arrival.message) continue;
            call = add_call(worker, arrival.message, arrival.is_lossy);
            call->frame = arrival.frame;
            call->is_direct = true;
            run_call_and_task(worker, call);
        } else {
            pthread_cond_wait(&worker->call_arrived, mutex);
        }
    }
    pthread_mutex_unlock(mutex);
    return NULL;
}

size_t muster_concurrency(const muster_client *client) {
    if (!client || !client->worker) return 0;
    int64_t concurrency = muster_count_at(client->current->greeting, "concurrency");
    return concurrency > 1 ? (size_t)concurrency : 1;
}

void muster_stop(muster_client *client) {
    if (!client || !client->worker) return;
    pthread_mutex_lock(&client->mutex);
    muster_worker *worker = client->worker;
    muster_revoke_tickets(worker);
    if (!worker->is_ready) {
        begin_exit(worker);
    } else if (!worker->wants_drain) {
        /* Exiting at once would lose the calls that are on their way. The node ends the input. */
        static const char drain[] = "{\"type\":\"drain\"}";
        worker->wants_drain = true;
        muster_link_queue(client->current, drain, strlen(drain));
        muster_transmit(client, client->current, false);
    }
    pthread_mutex_unlock(&client->mutex);
}

/* Writes the last answers, now that nobody polls. Locked. */
static void drain_output(muster_link *link) {
    int64_t deadline = muster_deadline(EXIT_GRACE_MS);
    while (muster_length(&link->unsent) > 0 && muster_now() < deadline) {
        poll(&(struct pollfd){link->output, POLLOUT, 0}, 1, muster_ms_until(deadline));
        muster_link_flush(link);
    }
}

/* Locked. */
static void stop_calls(muster_worker *worker) {
    muster_client *client = &worker->client;
    int64_t deadline = muster_deadline(EXIT_GRACE_MS);
    worker->is_stopping = true;
    muster_close_link(client, client->current);
    muster_revoke_tickets(worker);
    muster_wake_direct(worker);
    for (muster_call *call = worker->calls; call; call = call->next) cancel_call(call);
    muster_notify(client);
    pthread_cond_broadcast(&worker->call_arrived);
    while (worker->calls || worker->is_starting) {
        bool is_late = !muster_wait_until(&worker->call_finished, &client->mutex, deadline);
        /* Returning would let the program free what a handler still uses. */
        if (is_late && (worker->calls || worker->is_starting)) _exit(EXIT_SUCCESS);
    }
    drain_output(client->current);
}

static void *read_messages(void *argument) {
    muster_worker *worker = argument;
    muster_client *client = &worker->client;
    pthread_mutex_lock(&client->mutex);
    while (!client->current->is_closed && !worker->is_stopping)
        muster_poll(client, muster_review_tickets(worker));
    if (!client->current->is_closed && !worker->is_ready) worker->has_failed = true;
    stop_calls(worker);
    pthread_mutex_unlock(&client->mutex);
    return NULL;
}

/* The other threads begin after `start`, so that they inherit the signal mask that it has set. */
static void *run_pool(void *argument) {
    muster_worker *worker = argument;
    muster_client *client = &worker->client;
    const muster_server *server = &worker->server;
    bool has_started = !server->start || server->start(client, server->data);
    fflush(stdout);
    size_t wanted = has_started ? muster_concurrency(client) : 1, count = 1;
    pthread_t *threads = muster_allocated(calloc(wanted, sizeof *threads));
    while (count < wanted && pthread_create(&threads[count], NULL, run_calls, worker) == 0) count++;
    if (count < wanted) {
        fprintf(stderr, "muster: cannot start %zu threads: lower --concurrency\n", wanted);
    } else if (has_started) {
        send_ready(worker);
    }
    pthread_mutex_lock(&client->mutex);
    worker->is_starting = false;
    if (!worker->is_ready) worker->is_exiting = true;
    pthread_cond_broadcast(&worker->call_arrived);
    pthread_cond_broadcast(&worker->call_finished);
    pthread_mutex_unlock(&client->mutex);
    run_calls(worker);
    for (size_t i = 1; i < count; i++) pthread_join(threads[i], NULL);
    free(threads);
    muster_end_branches(worker);
    if (has_started && server->stop) server->stop(client, server->data);
    pthread_mutex_lock(&client->mutex);
    worker->is_stopping = true;
    muster_interrupt_poll(client);
    pthread_mutex_unlock(&client->mutex);
    return NULL;
}

/* Linux gives a process's signals to its main thread if it can. So where the calling thread reads,
 * they leave the handlers alone. */
static void run_threads(muster_worker *worker) {
    bool serves_here = worker->server.uses_calling_thread;
    pthread_t other;
    worker->is_starting = true;
    muster_error *error = serves_here ? muster_spawn(&other, read_messages, worker) : NULL;
    if (error || (!serves_here && pthread_create(&other, NULL, run_pool, worker) != 0)) {
        fputs("muster: cannot start a thread\n", stderr);
        muster_error_free(error);
        worker->has_failed = true;
        return;
    }
    (serves_here ? run_pool : read_messages)(worker);
    pthread_join(other, NULL);
    muster_client_end_attachments(&worker->client);
}

static bool serve(muster_worker *worker) {
    muster_client *client = &worker->client;
    if (!take_stdio(client)) {
        perror("muster: cannot redirect standard input and output");
        return false;
    }
    muster_link *link = client->current;
    /* A terminal's mode is shared with the shell, so it stays blocking. */
    int flags = fcntl(link->output, F_GETFL);
    if (!isatty(link->output)) fcntl(link->output, F_SETFL, flags | O_NONBLOCK);
    pthread_mutex_lock(&client->mutex);
    while (!link->greeting && !link->is_closed) muster_poll(client, NEVER);
    pthread_mutex_unlock(&client->mutex);
    muster_error *mismatch = link->greeting ? muster_check_version(link) : NULL;
    if (mismatch) {
        fprintf(stderr, "muster: %s: %s\n", mismatch->code, mismatch->message);
        muster_error_free(mismatch);
        worker->has_failed = true;
    } else if (link->greeting) {
        run_threads(worker);
    }
    fcntl(link->output, F_SETFL, flags);
    if (link->is_garbled) fputs("muster: the input is not JSON\n", stderr);
    return !link->is_garbled && !worker->has_failed;
}

int muster_run_with_frames(const muster_server *server, muster_handler handler) {
    if (isatty(STDIN_FILENO)) {
        fputs("This program waits for calls, as lines of JSON: "
              "run it with muster serve NAME -- CMD\n",
              stderr);
    }
    muster_worker worker = {
        .server = *server, .frame_handler = handler, .await_deciding = await_deciding};
    worker.client.worker = &worker;
    worker.client.receive = receive;
    worker.client.timeout_ms = CALL_MS;
    if (!muster_client_init(&worker.client)) {
        perror("muster: cannot create an eventfd");
        return EXIT_FAILURE;
    }
    muster_condition_init(&worker.call_arrived);
    muster_condition_init(&worker.call_finished);
    muster_add_services(&worker);
    bool has_served = serve(&worker);
    muster_free_services(&worker);
    muster_free_tickets(&worker);
    pthread_cond_destroy(&worker.call_finished);
    pthread_cond_destroy(&worker.call_arrived);
    muster_client_destroy(&worker.client);
    return has_served ? EXIT_SUCCESS : EXIT_FAILURE;
}

int muster_run(const muster_server *server) { return muster_run_with_frames(server, NULL); }

int muster_serve(const muster_service *services, size_t count) {
    return muster_run(&(muster_server){.services = services, .count = count});
}

int muster_serve_transactional(const muster_service *services, size_t count,
                               const muster_hooks *hooks) {
    return muster_run(&(muster_server){
        .services = services, .count = count, .transactional = true, .hooks = hooks});
}
