/* The calls that convert between field types. Numbers convert as C casts do, but saturate. */
#include "buffers.h"

#include <ctype.h>
#include <limits.h>
#include <locale.h>
#include <math.h>

enum { DECIMALS = 6, UBF_FLOAT_DECIMALS = 5 };

/* A thread's latest results of Ftypcvt32 stay valid, since programs pass several to one printf. */
enum { KEPT_RESULTS = 16 };
typedef struct results {
    char *values[KEPT_RESULTS];
    unsigned count;
} results;

static pthread_once_t once = PTHREAD_ONCE_INIT;
static pthread_key_t results_key;
static locale_t c_locale;

static void free_results(void *kept) {
    for (int i = 0; i < KEPT_RESULTS; i++) free(((results *)kept)->values[i]);
    free(kept);
}

static void initialize(void) {
    pthread_key_create(&results_key, free_results);
    c_locale = xatmi_allocated(newlocale(LC_ALL_MASK, "C", NULL));
}

double xatmi_parse_number(const char *text, char **end) {
    pthread_once(&once, initialize);
    return strtod_l(text, end, c_locale);
}

/* Writes a number that has an exponent in full, if it fits: atol would take 5e-05 for 5. */
static void expand_exponent(char text[XATMI_NUMBER_TEXT]) {
    const char *exponent = strchr(text, 'e'), *point = strchr(text, '.');
    if (!exponent) return;
    int decimals = (point ? (int)(exponent - point) - 1 : 0) - atoi(exponent + 1);
    char full[XATMI_NUMBER_TEXT];
    double value = strtod(text, NULL);
    int length = snprintf(full, sizeof full, "%.*f", decimals > 0 ? decimals : 0, value);
    if (length <= NUMBER_CHARACTERS) strcpy(text, full);
}

void xatmi_print_number(char text[XATMI_NUMBER_TEXT], double value, bool is_float) {
    pthread_once(&once, initialize);
    locale_t before = uselocale(c_locale);
    for (int digits = is_float ? 6 : 15; digits <= 17; digits++) {
        snprintf(text, XATMI_NUMBER_TEXT, "%.*g", digits, value);
        double read = strtod(text, NULL);
        if (is_float ? (float)read == (float)value : read == value) break;
    }
    expand_exponent(text);
    uselocale(before);
}

void xatmi_print_fixed(char text[XATMI_NUMBER_TEXT], double value, bool is_float, int decimals) {
    /* The float 20.2 is 20.2000007..., but only Enduro/X's programs expect to see such digits. */
    if (is_float && !(decimals == UBF_FLOAT_DECIMALS && xatmi_is_ported())) {
        xatmi_print_number(text, value, true);
        if (strchr(text, '.')) value = xatmi_parse_number(text, NULL);
    }
    pthread_once(&once, initialize);
    locale_t before = uselocale(c_locale);
    int length = snprintf(text, XATMI_NUMBER_TEXT, "%.*f", decimals, value);
    uselocale(before);
    if (length > NUMBER_CHARACTERS) xatmi_print_number(text, value, is_float);
}

void xatmi_print_exact(char text[XATMI_NUMBER_TEXT], double value, bool is_float, int decimals) {
    xatmi_print_fixed(text, value, is_float, decimals);
    double read = xatmi_parse_number(text, NULL);
    if (is_float ? (float)read != (float)value : read != value)
        xatmi_print_number(text, value, is_float);
}

static bool is_type(int type) {
    if (type == FLD_FML32)
        return xatmi_field_fail(FEBADOP, "an embedded buffer cannot be converted") == 0;
    return (type >= FLD_SHORT && type <= FLD_CARRAY) ||
           xatmi_field_fail(FTYPERR, "%d is not a supported field type", type) == 0;
}

typedef union scalar {
    short as_short;
    long as_long;
    char as_char;
    float as_float;
    double as_double;
} scalar;

static long saturated(double value) {
    if (isnan(value)) return 0;
    return value >= (double)LONG_MAX   ? LONG_MAX
           : value <= (double)LONG_MIN ? LONG_MIN
                                       : (long)value;
}

long xatmi_limit(long value, long highest) {
    if (xatmi_is_endurox()) return value;
    return value > highest ? highest : value < -highest - 1 ? -highest - 1 : value;
}

/* Reads a value as an integer and as a double. `value` is followed by a NUL. */
static void read_number(int type, const char *value, long *integer, double *real) {
    scalar from;
    memcpy(&from, value, xatmi_fixed_length(type));
    if (type >= FLD_STRING) {
        char *end;
        *real = xatmi_parse_number(value, &end);
        /* strtol keeps all the digits of a long, but stops at an exponent. */
        size_t mantissa = strspn(value, " \t\n\v\f\r+-.0123456789");
        bool has_exponent = value + mantissa < end && strchr("eE", value[mantissa]);
        bool is_infinite = isinf(*real) && !isalpha((unsigned char)*end); /* not "INFO" */
        bool is_real = (has_exponent || is_infinite) && !xatmi_is_endurox();
        *integer = is_real ? saturated(*real) : strtol(value, NULL, 10);
    } else if (type >= FLD_FLOAT) {
        *real = type == FLD_FLOAT ? (double)from.as_float : from.as_double;
        *integer = saturated(*real);
    } else {
        *integer = type == FLD_SHORT  ? from.as_short
                   : type == FLD_LONG ? from.as_long
                                      : from.as_char;
        *real = (double)*integer;
    }
}

/* Converts in place, with room for any number's text and a NUL. Returns the new length. */
static size_t convert(char *value, size_t length, int type, int new_type, bool is_ubf) {
    bool is_text = type >= FLD_STRING || type == FLD_CHAR;
    if (type == new_type) return length;
    if (is_text && new_type == FLD_CHAR) return 1;
    if (is_text && new_type == FLD_STRING) return strlen(value) + 1;
    if (is_text && new_type == FLD_CARRAY) return type == FLD_STRING ? length - 1 : length;
    long integer;
    double real;
    read_number(type, value, &integer, &real);
    if (is_ubf && type == FLD_CHAR && xatmi_is_ported())
        real = (double)(integer = (unsigned char)*value);
    if (new_type >= FLD_STRING) {
        bool is_float = type == FLD_FLOAT;
        int decimals = is_float && is_ubf ? UBF_FLOAT_DECIMALS : DECIMALS;
        if (type < FLD_FLOAT) {
            snprintf(value, XATMI_NUMBER_TEXT, "%ld", integer);
        } else if (xatmi_is_ported()) {
            xatmi_print_fixed(value, real, is_float, decimals);
        } else {
            xatmi_print_exact(value, real, is_float, decimals);
        }
        return strlen(value) + (new_type == FLD_STRING);
    }
    scalar to = {.as_long = integer};
    if (new_type == FLD_SHORT) to.as_short = (short)xatmi_limit(integer, SHRT_MAX);
    if (new_type == FLD_CHAR) to.as_char = (char)integer;
    if (new_type == FLD_FLOAT) to.as_float = (float)real;
    if (new_type == FLD_DOUBLE) to.as_double = real;
    memcpy(value, &to, sizeof to);
    return xatmi_fixed_length(new_type);
}

char *xatmi_convert(FLDLEN32 *new_length, int new_type, const void *value, int type,
                    FLDLEN32 length) {
    bool is_ubf = ((type | new_type) & XATMI_UBF_FORMAT) || xatmi_is_endurox();
    type &= ~XATMI_UBF_FORMAT;
    new_type &= ~XATMI_UBF_FORMAT;
    if (!is_type(type) || !is_type(new_type)) return NULL;
    size_t bytes = value ? xatmi_value_length(type, value, length) : 0;
    if (!value || bytes > BUFFER_BYTES) {
        xatmi_field_fail(FEINVAL, "the value is NULL, or its length is invalid");
        return NULL;
    }
    char *result = calloc(1, bytes + XATMI_NUMBER_TEXT);
    if (!result) {
        xatmi_field_fail(FMALLOC, "cannot allocate the value");
        return NULL;
    }
    bytes = convert(memcpy(result, value, bytes), bytes, type, new_type, is_ubf);
    if (new_length) *new_length = (FLDLEN32)bytes;
    return result;
}

char *Ftypcvt32(FLDLEN32 *new_length, int new_type, const void *value, int type, FLDLEN32 length) {
    char *result = xatmi_convert(new_length, new_type, value, type, length);
    if (!result) return NULL;
    pthread_once(&once, initialize);
    results *kept = pthread_getspecific(results_key);
    if (!kept) pthread_setspecific(results_key, kept = xatmi_allocated(calloc(1, sizeof *kept)));
    char **oldest = &kept->values[kept->count++ % KEPT_RESULTS];
    free(*oldest);
    return *oldest = result;
}

char *xatmi_ubf_typcvt(FLDLEN32 *new_length, int new_type, const void *value, int type,
                       FLDLEN32 length) {
    type |= XATMI_UBF_FORMAT;
    return xatmi_is_ported() ? xatmi_convert(new_length, new_type, value, type, length)
                             : Ftypcvt32(new_length, new_type, value, type, length);
}

/* Whether a value is text that does not start like a number. */
static bool is_word(const char *value, size_t length, int type) {
    type &= ~XATMI_UBF_FORMAT;
    if (!value || (type != FLD_STRING && type != FLD_CARRAY)) return false;
    for (size_t i = 0; (type == FLD_STRING || i < length) && value[i]; i++) {
        if (!strchr(" \t\n\v\f\r+-.", value[i])) return !isdigit((unsigned char)value[i]);
    }
    return false;
}

static char *for_field(const FBFR32 *buffer, FLDID32 id, const void *value, FLDLEN32 *length,
                       int type) {
    if (!xatmi_is_field_of(buffer, id, is_word(value, *length, type))) return NULL;
    return xatmi_convert(length, xatmi_field_type(id), value, type, *length);
}

int CFchg32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence, const void *value, FLDLEN32 length,
            int type) {
    if (!value) return Fchg32(buffer, id, occurrence, NULL, 0);
    char *converted = for_field(buffer, id, value, &length, type);
    int status = converted ? Fchg32(buffer, id, occurrence, converted, length) : -1;
    free(converted);
    return status;
}

int CFadd32(FBFR32 *buffer, FLDID32 id, const void *value, FLDLEN32 length, int type) {
    return CFchg32(buffer, id, -1, value, length, type);
}

FLDOCC32 CFfindocc32(FBFR32 *buffer, FLDID32 id, const void *value, FLDLEN32 length, int type) {
    char *converted = for_field(buffer, id, value, &length, type);
    if (xatmi_field_type(id) == FLD_STRING) length = 0;
    FLDOCC32 occurrence = converted ? Ffindocc32(buffer, id, converted, length) : -1;
    free(converted);
    return occurrence;
}

static char *find_for(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence, FLDLEN32 *length, int type) {
    if (!is_type(type & ~XATMI_UBF_FORMAT)) return NULL;
    if (xatmi_is_embedded(id) && !is_type(FLD_FML32)) return NULL;
    return Ffind32(buffer, id, occurrence, length);
}

char *CFfind32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence, FLDLEN32 *length, int type) {
    FLDLEN32 stored;
    char *value = find_for(buffer, id, occurrence, &stored, type);
    if (!value) return NULL;
    /* Enduro/X's programs keep such a result as long as one of Bfind. */
    if (type == (xatmi_field_type(id) | XATMI_UBF_FORMAT)) {
        if (length) *length = stored;
        return value;
    }
    return Ftypcvt32(length, type, value, xatmi_field_type(id), stored);
}

static char *from_field(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence, FLDLEN32 *length,
                        int type) {
    const char *value = find_for(buffer, id, occurrence, length, type);
    return value ? xatmi_convert(length, type, value, xatmi_field_type(id), *length) : NULL;
}

int CFget32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence, void *value, FLDLEN32 *length,
            int type) {
    FLDLEN32 bytes;
    char *converted = from_field(buffer, id, occurrence, &bytes, type);
    int status = converted ? xatmi_copy_value(FLD_CARRAY, converted, bytes, value, length) : -1;
    free(converted);
    return status;
}

char *CFgetalloc32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence, int type, FLDLEN32 *extra) {
    FLDLEN32 bytes;
    char *converted = from_field(buffer, id, occurrence, &bytes, type);
    char *copy = converted ? xatmi_clone_value(FLD_CARRAY, converted, bytes, extra) : NULL;
    free(converted);
    return copy;
}

int Fadds32(FBFR32 *buffer, FLDID32 id, const char *value) {
    return CFadd32(buffer, id, value, 0, FLD_STRING);
}

int Fchgs32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence, const char *value) {
    return CFchg32(buffer, id, occurrence, value, 0, FLD_STRING);
}

int Fgets32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence, char *value) {
    return CFget32(buffer, id, occurrence, value, NULL, FLD_STRING);
}

char *Fgetsa32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence, FLDLEN32 *extra) {
    return CFgetalloc32(buffer, id, occurrence, FLD_STRING, extra);
}

char *Ffinds32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence) {
    if (xatmi_field_type(id) == FLD_STRING) return Ffind32(buffer, id, occurrence, NULL);
    return CFfind32(buffer, id, occurrence, NULL, FLD_STRING);
}
