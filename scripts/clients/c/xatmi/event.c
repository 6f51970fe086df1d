/* Events, on the cluster's topics. A subscription lives in the process that made it. */
#include "calls.h"

#include <inttypes.h>
#include <regex.h>
#include <stdatomic.h>

typedef struct subscription {
    struct subscription *next;
    long handle;
    char group[32]; /* the same for equal subscriptions, so that only one process gets each event */
    regex_t expression, filter;
    bool has_filter;
    atomic_bool is_removed;
    TPEVCTL control;
    muster_subscription *listening;
} subscription;

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* guards the rest */
static subscription *subscriptions;
static long last_handle;
static int ending; /* removed, but not yet freed */
static pthread_cond_t ended = PTHREAD_COND_INITIALIZER;

static int fail_with(muster_error *error) {
    int number = strcmp(error->code, "BAD_REQUEST") == 0 || strcmp(error->code, "TOO_LARGE") == 0
                     ? TPEINVAL
                     : 0;
    xatmi_fail_with(error);
    if (!number) number = tperrno == TPEPERM || tperrno == TPETIME ? tperrno : TPESYSTEM;
    return xatmi_fail(number, "%s", xatmi_cause());
}

int tppost(const char *event, char *data, long length, long flags) {
    int timeout_ms = xatmi_timeout_ms(flags);
    xatmi_buffer buffer;
    if (xatmi_check_flags(flags, XATMI_WAIT_FLAGS | TPNOTRAN | TPNOREPLY) < 0) return -1;
    if (xatmi_check_name(event, "an event") < 0 || xatmi_outgoing(data, length, &buffer) < 0)
        return -1;
    xatmi_context *context = xatmi_connect();
    if (!context) return -1;
    if (xatmi_is_transactional(context, flags)) {
        return xatmi_fail(TPETRAN, "an event cannot join a transaction: pass TPNOTRAN");
    }
    muster_options options = xatmi_options(context, flags);
    options.timeout_ms = timeout_ms;
    muster_error *error;
    cJSON *body = xatmi_to_stored(&buffer);
    bool waits = !(flags & (TPNOREPLY | TPNOBLOCK));
    cJSON *result = muster_post(context->client, event, body, waits, &options, &error);
    cJSON_Delete(body);
    if (!result) return fail_with(error);
    long deliveries = 0, jobs = 0;
    xatmi_long_from_json(xatmi_get(result, "deliveries"), &deliveries);
    xatmi_long_from_json(xatmi_get(result, "jobs"), &jobs);
    cJSON_Delete(result);
    tpurcode = flags & TPNOREPLY ? 0 : deliveries + jobs;
    return (int)tpurcode;
}

/* Whether a "|" may stand outside all parentheses. */
static bool has_alternatives(const char *at) {
    for (int depth = 0; *at; at++) {
        if (*at == '[' || (*at == '|' && depth <= 0)) return strchr(at, '|') != NULL;
        depth += (*at == '(') - (*at == ')');
        if (*at == '\\' && at[1]) at++;
    }
    return false;
}

/* The narrowest topic pattern that covers a regular expression: its literal start, to a dot. */
static void pattern_for(const char *expression, char pattern[EXPRESSION_BYTES + 2]) {
    size_t length = 0;
    const char *at = expression + (*expression == '^');
    while (*at && (!strchr(".[]()*+?{}|^$\\", *at) || strncmp(at, "\\.", 2) == 0)) {
        at += *at == '\\';
        pattern[length++] = *at++;
    }
    pattern[length] = '\0';
    if (!*at || strcmp(at, "$") == 0) return;
    if (length > 0 && strchr("*?{", *at)) length--;
    if (has_alternatives(at)) length = 0;
    while (length > 0 && pattern[length - 1] != '.') length--;
    strcpy(pattern + length, ">");
}

static bool matches_whole(const regex_t *expression, const char *text) {
    regmatch_t match;
    return text && regexec(expression, text, 1, &match, 0) == 0 && match.rm_so == 0 &&
           !text[match.rm_eo];
}

static int pass_on(const subscription *each, const xatmi_buffer *buffer) {
    if (each->has_filter && buffer->data) {
        if (buffer->type->kind != XATMI_STRING && buffer->type->kind != XATMI_JSON) {
            return xatmi_fail(TPEITYPE, "a filter applies only to STRING and JSON buffers");
        }
        if (regexec(&each->filter, buffer->data, 0, NULL, 0) != 0) return 0;
    } else if (each->has_filter) {
        return 0;
    }
    TPEVCTL control = each->control;
    long length = (long)buffer->length;
    if (control.flags & TPEVQUEUE) {
        return tpenqueue(control.name1, control.name2, &control.qctl, buffer->data, length, 0);
    }
    /* Waiting for the service keeps events in order, and leaves a backlog to the subscription. */
    char *reply = NULL;
    int status = tpcall(control.name1, buffer->data, length, &reply, &length, 0);
    tpfree(reply);
    return status < 0 && tperrno != TPESVCFAIL ? -1 : 0;
}

static void on_event(const cJSON *event, void *data) {
    const subscription *each = data;
    const char *topic = cJSON_GetStringValue(xatmi_get(event, "topic"));
    if (xatmi_get(event, "lost"))
        userlog("xatmi: events for %s may have been lost", each->control.name1);
    if (each->is_removed || !matches_whole(&each->expression, topic)) return;
    xatmi_buffer buffer;
    if (xatmi_from_json(xatmi_get(event, "body"), NULL, NULL, TPEITYPE, &buffer) < 0 ||
        pass_on(each, &buffer) < 0) {
        userlog("xatmi: event %s did not reach %s: %s", topic, each->control.name1,
                tpstrerror(tperrno));
    }
    xatmi_free_buffer(buffer.data);
}

/* Whether a filter is a Boolean expression on fields rather than a regular expression. */
static bool is_boolean(const char *filter) {
    static const char *const operators[] = {"==", "!=", "%%", "!%", "&&", "||", "<=", ">="};
    for (size_t i = 0; i < sizeof operators / sizeof *operators; i++) {
        if (strstr(filter, operators[i])) return true;
    }
    char name[EXPRESSION_BYTES + 1];
    filter += strspn(filter, "!( ");
    snprintf(name, sizeof name, "%.*s", (int)strcspn(filter, "<>[ "), filter);
    return strpbrk(filter, "<>") && Fldid32(name) != BADFLDID;
}

static int check_subscription(const char *expression, const char *filter, const TPEVCTL *control) {
    if (!expression || !*expression || strlen(expression) > EXPRESSION_BYTES ||
        strlen(filter) > EXPRESSION_BYTES) {
        return xatmi_fail(TPEINVAL, "an expression has 1 to %d bytes", EXPRESSION_BYTES);
    }
    if (is_boolean(filter)) return xatmi_fail(TPEINVAL, "Boolean filters are not supported");
    long target = control ? control->flags & ~TPEVPERSIST : 0;
    if (target != TPEVSERVICE && target != TPEVQUEUE) {
        return xatmi_fail(TPEINVAL, "TPEVCTL needs either TPEVSERVICE or TPEVQUEUE");
    }
    if (target == TPEVQUEUE && xatmi_check_name(control->name2, "a queue") < 0) return -1;
    return xatmi_check_name(control->name1, "a service or queue space");
}

static void free_subscription(subscription *each) {
    if (each->listening) muster_unsubscribe(each->listening);
    regfree(&each->expression);
    if (each->has_filter) regfree(&each->filter);
    free(each);
}

static subscription *new_subscription(const char *expression, const char *filter,
                                      const TPEVCTL *control) {
    subscription *added = xatmi_allocated(calloc(1, sizeof *added));
    if (regcomp(&added->expression, expression, REG_EXTENDED) != 0) {
        free(added);
        return NULL;
    }
    added->has_filter = *filter && regcomp(&added->filter, filter, REG_EXTENDED | REG_NOSUB) == 0;
    if (*filter && !added->has_filter) {
        free_subscription(added);
        return NULL;
    }
    added->control = *control;
    char key[2 * (EXPRESSION_BYTES + XATMI_SERVICE_NAME_LENGTH) + 4];
    snprintf(key, sizeof key, "%s\n%s\n%s\n%s", expression, filter, control->name1,
             control->flags & TPEVQUEUE ? control->name2 : "");
    snprintf(added->group, sizeof added->group, "xatmi-%016" PRIx64, xatmi_hash(key));
    return added;
}

long tpsubscribe(const char *expression, const char *filter, TPEVCTL *control, long flags) {
    if (!filter) filter = "";
    if (xatmi_check_flags(flags, XATMI_WAIT_FLAGS) < 0) return -1;
    if (check_subscription(expression, filter, control) < 0) return -1;
    const xatmi_context *context = xatmi_connect();
    if (!context) return -1;
    subscription *added = new_subscription(expression, filter, control);
    if (!added) return xatmi_fail(TPEINVAL, "invalid regular expression");
    char pattern[EXPRESSION_BYTES + 2];
    pattern_for(expression, pattern);
    muster_error *error = NULL;
    long handle = -1;
    pthread_mutex_lock(&mutex);
    const subscription *equal = subscriptions;
    while (equal && strcmp(equal->group, added->group) != 0) equal = equal->next;
    if (!equal)
        added->listening =
            muster_listen(context->client, pattern, added->group, on_event, added, &error);
    if (added->listening) {
        handle = added->handle = ++last_handle;
        added->next = subscriptions;
        subscriptions = added;
        xatmi_hold_client(1);
    }
    pthread_mutex_unlock(&mutex);
    if (handle > 0) return handle;
    free_subscription(added);
    return error ? fail_with(error) : xatmi_fail(TPEMATCH, "this process has that subscription");
}

/* Ending a subscription waits for the event in flight, whose service may be the caller. */
static void *end_subscriptions(void *list) {
    for (subscription *each = list, *next; each; each = next) {
        next = each->next;
        free_subscription(each);
        xatmi_hold_client(-1);
        pthread_mutex_lock(&mutex);
        ending--;
        pthread_cond_broadcast(&ended);
        pthread_mutex_unlock(&mutex);
    }
    return NULL;
}

int tpunsubscribe(long handle, long flags) {
    if (xatmi_check_flags(flags, XATMI_WAIT_FLAGS) < 0) return -1;
    subscription *removed = NULL;
    int count = 0;
    pthread_mutex_lock(&mutex);
    for (subscription **link = &subscriptions, *each; (each = *link);) {
        if (handle != -1 && each->handle != handle) {
            link = &each->next;
            continue;
        }
        *link = each->next;
        each->next = removed;
        each->is_removed = true;
        removed = each;
        count++;
        ending++;
    }
    pthread_mutex_unlock(&mutex);
    if (count == 0 && handle != -1)
        return xatmi_fail(TPEINVAL, "this process has no subscription %ld", handle);
    pthread_t thread;
    if (removed && xatmi_this_thread()->request &&
        pthread_create(&thread, NULL, end_subscriptions, removed) == 0) {
        pthread_detach(thread);
    } else {
        end_subscriptions(removed);
    }
    tpurcode = count;
    return count;
}

void xatmi_end_subscriptions(void) {
    tpunsubscribe(-1, 0);
    pthread_mutex_lock(&mutex);
    while (ending > 0) pthread_cond_wait(&ended, &mutex);
    pthread_mutex_unlock(&mutex);
}
