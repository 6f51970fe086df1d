/* JSON lines. On its own cJSON would print NaN as null, round some doubles to 15 digits, pass
 * invalid UTF-8 and cut a string at U+0000. Here a value arrives unchanged or is an error. */
#include "internal.h"

#include <inttypes.h>
#include <math.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

enum { MESSAGE_BYTES = 1048576, MESSAGE_DEPTH = 64, NUMBER_BYTES = 40 };

void muster_put(cJSON *object, const char *name, cJSON *value) {
    cJSON_AddItemToObjectCS(object, name, muster_allocated(value));
}

cJSON *muster_new_message(const char *type) {
    cJSON *message = muster_allocated(cJSON_CreateObject());
    muster_put(message, "type", cJSON_CreateString(type));
    return message;
}

const char *muster_string_at(const cJSON *object, const char *name) {
    const cJSON *field = cJSON_GetObjectItem(object, name);
    return cJSON_IsString(field) ? field->valuestring : "";
}

double muster_number_at(const cJSON *object, const char *name) {
    const cJSON *field = cJSON_GetObjectItem(object, name);
    return cJSON_IsNumber(field) ? field->valuedouble : 0;
}

cJSON *muster_integer(int64_t value) {
    /* From 17 digits on, a node may print even an exact double with other digits. */
    double rounded = (double)value;
    if (rounded > -1e16 && rounded < 1e16 && (int64_t)rounded == value) {
        return cJSON_CreateNumber(rounded);
    }
    char digits[NUMBER_BYTES];
    snprintf(digits, sizeof digits, "%" PRId64, value);
    return cJSON_CreateRaw(digits);
}

/* Returns the code unit of the Unicode escape at `text`, or -1 if there is none. */
static long escaped_unit(const char *text) {
    if (strnlen(text, 6) < 6 || text[0] != '\\' || text[1] != 'u') return -1;
    const char digits[] = {text[2], text[3], text[4], text[5], '\0'};
    return strtol(digits, NULL, 16);
}

cJSON *muster_decode(char *line, bool *is_lossy) {
    *is_lossy = false;
    for (char *at = line; (at = strchr(at, '\\')) && at[1]; at += 2) {
        long unit = escaped_unit(at);
        if ((unit & 0xFC00) == 0xD800 && (escaped_unit(at + 6) & 0xFC00) == 0xDC00) {
            at += 6;
        } else if (unit == 0 || (unit & 0xF800) == 0xD800) {
            memcpy(at + 2, "fffd", 4); /* The message must still parse, to be answered. */
            *is_lossy = true;
        }
    }
    return cJSON_Parse(line);
}

muster_error *muster_lossy_error(const char *code) {
    return muster_error_new(code, "A C worker cannot receive U+0000 or a lone surrogate");
}

/* RFC 3629, section 3. */
static bool is_utf8(const char *text) {
    static const uint32_t smallest[] = {0, 0x80, 0x800, 0x10000};
    for (const unsigned char *at = (const unsigned char *)text; *at;) {
        uint32_t point = *at++;
        if (point < 0x80) continue;
        if (point < 0xC0 || point > 0xF4) return false;
        int following = 1 + (point >= 0xE0) + (point >= 0xF0);
        point &= 0x3Fu >> following;
        for (int i = 0; i < following; i++) {
            if ((*at & 0xC0) != 0x80) return false;
            point = point << 6 | (*at++ & 0x3Fu);
        }
        bool is_surrogate = point >= 0xD800 && point <= 0xDFFF;
        if (point < smallest[following] || point > 0x10FFFF || is_surrogate) return false;
    }
    return true;
}

/* Turns a number into raw text that parses back to the same double. */
static void spell_number(cJSON *item) {
    char *text = muster_allocated(cJSON_malloc(NUMBER_BYTES));
    double value = item->valuedouble;
    snprintf(text, NUMBER_BYTES, "%.15g", value);
    if (strtod(text, NULL) != value) snprintf(text, NUMBER_BYTES, "%.16e", value);
    char *comma = strchr(text, ','); /* the locale's decimal point */
    if (comma) *comma = '.';
    item->valuestring = text;
    item->type = cJSON_Raw | (item->type & cJSON_StringIsConst);
}

static muster_error *unsendable(const char *what) {
    return muster_error_new("BAD_REQUEST", "Cannot send %s", what);
}

static muster_error *prepare(cJSON *item, int depth) {
    if (item->string && strcmp(item->string, "__proto__") == 0) {
        return unsendable("the key \"__proto__\"");
    }
    if (cJSON_IsRaw(item)) {
        const char *text = item->valuestring;
        if (text[strspn(text, "-0123456789")]) return unsendable("raw JSON: parse it first");
        return muster_error_new("BAD_REQUEST", "%s would arrive as a double: send a string", text);
    }
    if (cJSON_IsNumber(item)) {
        if (!isfinite(item->valuedouble)) return unsendable("NaN or infinity");
        spell_number(item);
    }
    if (depth > MESSAGE_DEPTH && (cJSON_IsArray(item) || cJSON_IsObject(item))) {
        return unsendable("a message nested more than 64 levels deep");
    }
    for (cJSON *child = item->child; child; child = child->next) {
        muster_error *error = prepare(child, depth + 1);
        if (error) return error;
    }
    return NULL;
}

static muster_error *write_line(FILE *output, const char *line) {
    if (!line) return unsendable("an invalid cJSON value");
    if (!is_utf8(line)) return unsendable("a string that is not UTF-8");
    size_t length = strlen(line);
    if (length > MESSAGE_BYTES) {
        return muster_error_new("TOO_LARGE", "The message has %zu bytes; the limit is %d", length,
                                MESSAGE_BYTES);
    }
    /* A signal handler of the program would make stdio drop the rest of the line. */
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    flockfile(output);
    fprintf(output, "%s\n", line); /* If the node is gone, the reader notices. */
    fflush(output);
    funlockfile(output);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return NULL;
}

muster_error *muster_write(muster_worker *worker, cJSON *message) {
    /* The message may refer to the user's values, which prepare must not change. */
    cJSON *copy = muster_allocated(cJSON_Duplicate(message, true));
    cJSON_Delete(message);
    muster_error *error = prepare(copy, 1);
    if (!error) {
        char *line = cJSON_PrintUnformatted(copy);
        error = write_line(worker->output, line);
        cJSON_free(line);
    }
    cJSON_Delete(copy);
    return error;
}
