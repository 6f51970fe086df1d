/* Evaluates a compiled expression. docs/reference/xatmi-buffers.md compares the dialects. */
#include "expression.h"

#include <limits.h>
#include <math.h>

/* Enduro/X takes reals for equal if they differ by less. */
#define UBF_EPSILON 0.000001

typedef struct value {
    enum { INTEGER, REAL, CONSTANT_TEXT, FIELD_TEXT } kind;
    bool is_true;    /* a field is true if it is present, whatever its value */
    bool is_missing; /* a field that is absent */
    bool is_float;
    long integer;
    double real;
    const char *text;
    size_t length;
} value;

enum { REMEMBERED_FIELDS = 16, SEARCHED_BYTES_PER_STEP = 256, STEPS_PER_PATTERN = 1000 };

/* Where a node last found its field, so that a loop over [?] does not search again each time. */
typedef struct position {
    const xatmi_node *node;
    const FBFR32 *buffer;
    uint64_t stamp;
    FLDOCC32 occurrence;
    xatmi_field field;
} position;

typedef struct evaluation {
    const xatmi_tree *tree;
    FBFR32 *buffer;
    FLDOCC32 occurrences[ANY_SUBSCRIPTS]; /* what each [?] stands for now */
    position positions[REMEMBERED_FIELDS];
    long steps;
    bool has_failed;
    const xatmi_node *compiled; /* whose text `pattern` holds, or NULL */
    regex_t pattern;
} evaluation;

static value integer(long number) {
    return (value){.kind = INTEGER, .is_true = number, .integer = number, .real = (double)number};
}

static value real(double number) {
    return (value){.kind = REAL, .is_true = number != 0, .real = number};
}

static const xatmi_node *node_at(const evaluation *in, uint32_t index) {
    return &in->tree->nodes[index];
}

/* The id is BADFLDID if the field is absent. */
static xatmi_field locate(evaluation *in, const xatmi_node *node) {
    FBFR32 *buffer = node->left ? (FBFR32 *)locate(in, node_at(in, node->left)).value : in->buffer;
    if (!buffer) return (xatmi_field){0};
    FLDOCC32 at = node->occurrence < 0 ? in->occurrences[-1 - node->occurrence] : node->occurrence;
    position *last = &in->positions[(node - in->tree->nodes) % REMEMBERED_FIELDS];
    bool is_known = last->node == node && last->buffer == buffer && last->stamp == buffer->stamp;
    if (is_known && at - 1 == last->occurrence) {
        xatmi_next_field(buffer, &last->field);
    } else if (!is_known || at != last->occurrence) {
        last->field = xatmi_seek_field(buffer, node->id, at, &last->occurrence);
        in->steps += last->field.offset / SEARCHED_BYTES_PER_STEP;
    }
    *last = (position){node, buffer, buffer->stamp, at, last->field};
    return last->field.id == node->id ? last->field : (xatmi_field){0};
}

static value read_field(evaluation *in, const xatmi_node *node) {
    xatmi_field field = locate(in, node);
    int type = xatmi_field_type(node->id);
    union {
        short as_short;
        long as_long;
        float as_float;
        double as_double;
    } stored = {.as_long = 0};
    if (field.id) memcpy(&stored, field.value, xatmi_fixed_length(type));
    value read = {.kind = FIELD_TEXT, .text = field.id ? field.value : ""};
    if (type == FLD_SHORT || type == FLD_LONG) {
        read = integer(type == FLD_SHORT ? stored.as_short : stored.as_long);
    } else if (type == FLD_DOUBLE) {
        read = real(stored.as_double);
    } else if (type == FLD_FLOAT) { /* so that it equals the constant 0.1 */
        char text[XATMI_NUMBER_TEXT];
        xatmi_print_number(text, (double)stored.as_float, true);
        read = real(xatmi_parse_number(text, NULL));
        read.is_float = true;
    } else {
        read.length = strnlen(read.text, field.length);
        in->steps += (long)(read.length / SEARCHED_BYTES_PER_STEP);
    }
    read.is_true = field.id != BADFLDID;
    read.is_missing = !read.is_true;
    return read;
}

/* Returns a string to free. */
static char *as_text(value from, int decimals) {
    if (from.kind >= CONSTANT_TEXT) return xatmi_allocated(strndup(from.text, from.length));
    char *text = xatmi_allocated(malloc(XATMI_NUMBER_TEXT));
    if (from.kind == INTEGER) snprintf(text, XATMI_NUMBER_TEXT, "%ld", from.integer);
    double number = from.is_float ? (double)(float)from.real : from.real;
    if (from.kind == REAL) xatmi_print_fixed(text, number, from.is_float, decimals);
    return text;
}

static value as_number(value from) {
    if (from.kind <= REAL) return from;
    char *text = as_text(from, 0), *end;
    long whole = strtol(text, &end, 10);
    bool is_real = (*end && strchr(".eE", *end)) || whole == LONG_MAX || whole == LONG_MIN ||
                   (end == text && strchr(text, '.'));
    value number = is_real ? real(xatmi_parse_number(text, NULL)) : integer(whole);
    free(text);
    return number;
}

static long as_long(value number) {
    if (number.kind == INTEGER) return number.integer;
    if (!(number.real > (double)LONG_MIN)) return isnan(number.real) ? 0 : LONG_MIN;
    return number.real >= (double)LONG_MAX ? LONG_MAX : (long)number.real;
}

/* Integers wrap around, and a division by zero gives 0. */
static value calculate(xatmi_operation operation, value a, value b) {
    long x = as_long(a), y = as_long(b);
    if (operation == OP_XOR) return integer(x ^ y);
    if (operation == OP_REMAINDER) return integer(y == 0 ? x : y == -1 ? 0 : x % y);
    bool is_real = a.kind == REAL || b.kind == REAL;
    unsigned long p = (unsigned long)x, q = (unsigned long)y;
    switch (operation) {
    case OP_ADD: return is_real ? real(a.real + b.real) : integer((long)(p + q));
    case OP_SUBTRACT: return is_real ? real(a.real - b.real) : integer((long)(p - q));
    case OP_MULTIPLY: return is_real ? real(a.real * b.real) : integer((long)(p * q));
    default:
        if (is_real) return real(b.real == 0 ? 0 : a.real / b.real);
        return integer(y == 0 ? 0 : y == -1 ? (long)(0 - p) : x / y);
    }
}

static bool matches(evaluation *in, value subject, const xatmi_node *pattern) {
    if (in->compiled != pattern) {
        if (in->compiled) regfree(&in->pattern);
        const char *source = xatmi_node_text(in->tree, pattern);
        bool is_valid = xatmi_compile_pattern(&in->pattern, source, !in->tree->is_ubf) == 0;
        in->steps += STEPS_PER_PATTERN;
        in->compiled = is_valid ? pattern : NULL;
        in->has_failed |= !is_valid;
        if (!is_valid) return false;
    }
    char *text = as_text(subject, subject.is_float && in->tree->is_ubf ? 5 : 6);
    bool is_match = regexec(&in->pattern, text, 0, NULL, 0) == 0;
    free(text);
    return is_match;
}

/* Returns a number whose sign is the order, or NaN. */
static double order_of(const evaluation *in, value a, value b) {
    if (a.kind == CONSTANT_TEXT || b.kind == CONSTANT_TEXT ||
        (a.kind == FIELD_TEXT && b.kind == FIELD_TEXT)) {
        int decimals = in->tree->is_ubf ? 13 : 6;
        char *x = as_text(a, decimals), *y = as_text(b, decimals);
        int order = strcmp(x, y);
        free(x);
        free(y);
        return order;
    }
    a = as_number(a);
    b = as_number(b);
    if (a.kind == INTEGER && b.kind == INTEGER)
        return (a.integer > b.integer) - (a.integer < b.integer);
    return a.real == b.real ? 0 : a.real - b.real;
}

static value evaluate(evaluation *in, uint32_t index);

static bool compare(evaluation *in, const xatmi_node *node) {
    value a = evaluate(in, node->left), b = evaluate(in, node->right);
    xatmi_operation operation = node->operation;
    bool is_negated = operation == OP_UNEQUAL || operation == OP_MISMATCH;
    if (in->tree->is_ubf && (a.is_missing || b.is_missing)) return is_negated;
    if (operation == OP_MATCH || operation == OP_MISMATCH)
        return matches(in, a, node_at(in, node->right)) != is_negated;
    double order = order_of(in, a, b);
    switch (operation) {
    case OP_AT_MOST: return order <= 0;
    case OP_AT_LEAST: return order >= 0;
    case OP_LESS: return order < 0;
    case OP_GREATER: return order > 0;
    default: return (in->tree->is_ubf ? fabs(order) < UBF_EPSILON : order == 0) != is_negated;
    }
}

/* The field below `node` that has the [?] of that bit. */
static const xatmi_node *holder_of(const evaluation *in, const xatmi_node *node, int bit) {
    while (node->operation != OP_FIELD || node->occurrence != -1 - bit) {
        const xatmi_node *left = node_at(in, node->left);
        node = left->any >> bit & 1 ? left : node_at(in, node->right);
    }
    return node;
}

/* Whether the comparison holds for any choice of occurrences. A field that has none is missing. */
static bool compare_any(evaluation *in, const xatmi_node *node, uint64_t open) {
    if (!open) return compare(in, node);
    int bit = __builtin_ctzll(open);
    const xatmi_node *field = holder_of(in, node, bit);
    bool holds;
    do {
        holds = compare_any(in, node, open & (open - 1));
        in->occurrences[bit]++;
    } while (!holds && !in->has_failed && locate(in, field).id);
    in->occurrences[bit] = 0;
    return holds;
}

static value call(evaluation *in, const xatmi_node *node) {
    char *name = (char *)xatmi_node_text(in->tree, node);
    if (node->callback.plain) return integer(node->callback.plain(in->buffer, name));
    const char *argument = node->left ? xatmi_node_text(in->tree, node_at(in, node->left)) : "";
    return integer(node->callback.with_argument(in->buffer, name, (char *)argument));
}

/* A callback may change the buffer, so the left operand's text is read first. */
static value arithmetic(evaluation *in, const xatmi_node *node) {
    value a = evaluate(in, node->left), x = as_number(a), b = evaluate(in, node->right);
    if (in->tree->is_ubf && node->operation == OP_XOR) return integer(a.is_true != b.is_true);
    if (in->tree->is_ubf && (a.is_missing || b.is_missing)) return integer(0);
    return calculate(node->operation, x, as_number(b));
}

static value unary(evaluation *in, const xatmi_node *node) {
    value operand = evaluate(in, node->left), number = as_number(operand);
    switch (node->operation) {
    case OP_NOT: return integer(!operand.is_true);
    case OP_COMPLEMENT: return integer(~(in->tree->is_ubf ? operand.is_true : as_long(number)));
    case OP_PLUS: return calculate(OP_ADD, integer(0), number);
    default: return calculate(OP_SUBTRACT, integer(0), number);
    }
}

static value evaluate(evaluation *in, uint32_t index) {
    if (++in->steps > EXPRESSION_STEPS && !in->has_failed) {
        xatmi_field_fail(FEINVAL, "the expression takes over %d steps", EXPRESSION_STEPS);
        in->has_failed = true;
    }
    if (in->has_failed) return integer(0);
    const xatmi_node *node = node_at(in, index);
    if (xatmi_is_comparison(node->operation)) return integer(compare_any(in, node, node->any));
    switch (node->operation) {
    case OP_OR:
    case OP_AND: {
        bool left = evaluate(in, node->left).is_true;
        if (left == (node->operation == OP_OR)) return integer(left);
        return integer(evaluate(in, node->right).is_true);
    }
    case OP_LONG: return integer(node->integer);
    case OP_DOUBLE: return real(node->real);
    case OP_STRING: {
        const char *text = xatmi_node_text(in->tree, node);
        size_t length = strlen(text);
        return (value){.kind = CONSTANT_TEXT, .is_true = true, .text = text, .length = length};
    }
    case OP_FIELD: return read_field(in, node);
    case OP_CALL: return call(in, node);
    default: return node->operation >= OP_PLUS ? unary(in, node) : arithmetic(in, node);
    }
}

/* Returns whether the expression is true, or -1. */
static int run(FBFR32 *buffer, const char *tree, double *number) {
    evaluation in = {.buffer = buffer};
    if (!xatmi_is_fielded(buffer) || !(in.tree = xatmi_as_tree(tree))) return -1;
    value result = evaluate(&in, in.tree->root);
    if (in.compiled) regfree(&in.pattern);
    if (in.has_failed) return -1;
    bool is_test = !in.tree->is_ubf && node_at(&in, in.tree->root)->operation == OP_FIELD;
    if (number) *number = is_test ? result.is_true : as_number(result).real;
    return result.is_true;
}

int xatmi_test_expression(FBFR32 *buffer, const char *tree) { return run(buffer, tree, NULL); }

double xatmi_expression_value(FBFR32 *buffer, const char *tree) {
    double number = -1;
    run(buffer, tree, &number);
    return number;
}
