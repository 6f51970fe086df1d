/* Typed buffers. A table of the live ones tells a wrong pointer without reading from it. */
#include "buffers.h"

enum { TYPE_BYTES = 8, BUCKET_BITS = 12 };

typedef struct record {
    struct record *next;
    char *data;
    const xatmi_type *type;
    size_t size;
    char **slot; /* see xatmi_track_buffer */
} record;

static const xatmi_type types[] = {
    {"STRING", XATMI_STRING}, {"CARRAY", XATMI_BYTES},  {"X_OCTET", XATMI_BYTES},
    {"JSON", XATMI_JSON},     {"FML32", XATMI_FIELDED}, {"UBF", XATMI_FIELDED},
    {"UBF32", XATMI_FIELDED}, {"TPINIT", XATMI_INIT},
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static record *buckets[1 << BUCKET_BITS];

static record **link_to(const void *data) {
    record **link = &buckets[(uint64_t)(uintptr_t)data * 0x9E3779B97F4A7C15u >> (64 - BUCKET_BITS)];
    while (*link && (*link)->data != data) link = &(*link)->next;
    return link;
}

const xatmi_type *xatmi_type_named(const char *name) {
    for (size_t i = 0; name && i < sizeof types / sizeof *types; i++) {
        if (strncmp(types[i].name, name, TYPE_BYTES) == 0) return &types[i];
    }
    return NULL;
}

const xatmi_type *xatmi_type_of(const void *data, size_t *size) {
    pthread_mutex_lock(&mutex);
    const record *found = *link_to(data);
    const xatmi_type *type = found ? found->type : NULL;
    if (found && size) *size = found->size;
    pthread_mutex_unlock(&mutex);
    return type;
}

char *xatmi_new_buffer(const xatmi_type *type, size_t size) {
    if (type->name && size < SMALLEST_BUFFER_BYTES) size = SMALLEST_BUFFER_BYTES;
    char *data = size > BUFFER_BYTES ? NULL : calloc(1, size);
    if (!data) return NULL;
    if (type->kind == XATMI_FIELDED) xatmi_fields_init((FBFR32 *)data, size);
    record *added = xatmi_allocated(malloc(sizeof *added));
    pthread_mutex_lock(&mutex);
    record **link = link_to(data);
    /* There is a record already if the program passed an earlier buffer to free(). */
    record *stale = *link;
    *added = (record){.next = stale ? stale->next : NULL, .data = data, .type = type, .size = size};
    *link = added;
    pthread_mutex_unlock(&mutex);
    free(stale);
    return data;
}

/* Frees a buffer. `successor`, which may be NULL, takes its place in a tracking slot. */
static void replace(char *data, char *successor) {
    pthread_mutex_lock(&mutex);
    record **link = link_to(data), *old = *link;
    if (old) *link = old->next;
    if (old && old->slot) {
        *old->slot = successor;
        if (successor) (*link_to(successor))->slot = old->slot;
    }
    pthread_mutex_unlock(&mutex);
    if (!old) return;
    /* Or it would pass for a program's own copy of a fielded buffer. */
    if (old->size >= sizeof(FBFR32)) explicit_bzero(data, sizeof(FBFR32));
    free(data);
    free(old);
}

void xatmi_free_buffer(char *data) {
    if (data) replace(data, NULL);
}

void xatmi_track_buffer(char **slot) {
    pthread_mutex_lock(&mutex);
    record *found = *link_to(*slot);
    if (found) found->slot = slot;
    pthread_mutex_unlock(&mutex);
}

char *xatmi_resize_buffer(char *data, size_t size) {
    size_t old_size = 0;
    const xatmi_type *type = xatmi_type_of(data, &old_size);
    char *moved = xatmi_new_buffer(type, size);
    if (!moved) return NULL;
    xatmi_type_of(moved, &size);
    if (type->kind == XATMI_FIELDED) {
        xatmi_copy_fields((FBFR32 *)moved, (FBFR32 *)data);
    } else {
        memcpy(moved, data, size < old_size ? size : old_size);
    }
    replace(data, moved);
    return moved;
}

/* The type of a buffer of tpalloc, or NULL with TPEINVAL. */
static const xatmi_type *typed(const char *data, size_t *size) {
    const xatmi_type *type = xatmi_type_of(data, size);
    if (type && type->name) return type;
    xatmi_fail(TPEINVAL, "the buffer is not from tpalloc, or was freed");
    return NULL;
}

static bool is_size(long size) {
    return (size >= 0 && size <= BUFFER_BYTES) ||
           xatmi_fail(TPEINVAL, "the size must be 0 to %d bytes", BUFFER_BYTES) == 0;
}

static char *or_out_of_memory(char *data) {
    if (!data) xatmi_fail(TPEOS, "out of memory");
    return data;
}

char *tpalloc(const char *type, const char *subtype, long size) {
    (void)subtype; /* None of these types has subtypes. */
    const xatmi_type *known = xatmi_type_named(type);
    if (!type) {
        xatmi_fail(TPEINVAL, "the type is NULL");
    } else if (!known) {
        xatmi_fail(TPENOENT, "there is no buffer type \"%.16s\"", type);
    } else if (is_size(size)) {
        return or_out_of_memory(xatmi_new_buffer(known, (size_t)size));
    }
    return NULL;
}

char *tprealloc(char *buffer, long size) {
    const xatmi_type *type = typed(buffer, NULL);
    if (!type || !is_size(size)) return NULL;
    if (type->kind == XATMI_FIELDED) {
        if (size < SMALLEST_BUFFER_BYTES) size = SMALLEST_BUFFER_BYTES;
        long used = Fused32((FBFR32 *)buffer);
        if (used < 0 || used > size) {
            xatmi_fail(TPEINVAL, "%s", used < 0 ? xatmi_field_cause() : "the fields would not fit");
            return NULL;
        }
    }
    return or_out_of_memory(xatmi_resize_buffer(buffer, (size_t)size));
}

void tpfree(char *buffer) {
    if (buffer && typed(buffer, NULL)) xatmi_free_buffer(buffer);
}

long tptypes(char *buffer, char *type, char *subtype) {
    size_t size = 0;
    const xatmi_type *known = typed(buffer, &size);
    if (!known) return -1;
    if (type) strcpy(type, known->name);
    if (subtype) *subtype = '\0';
    return (long)size;
}

int xatmi_outgoing(char *data, long length, xatmi_buffer *buffer) {
    *buffer = (xatmi_buffer){0};
    if (!data) return 0;
    size_t size = 0, used;
    const xatmi_type *type = typed(data, &size);
    if (!type) return -1;
    if (type->kind == XATMI_INIT) return xatmi_fail(TPEINVAL, "a TPINIT buffer cannot be sent");
    if (type->kind == XATMI_FIELDED) {
        if (!xatmi_is_fielded((FBFR32 *)data))
            return xatmi_fail(TPEINVAL, "%s", xatmi_field_cause());
        used = ((FBFR32 *)data)->used;
    } else if (type->kind == XATMI_BYTES) {
        if (length < 0 || (size_t)length > size) {
            return xatmi_fail(TPEINVAL, "the length %ld is not within the %zu bytes of the buffer",
                              length, size);
        }
        used = (size_t)length;
    } else {
        used = strnlen(data, size) + 1;
        if (used > size) return xatmi_fail(TPEINVAL, "the %s buffer has no NUL", type->name);
    }
    *buffer = (xatmi_buffer){data, type, used};
    return 0;
}

int xatmi_check_target(char **target, const long *length, const xatmi_type **type) {
    if (!target || !length) return xatmi_fail(TPEINVAL, "the buffer or length to receive is NULL");
    *type = *target ? typed(*target, NULL) : NULL;
    return *target && !*type ? -1 : 0;
}

int xatmi_check_change(const xatmi_buffer *received, const xatmi_type *type, long flags) {
    if (!(flags & TPNOCHANGE) || !type || !received->data) return 0;
    if (type->kind == received->type->kind) return 0;
    return xatmi_fail(TPEOTYPE, "received %s, not %s", received->type->name, type->name);
}

void xatmi_deliver(xatmi_buffer *received, char **target, long *length) {
    *length = (long)received->length;
    if (!received->data) return;
    size_t size = 0;
    /* Programs keep other pointers to their buffer, and count on its size: move it only to grow. */
    if (xatmi_type_of(*target, &size) && size >= received->length) {
        pthread_mutex_lock(&mutex);
        (*link_to(*target))->type = received->type;
        pthread_mutex_unlock(&mutex);
        memcpy(*target, received->data, received->length);
        if (received->type->kind == XATMI_FIELDED) ((FBFR32 *)*target)->size = (uint32_t)size;
        xatmi_free_buffer(received->data);
    } else {
        replace(*target, received->data);
        *target = received->data;
    }
    received->data = NULL;
}
