/* JSON. On its own cJSON would print NaN as null, round some doubles to 15 digits, pass
 * invalid UTF-8 and cut a string at U+0000. Here a value arrives unchanged or is an error. */
#include "internal.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

enum {
    MESSAGE_DEPTH = 64,
    NUMBER_BYTES = 40,
    IS_ENCODED = 1 << 14, /* in the type of a raw value, far above cJSON's own flags */
};

cJSON *muster_encoded(const char *text) {
    cJSON *value = muster_allocated(cJSON_CreateRaw(text));
    value->type |= IS_ENCODED;
    return value;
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
    return muster_error_new(code, "A C program cannot receive U+0000 or a lone surrogate");
}

/* Returns the length of the multi-byte character at `at`, or 0. RFC 3629, section 3. */
static size_t character_bytes(const unsigned char *at) {
    static const uint32_t smallest[] = {0, 0x80, 0x800, 0x10000};
    uint32_t point = *at;
    if (point < 0xC0 || point > 0xF4) return 0;
    size_t following = 1u + (point >= 0xE0) + (point >= 0xF0);
    point &= 0x3Fu >> following;
    for (size_t i = 1; i <= following; i++) {
        if ((at[i] & 0xC0) != 0x80) return 0;
        point = point << 6 | (at[i] & 0x3Fu);
    }
    bool is_surrogate = point >= 0xD800 && point <= 0xDFFF;
    return point < smallest[following] || point > 0x10FFFF || is_surrogate ? 0 : following + 1;
}

/* Skips ASCII that needs no escape, eight bytes at a time, and may stop early. */
static const unsigned char *after_plain(const char *text) {
    const uint64_t ones = UINT64_MAX / 255;
    for (size_t left = strlen(text); left >= 8; left -= 8, text += 8) {
        uint64_t word;
        memcpy(&word, text, 8);
        uint64_t marks = ((word ^ ones * '"') - ones) | ((word ^ ones * '\\') - ones);
        if ((word | (word - ones * ' ') | marks) & ones * 0x80) break;
    }
    return (const unsigned char *)text;
}

cJSON *muster_readable(const char *text, size_t most) {
    char *copy = muster_allocated(strndup(text, most));
    for (unsigned char *at = (unsigned char *)copy; *at;) {
        size_t length = *at < 0x80 ? 1 : character_bytes(at);
        if (length == 0) *at = '?';
        at += length;
    }
    cJSON *string = muster_allocated(cJSON_CreateString(copy));
    free(copy);
    return string;
}

static muster_error *unsendable(const char *what) {
    return muster_error_new("BAD_REQUEST", "Cannot send %s", what);
}

muster_error *muster_encode_string(muster_buffer *out, const char *text) {
    static const char named[] = "\"\\\b\f\n\r\t", letters[] = "\"\\bfnrt";
    muster_append_text(out, "\"");
    for (const unsigned char *at = (const unsigned char *)(text ? text : ""); *at;) {
        const unsigned char *run = at;
        if (at == (const unsigned char *)text) at = after_plain(text);
        while (*at >= 0x20 && *at != '"' && *at != '\\') {
            size_t length = *at < 0x80 ? 1 : character_bytes(at);
            if (length == 0) return unsendable("a string that is not UTF-8");
            at += length;
        }
        muster_append(out, run, (size_t)(at - run));
        if (!*at) break;
        char escape[8];
        const char *name = strchr(named, *at);
        if (name) {
            snprintf(escape, sizeof escape, "\\%c", letters[name - named]);
        } else {
            snprintf(escape, sizeof escape, "\\u%04x", (unsigned)*at);
        }
        muster_append_text(out, escape);
        at++;
    }
    muster_append_text(out, "\"");
    return NULL;
}

/* Finds the fewest digits that parse back to a positive value: digits * 10 ^ *exponent. */
static int64_t decimal_digits(double value, int *exponent) {
    /* Most values have few decimals, and the division rounds as parsing them would. */
    int64_t digits = value < 1e9 ? (int64_t)(value * 1e6 + 0.5) : 0;
    *exponent = -6;
    if ((double)digits / 1e6 != value) {
        char text[NUMBER_BYTES];
        int decimals = 14;
        for (;; decimals++) {
            snprintf(text, sizeof text, "%.*e", decimals, value);
            if (decimals == 16 || strtod(text, NULL) == value) break;
        }
        const char *at = text;
        for (digits = 0; *at != 'e'; at++) { /* The decimal point is the locale's. */
            if (*at >= '0' && *at <= '9') digits = 10 * digits + (*at - '0');
        }
        *exponent = atoi(at + 1) - decimals;
    }
    for (; digits % 10 == 0; digits /= 10) ++*exponent;
    return digits;
}

/* Writes a number as JavaScript does, in which form a node can pass it on without parsing it.
 * ECMA-262, Number::toString. */
static muster_error *encode_number(muster_buffer *out, double value) {
    static const char zeros[] = "00000000000000000000";
    if (!isfinite(value)) return unsendable("NaN or infinity");
    if (value > -1e15 && value < 1e15 && value == (double)(int64_t)value) {
        muster_append_integer(out, (int64_t)value);
        return NULL;
    }
    if (value < 0) muster_append_text(out, "-");
    int exponent;
    char room[NUMBER_BYTES] = "";
    muster_buffer digits = {.data = room, .capacity = sizeof room};
    muster_append_integer(&digits, decimal_digits(value < 0 ? -value : value, &exponent));
    int point = (int)digits.end + exponent;
    bool is_scientific = point > 21 || point < -5;
    if (!is_scientific && point <= 0) {
        muster_append(out, "0.00000", (size_t)(2 - point));
        muster_append(out, room, digits.end);
    } else if (!is_scientific && exponent >= 0) {
        muster_append(out, room, digits.end);
        muster_append(out, zeros, (size_t)exponent);
    } else {
        size_t whole = is_scientific ? 1 : (size_t)point;
        muster_append(out, room, whole);
        if (whole < digits.end) muster_append_text(out, ".");
        muster_append(out, room + whole, digits.end - whole);
    }
    if (is_scientific) {
        muster_append_text(out, point > 0 ? "e+" : "e");
        muster_append_integer(out, point - 1);
    }
    return NULL;
}

static muster_error *encode_children(muster_buffer *out, const cJSON *parent, int depth) {
    if (depth > MESSAGE_DEPTH) return unsendable("a message nested more than 64 levels deep");
    bool is_object = cJSON_IsObject(parent);
    muster_append_text(out, is_object ? "{" : "[");
    for (const cJSON *child = parent->child; child; child = child->next) {
        if (child != parent->child) muster_append_text(out, ",");
        muster_error *error = NULL;
        if (is_object) {
            if (child->string && strcmp(child->string, "__proto__") == 0) {
                return unsendable("the key \"__proto__\"");
            }
            error = muster_encode_string(out, child->string);
            muster_append_text(out, ":");
        }
        if (error || (error = muster_encode(out, child, depth + 1))) return error;
    }
    muster_append_text(out, is_object ? "}" : "]");
    return NULL;
}

muster_error *muster_encode(muster_buffer *out, const cJSON *value, int depth) {
    switch (value ? value->type & 0xFF : cJSON_NULL) {
    case cJSON_NULL: muster_append_text(out, "null"); return NULL;
    case cJSON_True: muster_append_text(out, "true"); return NULL;
    case cJSON_False: muster_append_text(out, "false"); return NULL;
    case cJSON_Number: return encode_number(out, value->valuedouble);
    case cJSON_String: return muster_encode_string(out, value->valuestring);
    case cJSON_Array:
    case cJSON_Object: return encode_children(out, value, depth);
    case cJSON_Raw: {
        const char *text = value->valuestring;
        if (value->type & IS_ENCODED) {
            muster_append_text(out, text);
            return NULL;
        }
        if (!text || text[strspn(text, "-0123456789")])
            return unsendable("raw JSON: parse it first");
        return muster_error_new("BAD_REQUEST", "%s would arrive as a double: send a string", text);
    }
    default: return unsendable("an invalid cJSON value");
    }
}

static bool is_utf8(const char *text) {
    for (const unsigned char *at = text ? after_plain(text) : NULL; at && *at;) {
        size_t length = *at < 0x80 ? 1 : character_bytes(at);
        if (length == 0) return false;
        at += length;
    }
    return true;
}

bool muster_is_sendable(const cJSON *value, int depth) {
    if (depth > MESSAGE_DEPTH && (value->type & (cJSON_Array | cJSON_Object))) return false;
    if (value->string && strcmp(value->string, "__proto__") == 0) return false;
    for (const cJSON *child = value->child; child; child = child->next) {
        if (!muster_is_sendable(child, depth + 1)) return false;
    }
    return isfinite(value->valuedouble) && is_utf8(value->string) && is_utf8(value->valuestring);
}

void muster_begin_message(muster_buffer *out, const char *type, int64_t id) {
    muster_append_text(out, "{\"type\":\"");
    muster_append_text(out, type);
    muster_append_text(out, "\",\"id\":");
    muster_append_integer(out, id);
}

void muster_begin_field(muster_buffer *out, const char *name) {
    muster_append_text(out, ",\"");
    muster_append_text(out, name);
    muster_append_text(out, "\":");
}

muster_error *muster_check_size(const muster_buffer *message) {
    if (muster_length(message) <= MESSAGE_BYTES) return NULL;
    return muster_error_new("TOO_LARGE", "The message has %zu bytes; the limit is %d",
                            muster_length(message), MESSAGE_BYTES);
}
