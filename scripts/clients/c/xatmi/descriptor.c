/* What a context has open: calls without their replies, and conversations. */
#include "calls.h"

#include <limits.h>

/* Numbers are not reused at once, so that a stale descriptor is an error. */
int xatmi_new_cd(xatmi_context *context) {
    for (;;) {
        int cd = context->last_cd = context->last_cd % INT_MAX + 1;
        bool is_used = context->request && context->request->conversation.cd == cd;
        for (size_t i = 0; i < context->call_count; i++) is_used |= context->calls[i].cd == cd;
        for (size_t i = 0; i < CONVERSATIONS; i++) is_used |= context->conversations[i].cd == cd;
        if (!is_used) return cd;
    }
}

void xatmi_round_trip(xatmi_context *context) {
    cJSON_Delete(muster_request(context->client, "echo", NULL, NULL, NULL));
}

void xatmi_remove_call(xatmi_context *context, size_t index) {
    size_t later = --context->call_count - index;
    memmove(&context->calls[index], &context->calls[index + 1], later * sizeof *context->calls);
    memmove(&context->pendings[index], &context->pendings[index + 1], later * sizeof(void *));
}

void xatmi_cancel_call(xatmi_context *context, size_t index) {
    xatmi_descriptor call = context->calls[index];
    muster_pending *pending = context->pendings[index];
    if (!call.is_transactional && muster_wait_any(&pending, 1, 0) == 0) {
        call.reply = muster_finish(pending, &call.error);
    } else if (pending) {
        /* Outside a transaction the call is handed off, so the node discards only its reply. */
        muster_cancel(pending);
        context->has_discarded = true;
    }
    if (call.error && muster_not_started(call.error))
        userlog("xatmi: a call whose reply was discarded did not run: %s", call.error->message);
    cJSON_Delete(call.reply);
    muster_error_free(call.error);
    xatmi_remove_call(context, index);
}

int xatmi_cancel_calls(xatmi_context *context, bool only_transactional) {
    int count = 0;
    for (size_t i = context->call_count; i-- > 0;) {
        if (only_transactional && !context->calls[i].is_transactional) continue;
        xatmi_cancel_call(context, i);
        count++;
    }
    return count;
}

void xatmi_end_conversation(xatmi_conversation *conversation) {
    if (conversation->stream) muster_cancel(conversation->stream);
    cJSON_Delete(conversation->early);
    free(conversation->parts);
    cJSON_Delete(conversation->result);
    muster_error_free(conversation->error);
    *conversation = (xatmi_conversation){0};
}

int xatmi_disconnect_all(xatmi_context *context, bool only_transactional) {
    int count = 0;
    for (size_t i = 0; i < CONVERSATIONS; i++) {
        if (!context->conversations[i].cd) continue;
        if (only_transactional && !context->conversations[i].is_transactional) continue;
        xatmi_end_conversation(&context->conversations[i]);
        count++;
    }
    return count;
}
