/* What cJSON lacks: base64, and numbers and strings that either stay exact or are refused. */
#include "buffers.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>

#define DIGITS "0123456789"

static const char ALPHABET[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz" DIGITS "+/";

cJSON *xatmi_object(void) { return xatmi_allocated(cJSON_CreateObject()); }

void xatmi_put(cJSON *object, const char *name, cJSON *value) {
    cJSON_AddItemToObjectCS(object, name, xatmi_allocated(value));
}

cJSON *xatmi_get(const cJSON *object, const char *name) {
    for (cJSON *at = cJSON_IsObject(object) ? object->child : NULL; at && name; at = at->next) {
        if (at->string && *at->string == *name && strcmp(at->string, name) == 0) return at;
    }
    return NULL;
}

/* RFC 3629, section 4. */
bool xatmi_is_utf8(const char *text) {
    for (const unsigned char *at = (const unsigned char *)text; *at;) {
        unsigned first = *at++;
        if (first < 0x80) continue;
        unsigned low = first == 0xE0 ? 0xA0 : first == 0xF0 ? 0x90 : 0x80;
        unsigned high = first == 0xED ? 0x9F : first == 0xF4 ? 0x8F : 0xBF;
        if (first < 0xC2 || first > 0xF4 || *at < low || *at > high) return false;
        for (int left = 1 + (first >= 0xE0) + (first >= 0xF0); left > 0; left--) {
            if ((*at++ & 0xC0) != 0x80) return false;
        }
    }
    return true;
}

cJSON *xatmi_to_base64(const void *bytes, size_t length) {
    const unsigned char *from = bytes;
    char *text = xatmi_allocated(cJSON_malloc((length + 2) / 3 * 4 + 1)), *to = text;
    for (size_t i = 0; i < length; i += 3) {
        size_t count = length - i < 3 ? length - i : 3;
        uint32_t bits = 0;
        for (size_t j = 0; j < count; j++) bits |= (uint32_t)from[i + j] << (16 - 8 * j);
        for (size_t j = 0; j < 4; j++)
            *to++ = j <= count ? ALPHABET[bits >> (18 - 6 * j) & 63] : '=';
    }
    *to = '\0';
    cJSON *item = xatmi_allocated(cJSON_CreateNull());
    item->type = cJSON_String;
    item->valuestring = text;
    return item;
}

static int sextet_of(char letter) {
    if (letter >= 'A' && letter <= 'Z') return letter - 'A';
    if (letter >= 'a' && letter <= 'z') return letter - 'a' + 26;
    if (letter >= '0' && letter <= '9') return letter - '0' + 52;
    return letter == '+' ? 62 : letter == '/' ? 63 : -1;
}

char *xatmi_from_base64(const cJSON *text, size_t *length) {
    const char *at = cJSON_GetStringValue(text);
    size_t count = at ? strlen(at) : 1;
    if (count % 4 != 0) return NULL;
    char *bytes = xatmi_allocated(malloc(count / 4 * 3 + 1)), *to = bytes;
    uint32_t bits = 0;
    for (int held = 0, sextet; (sextet = sextet_of(*at)) >= 0; at++) {
        bits = bits << 6 | (uint32_t)sextet;
        held += 6;
        if (held >= 8) *to++ = (char)(bits >> (held -= 8) & 0xFF);
    }
    *to = '\0';
    *length = (size_t)(to - bytes);
    if (!*at || strcmp(at, "=") == 0 || strcmp(at, "==") == 0) return bytes;
    free(bytes);
    return NULL;
}

/* Whether a double keeps the number at `*at`, which it passes. */
static bool is_exact_number(const char **at) {
    const char *start = *at, *digits = start + (*start == '-');
    char *end;
    errno = 0;
    double value = xatmi_parse_number(start, &end);
    *at = end;
    if (end == start || !isfinite(value) || (value == 0 && errno == ERANGE)) return false;
    size_t whole = strspn(digits, DIGITS);
    if (whole == 0 || (*digits == '0' && whole > 1)) return false;
    if (digits + whole == end) return value >= -XATMI_SAFE_INTEGER && value <= XATMI_SAFE_INTEGER;
    if (digits[whole] == '.' && !isdigit((unsigned char)digits[whole + 1])) return false;
    int seen = 0, significant = 0;
    for (; digits < end && *digits != 'e' && *digits != 'E'; digits++) {
        if (*digits != '.' && (seen > 0 || *digits != '0')) seen++;
        if (*digits != '.' && *digits != '0') significant = seen;
    }
    return significant <= 17;
}

static bool has_exact_tokens(const char *at) {
    for (bool is_in_string = false; *at;) {
        if (*at == '"') is_in_string = !is_in_string;
        if (is_in_string && *at == '\\') {
            if (!at[1] || strncmp(at, "\\u0000", 6) == 0) return false;
            if (at[1] == 'u' && strspn(at + 2, DIGITS "abcdefABCDEF") < 4) return false;
            at += 2;
        } else if (!is_in_string && strchr("-" DIGITS, *at)) {
            if (!is_exact_number(&at)) return false;
        } else if ((unsigned char)*at++ < ' ' && (is_in_string || !strchr("\t\n\r", at[-1]))) {
            return false;
        }
    }
    return true;
}

static int compare_keys(const void *a, const void *b) {
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static bool has_exact_keys(const cJSON *value, int depth) {
    if (depth > JSON_DEPTH) return false;
    size_t count = 0;
    for (const cJSON *child = value->child; child; child = child->next, count++) {
        if (child->string && strcmp(child->string, "__proto__") == 0) return false;
        if (!has_exact_keys(child, depth + 1)) return false;
    }
    if (!cJSON_IsObject(value) || count < 2) return true;
    const char **keys = xatmi_allocated(malloc(count * sizeof *keys)), **key = keys;
    for (const cJSON *child = value->child; child; child = child->next) *key++ = child->string;
    qsort(keys, count, sizeof *keys, compare_keys);
    while (count > 1 && strcmp(keys[count - 1], keys[count - 2]) != 0) count--;
    free(keys);
    return count == 1;
}

cJSON *xatmi_parse_exactly(const char *text) {
    if (!xatmi_is_utf8(text) || !has_exact_tokens(text)) return NULL;
    cJSON *value = cJSON_ParseWithOpts(text, NULL, true);
    if (value && has_exact_keys(value, 1) && !xatmi_get(value, XATMI_SEAL)) return value;
    cJSON_Delete(value);
    return NULL;
}

static void spell_numbers(cJSON *value, size_t decimals) {
    for (cJSON *child = value->child; child; child = child->next) spell_numbers(child, decimals);
    if (!cJSON_IsNumber(value)) return;
    char *text = value->valuestring = xatmi_allocated(cJSON_malloc(XATMI_NUMBER_TEXT));
    double number = value->valuedouble;
    if (number >= -XATMI_SAFE_INTEGER && number <= XATMI_SAFE_INTEGER &&
        number == (double)(long)number) {
        snprintf(text, XATMI_NUMBER_TEXT, "%ld", (long)number);
    } else {
        xatmi_print_number(text, number, false);
        char *point = strchr(text, 'e') ? NULL : strchr(text, '.');
        while (point && strlen(point) <= decimals) strcat(point, "0");
    }
    value->type = cJSON_Raw | (value->type & cJSON_StringIsConst);
}

static char *print(const cJSON *value, size_t decimals) {
    cJSON *copy = xatmi_allocated(cJSON_Duplicate(value, true));
    spell_numbers(copy, decimals);
    char *text = xatmi_allocated(cJSON_PrintUnformatted(copy));
    cJSON_Delete(copy);
    return text;
}

char *xatmi_print_exactly(const cJSON *value) { return print(value, 0); }
char *xatmi_print_with_decimals(const cJSON *value) { return print(value, 6); }

bool xatmi_long_from_json(const cJSON *value, long *result) {
    if (cJSON_IsNumber(value)) {
        double number = value->valuedouble;
        if (!(number >= -XATMI_SAFE_INTEGER && number <= XATMI_SAFE_INTEGER)) return false;
        *result = (long)number;
        return (double)*result == number;
    }
    const char *text = cJSON_GetStringValue(value);
    if (!text || !isdigit((unsigned char)text[*text == '-'])) return false;
    char *end;
    errno = 0;
    *result = strtol(text, &end, 10);
    return !*end && errno == 0;
}

cJSON *xatmi_real_to_json(const void *stored, bool is_float, bool *is_exact) {
    double value = is_float ? (double)*(const float *)stored : *(const double *)stored;
    if (!isfinite(value)) return NULL;
    if (value == 0 && signbit(value)) {
        *is_exact = false;
        value = 0;
    } else if (is_float) { /* 0.1, not 0.10000000149011612 */
        char text[XATMI_NUMBER_TEXT];
        xatmi_print_number(text, value, true);
        value = xatmi_parse_number(text, NULL);
    }
    return cJSON_CreateNumber(value);
}

cJSON *xatmi_long_as_string(long value) {
    char text[XATMI_NUMBER_TEXT];
    snprintf(text, sizeof text, "%ld", value);
    return xatmi_allocated(cJSON_CreateString(text));
}

cJSON *xatmi_long_as_literal(long value) {
    cJSON *literal = xatmi_long_as_string(value);
    literal->type = cJSON_Raw;
    return literal;
}

/* Not cJSON_Compare, which takes close numbers for equal, and exponential time on nested objects.
 */
bool xatmi_is_same_json(const cJSON *a, const cJSON *b) {
    if (!a || !b || (a->type & 0xFF) != (b->type & 0xFF)) return false;
    if (cJSON_IsNumber(a)) return a->valuedouble == b->valuedouble;
    if (cJSON_IsString(a)) return strcmp(a->valuestring, b->valuestring) == 0;
    const cJSON *x = a->child, *y = b->child;
    for (; x && y; x = x->next, y = y->next) {
        bool is_moved = cJSON_IsObject(a) && strcmp(x->string, y->string) != 0;
        if (!xatmi_is_same_json(x, is_moved ? xatmi_get(b, x->string) : y)) return false;
    }
    return !x && !y;
}
