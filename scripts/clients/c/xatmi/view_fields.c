/* Conversion between records and fielded buffers. Where the FML and UBF calls differ, each does
 * what its own programs expect. */
#include "views.h"

typedef int (*merge_function)(FBFR32 *target, FBFR32 *source);

static const xatmi_view *view_for(FBFR32 *buffer, const char *record, const char *name) {
    if (!xatmi_is_fielded(buffer)) return NULL;
    if (record) return xatmi_find_view(name, 32);
    xatmi_field_fail(FEINVAL, "the record is NULL");
    return NULL;
}

static bool is_mapped(const xatmi_member *member, int direction) {
    return member->field_name && (member->mapping & direction);
}

static FLDID32 id_of(const xatmi_member *member) {
    FLDID32 id = member->id != BADFLDID ? member->id : Fldid32(member->field_name);
    if (id == BADFLDID) {
        xatmi_field_fail(FBADFLD, "the field of %s: %s", member->name, xatmi_field_cause());
    }
    return id;
}

typedef enum null_rule { SKIP_NULLS, ADD_NULLS, STOP_AT_NULL } null_rule;

static null_rule null_rule_for(int mode, bool is_ubf) {
    if (is_ubf && xatmi_is_endurox()) return mode == FUPDATE ? STOP_AT_NULL : ADD_NULLS;
    return is_ubf && mode == FCONCAT ? ADD_NULLS : SKIP_NULLS;
}

/* Moves `*index` to the next element to convert, unless it is at one. False if none is left. */
static bool find_element(const xatmi_member *member, const char *record, null_rule rule,
                         size_t *index) {
    for (size_t count = xatmi_used_count(member, record); *index < count; ++*index) {
        if (rule == ADD_NULLS || !xatmi_is_null(member, record, *index)) return true;
        if (rule == STOP_AT_NULL) break;
    }
    return false;
}

static int add_member(FBFR32 **fields, const xatmi_member *member, const char *record,
                      null_rule rule, int format) {
    FLDID32 id = id_of(member);
    if (id == BADFLDID) return -1;
    for (size_t i = 0; find_element(member, record, rule, &i); i++) {
        if (xatmi_append_element(fields, id, member, record, i, format) < 0) return -1;
    }
    return 0;
}

/* Makes the lengths of strings, and for FML the count member, tell what was transferred. */
static void report_transfer(const xatmi_member *member, char *record, null_rule rule, bool is_ubf) {
    long transferred = 0;
    for (size_t i = 0; find_element(member, record, rule, &i); i++) {
        transferred++;
        xatmi_set_length(member, record, i, xatmi_used_bytes(member, record, i));
    }
    if (!is_ubf) xatmi_set_count(member, record, transferred);
}

static int to_fields(FBFR32 *buffer, char *record, int mode, const char *name, bool is_ubf) {
    static const merge_function merges[] = {
        [FUPDATE] = Fupdate32, [FCONCAT] = Fconcat32, [FJOIN] = Fjoin32, [FOJOIN] = Fojoin32};
    const xatmi_view *view = view_for(buffer, record, name);
    if (!view) return -1;
    if (mode < FUPDATE || mode > FOJOIN) return xatmi_field_fail(FEINVAL, "%d is no mode", mode);
    FBFR32 *fields = xatmi_scratch_fields(SMALLEST_BUFFER_BYTES);
    null_rule rule = null_rule_for(mode, is_ubf);
    int status = 0, format = is_ubf ? XATMI_UBF_FORMAT : 0;
    for (size_t i = 0; i < view->count && status == 0; i++) {
        const xatmi_member *member = &view->members[i];
        if (!is_mapped(member, F_STOF)) continue;
        if (is_ubf) status = xatmi_check_member(member, record, FEINVAL);
        if (status == 0) status = add_member(&fields, member, record, rule, format);
    }
    if (status == 0) status = merges[mode](buffer, fields);
    free(fields);
    if (status < 0) return -1;
    for (size_t i = 0; i < view->count; i++) {
        const xatmi_member *member = &view->members[i];
        if (is_mapped(member, F_STOF)) report_transfer(member, record, rule, is_ubf);
    }
    return 0;
}

XATMI_REPLACEABLE int Fvstof32(FBFR32 *buffer, char *record, int mode, char *name) {
    return to_fields(buffer, record, mode, name, false);
}

XATMI_REPLACEABLE int Bvstof(UBFH *buffer, char *record, int mode, char *name) {
    return to_fields(buffer, record, mode, name, true);
}

/* FML cuts a value that is too long, and leaves its full length in the length member. */
static int take_member(FBFR32 *buffer, const xatmi_member *member, char *record, bool is_ubf) {
    FLDID32 id = id_of(member);
    if (id == BADFLDID) return -1;
    xatmi_clear_member(member, record);
    long present = Foccur32(buffer, id), room = (long)member->count;
    for (long i = 0; i < present && i < room; i++) {
        FLDLEN32 length;
        const char *found = Ffind32(buffer, id, (FLDOCC32)i, &length);
        int type = xatmi_field_type(id) | (is_ubf ? XATMI_UBF_FORMAT : 0);
        char *value = found ? xatmi_convert_value(found, &length, type, member->type) : NULL;
        if (!value) return -1;
        xatmi_store_element(member, record, (size_t)i, value, length);
        free(value);
        if (is_ubf && length > member->size) {
            return xatmi_field_fail(FNOSPACE, "%s does not fit in %s", member->field_name,
                                    member->name);
        }
        if (member->type == FLD_STRING) xatmi_element(member, record, (size_t)i + 1)[-1] = '\0';
    }
    xatmi_set_count(member, record, present <= room ? present : is_ubf ? room : room - present);
    return present < 0 ? -1 : 0;
}

static int from_fields(FBFR32 *buffer, char *record, const char *name, bool is_ubf) {
    const xatmi_view *view = view_for(buffer, record, name);
    if (!view) return -1;
    /* After an error the record is unchanged. */
    char *copy = memcpy(xatmi_allocated(malloc(view->size)), record, view->size);
    if (is_ubf) xatmi_clear_record(view, copy);
    int status = 0;
    for (size_t i = 0; i < view->count && status == 0; i++) {
        const xatmi_member *member = &view->members[i];
        if (is_mapped(member, F_FTOS)) status = take_member(buffer, member, copy, is_ubf);
    }
    if (status == 0) memcpy(record, copy, view->size);
    free(copy);
    return status;
}

XATMI_REPLACEABLE int Fvftos32(FBFR32 *buffer, char *record, char *name) {
    return from_fields(buffer, record, name, false);
}

XATMI_REPLACEABLE int Bvftos(UBFH *buffer, char *record, char *name) {
    return from_fields(buffer, record, name, true);
}

XATMI_REPLACEABLE int Fvopt32(char *member_name, int option, char *name) {
    if (option < F_OFF || option > F_BOTH) return xatmi_field_fail(FEINVAL, "unknown option");
    const xatmi_view *view = xatmi_find_view(name, 32);
    xatmi_member *member = view ? xatmi_find_member(view, member_name) : NULL;
    if (member) member->mapping = option;
    return member ? 0 : -1;
}
