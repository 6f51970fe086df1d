/* The worker's life: the calling thread reads messages, and a pool of threads runs handlers. */
#include "internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { EXIT_GRACE_MS = 500 }; /* for handlers that still run when the input ends */

/* Moves the protocol off descriptors 0 and 1, out of reach of handlers and their children. */
static bool take_stdio(muster_worker *worker) {
    worker->input = fdopen(fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 3), "r");
    worker->output = fdopen(fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 3), "w");
    return worker->input && worker->output && freopen("/dev/null", "r", stdin) &&
           dup2(STDERR_FILENO, STDOUT_FILENO) >= 0 && fflush(stdout) == 0;
}

/* Returns NULL at the end of the input, or at a line that is not JSON. */
static cJSON *read_message(muster_worker *worker, bool *is_lossy) {
    char *line = NULL;
    size_t length = 0;
    FILE *collected = muster_allocated(open_memstream(&line, &length));
    /* Not getline, which drops or cuts a line when a signal handler of the program runs. */
    for (int byte; (byte = getc_unlocked(worker->input)) != '\n';) {
        if (byte != EOF) {
            putc_unlocked(byte, collected);
        } else if (!feof(worker->input) && errno == EINTR) {
            clearerr(worker->input);
        } else {
            break;
        }
    }
    fclose(collected);
    cJSON *message = muster_decode(muster_allocated(line), is_lossy);
    if (!message && length > 0) fputs("muster: the input is not JSON\n", stderr);
    free(line);
    return message;
}

/* Returns the names of our services that are in `wanted`, or all of them for NULL. */
static cJSON *service_names(const muster_worker *worker, const cJSON *wanted) {
    cJSON *names = muster_allocated(cJSON_CreateArray());
    for (size_t i = 0; i < worker->service_count; i++) {
        const char *name = worker->services[i].name;
        bool is_wanted = !wanted;
        for (const cJSON *each = wanted ? wanted->child : NULL; each; each = each->next) {
            if (cJSON_IsString(each) && strcmp(each->valuestring, name) == 0) is_wanted = true;
        }
        if (is_wanted) cJSON_AddItemToArray(names, muster_allocated(cJSON_CreateString(name)));
    }
    return names;
}

muster_error *muster_require(const muster_worker *worker, const char *capability) {
    const cJSON *known = cJSON_GetObjectItem(worker->hello, "capabilities");
    for (const cJSON *each = known ? known->child : NULL; each; each = each->next) {
        if (cJSON_IsString(each) && strcmp(each->valuestring, capability) == 0) return NULL;
    }
    const char *name = muster_string_at(cJSON_GetObjectItem(worker->hello, "node"), "name");
    return muster_error_new("NOT_SUPPORTED", "Member %s does not support %s: upgrade it", name,
                            capability);
}

static void send_ready(muster_worker *worker, const cJSON *hello) {
    cJSON *names = service_names(worker, cJSON_GetObjectItem(hello, "services"));
    if (!names->child) { /* The node rejects our names and reports why. */
        cJSON_Delete(names);
        names = service_names(worker, NULL);
    }
    cJSON *ready = muster_new_message("ready");
    muster_put(ready, "services", names);
    muster_put(ready, "ping", cJSON_CreateTrue());
    muster_put(ready, "capabilities", cJSON_Parse("[\"streams\",\"forward\"]"));
    if (worker->is_transactional) {
        cJSON_AddItemToArray(cJSON_GetObjectItem(ready, "capabilities"),
                             muster_allocated(cJSON_CreateString("transactions")));
    }
    if (worker->hooks && worker->hooks->prepared) {
        muster_put(ready, "prepared", cJSON_Duplicate(worker->hooks->prepared, true));
    }
    muster_error_free(muster_write(worker, ready));
}

static void add_call(muster_worker *worker, cJSON *message, bool is_lossy) {
    muster_call *call = muster_allocated(malloc(sizeof *call));
    *call = (muster_call){.worker = worker, .message = message, .is_lossy = is_lossy};
    call->id = muster_number_at(message, "id");
    muster_condition_init(&call->changed);
    if (worker->is_transactional) muster_enter_branch(call);
    muster_call **link = &worker->calls;
    while (*link) link = &(*link)->next;
    *link = call;
    pthread_cond_signal(&worker->call_arrived);
}

static void remove_call(muster_worker *worker, muster_call *call) {
    muster_call **link = &worker->calls;
    while (*link != call) link = &(*link)->next;
    *link = call->next;
    pthread_cond_destroy(&call->changed);
    muster_error_free(call->error);
    cJSON_Delete(call->message);
    free(call->forward);
    free(call);
    pthread_cond_signal(&worker->call_finished);
}

static void cancel_call(muster_call *call) {
    call->is_cancelled = true;
    pthread_cond_broadcast(&call->changed);
}

static void *run_calls(void *argument) {
    muster_worker *worker = argument;
    pthread_mutex_lock(&worker->mutex);
    for (;;) {
        muster_call *call = worker->calls;
        while (call && call->is_running) call = call->next;
        if (call) {
            call->is_running = true;
            pthread_mutex_unlock(&worker->mutex);
            muster_answer(call);
            pthread_mutex_lock(&worker->mutex);
            remove_call(worker, call);
        } else if (worker->is_stopping) {
            break;
        } else {
            pthread_cond_wait(&worker->call_arrived, &worker->mutex);
        }
    }
    pthread_mutex_unlock(&worker->mutex);
    return NULL;
}

/* Takes ownership of the message. The mutex is held. */
static void dispatch(muster_worker *worker, cJSON *message, bool is_lossy) {
    const char *type = muster_string_at(message, "type");
    double id = muster_number_at(message, "id");
    if (strcmp(type, "call") == 0) {
        add_call(worker, message, is_lossy);
        return;
    }
    if (strcmp(type, "cancel") == 0) {
        for (muster_call *call = worker->calls; call; call = call->next) {
            if (call->id == id) cancel_call(call);
        }
    } else if (strcmp(type, "credit") == 0) {
        for (muster_call *call = worker->calls; call; call = call->next) {
            if (call->id != id) continue;
            call->consumed = muster_number_at(message, "bytes");
            pthread_cond_broadcast(&call->changed);
        }
    } else if (strcmp(type, "reply") == 0 || strcmp(type, "error") == 0) {
        for (muster_waiting *request = worker->requests; request; request = request->next) {
            if (request->id != id || request->answer) continue;
            request->answer = message;
            request->is_lossy = is_lossy;
            pthread_cond_broadcast(&request->parent->changed);
            return;
        }
    }
    cJSON_Delete(message);
}

static void read_messages(muster_worker *worker) {
    bool is_lossy;
    for (cJSON *message; (message = read_message(worker, &is_lossy));) {
        if (strcmp(muster_string_at(message, "type"), "ping") == 0) {
            muster_error_free(muster_write(worker, muster_new_message("pong")));
        }
        pthread_mutex_lock(&worker->mutex);
        dispatch(worker, message, is_lossy);
        pthread_mutex_unlock(&worker->mutex);
    }
}

static void stop_calls(muster_worker *worker) {
    struct timespec deadline = muster_after(EXIT_GRACE_MS);
    pthread_mutex_lock(&worker->mutex);
    worker->is_stopping = true;
    pthread_cond_broadcast(&worker->call_arrived);
    for (muster_call *call = worker->calls; call; call = call->next) cancel_call(call);
    while (worker->calls) {
        int late = pthread_cond_timedwait(&worker->call_finished, &worker->mutex, &deadline);
        /* Returning would let the program free what a handler still uses. */
        if (late && worker->calls) _exit(EXIT_SUCCESS);
    }
    pthread_mutex_unlock(&worker->mutex);
}

static void run_pool(muster_worker *worker, const cJSON *hello) {
    double concurrency = muster_number_at(hello, "concurrency");
    size_t wanted = concurrency > 1 ? (size_t)concurrency : 1, started = 0;
    pthread_t *threads = muster_allocated(calloc(wanted, sizeof *threads));
    pthread_mutex_init(&worker->mutex, NULL);
    muster_condition_init(&worker->call_arrived);
    muster_condition_init(&worker->call_finished);
    while (started < wanted && pthread_create(&threads[started], NULL, run_calls, worker) == 0) {
        started++;
    }
    if (started == wanted) {
        send_ready(worker, hello);
        read_messages(worker);
    } else {
        fprintf(stderr, "muster: cannot start %zu threads: lower --concurrency\n", wanted);
    }
    stop_calls(worker);
    for (size_t i = 0; i < started; i++) pthread_join(threads[i], NULL);
    muster_end_branches(worker);
    pthread_cond_destroy(&worker->call_finished);
    pthread_cond_destroy(&worker->call_arrived);
    pthread_mutex_destroy(&worker->mutex);
    free(threads);
}

static int serve(muster_worker worker) {
    if (isatty(STDIN_FILENO)) {
        fputs("This program waits for calls, as lines of JSON: "
              "run it with muster serve NAME -- CMD\n",
              stderr);
    }
    int status = EXIT_FAILURE;
    if (take_stdio(&worker)) {
        bool is_lossy;
        cJSON *hello = read_message(&worker, &is_lossy);
        worker.hello = hello;
        if (hello) run_pool(&worker, hello);
        cJSON_Delete(hello);
        if (feof(worker.input)) status = EXIT_SUCCESS;
    } else {
        perror("muster: cannot redirect standard input and output");
    }
    if (worker.input) fclose(worker.input);
    if (worker.output) fclose(worker.output);
    return status;
}

int muster_serve(const muster_service *services, size_t count) {
    return serve((muster_worker){.services = services, .service_count = count});
}

int muster_serve_transactional(const muster_service *services, size_t count,
                               const muster_hooks *hooks) {
    return serve((muster_worker){
        .services = services, .service_count = count, .is_transactional = true, .hooks = hooks});
}
