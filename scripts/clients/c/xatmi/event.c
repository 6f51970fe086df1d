/* Events, on the cluster's topics. A subscription lives in the process that made it. */
#include "calls.h"
#include "expression.h"

#include <ctype.h>
#include <inttypes.h>
#include <regex.h>
#include <signal.h>
#include <stdatomic.h>

/* Starts the name of a group that ends with its expression and filter. A poster learns these names
 * from the node, and so can count its receivers without waiting for them. */
#define CONDITIONAL_PREFIX "xatmi-if."

typedef struct subscription {
    struct subscription *next;
    long handle;
    /* The same for equal subscriptions, so that only one process gets each event. */
    char group[GROUP_BYTES + 1];
    regex_t expression;
    bool has_percent; /* in its expression, which may then be meant for a topic as it is */
    /* The filter in each form that it is valid in. The event's buffer decides which applies. */
    bool has_filter, has_text_filter;
    regex_t text_filter;
    char *fml_filter, *ubf_filter; /* The vendors evaluate some operators differently. */
    char record_filter[EXPRESSION_BYTES + 1]; /* Its names depend on the view of each event. */
    atomic_bool is_removed;
    TPEVCTL control;
    muster_subscription *listening;
    muster_client *client;
    int joined; /* its events that are at work in their transactions; `mutex` guards it */
} subscription;

static atomic_long last_handle;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* guards the rest */
static subscription *subscriptions; /* all but those that a context has for its handler */
static int ending;                  /* removed, but not yet freed */
static pthread_cond_t ended = PTHREAD_COND_INITIALIZER;

int xatmi_fail_with_event_error(muster_error *error) {
    const char *code = error->code;
    int number = strcmp(code, "BAD_REQUEST") == 0 || strcmp(code, "TOO_LARGE") == 0 ? TPEINVAL
                 : strcmp(code, "TOO_MANY") == 0                                    ? TPELIMIT
                                                                                    : 0;
    xatmi_fail_with(error);
    bool is_standard = tperrno == TPEPERM || tperrno == TPETIME || tperrno == TPETRAN;
    if (!number) number = is_standard ? tperrno : TPESYSTEM;
    return xatmi_fail(number, "%s", xatmi_cause());
}

/* Whether a topic has "%XX" in place of this character of an event's name. */
static bool is_escaped(int each) { return each > 0 && (each <= ' ' || strchr("*>\x7f", each)); }

/* Writes up to three bytes and a NUL for a character, and returns their number without the NUL. */
static size_t escape(char *topic, char each) {
    return (size_t)sprintf(topic, is_escaped(each) ? "%%%02X" : "%c", (unsigned char)each);
}

/* Turns a topic into its event's name, in place. */
static void unescape(char *name) {
    for (const char *at = name; *at; name++) {
        bool is_code = *at == '%' && strspn(at + 1, "0123456789ABCDEF") >= 2;
        int code = is_code ? (int)strtol((char[]){at[1], at[2], '\0'}, NULL, 16) : 0;
        *name = (char)(is_escaped(code) ? code : *at);
        at += is_escaped(code) ? 3 : 1;
    }
    *name = '\0';
}

static bool is_refused_by(const char *group, const char *topic, const xatmi_buffer *buffer);

static long publish(xatmi_context *context, const char *topic, cJSON *body, bool waits,
                    int timeout_ms, long flags, const xatmi_buffer *buffer) {
    muster_options options = xatmi_options(context, flags);
    options.timeout_ms = timeout_ms;
    muster_error *error;
    cJSON *result = muster_post_in(context->client, topic, body, waits, &options, &error);
    cJSON_Delete(body);
    if (!result) return xatmi_fail_with_event_error(error);
    long deliveries = 0, jobs = 0;
    xatmi_long_from_json(xatmi_get(result, "deliveries"), &deliveries);
    xatmi_long_from_json(xatmi_get(result, "jobs"), &jobs);
    const cJSON *groups = buffer ? xatmi_get(result, "conditional") : NULL;
    for (const cJSON *each = groups ? groups->child : NULL; each; each = each->next)
        deliveries -= cJSON_IsString(each) && is_refused_by(each->valuestring, topic, buffer);
    cJSON_Delete(result);
    return deliveries + jobs;
}

long xatmi_publish(xatmi_context *context, const char *topic, cJSON *body, bool waits,
                   int timeout_ms) {
    return publish(context, topic, body, waits, timeout_ms, TPNOTRAN, NULL);
}

int tppost(const char *event, char *data, long length, long flags) {
    XATMI_TAKE_TURN;
    int timeout_ms = xatmi_timeout_ms(flags);
    xatmi_buffer buffer;
    if (xatmi_check_flags(flags, XATMI_WAIT_FLAGS | TPNOTRAN | TPNOREPLY) < 0) return -1;
    if (xatmi_check_name(event, "an event") < 0 || xatmi_outgoing(data, length, &buffer) < 0)
        return -1;
    xatmi_context *context = xatmi_connect();
    if (!context) return -1;
    if (xatmi_is_transactional(context, flags) && xatmi_check_transaction(context) < 0) return -1;
    bool waits = !(flags & (TPNOREPLY | TPNOBLOCK));
    char topic[3 * XATMI_SERVICE_NAME_LENGTH + 1] = "";
    for (char *end = topic; *event; event++) end += escape(end, *event);
    long count =
        publish(context, topic, xatmi_to_stored(&buffer), waits, timeout_ms, flags, &buffer);
    /* muster_post_in has already barred the commit. This lets a participant see that. */
    bool has_aborted = count < 0 && (tperrno == TPETRAN || tperrno == TPETIME);
    if (has_aborted && xatmi_is_transactional(context, flags)) xatmi_doom(context);
    if (count < 0) return -1;
    tpurcode = flags & TPNOREPLY ? 0 : count;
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
static void pattern_for(const char *expression, char pattern[3 * EXPRESSION_BYTES + 2]) {
    size_t length = 0;
    const char *at = expression + (*expression == '^');
    while (*at && (!strchr(".[]()*+?{}|^$\\", *at) || strncmp(at, "\\.", 2) == 0)) {
        at += *at == '\\';
        length += escape(pattern + length, *at++);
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
    return regexec(expression, text, 1, &match, 0) == 0 && match.rm_so == 0 && !text[match.rm_eo];
}

static bool matches_topic(const subscription *each, const char *topic) {
    if (!topic) return false;
    char *name = xatmi_allocated(strdup(topic));
    unescape(name);
    bool matches = matches_whole(&each->expression, name);
    free(name);
    return matches || (each->has_percent && matches_whole(&each->expression, topic));
}

/* Returns 1 or 0, or -1 if the filter is not one for this kind of buffer. */
static int passes_filter(const subscription *each, const xatmi_buffer *buffer) {
    if (!each->has_filter || !buffer->data) return !each->has_filter;
    xatmi_kind kind = buffer->type->kind;
    if ((kind == XATMI_STRING || kind == XATMI_JSON) && each->has_text_filter) {
        return regexec(&each->text_filter, buffer->data, 0, NULL, 0) == 0;
    }
    bool is_ubf = strncmp(buffer->type->name, "UBF", 3) == 0;
    const char *tree = is_ubf ? each->ubf_filter : each->fml_filter;
    if (kind != XATMI_RECORD && (kind != XATMI_FIELDED || !tree)) {
        return xatmi_fail(TPEITYPE, "the filter is not valid for a %s buffer", buffer->type->name);
    }
    int result = kind == XATMI_RECORD ? xatmi_test_record(buffer, each->record_filter)
                                      : xatmi_test_expression((FBFR32 *)buffer->data, tree);
    return result < 0 ? xatmi_fail(TPEITYPE, "the filter failed: %s", xatmi_field_cause()) : result;
}

/* See xatmi_source.read. */
static int read_event(const void *data, const cJSON *event, xatmi_buffer *buffer) {
    const subscription *each = data;
    const char *topic = cJSON_GetStringValue(xatmi_get(event, "topic"));
    if (!matches_topic(each, topic) ||
        strncmp(topic, XATMI_BROADCAST_PREFIX, strlen(XATMI_BROADCAST_PREFIX)) == 0) {
        return 0;
    }
    if (xatmi_from_json(xatmi_get(event, "body"), NULL, NULL, TPEITYPE, buffer) < 0) return -1;
    int status = passes_filter(each, buffer);
    if (status <= 0) xatmi_free_buffer(buffer->data);
    return status;
}

static int pass_on(const subscription *each, const xatmi_buffer *buffer) {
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

static int take_event(const subscription *each, const cJSON *event) {
    if (xatmi_get(event, "lost"))
        userlog("xatmi: events for %s may have been lost", each->control.name1);
    xatmi_buffer buffer;
    int status = each->is_removed ? 0 : read_event(each, event, &buffer);
    if (status > 0) {
        status = pass_on(each, &buffer);
        xatmi_free_buffer(buffer.data);
    }
    if (status >= 0) return 0;
    userlog("xatmi: event %s did not reach %s: %s", cJSON_GetStringValue(xatmi_get(event, "topic")),
            each->control.name1, tpstrerror(tperrno));
    return -1;
}

/* The program's signals are not for the library's threads. */
static bool run_in_background(void *(*run)(void *), void *argument) {
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    pthread_t thread;
    bool has_started = pthread_create(&thread, NULL, run, argument) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (has_started) pthread_detach(thread);
    return has_started;
}

typedef struct joined_event {
    subscription *subscriber;
    cJSON *event;
    muster_tx *tx;
} joined_event;

static void count_joined(subscription *each, int change) {
    pthread_mutex_lock(&mutex);
    each->joined += change;
    pthread_cond_broadcast(&ended);
    pthread_mutex_unlock(&mutex);
}

static void *take_in_transaction(void *argument) {
    joined_event *joined = argument;
    xatmi_context *context = xatmi_this_thread();
    context->own = (xatmi_transaction){.tx = joined->tx, .deadline_ms = INT64_MAX};
    if (take_event(joined->subscriber, joined->event) < 0) xatmi_doom(context);
    if (joined->subscriber->is_removed) muster_tx_set_abort_only(joined->tx, "it has ended");
    context->own.tx = NULL;
    muster_error_free(muster_event_done(joined->tx)); /* Otherwise the poster times out. */
    xatmi_leave_context();
    count_joined(joined->subscriber, -1);
    cJSON_Delete(joined->event);
    free(joined);
    return NULL;
}

/* Events in transactions do not wait for each other: one may hold what another needs. */
static void on_event(const cJSON *event, void *data) {
    subscription *each = data;
    muster_tx *tx = muster_event_tx(each->client, event);
    if (!tx) {
        take_event(each, event);
        return;
    }
    joined_event *joined = xatmi_allocated(malloc(sizeof *joined));
    *joined = (joined_event){each, xatmi_allocated(cJSON_Duplicate(event, true)), tx};
    count_joined(each, 1);
    if (!run_in_background(take_in_transaction, joined)) take_in_transaction(joined);
}

static int check_subscription(const char *expression, const char *filter, const TPEVCTL *control) {
    if (!expression || !*expression || strlen(expression) > EXPRESSION_BYTES ||
        strlen(filter) > EXPRESSION_BYTES) {
        return xatmi_fail(TPEINVAL, "an expression has 1 to %d bytes", EXPRESSION_BYTES);
    }
    if (!control) return 0;
    long target = control->flags & ~(TPEVPERSIST | TPEVTRAN);
    if (target != TPEVSERVICE && target != TPEVQUEUE) {
        return xatmi_fail(TPEINVAL, "TPEVCTL needs either TPEVSERVICE or TPEVQUEUE");
    }
    if (target == TPEVQUEUE && xatmi_check_name(control->name2, "a queue") < 0) return -1;
    /* Without a queue space, it shares its events with the same subscription in Go. */
    if (target == TPEVQUEUE && control->name1[0] == '\0') return 0;
    return xatmi_check_name(control->name1, "a service or queue space");
}

static void free_subscription(void *data) {
    subscription *each = data;
    if (each->listening) muster_unsubscribe(each->listening);
    pthread_mutex_lock(&mutex);
    while (each->joined > 0) pthread_cond_wait(&ended, &mutex);
    pthread_mutex_unlock(&mutex);
    regfree(&each->expression);
    if (each->has_text_filter) regfree(&each->text_filter);
    free(each->fml_filter);
    free(each->ubf_filter);
    free(each);
}

static FLDID32 any_name(const char *name, const void *data) {
    (void)name, (void)data;
    return (FLDID32)FLD_STRING << XATMI_NUMBER_BITS | 1;
}

/* Checks the syntax alone, since a name that is no field may be a member of a record. */
static bool is_record_filter(const char *filter) {
    char *tree = xatmi_compile_with_names(filter, false, &(xatmi_names){any_name, NULL});
    bool is_valid = tree != NULL;
    free(tree);
    return is_valid;
}

static subscription *new_subscription(const char *expression, const char *filter,
                                      const TPEVCTL *control) {
    subscription *added = xatmi_allocated(calloc(1, sizeof *added));
    if (regcomp(&added->expression, expression, REG_EXTENDED) != 0) {
        free(added);
        xatmi_fail(TPEINVAL, "%s is not a regular expression", expression);
        return NULL;
    }
    added->has_percent = strchr(expression, '%') != NULL;
    added->has_filter = *filter != '\0';
    if (added->has_filter) {
        int options = REG_EXTENDED | REG_NOSUB;
        added->has_text_filter = regcomp(&added->text_filter, filter, options) == 0;
        added->ubf_filter = xatmi_compile_tree(filter, true);
        added->fml_filter = xatmi_compile_expression(filter);
        strcpy(added->record_filter, filter);
    }
    bool is_compiled = added->has_text_filter || added->fml_filter || added->ubf_filter;
    if (added->has_filter && !is_compiled && !is_record_filter(filter)) {
        free_subscription(added);
        xatmi_fail(TPEINVAL, "the filter is neither a regular nor a Boolean expression: %s",
                   xatmi_field_cause());
        return NULL;
    }
    if (control) added->control = *control;
    char key[2 * (EXPRESSION_BYTES + XATMI_SERVICE_NAME_LENGTH) + 4];
    snprintf(key, sizeof key, "%s\n%s\n%s\n%s", expression, filter, added->control.name1,
             added->control.flags & TPEVQUEUE ? added->control.name2 : "");
    /* tpenqueue and the log need a name. */
    if (control && control->name1[0] == '\0') strcpy(added->control.name1, control->name2);
    size_t length = strlen(expression) + strlen(filter);
    if (xatmi_chosen_vendor() == XATMI_ENDUROX && length <= SHOWN_CONDITION_BYTES) {
        cJSON *condition = xatmi_to_base64(key, length + 1);
        snprintf(added->group, sizeof added->group, CONDITIONAL_PREFIX "%016" PRIx64 ".%s",
                 xatmi_hash(key), condition->valuestring);
        cJSON_Delete(condition);
    } else {
        snprintf(added->group, sizeof added->group, "xatmi-%016" PRIx64, xatmi_hash(key));
    }
    return added;
}

/* Any subscriber may have written this. With "%", a Boolean filter runs further expressions. */
static bool is_cheap(const char *text) {
    regex_t compiled;
    if (strchr(text, '%') || xatmi_compile_name(&compiled, text) < 0) return false;
    regfree(&compiled);
    return true;
}

static bool has_function_call(const char *filter) {
    for (bool follows_name = false; *filter; filter++) {
        unsigned char each = (unsigned char)*filter;
        if (each == '(' && follows_name) return true;
        if (!isspace(each)) follows_name = isalnum(each) || each == '_';
    }
    return false;
}

/* Whether a group will certainly drop an event. */
static bool is_refused_by(const char *group, const char *topic, const xatmi_buffer *buffer) {
    const char *dot = strrchr(group, '.');
    cJSON *encoded = cJSON_CreateString(dot ? dot + 1 : "");
    size_t length;
    char *expression = xatmi_from_base64(encoded, &length);
    cJSON_Delete(encoded);
    char *filter = expression ? strchr(expression, '\n') : NULL;
    bool is_refused = false;
    if (filter) *filter++ = '\0';
    if (filter && is_cheap(expression)) {
        xatmi_kind kind = buffer->data ? buffer->type->kind : XATMI_STRING;
        bool is_boolean = kind == XATMI_FIELDED || kind == XATMI_RECORD;
        if (!is_cheap(filter) || (is_boolean && has_function_call(filter))) *filter = '\0';
        subscription *copy = new_subscription(expression, filter, NULL);
        is_refused = copy && (!matches_topic(copy, topic) || passes_filter(copy, buffer) == 0);
        if (copy) free_subscription(copy);
    }
    free(expression);
    return is_refused;
}

/* Has the events passed to the context's handler of unsolicited messages. */
static int subscribe_handler(xatmi_context *context, const char *pattern, subscription *added) {
    xatmi_messages *messages = &context->messages;
    for (size_t i = 0; i < messages->count; i++) {
        const subscription *each = messages->sources[i].data;
        if (messages->sources[i].handle && strcmp(each->group, added->group) == 0)
            return xatmi_fail(TPEMATCH, "this client has that subscription");
    }
    xatmi_source source = {
        .handle = added->handle, .read = read_event, .release = free_subscription, .data = added};
    muster_error *error = xatmi_add_source(messages, context->client, pattern, source);
    return error ? xatmi_fail_with_event_error(error) : 0;
}

/* Has a thread of the library pass them to a service or queue. */
static int subscribe_process(muster_client *client, const char *pattern, subscription *added) {
    muster_error *error = NULL;
    pthread_mutex_lock(&mutex);
    const subscription *equal = subscriptions;
    while (equal && strcmp(equal->group, added->group) != 0) equal = equal->next;
    added->client = client;
    if (!equal) {
        added->listening = (added->control.flags & TPEVTRAN ? muster_listen_in : muster_listen)(
            client, pattern, added->group, on_event, added, &error);
    }
    if (added->listening) {
        added->next = subscriptions;
        subscriptions = added;
        xatmi_hold_client(1);
    }
    pthread_mutex_unlock(&mutex);
    if (equal) return xatmi_fail(TPEMATCH, "this process has that subscription");
    return error ? xatmi_fail_with_event_error(error) : 0;
}

long tpsubscribe(const char *expression, const char *filter, TPEVCTL *control, long flags) {
    XATMI_TAKE_TURN;
    if (!filter) filter = "";
    if (xatmi_check_flags(flags, XATMI_WAIT_FLAGS) < 0) return -1;
    if (check_subscription(expression, filter, control) < 0) return -1;
    xatmi_context *context = xatmi_connect();
    if (!context) return -1;
    if (!control && xatmi_is_server()) return xatmi_fail(TPEINVAL, "a server needs a TPEVCTL");
    subscription *added = new_subscription(expression, filter, control);
    if (!added) return -1;
    char pattern[3 * EXPRESSION_BYTES + 2];
    pattern_for(expression, pattern);
    long handle = added->handle = ++last_handle;
    int status = control ? subscribe_process(context->client, pattern, added)
                         : subscribe_handler(context, pattern, added);
    if (status < 0) free_subscription(added);
    return status < 0 ? -1 : handle;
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

static int unsubscribe_handler(xatmi_messages *messages, long handle) {
    int count = 0;
    for (size_t i = messages->count; i-- > 0;) {
        long each = messages->sources[i].handle;
        if (!each || (handle != -1 && each != handle)) continue;
        xatmi_remove_source(messages, i);
        count++;
    }
    return count;
}

int tpunsubscribe(long handle, long flags) {
    XATMI_TAKE_TURN;
    if (xatmi_check_flags(flags, XATMI_WAIT_FLAGS) < 0) return -1;
    xatmi_context *context = xatmi_this_thread();
    subscription *removed = NULL;
    int count = unsubscribe_handler(&context->messages, handle);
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
    if (!removed || !context->request || !run_in_background(end_subscriptions, removed))
        end_subscriptions(removed);
    tpurcode = count;
    return count;
}

void xatmi_end_subscriptions(void) {
    tpunsubscribe(-1, 0);
    pthread_mutex_lock(&mutex);
    while (ending > 0) pthread_cond_wait(&ended, &mutex);
    pthread_mutex_unlock(&mutex);
}
