/* The calls on whole buffers. Each builds its result aside, so a failure changes nothing. */
#include "buffers.h"

/* What to keep of occurrences that only one buffer has. Where both have one, the source wins. */
enum { TARGET_ONLY = 1, SOURCE_ONLY = 2, UNPAIRED = 4 /* no occurrence matches another */ };

static int append(FBFR32 *result, const xatmi_field *field) {
    return xatmi_set_field(result, field->id, -1, field->value, field->length);
}

static int finish(FBFR32 *target, FBFR32 *result, int status) {
    if (status == 0) status = xatmi_copy_fields(target, result);
    free(result);
    return status;
}

static int merge(FBFR32 *target, FBFR32 *source, int keep) {
    if (!xatmi_is_fielded(target) || !xatmi_is_fielded(source)) return -1;
    FBFR32 *result = xatmi_scratch_fields((size_t)target->used + source->used);
    xatmi_field old = {0}, new = {0};
    xatmi_next_field(target, &old);
    xatmi_next_field(source, &new);
    int status = 0;
    while ((old.id || new.id) && status == 0) {
        if (old.id == new.id && !(keep & UNPAIRED)) {
            status = append(result, &new);
            xatmi_next_field(target, &old);
            xatmi_next_field(source, &new);
        } else if (old.id && (!new.id || old.id <= new.id)) {
            if (keep & TARGET_ONLY) status = append(result, &old);
            xatmi_next_field(target, &old);
        } else {
            if (keep & SOURCE_ONLY) status = append(result, &new);
            xatmi_next_field(source, &new);
        }
    }
    return finish(target, result, status);
}

static int select_fields(FBFR32 *target, FBFR32 *source, const FLDID32 *ids, bool keeps_listed) {
    if (!xatmi_is_fielded(target) || !xatmi_is_fielded(source)) return -1;
    FBFR32 *result = xatmi_scratch_fields(source->used);
    int status = 0;
    for (xatmi_field field = {0}; status == 0 && xatmi_next_field(source, &field);) {
        const FLDID32 *id = ids;
        while (id && *id != BADFLDID && *id != field.id) id++;
        if ((id && *id != BADFLDID) == keeps_listed) status = append(result, &field);
    }
    return finish(target, result, status);
}

int Fcpy32(FBFR32 *target, FBFR32 *source) {
    if (!xatmi_is_fielded(target) || !xatmi_is_fielded(source)) return -1;
    return xatmi_copy_fields(target, source);
}

int Fconcat32(FBFR32 *target, FBFR32 *source) {
    return merge(target, source, TARGET_ONLY | SOURCE_ONLY | UNPAIRED);
}

int Fupdate32(FBFR32 *target, FBFR32 *source) {
    return merge(target, source, TARGET_ONLY | SOURCE_ONLY);
}

int Fjoin32(FBFR32 *target, FBFR32 *source) { return merge(target, source, 0); }
int Fojoin32(FBFR32 *target, FBFR32 *source) { return merge(target, source, TARGET_ONLY); }
int Fproj32(FBFR32 *buffer, const FLDID32 *ids) { return select_fields(buffer, buffer, ids, true); }

int Fprojcpy32(FBFR32 *target, FBFR32 *source, const FLDID32 *ids) {
    return select_fields(target, source, ids, true);
}

int Fdelete32(FBFR32 *buffer, const FLDID32 *ids) {
    if (!xatmi_is_fielded(buffer)) return -1;
    size_t used = buffer->used;
    if (select_fields(buffer, buffer, ids, false) < 0) return -1;
    if (buffer->used < used || !xatmi_is_endurox()) return 0;
    return xatmi_field_fail(FNOTPRES, "the buffer has none of the fields");
}
