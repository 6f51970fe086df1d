/* The table of live buffers, which tells a wrong pointer without reading from it. */
#include "buffers.h"

enum {
    BUCKET_BITS = 12,
    /* Bytes that a buffer may keep unused when it shrinks. */
    SPARE_BUFFER_BYTES = 65536,
};

typedef struct entry {
    struct entry *next;
    char *data;
    const xatmi_type *type;
    size_t size, capacity;
    char **slot; /* see xatmi_track_buffer */
} entry;

static const xatmi_type types[] = {
    {"STRING", XATMI_STRING}, {"CARRAY", XATMI_BYTES},  {"X_OCTET", XATMI_BYTES},
    {"JSON", XATMI_JSON},     {"FML32", XATMI_FIELDED}, {"UBF", XATMI_FIELDED},
    {"UBF32", XATMI_FIELDED}, {"FML", XATMI_FIELDED},   {"TPINIT", XATMI_INIT},
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static entry *buckets[1 << BUCKET_BITS];

static entry **link_to(const void *data) {
    entry **link = &buckets[(uint64_t)(uintptr_t)data * 0x9E3779B97F4A7C15u >> (64 - BUCKET_BITS)];
    while (*link && (*link)->data != data) link = &(*link)->next;
    return link;
}

const xatmi_type *xatmi_type_named(const char *name) {
    for (size_t i = 0; name && i < sizeof types / sizeof *types; i++) {
        if (*types[i].name != *name) continue;
        if (strncmp(types[i].name, name, XATMI_TYPE_BYTES) == 0) return &types[i];
    }
    return NULL;
}

const xatmi_type *xatmi_type_of(const void *data, size_t *size) {
    pthread_mutex_lock(&mutex);
    const entry *found = *link_to(data);
    const xatmi_type *type = found ? found->type : NULL;
    if (found && size) *size = found->size;
    pthread_mutex_unlock(&mutex);
    return type;
}

/* Each call needs a buffer at both ends, and glibc's calloc bypasses its per-thread cache. */
static char *allocate_zeroed(size_t size) {
    if (size > SMALLEST_BUFFER_BYTES) return calloc(1, size);
    char *data = malloc(size);
    if (data) explicit_bzero(data, size); /* With memset, the compiler would call calloc again. */
    return data;
}

char *xatmi_new_buffer(const xatmi_type *type, size_t size) {
    if (type->name && size < SMALLEST_BUFFER_BYTES) size = SMALLEST_BUFFER_BYTES;
    char *data = size > BUFFER_BYTES ? NULL : allocate_zeroed(size);
    if (!data) return NULL;
    entry *added = xatmi_allocated(malloc(sizeof *added));
    pthread_mutex_lock(&mutex);
    entry **link = link_to(data);
    /* There is an entry already if the program passed an earlier buffer to free(). */
    entry *stale = *link;
    *added = (entry){stale ? stale->next : NULL, data, type, size, size, NULL};
    *link = added;
    pthread_mutex_unlock(&mutex);
    free(stale);
    return data;
}

void xatmi_replace_buffer(char *data, char *successor) {
    pthread_mutex_lock(&mutex);
    entry **link = link_to(data), *old = *link;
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
    if (data) xatmi_replace_buffer(data, NULL);
}

void xatmi_track_buffer(char **slot) {
    pthread_mutex_lock(&mutex);
    entry *found = *link_to(*slot);
    if (found) found->slot = slot;
    pthread_mutex_unlock(&mutex);
}

void xatmi_move_tracking(char **from, char **to) {
    pthread_mutex_lock(&mutex);
    entry *found = *link_to(*from);
    if (found) found->slot = to;
    *to = *from;
    *from = NULL;
    pthread_mutex_unlock(&mutex);
}

bool xatmi_is_tracked(const char *data) {
    pthread_mutex_lock(&mutex);
    const entry *found = *link_to(data);
    bool is_tracked = found && found->slot;
    pthread_mutex_unlock(&mutex);
    return is_tracked;
}

void xatmi_retype_buffer(char *data, const xatmi_type *type) {
    pthread_mutex_lock(&mutex);
    entry *found = *link_to(data);
    if (found) found->type = type;
    pthread_mutex_unlock(&mutex);
}

char *xatmi_resize_buffer(char *data, size_t size) {
    pthread_mutex_lock(&mutex);
    entry *found = *link_to(data);
    const xatmi_type *type = found->type;
    size_t old_size = found->size;
    /* Programs keep other pointers to their buffer, so it moves only to gain or free much. */
    bool stays = size <= found->capacity && found->capacity - size <= SPARE_BUFFER_BYTES;
    if (stays) found->size = size;
    pthread_mutex_unlock(&mutex);
    if (stays && size > old_size) memset(data + old_size, 0, size - old_size);
    if (stays) return data;
    char *moved = xatmi_new_buffer(type, size);
    if (!moved) return NULL;
    memcpy(moved, data, size < old_size ? size : old_size);
    xatmi_replace_buffer(data, moved);
    return moved;
}
