/* A server: how it starts and stops, and what it advertises. */
#include "defaults.h"
#include "driver.h"

#include <unistd.h>

static pthread_mutex_t changing = PTHREAD_MUTEX_INITIALIZER; /* held while the node is told */
static int argument_count;
static char **arguments;
static const xatmi_server *server;
static bool has_started;
static _Thread_local bool is_starting;

/* The index after "--" if only the vendors' server options come before it, and otherwise 0. */
static int first_own_argument(void) {
    for (int i = 1; i < argument_count; i++) {
        const char *word = arguments[i];
        if (strcmp(word, "--") == 0) return i + 1;
        if (*word != '-' || !word[1]) break;
        if (strchr("CRUegiklmnopsu", word[1])) {
            i += !word[2];
        } else if (word[1 + strspn(word + 1, "AGhrt")]) {
            break;
        }
    }
    return 0;
}

/* Runs tpsvrinit or tpsvrthrinit. A transaction that it left open would take in the next call. */
static bool initialize(xatmi_context *context, int (*init)(int, char **), const char *name) {
    int first = first_own_argument();
    if (first > 0) optind = first;
    const char *fault = init(argument_count, arguments) < 0 ? "it returned an error" : NULL;
    const char *leftover = xatmi_end_leftovers(context);
    const xatmi_driver *driver = xatmi_current_driver();
    if (!fault && driver->initialized && driver->initialized(context) < 0) fault = xatmi_cause();
    if (fault || leftover) userlog("xatmi: %s failed: %s", name, fault ? fault : leftover);
    return !fault && !leftover;
}

static void stop_thread(xatmi_context *context) {
    if (!xatmi_is_unthreaded) tpsvrthrdone();
    context->stop_serving = NULL;
}

static cJSON *serve(muster_call *call, const cJSON *body, void *data) {
    (void)data;
    xatmi_context *context = xatmi_connect();
    if (!context || (!context->stop_serving && xatmi_open_rm(context) < 0))
        return muster_fail(call, "TPESVCERR", "%s", xatmi_cause());
    if (context->is_stuck)
        return muster_fail(call, "TPESVCERR", "The server is restarting, because xa_end failed");
    /* The service runs even if its database is down, since it may not need it. */
    if (!context->stop_serving || !muster_branch_id(call)) xatmi_work_outside(context);
    if (!context->stop_serving) {
        context->is_dispatcher = true;
        if (!xatmi_is_unthreaded && !initialize(context, tpsvrthrinit, "tpsvrthrinit"))
            return muster_fail(call, "TPESVCERR", "tpsvrthrinit failed");
        context->stop_serving = stop_thread;
    }
    xatmi_request request = {.call = call};
    context->request = &request;
    cJSON *result = xatmi_serve_request(context, body);
    context->request = NULL;
    context->next_timeout_ms = 0;
    xatmi_end_request(&context->messages);
    return result;
}

static cJSON *handle(muster_call *call, const cJSON *body, void *data) {
    if (xatmi_current_driver()->holds && muster_concurrency(muster_client_of(call)) > 1)
        return xatmi_run_on_branch_thread(serve, call, body);
    return serve(call, body, data);
}

static int fail_to_change(muster_error *error) {
    int number = strcmp(error->code, "FORBIDDEN") == 0     ? TPEPERM
                 : strcmp(error->code, "BAD_REQUEST") == 0 ? TPEINVAL
                 : strncmp(error->code, "TOO_", 4) == 0    ? TPELIMIT
                                                           : TPESYSTEM;
    xatmi_fail(number, "%s", error->message);
    muster_error_free(error);
    return -1;
}

static int check_service(const char *service, xatmi_service_function function) {
    if (xatmi_check_name(service, "a service") < 0) return -1;
    if (*service == '.')
        return xatmi_fail(TPEINVAL, "the name of a service cannot start with a dot");
    if (strlen(service) > ENDUROX_NAME_BYTES && xatmi_chosen_vendor() == XATMI_ENDUROX)
        return xatmi_fail(TPEINVAL, "with XATMI_VENDOR=endurox, a name has at most %d bytes",
                          ENDUROX_NAME_BYTES);
    return function ? 0 : xatmi_fail(TPEINVAL, "the function is NULL");
}

static int offer(const char *service, xatmi_service_function function, const char *function_name,
                 xatmi_name_origin origin) {
    if (check_service(service, function) < 0) return -1;
    if (is_starting && xatmi_is_hidden(service, origin)) return 0;
    muster_client *client = xatmi_worker();
    if (!client) return -1;
    pthread_mutex_lock(&changing);
    xatmi_service_function old = xatmi_function_of(service, NULL);
    muster_error *error = NULL;
    if (!old) {
        xatmi_set_function(service, function, function_name);
        error = muster_advertise(client, &(muster_service){service, handle, NULL});
        if (error) xatmi_set_function(service, NULL, NULL);
    }
    pthread_mutex_unlock(&changing);
    if (old && old != function) return xatmi_fail(TPEMATCH, "%s has another function", service);
    return error ? fail_to_change(error) : 0;
}

static int offer_with_aliases(const char *service, xatmi_service_function function,
                              const char *function_name, xatmi_name_origin origin) {
    if (offer(service, function, function_name, origin) < 0) return -1;
    for (xatmi_name_rule *rule = xatmi_name_rules(); is_starting && rule; rule = rule->next) {
        if (rule->option != 's' || strcmp(rule->target, service) != 0) continue;
        if (offer(rule->name, function, function_name, XATMI_FROM_RULE) < 0) return -1;
        rule->is_applied = true;
    }
    return 0;
}

/* Offers the functions that -S names, and checks that each -s has found its service. */
static int finish_aliases(void) {
    for (xatmi_name_rule *rule = xatmi_name_rules(); rule; rule = rule->next) {
        xatmi_service_function function = xatmi_function_named(rule->target);
        if (rule->option != 'S' || !function) continue;
        if (offer_with_aliases(rule->name, function, rule->target, XATMI_FROM_RULE) < 0) return -1;
        rule->is_applied = true;
    }
    for (const xatmi_name_rule *rule = xatmi_name_rules(); rule; rule = rule->next) {
        if (rule->option == 'n' || rule->is_applied) continue;
        return xatmi_fail(TPENOENT, "XATMI_ADVERTISE: this server has no %s %s",
                          rule->option == 's' ? "service" : "function", rule->target);
    }
    return 0;
}

int tpadvertise(const char *service, xatmi_service_function function) {
    return offer_with_aliases(service, function, NULL, XATMI_FROM_PROGRAM);
}

XATMI_REPLACEABLE int tpadvertise_full(const char *service, xatmi_service_function function,
                                       const char *function_name) {
    xatmi_name_function(function, function_name);
    return tpadvertise(service, function);
}

/* A call goes only to workers that advertise its service, which is what TPSECONDARYRQ asks for. */
XATMI_REPLACEABLE int tpadvertisex(const char *service, xatmi_service_function function,
                                   long flags) {
    if (flags & TPSINGLETON)
        return xatmi_fail(TPEINVAL, "TPSINGLETON is not supported: use a singleton group");
    return xatmi_check_flags(flags, TPSECONDARYRQ) < 0 ? -1 : tpadvertise(service, function);
}

XATMI_REPLACEABLE void tpexit(void) {
    if (!xatmi_is_server()) exit(EXIT_FAILURE);
    muster_stop(xatmi_running_worker());
}

int tpunadvertise(const char *service) {
    if (xatmi_check_name(service, "a service") < 0) return -1;
    muster_client *client = xatmi_worker();
    if (!client) return -1;
    pthread_mutex_lock(&changing);
    bool is_advertised = xatmi_function_of(service, NULL) != NULL;
    muster_error *error = is_advertised ? muster_withdraw(client, service) : NULL;
    if (is_advertised && !error) xatmi_set_function(service, NULL, NULL);
    pthread_mutex_unlock(&changing);
    if (!is_advertised) return xatmi_fail(TPENOENT, "this server does not advertise %s", service);
    return error ? fail_to_change(error) : 0;
}

static void stop_driver(void) {
    const xatmi_driver *driver = xatmi_current_driver();
    if (driver->stop) driver->stop();
}

static bool start(muster_client *client, void *data) {
    (void)data;
    xatmi_this_thread()->is_dispatcher = true;
    xatmi_is_unthreaded =
        xatmi_chosen_vendor() != XATMI_NO_VENDOR && muster_concurrency(client) == 1;
    xatmi_use_worker(client);
    int status = xatmi_read_autotran() < 0 ? -1 : xatmi_recover(xatmi_connect());
    if (status == 0) status = xatmi_read_name_rules();
    is_starting = true;
    for (const xatmi_service *each = server->services; each && each->name && status == 0; each++) {
        status = offer_with_aliases(each->name, each->function, NULL, XATMI_BUILT_IN);
    }
    has_started = status == 0 &&
                  (!server->init || initialize(xatmi_this_thread(), server->init, "tpsvrinit")) &&
                  (status = finish_aliases()) == 0;
    is_starting = false;
    if (status < 0) userlog("xatmi: cannot start: %s", tpstrerror(tperrno));
    if (!has_started) xatmi_end_callbacks(client);
    if (!has_started) stop_driver();
    fflush(stdout);
    return has_started;
}

static void stop(muster_client *client, void *data) {
    (void)data;
    xatmi_end_callbacks(client);
    xatmi_end_branch_threads();
    xatmi_context *context = xatmi_this_thread();
    if (context->stop_serving) stop_thread(context);
    if (has_started && server->done) server->done();
    xatmi_end_leftovers(context);
    xatmi_end_subscriptions();
    stop_driver();
    tpterm();
    xatmi_use_worker(NULL); /* The program's own threads may go on calling. */
}

int xatmi_serve(int argc, char **argv, const xatmi_server *given) {
    static const char *const capabilities[] = {"meta", "transactions-0.5", NULL};
    argument_count = argc;
    arguments = argv;
    server = given;
    setvbuf(stdout, NULL, _IOLBF, 0); /* so that what a service prints survives its crash */
    int finish_ms = xatmi_seconds_in("XATMI_SERVICE_TIMEOUT", LONGEST_S) * 1000;
    const muster_server worker = {.transactional = true,
                                  .hooks = xatmi_use_switch(server->xa_switch),
                                  .start = start,
                                  .stop = stop,
                                  .capabilities = capabilities,
                                  .finish_ms = finish_ms,
                                  .uses_calling_thread = true};
    int status = muster_run_with_frames(&worker, handle);
    xatmi_use_worker(NULL);
    xatmi_close_rm(xatmi_this_thread());
    return has_started ? status : EXIT_FAILURE;
}
