/* Fielded buffers as text: a line "NAME<tab>value" for each occurrence, then an empty line. */
#include "buffers.h"

#include <ctype.h>
#include <errno.h>

int Ffprint32(FBFR32 *buffer, FILE *file) {
    if (!xatmi_is_fielded(buffer)) return -1;
    if (!file) return xatmi_field_fail(FEINVAL, "the file is NULL");
    for (const xatmi_field *field = NULL; (field = xatmi_next_field(buffer, field));) {
        FLDLEN32 length;
        const char *name = Fname32(field->id);
        const char *bytes = Ftypcvt32(&length, FLD_CARRAY, field->value,
                                      xatmi_field_type(field->id), field->length);
        if (!bytes) return -1;
        if (name) fprintf(file, "%s\t", name);
        if (!name) fprintf(file, "((FLDID32)%u)\t", field->id);
        for (FLDLEN32 i = 0; i < length; i++) {
            unsigned char byte = (unsigned char)bytes[i];
            if (byte == '\\') fputc(byte, file);
            fprintf(file, byte >= ' ' && byte <= '~' ? "%c" : "\\%02x", byte);
        }
        fputc('\n', file);
    }
    bool is_written = fputc('\n', file) != EOF && fflush(file) == 0 && !ferror(file);
    return is_written ? 0 : xatmi_field_fail(FEUNIX, "%s", strerror(errno));
}

int Fprint32(FBFR32 *buffer) { return Ffprint32(buffer, stdout); }

static FLDID32 id_in(const char *name) {
    const char *digits = strncmp(name, "((FLDID32)", 10) == 0    ? name + 10
                         : strncmp(name, "((BFLDID32)", 11) == 0 ? name + 11
                                                                 : NULL;
    if (!digits) return Fldid32(name);
    char *end;
    unsigned long id = strtoul(digits, &end, 10);
    if (strcmp(end, ")") != 0 || id > UINT32_MAX) id = BADFLDID;
    return xatmi_is_field_id((FLDID32)id) ? (FLDID32)id : BADFLDID;
}

/* Decodes in place. Returns the length, or -1. */
static long unescape(char *text) {
    char *to = text;
    for (const char *at = text; *at; at++) {
        if (*at != '\\' || at[1] == '\\') {
            at += *at == '\\';
            *to++ = *at;
        } else if (isxdigit((unsigned char)at[1]) && isxdigit((unsigned char)at[2])) {
            *to++ = (char)strtol((const char[]){at[1], at[2], '\0'}, NULL, 16);
            at += 2;
        } else {
            return xatmi_field_fail(FSYNTAX, "expected two hex digits or \\ after a \\");
        }
    }
    *to = '\0';
    return to - text;
}

/* A conversion would take "1,5" for 1, and "abc" for 0. */
static bool is_value_of(int type, const char *text, size_t length) {
    if (type == FLD_CARRAY) return true;
    if (type == FLD_CHAR) return length <= 1;
    char *end = strchr(text, '\0');
    errno = 0;
    if (type <= FLD_LONG) {
        long value = strtol(text, &end, 10);
        if (errno || (type == FLD_SHORT && value != (short)value)) return false;
    } else if (type != FLD_STRING) {
        xatmi_parse_number(text, &end);
    }
    return end + strspn(end, " \t") == text + length;
}

/* Before the name, "+" changes occurrence 0, "-" deletes it, and "=" copies another field's. */
static int apply_line(FBFR32 *buffer, char *line) {
    char command = strchr("+-=", *line) ? *line++ : '\0';
    char *value = strchr(line, '\t');
    if (value) *value++ = '\0';
    if (!value && command != '-') return xatmi_field_fail(FSYNTAX, "expected a tab after the name");
    FLDID32 id = id_in(line);
    if (id == BADFLDID) return -1;
    if (command == '-') return Fdel32(buffer, id, 0);
    if (command == '=') {
        FLDID32 source = id_in(value);
        FLDLEN32 length;
        const char *found = source == BADFLDID ? NULL : Ffind32(buffer, source, 0, &length);
        return found ? CFchg32(buffer, id, 0, found, length, xatmi_field_type(source)) : -1;
    }
    long length = unescape(value);
    if (length < 0) return -1;
    if (!is_value_of(xatmi_field_type(id), value, (size_t)length)) {
        return xatmi_field_fail(FSYNTAX, "the value of %s is not a %s", line, Ftype32(id));
    }
    return CFchg32(buffer, id, command == '+' ? 0 : -1, value, (FLDLEN32)length, FLD_CARRAY);
}

int Fextread32(FBFR32 *buffer, FILE *file) {
    if (!xatmi_is_fielded(buffer)) return -1;
    if (!file) return xatmi_field_fail(FEINVAL, "the file is NULL");
    FBFR32 *before = xatmi_scratch_fields(buffer->used);
    xatmi_copy_fields(before, buffer);
    char *text = NULL;
    size_t room = 0;
    int status = 0;
    for (long number = 1, length; status == 0 && (length = getline(&text, &room, file)) >= 0;
         number++) {
        if (length > 0 && text[length - 1] == '\n') text[--length] = '\0';
        if (length > 0 && text[length - 1] == '\r') text[--length] = '\0';
        if (length == 0) break;
        char *line = text + (strncmp(text, "\xEF\xBB\xBF", 3) == 0 ? 3 : 0);
        if (strlen(text) != (size_t)length) {
            status = xatmi_field_fail(FSYNTAX, "write a NUL as \\00");
        } else if (*line && *line != '#') {
            status = apply_line(buffer, line);
        }
        if (status < 0) xatmi_field_fail(Ferror32, "line %ld: %s", number, xatmi_field_cause());
    }
    if (status == 0 && ferror(file)) status = xatmi_field_fail(FEUNIX, "%s", strerror(errno));
    if (status < 0) xatmi_copy_fields(buffer, before);
    free(before);
    free(text);
    return status;
}
