/* Errors and their memory. */
#include "internal.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

void *muster_allocated(void *pointer) {
    if (!pointer) {
        fputs("muster: out of memory\n", stderr);
        abort();
    }
    return pointer;
}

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
    return error;
}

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
