/* Joining and leaving the cluster, and the calls that switch contexts.
 *
 * Tuxedo's tpgetctxt only reads the id, and Enduro/X's also takes the context from the thread.
 * Contexts of TPMULTICONTEXTS follow Tuxedo, and xatmi_take_context follows Enduro/X. Otherwise the
 * thread keeps its context until the program shows that it expects to be without. */
#include "calls.h"

#include <stddef.h>

char *tuxgetenv(const char *name) { return name ? getenv(name) : NULL; }

/* Unlike putenv it copies, since programs pass a buffer that they then reuse. */
int tuxputenv(char *setting) {
    if (!setting) return -1;
    const char *equals = strchr(setting, '=');
    if (!equals) return unsetenv(setting);
    char *name = strndup(setting, (size_t)(equals - setting));
    int status = name ? setenv(name, equals + 1, 1) : -1;
    free(name);
    return status;
}

/* Returns a copy of the application data, or NULL. A password must not name a file to read. */
static char *token_in(const TPINIT *info) {
    size_t size = 0;
    const xatmi_type *type = info ? xatmi_type_of(info, &size) : NULL;
    if (!type || type->kind != XATMI_INIT || info->datalen <= 0) return NULL;
    const char *data = (const char *)info + offsetof(TPINIT, data);
    if ((size_t)info->datalen > size - offsetof(TPINIT, data) || *data == '@') return NULL;
    return xatmi_allocated(strndup(data, (size_t)info->datalen));
}

static int join(const TPINIT *info) {
    XATMI_TAKE_TURN;
    char *token = xatmi_is_server() ? NULL : token_in(info);
    bool is_held = token && xatmi_join(token);
    xatmi_context *context = token && !is_held ? NULL : xatmi_connect();
    if (is_held) xatmi_hold_client(-1);
    free(token);
    if (!context) return -1;
    if (info && (info->flags & TPMULTICONTEXTS) && !context->is_dispatcher)
        context->is_multiple = context->outlives_threads = true;
    xatmi_name_client(&context->messages, context->client, info);
    return 0;
}

/* Returns the thread's context, unless it cannot be left now. */
static xatmi_context *idle_context(const char *function) {
    XATMI_TAKE_TURN;
    xatmi_context *context = xatmi_this_thread();
    if (xatmi_check_outside_handler(&context->messages) < 0) return NULL;
    if (!context->request) return context;
    xatmi_fail(TPEPROTO, "a service cannot call %s", function);
    return NULL;
}

/* The resource manager would go on doing this thread's work in the branch. */
static int fail_in_branch(void) {
    return xatmi_fail(TPEPROTO, "the thread is in an XA branch: first call tpsuspend");
}

int tpinit(TPINIT *info) {
    const xatmi_context *context = idle_context("tpinit");
    if (!context) return -1;
    bool wants_new = xatmi_is_offered() || (info && (info->flags & TPMULTICONTEXTS));
    TPCONTEXT_T previous = wants_new && !context->is_dispatcher ? context->id : TPNULLCONTEXT;
    if (previous && context->is_associated) return fail_in_branch();
    if (previous) xatmi_leave_context();
    if (join(info) == 0) return 0;
    if (!previous) return -1;
    int error = tperrno;
    xatmi_enter_context(previous);
    tperrno = error;
    return -1;
}

int tpterm(void) {
    if (!idle_context("tpterm")) return -1;
    XATMI_TAKE_TURN;
    xatmi_context *context = xatmi_this_thread();
    bool is_shared = context->threads > 1;
    bool is_busy = is_shared || context->own.tx || context->call_count > 0;
    bool is_anothers = context->is_retired || (xatmi_is_offered() && is_busy);
    if (!is_anothers && context->own.tx)
        return xatmi_fail(TPEPROTO, "first commit or abort the transaction");
    if (is_anothers || is_shared || (context->id && context->is_multiple)) {
        xatmi_end_turn(&turn);
        is_anothers ? xatmi_leave_context() : xatmi_end_context(context->id);
        return 0;
    }
    xatmi_offer_context(false);
    xatmi_disconnect(context);
    context->next_timeout_ms = context->timeout_ms = 0;
    if (!context->id) context->is_multiple = context->outlives_threads = false;
    return 0;
}

XATMI_REPLACEABLE int tpappthrinit(TPINIT *info) {
    if (!xatmi_worker()) return -1;
    if (xatmi_this_thread()->is_dispatcher)
        return xatmi_fail(TPEPROTO, "this thread serves calls, and has its context");
    TPINIT own = {0};
    if (info) memcpy(&own, info, offsetof(TPINIT, datalen));
    own.flags |= TPMULTICONTEXTS;
    return tpinit(&own);
}

XATMI_REPLACEABLE int tpappthrterm(void) {
    if (xatmi_is_server() && !xatmi_this_thread()->is_dispatcher) return tpterm();
    return xatmi_fail(TPEPROTO, "this is not a thread that a server has started");
}

XATMI_REPLACEABLE int tpchkauth(void) {
    if (xatmi_is_server()) return TPNOAUTH;
    if (!xatmi_join(NULL)) return tperrno == TPEPERM ? TPAPPAUTH : -1;
    int needed = xatmi_has_own_token() ? TPAPPAUTH : TPNOAUTH;
    xatmi_hold_client(-1);
    return needed;
}

static int get_context(TPCONTEXT_T *id, long flags, bool takes) {
    if (xatmi_check_flags(flags, 0) < 0) return -1;
    if (!id) return xatmi_fail(TPEINVAL, "the context is NULL");
    XATMI_TAKE_TURN;
    xatmi_context *context = xatmi_this_thread();
    bool is_used = context->id || context->client || context->is_open || context->timeout_ms;
    if (takes && xatmi_check_outside_handler(&context->messages) < 0) return -1;
    if (takes && context->is_associated && !context->is_dispatcher) return fail_in_branch();
    bool is_single = !takes && !context->is_multiple && !context->is_dispatcher;
    if (is_used && xatmi_name_context(context, is_single) < 0) return -1;
    *id = context->is_retired ? TPINVALIDCONTEXT : context->id;
    if (!is_used || (context->is_multiple && !takes)) return 0;
    if (context->is_dispatcher) return takes ? TPMULTICONTEXTS : 0;
    xatmi_end_turn(&turn);
    takes ? xatmi_leave_context() : xatmi_offer_context(true);
    return TPMULTICONTEXTS;
}

XATMI_REPLACEABLE int tpgetctxt(TPCONTEXT_T *id, long flags) {
    return get_context(id, flags, false);
}

int xatmi_take_context(TPCONTEXT_T *id, long flags) { return get_context(id, flags, true); }

static int set_context(TPCONTEXT_T id) {
    if (id == TPINVALIDCONTEXT) return xatmi_fail(TPEINVAL, "TPINVALIDCONTEXT is not a context");
    const xatmi_context *context = xatmi_this_thread();
    if (context->is_dispatcher) {
        if (id && id == context->id) return 0;
        return xatmi_fail(TPEPROTO, "a thread that serves calls keeps its context");
    }
    if (!(context = idle_context("tpsetctxt"))) return -1;
    if (!context->id && context->own.tx)
        return xatmi_fail(TPEPROTO, "the transaction would be lost: first call tpgetctxt");
    if (context->is_associated && id != context->id) return fail_in_branch();
    if (id != TPNULLCONTEXT) return xatmi_enter_context(id);
    xatmi_leave_context();
    return 0;
}

XATMI_REPLACEABLE int tpsetctxt(TPCONTEXT_T id, long flags) {
    return xatmi_check_flags(flags, 0) < 0 ? -1 : set_context(id);
}

XATMI_REPLACEABLE TPCONTEXT_T tpnewctxt(int ends_with_thread, int enters) {
    TPCONTEXT_T id = xatmi_add_context(!ends_with_thread);
    if (!id || !enters || set_context(id) == 0) return id;
    xatmi_end_context(id);
    return TPNULLCONTEXT;
}

XATMI_REPLACEABLE void tpfreectxt(TPCONTEXT_T id) {
    const xatmi_context *context = xatmi_this_thread();
    if (id != context->id || idle_context("tpfreectxt")) xatmi_end_context(id);
}
