/* Sends seeded random buffers of every type, and prints all that both ends can see of each call.
 * With -DSERVER it is the server, whose argument is its service's name. */
#include "check.h"

#include <muster.h>
#include <stdint.h>

static _Thread_local uint64_t seed;

static uint64_t next_random(void) {
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    return seed >> 33;
}

static long below(long limit) { return (long)(next_random() % (uint64_t)limit); }

/* Mostly short, but also around the 64 KiB of a direct call, and beyond. */
static long random_length(void) {
    return below(16) ? below(200) : below(4) ? 65480 + below(70) : 90000;
}

/* Text is letters, or any bytes but NUL, which are rarely UTF-8. */
static void fill(char *bytes, long length, int is_text) {
    int has_letters = is_text && below(2);
    for (long i = 0; i < length; i++)
        bytes[i] = (char)(has_letters ? 'a' + below(26) : is_text ? 1 + below(255) : below(256));
}

static FBFR32 *random_fields(const char *type, int levels) {
    FBFR32 *fields = (FBFR32 *)tpalloc(type, NULL, levels == 2 ? 120000 : levels ? 8000 : 2000);
    CHECK(fields);
    int is_json = (int)below(2); /* Its fields have names, and values that JSON can carry. */
    for (long count = below(12); count > 0; count--) {
        int kind = (int)below(levels > 0 && !is_json ? 8 : 7);
        FLDID32 number = (FLDID32)(is_json || below(2) ? 1001 + kind : 1 + below(3));
        if (kind == 7) {
            FBFR32 *inner = random_fields("FML32", levels - 1);
            Fadd32(fields, Fmkfldid32(FLD_FML32, number), inner, 0); /* It may not fit. */
            tpfree((char *)inner);
            continue;
        }
        static _Thread_local _Alignas(8) char value[90001];
        long length = levels == 2 && !below(4) ? random_length() : below(30);
        if (kind < FLD_STRING) length = 8;
        fill(value, length, kind == FLD_STRING);
        value[length] = '\0';
        if (is_json) sprintf(value, "%ld.5", below(1000));
        FLDID32 id = Fmkfldid32(kind, number);
        if (is_json) CHECK(CFadd32(fields, id, value, 0, FLD_STRING) >= 0);
        if (!is_json) Fadd32(fields, id, value, (FLDLEN32)length);
    }
    return fields;
}

static char *random_buffer(long *length) {
    static const char *const fielded[] = {"FML32", "UBF", "UBF32", "FML"};
    static const char *const documents[] = {"{\"a\": [1.50, null]}", "1e999", "{broken", ""};
    *length = random_length();
    switch (below(9)) {
    case 0: return NULL;
    case 1: return tpalloc("VIEW32", "account", 0);
    case 2: return typed("JSON", documents[below(4)]);
    case 3:
    case 4: {
        char *text = tpalloc("STRING", NULL, *length + 1);
        fill(text, *length, 1);
        return text;
    }
    case 5:
    case 6: {
        char *bytes = tpalloc(below(2) ? "CARRAY" : "X_OCTET", NULL, *length + 1);
        fill(bytes, *length, 0);
        return bytes;
    }
    default: return (char *)random_fields(fielded[below(4)], 2);
    }
}

static void mix(uint64_t *digest, const void *bytes, size_t length) {
    for (size_t i = 0; i < length; i++)
        *digest = (*digest ^ ((const unsigned char *)bytes)[i]) * 0x100000001b3u;
}

static void mix_fields(uint64_t *digest, FBFR32 *fields) {
    const long sizes[] = {Fused32(fields), Fsizeof32(fields)};
    mix(digest, sizes, sizeof sizes);
    FLDOCC32 occurrence;
    for (FLDID32 id = FIRSTFLDID; Fnext32(fields, &id, &occurrence, NULL, NULL) == 1;) {
        FLDLEN32 length;
        char *value = Ffind32(fields, id, occurrence, &length);
        mix(digest, &id, sizeof id);
        if (Fldtype32(id) == FLD_FML32) mix_fields(digest, (FBFR32 *)value);
        if (Fldtype32(id) != FLD_FML32) mix(digest, value, length);
    }
}

static uint64_t digest_of(char *buffer, long length) {
    uint64_t digest = (uint64_t)length;
    if (!buffer) return digest;
    char type[9] = "", subtype[17] = "";
    long size = tptypes(buffer, type, subtype);
    mix(&digest, &size, sizeof size);
    mix(&digest, type, strlen(type));
    if (Fielded32((FBFR32 *)buffer)) mix_fields(&digest, (FBFR32 *)buffer);
    if (!Fielded32((FBFR32 *)buffer)) mix(&digest, buffer, (size_t)length);
    return digest;
}

#ifdef SERVER

/* Internal. */
extern const void *muster_frame_of(const muster_call *call);

static char mirror_name[32];
static _Atomic long frames;

static void count_frames(TPSVCINFO *request) {
    char text[32];
    (void)request;
    snprintf(text, sizeof text, "%ld", (long)frames);
    tpreturn(TPSUCCESS, 0, typed("STRING", text), 0, 0);
}

static void mirror(TPSVCINFO *request) { tpreturn(TPSUCCESS, 1, request->data, request->len, 0); }

static void mix_message(uint64_t *digest, const char *name) {
    const cJSON *message = muster_message(xatmi_current_call());
    char *text = cJSON_PrintUnformatted(cJSON_GetObjectItem(message, name));
    if (text) mix(digest, text, strlen(text));
    free(text);
}

/* The return code tells what has arrived, and that also chooses the answer. */
static void serve(TPSVCINFO *request) {
    seed = digest_of(request->data, request->len) + (uint64_t)request->flags + (uint64_t)tpgprio();
    if (below(4) == 0) {
        if (muster_frame_of(xatmi_current_call())) frames++;
        mix_message(&seed, "body");
        mix_message(&seed, "meta");
    }
    long urcode = (long)seed, length = request->len;
    char *reply = below(2) ? request->data : random_buffer(&length);
    long choice = below(30);
    if (choice == 0) tpforward(mirror_name, reply, length, 0);
    tpreturn(choice == 1 ? TPFAIL : TPSUCCESS, urcode, reply, length, 0);
}

int tpsvrinit(int count, char **arguments) {
    char frames_name[32];
    snprintf(frames_name, sizeof frames_name, "%s-frames", arguments[count - 1]);
    if (tpadvertise(frames_name, count_frames) < 0) return -1;
    snprintf(mirror_name, sizeof mirror_name, "%s-mirror", arguments[count - 1]);
    return tpadvertise(mirror_name, mirror) < 0 ? -1 : tpadvertise(arguments[count - 1], serve);
}

#else

/* The arguments are the service and the number of calls. */
int main(int count, char **arguments) {
    CHECK(count == 3);
    for (long call = 0; call < atol(arguments[2]); call++) {
        seed = (uint64_t)call * 0x9e3779b97f4a7c15u;
        long length, reply_length = 0, unused;
        char *request = random_buffer(&length), *reply = random_buffer(&unused);
        tperrno = 0;
        tpurcode = 0;
        int status =
            tpcall(arguments[1], request, length, &reply, &reply_length, below(8) ? 0 : TPNOCHANGE);
        printf("%ld: %d %d %ld %lx\n", call, status, status < 0 ? tperrno : 0, (long)tpurcode,
               (unsigned long)digest_of(reply, reply_length));
        tpfree(request);
        tpfree(reply);
    }
    return tpterm();
}

#endif
