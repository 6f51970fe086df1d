/* Building and reading cJSON values. */
#include "internal.h"

#include <string.h>

void muster_put(cJSON *object, const char *name, cJSON *value) {
    cJSON_AddItemToObjectCS(object, name, muster_allocated(value));
}

void muster_put_string(cJSON *object, const char *name, const char *value) {
    if (value) muster_put(object, name, cJSON_CreateString(value));
}

cJSON *muster_new_object(void) { return muster_allocated(cJSON_CreateObject()); }

cJSON *muster_object_with(const char *name, const char *value) {
    cJSON *object = muster_new_object();
    muster_put_string(object, name, value);
    return object;
}

cJSON *muster_array_of(cJSON *item) {
    cJSON *array = muster_allocated(cJSON_CreateArray());
    if (item) cJSON_AddItemToArray(array, item);
    return array;
}

cJSON *muster_copy(const cJSON *value) {
    return muster_allocated(value ? cJSON_Duplicate(value, true) : cJSON_CreateNull());
}

cJSON *muster_borrow(const cJSON *value) {
    cJSON *reference = muster_allocated(cJSON_CreateNull());
    if (!value) return reference;
    *reference = *value;
    reference->next = reference->prev = NULL;
    reference->string = NULL;
    reference->type |= cJSON_IsReference;
    return reference;
}

bool muster_has_string(const cJSON *array, const char *wanted) {
    for (const cJSON *each = array ? array->child : NULL; each; each = each->next) {
        if (cJSON_IsString(each) && strcmp(each->valuestring, wanted) == 0) return true;
    }
    return false;
}

bool muster_field_is(const cJSON *object, const char *name, const char *value) {
    return strcmp(muster_string_at(object, name), value) == 0;
}

int64_t muster_count_at(const cJSON *object, const char *name) {
    double value = muster_number_at(object, name);
    return value > 0 && value < 1e16 ? (int64_t)value : 0;
}

/* The first letter spares most comparisons. */
static const cJSON *field_of(const cJSON *object, const char *name) {
    for (const cJSON *at = object ? object->child : NULL; at && at->string; at = at->next) {
        if (*at->string == *name && strcmp(at->string, name) == 0) return at;
    }
    return NULL;
}

const char *muster_string_at(const cJSON *object, const char *name) {
    const cJSON *field = field_of(object, name);
    return cJSON_IsString(field) ? field->valuestring : "";
}

double muster_number_at(const cJSON *object, const char *name) {
    const cJSON *field = field_of(object, name);
    return cJSON_IsNumber(field) ? field->valuedouble : 0;
}
