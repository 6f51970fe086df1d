/* Seeded property tests of the library's parsers, for c_client_slow_test.ts. */
#include "direct.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define COUNT(array) (sizeof array / sizeof *array)

static uint64_t seed = 1;

static unsigned below(size_t limit) {
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)((seed >> 33) % limit);
}

/* Up to 8 pieces of at most 7 bytes. */
static char *join(char text[64], const char *const *pieces, size_t count) {
    text[0] = '\0';
    for (unsigned i = below(9); i > 0; i--) strcat(text, pieces[below(count)]);
    return text;
}

static cJSON *any_value(int depth) {
    static const char *const pieces[] = {"\"", "\\", "]", "},", "[{",
                                         "\n", "\1", "é", "🎻",  "\\u0000"};
    char text[64];
    unsigned kind = below(depth < 4 ? 6 : 4);
    if (kind == 0) return cJSON_CreateBool((int)below(2));
    if (kind == 1) return cJSON_CreateNumber((below(2000) - 1000.0) / (below(7) + 1));
    if (kind < 4) return cJSON_CreateString(join(text, pieces, COUNT(pieces)));
    cJSON *parent = kind == 4 ? cJSON_CreateArray() : cJSON_CreateObject();
    for (unsigned i = below(4); i > 0; i--) {
        snprintf(text, sizeof text, "%u%s", i, pieces[below(COUNT(pieces))]);
        cJSON_AddItemToObject(parent, text, any_value(depth + 1));
    }
    return parent;
}

static void collect(void *messages, muster_link *link, cJSON *message, bool is_lossy) {
    (void)link, (void)is_lossy;
    assert(cJSON_IsObject(message));
    cJSON_AddItemToArray(messages, message);
}

/* Messages arrive unchanged however the bytes are split. Damaged bytes never crash the reader. */
static void check_framing(bool is_lines, bool is_damaged) {
    muster_link *from = muster_link_new(-1, -1, is_lines), *to = muster_link_new(-1, -1, is_lines);
    cJSON *sent = muster_array_of(NULL), *received = muster_array_of(NULL);
    for (unsigned left = below(80) + 1; left > 0; left--) {
        cJSON *message = muster_new_object();
        muster_put(message, "body", any_value(0));
        cJSON_AddItemToArray(sent, message);
        muster_buffer text = {0};
        const muster_error *error = muster_encode(&text, message, 1);
        assert(!error);
        from->has_batches = left > 1 && below(30) > 0;
        muster_link_queue(from, text.data, text.end);
        free(text.data);
    }
    muster_buffer *wire = &from->unsent;
    for (unsigned i = is_damaged ? 3 : 0; i > 0; i--)
        wire->data[below(wire->end)] = "\0\"\\[],{\xff"[below(8)];
    while (muster_length(wire) > 0 && !to->is_closed) {
        size_t length = below(muster_length(wire)) / (below(20) + 1) + 1;
        muster_append(&to->received, wire->data + wire->start, length);
        muster_consume(wire, length);
        muster_link_parse(to, collect, received);
    }
    assert(is_damaged || (!to->is_closed && cJSON_Compare(sent, received, true)));
    cJSON_Delete(sent);
    cJSON_Delete(received);
    muster_link_free(from);
    muster_link_free(to);
}

/* What is accepted has a valid port, and parses the same once it is written out. */
static bool check_address(void) {
    static const char *const pieces[] = {"[",    "]",     ":", "::1", "a", "0",
                                         "8001", "65536", ".", "%",   " "};
    char text[64], again[300];
    muster_address first, second;
    if (!muster_parse_address(join(text, pieces, COUNT(pieces)), &first)) return false;
    assert(atoi(first.port) >= 1 && atoi(first.port) <= 65535 && *first.host);
    snprintf(again, sizeof again, strchr(first.host, ':') ? "[%s]:%s" : "%s:%s", first.host,
             first.port);
    bool is_parsed = muster_parse_address(again, &second);
    assert(is_parsed && !strcmp(first.host, second.host) && !strcmp(first.port, second.port));
    return true;
}

static void check_duration(void) {
    static const char *const pieces[] = {"1", "0", "9999999", ".", "m", "s", "h", "-", "e"};
    char text[64];
    int parsed = muster_parse_duration(join(text, pieces, COUNT(pieces)));
    assert(parsed >= 0 && parsed <= MAX_CALL_MS && (parsed == 0 || !strpbrk(text, "-e")));
    unsigned minutes = below(50), tenths = below(1000), ms = below(1000) + 1;
    snprintf(text, sizeof text, "%um%u.%us%ums", minutes, tenths / 10, tenths % 10, ms);
    parsed = muster_parse_duration(text);
    assert(parsed == (int)(minutes * 60000 + tenths * 100 + ms));
}

/* A token is accepted whole, and never with one character changed to an invalid one or cut off. */
static void check_token(void) {
    char token[200];
    int length = snprintf(token, sizeof token, "muster-1-%064x-c%010x-%040x", below(1u << 30),
                          below(99), below(99));
    bool is_damaged = below(2);
    if (is_damaged) token[below((size_t)length - 1) + 1] = "\0G_"[below(3)];
    muster_settings settings;
    muster_error *error = muster_resolve(&(muster_config){"host", token, NULL, 1}, &settings);
    assert(is_damaged ? error != NULL
                      : !error && !strcmp(settings.secret, token + length - SECRET_BYTES));
    muster_error_free(error);
    free(settings.addresses);
}

/* A frame arrives whole or not at all, and a damaged one never claims more than its bytes. */
static void check_frame(void) {
    char bytes[100];
    for (size_t i = 0; i < sizeof bytes; i++) bytes[i] = (char)below(256);
    muster_frame sent = {.code = -(int64_t)below(99), .bytes = bytes, .length = below(100)};
    memset(sent.type, 'A', below(FRAME_TYPE_BYTES + 1));
    muster_buffer wire = {0};
    assert(muster_encode_frame(&wire, &sent, (muster_timing){7, 8}) && muster_is_frame(&wire));
    size_t whole = wire.end;
    wire.end = below(whole);
    assert(muster_frame_bytes(&wire) == 0);
    wire.end = whole;
    bool is_damaged = below(2);
    if (is_damaged) wire.data[below(40)] = (char)below(256);
    assert(is_damaged ? muster_frame_bytes(&wire) <= whole : muster_frame_bytes(&wire) == whole);
    muster_timing timing;
    muster_frame *got = muster_frame_bytes(&wire) ? muster_decode_frame(&wire, &timing) : NULL;
    assert(!got || (strlen(got->type) <= FRAME_TYPE_BYTES && got->length <= sent.length &&
                    !memcmp(got->bytes, bytes, got->length)));
    assert(is_damaged || (got && got->code == sent.code && got->length == sent.length &&
                          !strcmp(got->type, sent.type) && timing.sent_at_us == 8));
    free(got);
    free(wire.data);
}

/* A number parses back unchanged, and has the text that JavaScript gives it. */
static void check_numbers(void) {
    static const char *const texts[] = {
        "0.1",   "-12.5", "0.000001", "1e-7",    "1.5e-7", "0.30000000000000004", "0.00001234567",
        "1e+21", "1e+23", "1e-300",   "-1.25e+30", "123456789012345680000", "1000000000000000",
        "1234567890.5",   "0.3333333333333333",  "1.7976931348623157e+308"};
    for (size_t i = 0; i < 20000; i++) {
        cJSON number = {.type = cJSON_Number};
        char text[64];
        snprintf(text, sizeof text, "%u.%ue%d", below(1u << below(31)), below(1u << below(31)),
                 below(4) ? (int)below(40) - 20 : (int)below(620) - 325);
        number.valuedouble = strtod(i < COUNT(texts) ? texts[i] : text, NULL);
        muster_buffer out = {0};
        const muster_error *error = muster_encode(&out, &number, 1);
        assert(!error && strtod(muster_terminated(&out), NULL) == number.valuedouble);
        assert(i >= COUNT(texts) || !strcmp(out.data, texts[i]));
        free(out.data);
    }
}

int main(void) {
    check_numbers();
    for (int i = 0; i < 400; i++) check_framing(i & 1, i & 2);
    int accepted = 0;
    for (int i = 0; i < 20000; i++) {
        accepted += check_address();
        check_duration();
        check_token();
        check_frame();
    }
    assert(accepted > 100);
    puts("held");
}
