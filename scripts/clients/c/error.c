/* Errors and their memory. */
#include "internal.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

static muster_error *format_error(const char *code, const char *format, va_list arguments) {
    muster_error *error = muster_allocated(calloc(1, sizeof *error));
    error->code = muster_allocated(strdup(code));
    size_t length;
    FILE *stream = muster_allocated(open_memstream(&error->message, &length));
    vfprintf(stream, format, arguments);
    fclose(stream);
    return error;
}

muster_error *muster_error_new(const char *code, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    muster_error *error = format_error(code, format, arguments);
    va_end(arguments);
    return error;
}

muster_error *muster_error_from(const cJSON *message) {
    muster_error *error = muster_error_new(muster_string_at(message, "code"), "%s",
                                           muster_string_at(message, "message"));
    error->retryable = cJSON_IsTrue(cJSON_GetObjectItem(message, "retryable"));
    error->details = cJSON_Duplicate(cJSON_GetObjectItem(message, "details"), true);
    error->is_unstarted = cJSON_IsFalse(cJSON_GetObjectItem(message, "started"));
    return error;
}

muster_error *muster_error_copy(const muster_error *error) {
    muster_error *copy = muster_error_new(error->code, "%s", error->message);
    copy->retryable = error->retryable;
    copy->details = cJSON_Duplicate(error->details, true);
    copy->is_unstarted = error->is_unstarted;
    return copy;
}

muster_error *muster_retryable(muster_error *error) {
    error->retryable = true;
    return error;
}

muster_error *muster_unstarted(muster_error *error) {
    error->is_unstarted = true;
    return error;
}

muster_error *muster_detailed(muster_error *error, const char *name, const char *value) {
    if (!cJSON_IsObject(error->details)) {
        cJSON_Delete(error->details);
        error->details = muster_new_object();
    }
    cJSON_DeleteItemFromObjectCaseSensitive(error->details, name);
    muster_put_string(error->details, name, value);
    return error;
}

muster_error *muster_doubtful(muster_error *error) {
    error->is_unstarted = false;
    return muster_detailed(error, "outcome", "unknown");
}

muster_error *muster_missing(const char *what) {
    return muster_unstarted(muster_error_new("BAD_REQUEST", "The %s is NULL", what));
}

void *muster_report(muster_error **out, muster_error *error) {
    if (out) {
        *out = error;
    } else {
        muster_error_free(error);
    }
    return NULL;
}

bool muster_in_doubt(const muster_error *error) {
    return error && strcmp(muster_string_at(error->details, "outcome"), "unknown") == 0;
}

bool muster_is_invalid(const muster_error *error) {
    return !muster_in_doubt(error) &&
           (strcmp(error->code, "BAD_REQUEST") == 0 || strcmp(error->code, "TOO_LARGE") == 0);
}

bool muster_not_started(const muster_error *error) { return error && error->is_unstarted; }

void muster_error_free(muster_error *error) {
    if (!error) return;
    free(error->code);
    free(error->message);
    cJSON_Delete(error->details);
    free(error);
}

cJSON *muster_fail(muster_call *call, const char *code, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    muster_error *error = format_error(code, format, arguments);
    va_end(arguments);
    return muster_fail_with(call, error);
}

cJSON *muster_fail_with(muster_call *call, muster_error *error) {
    muster_error_free(call->error);
    call->error = error;
    return NULL;
}
