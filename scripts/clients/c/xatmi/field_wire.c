/* Fielded buffers in a form that does not depend on the machine, for messages and files. */
#include "buffers.h"

#include <errno.h>

_Static_assert(sizeof(long) == 8 && __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__,
               "Values are copied as they are, which needs a 64-bit little-endian machine");

static const char FILE_MAGIC[4] = {'M', 'F', 'B', '1'};

char *xatmi_pack_fields(FBFR32 *fields, size_t *length) {
    char *bytes = xatmi_allocated(malloc(fields->used)), *at = bytes;
    for (const xatmi_field *field = NULL; (field = xatmi_next_field(fields, field));) {
        bool is_string = xatmi_field_type(field->id) == FLD_STRING;
        uint32_t head[] = {field->id, is_string ? (uint32_t)strnlen(field->value, field->length)
                                                : field->length};
        at = mempcpy(mempcpy(at, head, sizeof head), field->value, head[1]);
    }
    *length = (size_t)(at - bytes);
    return bytes;
}

FBFR32 *xatmi_unpack_fields(const char *bytes, size_t length) {
    /* The 8 bytes of an empty string grow most, to 16. */
    FBFR32 *fields = xatmi_scratch_fields(2 * length);
    char *value = xatmi_allocated(malloc(length + 1));
    uint32_t head[2], previous = 0;
    while (length >= sizeof head) {
        memcpy(head, bytes, sizeof head);
        uint32_t id = head[0], count = head[1];
        if (id < previous || !xatmi_is_field_id(id) || count > length - sizeof head) break;
        int type = xatmi_field_type(id);
        *(char *)mempcpy(value, bytes + sizeof head, count) = '\0';
        size_t stored = count + (size_t)(type == FLD_STRING);
        if (xatmi_value_length(type, value, count) != stored) break;
        if (xatmi_set_field(fields, id, -1, value, stored) < 0) break;
        previous = id;
        bytes += sizeof head + count;
        length -= sizeof head + count;
    }
    free(value);
    if (length == 0) return fields;
    free(fields);
    xatmi_field_fail(FNOTFLD, "the data is not a fielded buffer");
    return NULL;
}

int Fwrite32(FBFR32 *buffer, FILE *file) {
    if (!xatmi_is_fielded(buffer)) return -1;
    if (!file) return xatmi_field_fail(FEINVAL, "the file is NULL");
    size_t length;
    char *bytes = xatmi_pack_fields(buffer, &length);
    bool is_written = fwrite(FILE_MAGIC, sizeof FILE_MAGIC, 1, file) == 1 &&
                      fwrite(&(uint32_t){(uint32_t)length}, sizeof(uint32_t), 1, file) == 1 &&
                      fwrite(bytes, 1, length, file) == length && fflush(file) == 0;
    free(bytes);
    return is_written ? 0 : xatmi_field_fail(FEUNIX, "%s", strerror(errno));
}

static int short_read(FILE *file) {
    return xatmi_field_fail(FEUNIX, "%s", ferror(file) ? strerror(errno) : "end of file");
}

int Fread32(FBFR32 *buffer, FILE *file) {
    if (!xatmi_is_fielded(buffer)) return -1;
    if (!file) return xatmi_field_fail(FEINVAL, "the file is NULL");
    uint32_t head[2];
    if (fread(head, sizeof head, 1, file) != 1) return short_read(file);
    if (memcmp(head, FILE_MAGIC, sizeof FILE_MAGIC) != 0) {
        return xatmi_field_fail(FNOTFLD, "the file is not from Fwrite32 of this library");
    }
    size_t length = head[1];
    if (length > buffer->size) return xatmi_field_fail(FNOSPACE, "the file has %zu bytes", length);
    char *bytes = xatmi_allocated(malloc(length + 1));
    int status = fread(bytes, 1, length, file) == length ? 0 : short_read(file);
    FBFR32 *fields = status == 0 ? xatmi_unpack_fields(bytes, length) : NULL;
    status = fields ? xatmi_copy_fields(buffer, fields) : -1;
    free(fields);
    free(bytes);
    return status;
}
