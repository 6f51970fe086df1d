/* Buffers as JSON. A buffer travels as a plain value, which is what other services see, and a
 * descriptor, which restores it exactly: {"type", "ids" of fields, "data" in base64, "urcode"}. A
 * record has its view as "subtype", and "members" in place of "data".
 *
 * A request has its descriptor in the call's `meta`, since the caller does not know who answers.
 * Everywhere else the two are sealed in one value: an object gains the key XATMI_SEAL, and any
 * other value becomes the "body" of the descriptor under that key.
 *
 * A direct call between XATMI programs needs no JSON: its frame has the bytes of "data". */
#include "views.h"

/* Returns NULL if there is no plain value. */
static cJSON *plain_value(const xatmi_buffer *buffer, cJSON *ids, bool *is_exact) {
    *is_exact = true;
    if (!buffer->data) return xatmi_allocated(cJSON_CreateNull());
    switch (buffer->type->kind) {
    case XATMI_BYTES: return xatmi_to_base64(buffer->data, buffer->length);
    case XATMI_FIELDED: return xatmi_fields_to_json((FBFR32 *)buffer->data, ids, is_exact);
    case XATMI_RECORD:
        return xatmi_record_to_json(xatmi_view_of(buffer->type), buffer->data, XATMI_PLAIN_FORM,
                                    is_exact);
    case XATMI_JSON: *is_exact = false; return xatmi_parse_exactly(buffer->data);
    default: return xatmi_is_utf8(buffer->data) ? cJSON_CreateString(buffer->data) : NULL;
    }
}

cJSON *xatmi_to_plain(const xatmi_buffer *buffer) {
    bool is_exact;
    cJSON *value = plain_value(buffer, NULL, &is_exact);
    if (value) return value;
    xatmi_kind kind = buffer->type->kind;
    xatmi_fail(TPEITYPE, "%s",
               kind == XATMI_STRING ? "the string is not UTF-8"
               : kind == XATMI_JSON ? "the buffer is not JSON, or would not arrive unchanged"
                                    : xatmi_field_cause());
    return NULL;
}

bool xatmi_to_frame(const xatmi_buffer *buffer, long urcode, muster_frame *frame, char **packed) {
    *frame = (muster_frame){.code = urcode, .bytes = buffer->data};
    *packed = NULL;
    if (!buffer->data) return true;
    xatmi_kind kind = buffer->type->kind;
    if (kind == XATMI_RECORD) return false;
    strncpy(frame->type, buffer->type->name, FRAME_TYPE_BYTES);
    if (kind == XATMI_FIELDED) {
        frame->bytes = *packed = xatmi_pack_fields((FBFR32 *)buffer->data, &frame->length);
    } else {
        frame->length = buffer->length - (kind != XATMI_BYTES);
    }
    return true;
}

static cJSON *exact_data(const xatmi_buffer *buffer) {
    muster_frame frame;
    char *packed;
    xatmi_to_frame(buffer, 0, &frame, &packed);
    cJSON *data = xatmi_to_base64(frame.bytes, frame.length);
    free(packed);
    return data;
}

/* Returns the descriptor, and sets `*plain` to the plain value or NULL. */
static cJSON *describe(const xatmi_buffer *buffer, bool for_anyone, cJSON **plain) {
    cJSON *descriptor = xatmi_object();
    *plain = NULL;
    if (!buffer->data) return descriptor;
    xatmi_kind kind = buffer->type->kind;
    const xatmi_view *view = xatmi_view_of(buffer->type);
    bool is_fml = buffer->type == xatmi_type_named("FML"); /* a name that 0.3.0 would refuse */
    xatmi_put(descriptor, "type",
              cJSON_CreateStringReference(is_fml ? "FML32" : buffer->type->name));
    if (is_fml) xatmi_put(descriptor, "as", cJSON_CreateStringReference("FML"));
    if (view) xatmi_put(descriptor, "subtype", cJSON_CreateStringReference(view->name));
    cJSON *ids = for_anyone && kind == XATMI_FIELDED ? xatmi_object() : NULL;
    bool is_exact = false;
    int field_error = Ferror32;
    if (for_anyone || view || kind == XATMI_STRING) *plain = plain_value(buffer, ids, &is_exact);
    Ferror32 = field_error;
    if (*plain && ids) {
        xatmi_put(descriptor, "ids", ids);
    } else {
        cJSON_Delete(ids);
    }
    if (*plain && is_exact) return descriptor;
    xatmi_put(descriptor, view ? "members" : "data",
              view ? xatmi_record_to_json(view, buffer->data, XATMI_EXACT_FORM, &is_exact)
                   : exact_data(buffer));
    return descriptor;
}

cJSON *xatmi_to_request(const xatmi_buffer *buffer, cJSON **meta) {
    cJSON *plain;
    *meta = xatmi_object();
    xatmi_put(*meta, "xatmi", describe(buffer, true, &plain));
    if (!plain && buffer->data) xatmi_put(*meta, "required", cJSON_CreateTrue());
    return plain ? plain : xatmi_allocated(cJSON_CreateNull());
}

cJSON *xatmi_seal(const xatmi_buffer *buffer, long urcode, bool for_anyone) {
    cJSON *plain, *descriptor = describe(buffer, for_anyone, &plain);
    if (urcode != 0) xatmi_put(descriptor, "urcode", xatmi_long_as_string(urcode));
    cJSON *sealed = cJSON_IsObject(plain) ? plain : xatmi_object();
    if (plain && plain != sealed) xatmi_put(descriptor, "body", plain);
    xatmi_put(sealed, XATMI_SEAL, descriptor);
    if (!for_anyone && sealed->child != descriptor) {
        cJSON_InsertItemInArray(sealed, 0, cJSON_DetachItemViaPointer(sealed, descriptor));
    }
    return sealed;
}

cJSON *xatmi_to_stored(const xatmi_buffer *buffer) {
    bool is_exact;
    bool is_mere = !buffer->data || buffer->type->kind == XATMI_STRING;
    cJSON *plain = is_mere ? plain_value(buffer, NULL, &is_exact) : NULL;
    return plain ? plain : xatmi_seal(buffer, 0, true);
}

static int from_bytes(const xatmi_type *type, const char *bytes, size_t length,
                      xatmi_buffer *buffer) {
    size_t used = length + (type->kind != XATMI_BYTES);
    char *data = xatmi_new_typed_buffer(type, used);
    *buffer = (xatmi_buffer){memcpy(xatmi_allocated(data), bytes, length), type, used};
    return 0;
}

static int from_scratch(const xatmi_type *type, FBFR32 *fields, int error, xatmi_buffer *buffer) {
    if (!fields) return xatmi_fail(error, "%s", xatmi_field_cause());
    size_t size = fields->used + (size_t)SPARE_FIELD_BYTES;
    char *data = xatmi_allocated(xatmi_new_typed_buffer(type, size));
    xatmi_copy_fields((FBFR32 *)data, fields);
    *buffer = (xatmi_buffer){data, type, fields->used};
    free(fields);
    return 0;
}

static int from_members(const xatmi_type *type, const cJSON *members, int error,
                        xatmi_buffer *buffer) {
    const xatmi_view *view = xatmi_view_of(type);
    char *data = xatmi_allocated(xatmi_new_typed_buffer(type, 0));
    if (xatmi_record_from_json(view, members, data) < 0) {
        xatmi_free_buffer(data);
        return xatmi_fail(error, "%s", xatmi_field_cause());
    }
    *buffer = (xatmi_buffer){data, type, view->size};
    return 0;
}

static int from_exact(const xatmi_type *type, const char *bytes, size_t length, int error,
                      xatmi_buffer *buffer) {
    return type->kind == XATMI_FIELDED
               ? from_scratch(type, xatmi_unpack_fields(bytes, length), error, buffer)
               : from_bytes(type, bytes, length, buffer);
}

int xatmi_from_frame(const muster_frame *frame, int error, xatmi_buffer *buffer) {
    *buffer = (xatmi_buffer){0};
    if (!*frame->type) return 0;
    const xatmi_type *type = xatmi_type_named(frame->type);
    if (!type || type->kind == XATMI_INIT) return xatmi_fail(error, "the frame has no valid type");
    return from_exact(type, frame->bytes, frame->length, error, buffer);
}

static int from_data(const xatmi_type *type, const cJSON *data, int error, xatmi_buffer *buffer) {
    if (type->kind == XATMI_RECORD) return from_members(type, data, error, buffer);
    size_t length;
    char *bytes = xatmi_from_base64(data, &length);
    if (!bytes) return xatmi_fail(error, "expected a string in base64 for a %s buffer", type->name);
    int status = from_exact(type, bytes, length, error, buffer);
    free(bytes);
    return status;
}

int xatmi_from_plain(const xatmi_type *type, const cJSON *value, const cJSON *ids, int error,
                     xatmi_buffer *buffer) {
    if (type->kind == XATMI_BYTES || type->kind == XATMI_RECORD) {
        return from_data(type, value, error, buffer);
    }
    if (type->kind == XATMI_STRING && cJSON_IsString(value)) {
        return from_bytes(type, value->valuestring, strlen(value->valuestring), buffer);
    }
    if (type->kind == XATMI_FIELDED && cJSON_IsObject(value)) {
        return from_scratch(type, xatmi_fields_from_json(value, ids), error, buffer);
    }
    if (type->kind != XATMI_JSON)
        return xatmi_fail(error, "the value is not a %s buffer", type->name);
    char *text = xatmi_print_exactly(value);
    from_bytes(type, text, strlen(text), buffer);
    cJSON_free(text);
    return 0;
}

/* The record type of {"VIEW": {...}}, or NULL. */
static const xatmi_type *type_of_wrapped(const cJSON *value) {
    const cJSON *only = cJSON_IsObject(value) ? value->child : NULL;
    if (!cJSON_IsObject(only) || only->next) return NULL;
    int field_error = Ferror32;
    const xatmi_type *type = xatmi_find_record_type(NULL, only->string);
    Ferror32 = field_error;
    const xatmi_view *view = xatmi_view_of(type);
    return view && strcmp(view->name, only->string) == 0 ? type : NULL;
}

/* Returns NULL if the field tables cannot be read. Moves `*value` to the members of a record. */
static const xatmi_type *type_for(const cJSON **value, const xatmi_type *wanted) {
    bool is_string = cJSON_IsString(*value), is_object = cJSON_IsObject(*value);
    if (wanted && (wanted->kind == XATMI_JSON || (wanted->kind == XATMI_BYTES && is_string) ||
                   (wanted->kind == XATMI_FIELDED && is_object))) {
        return wanted;
    }
    bool wants_record = is_object && xatmi_view_of(wanted);
    long names = is_object && !wants_record ? xatmi_load_tables() : 0;
    const cJSON *member = (*value)->child;
    while (names > 0 && member && Fldid32(member->string) != BADFLDID) member = member->next;
    if (names > 0 && !member) return xatmi_type_named(getenv("FIELDTBLS32") ? "FML32" : "UBF");
    const xatmi_type *wrapped = type_of_wrapped(*value);
    if (wrapped) *value = (*value)->child;
    bool is_other = wrapped && xatmi_view_of(wrapped) != xatmi_view_of(wanted);
    if (wants_record && !is_other) return wanted;
    if (wrapped || names < 0) return wrapped;
    return xatmi_type_named(is_string ? "STRING" : "JSON");
}

static const char *string_at(const cJSON *object, const char *name) {
    return cJSON_GetStringValue(xatmi_get(object, name));
}

static bool has_plain_value(const xatmi_buffer *buffer, const cJSON *value) {
    bool is_exact;
    cJSON *plain = plain_value(buffer, NULL, &is_exact);
    bool is_same = xatmi_is_same_json(plain, value);
    cJSON_Delete(plain);
    return is_same;
}

static int from_described(const cJSON *plain, const cJSON *descriptor, bool may_be_edited,
                          int error, xatmi_buffer *buffer) {
    if (!xatmi_get(descriptor, "type")) return 0;
    const char *name = string_at(descriptor, xatmi_get(descriptor, "as") ? "as" : "type");
    const char *subtype = string_at(descriptor, "subtype");
    const xatmi_type *type = xatmi_find_type(name, subtype, error);
    if (!type) return -1;
    if (xatmi_view_of(type) && strcmp(xatmi_view_of(type)->name, subtype) != 0) {
        return xatmi_fail(error, "there is no view %.40s", subtype); /* only 16 bytes matched */
    }
    if (type->kind == XATMI_INIT) return xatmi_fail(error, "a TPINIT buffer cannot be received");
    const cJSON *data = xatmi_get(descriptor, type->kind == XATMI_RECORD ? "members" : "data");
    if (data && from_data(type, data, error, buffer) < 0) return -1;
    if (data && !(plain && may_be_edited)) return 0;
    if (data && type->kind == XATMI_RECORD && has_plain_value(buffer, plain)) return 0;
    if (!plain) return xatmi_fail(error, "the %s buffer has no \"body\"", type->name);
    xatmi_buffer edited;
    int status = xatmi_from_plain(type, plain, xatmi_get(descriptor, "ids"), error, &edited);
    bool is_same = false;
    if (status == 0 && data && type->kind == XATMI_FIELDED) {
        is_same = Fcmp32((FBFR32 *)buffer->data, (FBFR32 *)edited.data) == 0;
    } else if (status == 0 && data && type->kind == XATMI_JSON) {
        cJSON *original = cJSON_Parse(buffer->data);
        is_same = xatmi_is_same_json(original, plain);
        cJSON_Delete(original);
    }
    xatmi_free_buffer(is_same ? edited.data : buffer->data);
    if (!is_same) *buffer = status == 0 ? edited : (xatmi_buffer){0};
    return status;
}

int xatmi_from_json(const cJSON *value, const cJSON *descriptor, const xatmi_type *wanted,
                    int error, xatmi_buffer *buffer) {
    *buffer = (xatmi_buffer){0};
    if (descriptor) return from_described(value, descriptor, false, error, buffer);
    descriptor = xatmi_get(value, XATMI_SEAL);
    if (!descriptor) {
        if (!value || cJSON_IsNull(value)) return 0;
        const xatmi_type *type = type_for(&value, wanted);
        if (!type) return xatmi_fail(error, "%s", xatmi_field_cause());
        return xatmi_from_plain(type, value, NULL, error, buffer);
    }
    const cJSON *body = xatmi_get(descriptor, "body");
    bool is_only_seal = !value->child->next;
    bool has_data = xatmi_get(descriptor, "data") || xatmi_get(descriptor, "members");
    if (body || (is_only_seal && has_data)) {
        return from_described(body, descriptor, true, error, buffer);
    }
    /* A JSON program may have changed the object and passed it on, with the descriptor in it. */
    cJSON *object = xatmi_allocated(cJSON_Duplicate(value, true));
    cJSON_DeleteItemFromObjectCaseSensitive(object, XATMI_SEAL);
    int status = from_described(object, descriptor, true, error, buffer);
    cJSON_Delete(object);
    return status;
}
