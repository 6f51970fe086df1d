/* Buffers without a cluster: errors, and seeded property tests. Usage: buffers SEED */
#include "../../../scripts/clients/c/xatmi/buffers.h"
#include "check.h"

#include <fml1632.h>
#include <limits.h>
#include <math.h>
#include <ubf.h>

enum { MOST = 400, VALUE_BYTES = 24 };
enum { COUNT = 1001, ACCOUNT = 33555434, GRADE = 67109867, RATE = 100664300 };
enum { AMOUNT = 134218733, NAME = 167773166, PHOTO = 201327599, UNNAMED = 167772165 };

static uint64_t state;

static unsigned below(unsigned limit) {
    state = state * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(state >> 33) % limit;
}

static FBFR32 *new_fields(long size) { return (FBFR32 *)tpalloc("FML32", NULL, size); }

static void typed_buffers(void) {
    const char *types[] = {"STRING", "CARRAY", X_OCTET, "JSON", "FML32", "UBF", "TPINIT"};
    for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
        char *buffer = tpalloc(types[i], NULL, (long)i);
        CHECK(has_type(buffer, types[i]) && tptypes(buffer, NULL, NULL) == 1024);
        char *moved = tprealloc(buffer, 5000);
        CHECK(has_type(moved, types[i]) && tptypes(moved, NULL, NULL) == 5000);
        FAILS(tptypes(buffer, NULL, NULL), TPEINVAL);
        IS_NULL(tprealloc(moved, -1), TPEINVAL);
        tpfree(moved);
    }
    IS_NULL(tpalloc(NULL, NULL, 1), TPEINVAL);
    IS_NULL(tpalloc("STRING", NULL, LONG_MAX), TPEINVAL);
    IS_NULL(tpalloc("XML", NULL, 1), TPENOENT);
    CHECK(strstr(tpstrerror(TPENOENT), "\"XML\"") && *tpstrerror(-1) && *tpstrerror(TPMAXVAL));
    char *text = tprealloc(typed("STRING", "kept"), 9000);
    CHECK(SAME(text, "kept"));
    tpfree(text);
}

static void wrong_pointers(void) {
    FBFR32 *good = new_fields(0), *freed = new_fields(0), *moved = new_fields(0);
    char *grown = tprealloc((char *)moved, 9000), *text = typed("STRING", "x");
    void *foreign = calloc(1, 1);
    tpfree((char *)freed);
    void *wrong[] = {NULL, freed, moved, foreign, (void *)4096, (char *)good + 8, text};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        FBFR32 *bad = wrong[i];
        FLDID32 id = FIRSTFLDID;
        FLDOCC32 occurrence = 0;
        FIELD_FAILS(Fadd32(bad, NAME, "x", 0), FNOTFLD);
        FIELD_FAILS(CFadd32(bad, COUNT, "1", 0, FLD_STRING), FNOTFLD);
        FIELD_FAILS(Fget32(bad, NAME, 0, NULL, NULL), FNOTFLD);
        FIELD_FAILS(Fnext32(bad, &id, &occurrence, NULL, NULL), FNOTFLD);
        FIELD_FAILS(Fupdate32(good, bad), FNOTFLD);
        FIELD_FAILS(Fcpy32(bad, good), FNOTFLD);
        FIELD_FAILS(Ffprint32(bad, stdout), FNOTFLD);
        FIELD_FAILS(Ffree32(bad), FNOTFLD);
        CHECK(!Fielded32(bad) && Fcmp32(good, bad) == -2);
        if (wrong[i] == text) continue;
        FAILS(tptypes(wrong[i], NULL, NULL), TPEINVAL);
        IS_NULL(tprealloc(wrong[i], 10), TPEINVAL);
        tpfree(wrong[i]);
    }
    FIELD_FAILS(Fadd32((FBFR32 *)((char *)good + 1), NAME, "x", 0), FALIGNERR);
    FIELD_FAILS(Finit32((FBFR32 *)4096, 100), FNOTFLD);
    FIELD_FAILS(Finit32(good, 1025), FNOSPACE);
    FIELD_FAILS(Ffree32(good), FEINVAL);
    good->used = 5000;
    FIELD_FAILS(Fnum32(good), FALIGNERR);
    IS_NULL(tprealloc((char *)good, 9000), TPEINVAL);
    tpfree((char *)good);
    tpfree(grown);
    tpfree(text);
    free(foreign);
}

static void single_calls(void) {
    long memory[32], copy[32], account;
    UBFH *own = (UBFH *)memory;
    CHECK(Binit(own, sizeof memory) == 0 && Badds(own, ACCOUNT, "-9223372036854775808") == 0);
    memcpy(copy, memory, sizeof copy);
    CHECK(Bget((UBFH *)copy, ACCOUNT, 0, &account, NULL) == 0 && account == LONG_MIN);
    CHECK(Bsizeof(own) == sizeof memory && Bused(own) + Bunused(own) == sizeof memory);

    FBFR32 *fields = Falloc32(2, 9);
    CHECK(Fadd32(fields, NAME, "Ada", 0) == 0 && Fadd32(fields, NAME, "Alan", 0) == 0);
    FIELD_FAILS(Fchg32(fields, NAME, INT_MAX, "x", 0), FNOSPACE);
    FIELD_FAILS(Fadd32(fields, PHOTO, "", UINT_MAX), FNOSPACE);
    FIELD_IS_NULL(Frealloc32(fields, 0, 0), FEINVAL);
    FIELD_IS_NULL(Falloc32(-1, 0), FEINVAL);
    FAILS(tptypes((char *)fields, NULL, NULL), TPEINVAL);
    fields = Frealloc32(fields, 20, 200);
    FIELD_FAILS(Fadd32(fields, BADFLDID, "x", 0), FBADFLD);
    FIELD_FAILS(Fadd32(fields, 7u << 25, "x", 0), FBADFLD);
    FIELD_FAILS(Fadd32(fields, NAME, NULL, 0), FEINVAL);
    FIELD_FAILS(Fchg32(fields, NAME, -2, "x", 0), FEINVAL);
    FIELD_FAILS(CFadd32(fields, NAME, "x", 0, 9), FTYPERR);
    FIELD_FAILS(Fget32(fields, NAME, -1, NULL, NULL), FNOTPRES);
    char text[16];
    FLDLEN32 room = 4;
    FLDOCC32 last;
    FIELD_FAILS(Fget32(fields, NAME, 1, text, &room), FNOSPACE);
    CHECK(Fgetlast32(fields, NAME, &last, text, NULL) == 0 && last == 1 && SAME(text, "Alan"));
    CHECK(Ffindocc32(fields, NAME, "Al.*", 1) == 1 && Ffindocc32(fields, NAME, "Ada", 0) == 0);
    FIELD_FAILS(Ffindocc32(fields, NAME, "Al.*", 0), FNOTPRES);
    FIELD_FAILS(Ffindocc32(fields, NAME, "(", 1), FSYNTAX);
    /* The value lies in the buffer, and moves. */
    CHECK(Fchg32(fields, PHOTO, 0, "photo", 6) == 0);
    CHECK(Fchg32(fields, NAME, 3, Ffind32(fields, PHOTO, 0, NULL), 0) == 0);
    char *allocated = Fgetalloc32(fields, NAME, 3, &room);
    CHECK(SAME(allocated, "photo") && room == 6 &&
          SAME(Ffindlast32(fields, NAME, NULL, NULL), "photo"));
    free(allocated);

    const struct {
        FLDID32 id;
        const char *given, *read;
    } conversions[] = {{COUNT, "70000", "32767"}, {ACCOUNT, "12.9", "12"},   {GRADE, "AB", "A"},
                       {RATE, "0.1", "0.100000"}, {AMOUNT, "1e30", "1e+30"}, {PHOTO, "ab", "ab"},
                       {RATE, "1.5e6", "1500000.000000"}};
    for (size_t i = 0; i < sizeof conversions / sizeof *conversions; i++) {
        FLDID32 id = conversions[i].id;
        CHECK(Fchgs32(fields, id, 0, conversions[i].given) == 0 &&
              Fgets32(fields, id, 0, text) == 0);
        CHECK(SAME(text, conversions[i].read) && SAME(Ffinds32(fields, id, 0), text));
        CHECK(CFfindocc32(fields, id, text, 0, FLD_STRING) == 0);
    }
    CHECK(CFget32(fields, AMOUNT, 0, &account, NULL, FLD_LONG) == 0 && account == LONG_MAX);
    allocated = Fgetsa32(fields, COUNT, 0, NULL);
    CHECK(SAME(allocated, "32767"));
    free(allocated);

    CHECK(Fldid32("NAME") == NAME && SAME(Bfname(NAME), "NAME") && SAME(Btype(NAME), "string"));
    CHECK(Bfldno(NAME) == 1006 && Bfldtype(NAME) == BFLD_STRING &&
          Bmkfldid(BFLD_STRING, 1006) == NAME);
    FIELD_IS_NULL(Fldid32("name"), FBADNAME);
    FIELD_IS_NULL(Fname32(UNNAMED), FBADFLD);
    FIELD_IS_NULL(Fmkfldid32(FLD_LONG, 1 << 25), FBADFLD);
    CHECK(Ffree32(fields) == 0);
}

static long long_of(const void *value, int type) {
    return *(long *)Ftypcvt32(NULL, FLD_LONG, value, type, 0);
}

/* The exact form of a number reads back as that number, also as a long. */
static void numbers_as_text(void) {
    const struct {
        double value;
        const char *text;
    } printed[] = {{0.00005, "0.00005"},       {-1.25e-7, "-0.000000125"}, {5e-40, "5e-40"},
                   {1e15, "1000000000000000"}, {INFINITY, "inf"},          {0, "0"}};
    for (size_t i = 0; i < sizeof printed / sizeof *printed; i++) {
        char text[XATMI_NUMBER_TEXT];
        xatmi_print_number(text, printed[i].value, false);
        CHECK(SAME(text, printed[i].text));
    }
    CHECK(long_of("5e-05", FLD_STRING) == 0 && long_of(" -1.5E3", FLD_STRING) == -1500);
    CHECK(long_of("12 eggs", FLD_STRING) == 12 && long_of("7e", FLD_STRING) == 7);
    CHECK(long_of("9007199254740993.5", FLD_STRING) == 9007199254740993);
    CHECK(long_of("0x1e", FLD_STRING) == 0 && long_of("-inf", FLD_STRING) == LONG_MIN);
    for (int i = 0; i < 2000; i++) {
        char text[XATMI_NUMBER_TEXT];
        sprintf(text, "%s%u.%ue%d", below(2) ? "-" : "", below(10), below(2) * below(2000000000),
                (int)below(70) - 35);
        double value = strtod(text, NULL) / (1 + 2 * below(2));
        float single = (float)value;
        const char *converted = Ftypcvt32(NULL, FLD_STRING, &value, FLD_DOUBLE, 0);
        CHECK(strlen(converted) <= NUMBER_CHARACTERS && strtod(converted, NULL) == value);
        CHECK((float)strtod(Btypcvt(NULL, BFLD_STRING, &single, BFLD_FLOAT, 0), NULL) == single);
        xatmi_print_number(text, value, false);
        CHECK(strlen(text) <= NUMBER_CHARACTERS && strtod(text, NULL) == value);
        CHECK(long_of(text, FLD_STRING) == long_of(&value, FLD_DOUBLE));
        xatmi_print_number(text, single, true);
        CHECK((float)strtod(text, NULL) == single);
        CHECK(fabs(value) > 1e6 || long_of(text, FLD_STRING) == long_of(&single, FLD_FLOAT));
    }
}

/* The calls that the other tests use only under another name, or not at all. */
static void other_names(void) {
    UBFH *a = Brealloc(Balloc(1, 8), 20, 200), *b = Balloc(20, 200);
    BFLDID id = BFIRSTFLDID, only[] = {NAME, BBADFLDID};
    BFLDOCC at = 0;
    BFLDLEN length = 8;
    long number = 7;
    char text[16], *copies[3];
    CHECK(Bsizeof(a) == Bneeded(20, 200) && Bfldid("NAME") == NAME);
    CHECK(CBadd(a, NAME, &number, 0, BFLD_LONG) == 0 && Bchgs(a, NAME, 1, "8") == 0);
    CHECK(CBchg(a, COUNT, 0, "9", 0, BFLD_STRING) == 0 && Bnum(a) == 3 && Boccur(a, NAME) == 2);
    CHECK(Bpres(a, NAME, 1) && Blen(a, NAME, 1) == 2 && Bfindocc(a, NAME, "8", 0) == 1);
    CHECK(Bnext(a, &id, &at, text, &length) == 1 && id == COUNT && length == 2);
    CHECK(Bgetlast(a, NAME, &at, text, NULL) == 0 && at == 1 && SAME(text, "8"));
    CHECK(SAME(Bfindlast(a, NAME, NULL, NULL), "8") && SAME(Bfinds(a, COUNT, 0), "9"));
    CHECK(Bgets(a, COUNT, 0, text) == 0 && SAME(text, "9"));
    CHECK(CBget(a, NAME, 1, &number, NULL, BFLD_LONG) == 0 && number == 8);
    CHECK(CBfindocc(a, NAME, &number, 0, BFLD_LONG) == 1);
    CHECK(*CBfind(a, NAME, 0, &length, BFLD_CHAR) == '7' && length == 1);
    CHECK(SAME(Btypcvt(&length, BFLD_STRING, &number, BFLD_LONG, 0), "8") && length == 2);
    copies[0] = Bgetalloc(a, NAME, 0, NULL);
    copies[1] = Bgetsa(a, NAME, 0, NULL);
    copies[2] = CBgetalloc(a, NAME, 0, BFLD_STRING, NULL);
    for (int i = 0; i < 3; i++) {
        CHECK(SAME(copies[i], "7"));
        free(copies[i]);
    }
    length = -1;
    CHECK(!Bgetalloc(a, NAME, 0, &length) && Berror == BMALLOC);
    CHECK(strstr(Bstrerror(Berror), "MALLOC"));
    CHECK(Bprojcpy(b, a, only) == 0 && Bconcat(b, a) == 0 && Bnum(b) == 5);
    CHECK(Bojoin(b, a) == 0 && Bnum(b) == 5 && Bjoin(b, a) == 0 && Bnum(b) == 3);
    CHECK(Bproj(b, only) == 0 && Bdel(b, NAME, 0) == 0 && Bnum(b) == 1);
    CHECK(Bupdate(b, a) == 0 && Bdelete(b, only) == 0 && Bdelall(b, COUNT) == 0 && Bnum(b) == 0);
    CHECK(Bcpy(b, a) == 0 && Bunindex(b) == 0 && Bidxused(b) == 0 && Brstrindex(b, 0) == 0);
    FIELD_FAILS(Bindex(NULL, 0), BNOTFLD);
    FILE *file = tmpfile();
    CHECK(Bwrite(a, file) == 0 && Bfprint(a, file) == 0 && fseek(file, 0, SEEK_SET) == 0);
    CHECK(Bread(b, file) == 0 && Bextread(b, file) == 0 && Bnum(b) == 6 && fclose(file) == 0);
    CHECK(Bprint(a) == 0 && Bfree(a) == 0 && Bfree(b) == 0);

    FBFR *fields = (FBFR *)tpalloc(FMLTYPE, NULL, Fneeded(2, 10));
    CHECK(Fappend(fields, NAME, "Ada", 0) == 0 && Fadds(fields, COUNT, "-2") == 0);
    CHECK(SAME(Fvals(fields, NAME, 0), "Ada") && SAME(Fvals(fields, NAME, 1), ""));
    CHECK(Fvall(fields, COUNT, 0) == -2 && Fvall(fields, ACCOUNT, 0) == 0 && Ferror == FNOTPRES);
    CHECK(SAME(Fvals(fields, COUNT, 0), "") && Ferror == FTYPERR);
    CHECK(SAME(Fvals(NULL, NAME, 0), "") && Ferror == FNOTFLD);
    FIELD_IS_NULL(Fvall(fields, NAME, 0), FTYPERR);
    F_error("expected");
    tpfree((char *)fields);
}

static int read_text(FBFR32 *fields, const char *text) {
    FILE *file = fmemopen((void *)text, strlen(text), "r");
    int status = Fextread32(fields, file);
    fclose(file);
    return status;
}

static void text_form(void) {
    FBFR32 *fields = new_fields(0);
    CHECK(read_text(
              fields,
              "\xEF\xBB\xBF# a\r\nCOUNT\t1\r\nCOUNT\t2\n=NAME\tCOUNT\n-COUNT\n+NAME\ta\\\\\\09\n"
              "((BFLDID32)167772165)\tb\n\nCOUNT\t3\n") == 0);
    FIELD_FAILS(read_text(fields, "COUNT\t4\nAMOUNT\t1,5\n"), FSYNTAX);
    CHECK(strstr(Fstrerror32(Ferror32), "line 2"));
    FIELD_FAILS(read_text(fields, "COUNT 4\n"), FSYNTAX);
    FIELD_FAILS(read_text(fields, "NAME\ta\\\n"), FSYNTAX);
    FIELD_FAILS(read_text(fields, "NOBODY\t4\n"), FBADNAME);
    char printed[100] = "";
    FILE *file = fmemopen(printed, sizeof printed, "w");
    CHECK(Ffprint32(fields, file) == 0);
    fclose(file);
    CHECK(SAME(printed, "COUNT\t2\n((FLDID32)167772165)\tb\nNAME\ta\\\\\\09\n\n"));
    tpfree((char *)fields);
}

/* This program does not count as ported. fields.c checks the vendors' behavior. */
static void default_behavior(void) {
    FBFR32 *fields = new_fields(0);
    CHECK(read_text(fields, "GRADE\t\\fb\nAMOUNT\t12.5\nAMOUNT\t1.2e-7\n") == 0);
    FIELD_FAILS(read_text(fields, "# the end\n"), FEUNIX);
    CHECK(Bdel(fields, NAME, 0) == -1);
    CHECK(SAME(Bfinds(fields, AMOUNT, 0), "12.500000") && Berror == BNOTPRES);
    CHECK(SAME(Ffinds32(fields, AMOUNT, 1), "0.00000012"));
    CHECK(*(long *)CBfind(fields, GRADE, 0, NULL, BFLD_LONG) == (char)0xfb);
    char printed[100] = "";
    FILE *file = fmemopen(printed, sizeof printed, "w");
    CHECK(Bfprint(fields, file) == 0 && fclose(file) == 0);
    CHECK(SAME(printed, "GRADE\t\\fb\nAMOUNT\t12.500000\nAMOUNT\t0.00000012\n\n"));
    tpfree((char *)fields);
}

/* The bytes of a buffer of 0.3.0, as a program may have stored them. */
static void released_layout(void) {
    static const _Alignas(8) uint32_t stored[32] = {
        0x66f7754d, 0x31646c69, 7, 0, 128, 96, 0, 4, /* magic, stamp, size, used, last, count */
        COUNT,      2,          3, 0, ACCOUNT, 8, 5, 0,
        ACCOUNT,    8,          6, 0, NAME,    2, 'a', 0};
    FBFR32 *old = (FBFR32 *)stored, *copy = new_fields(0), *expected = new_fields(0);
    CHECK(Fvall32(old, ACCOUNT, 1) == 6 && SAME(Fvals32(old, NAME, 0), "a"));
    const char *changes[] = {"", "-COUNT", "-NAME", "ACCOUNT\t7", "+ACCOUNT\t7", "PHOTO\tb"};
    for (size_t i = 0; i < sizeof changes / sizeof *changes; i++) {
        memcpy(copy, stored, sizeof stored);
        CHECK(Finit32(expected, 1024) == 0);
        CHECK(read_text(expected, "COUNT\t3\nACCOUNT\t5\nACCOUNT\t6\nNAME\ta\n") == 0);
        CHECK(!*changes[i] || (!read_text(copy, changes[i]) && !read_text(expected, changes[i])));
        CHECK(Fcmp32(copy, expected) == 0 && Fchksum32(copy) == Fchksum32(expected));
        CHECK(Fadd32(copy, NAME, Fvals32(copy, NAME, 0), 0) == 0);
        CHECK(Fadd32(expected, NAME, Fvals32(expected, NAME, 0), 0) == 0);
        CHECK(Fcmp32(copy, expected) == 0 && Fused32(copy) == Fused32(expected));
    }
    tpfree((char *)copy);
    tpfree((char *)expected);
}

/* Two processes of 0.3.0 gave different buffers the same stamp. */
static void released_stamps(void) {
    static const uint32_t stored[][20] = {
        {0x66f7754d, 0x31646c69, 3, 0, 80, 64, 48, 2, COUNT, 2, 3, 0, ACCOUNT, 8, 5, 0},
        {0x66f7754d, 0x31646c69, 3, 0, 80, 64, 48, 2, ACCOUNT, 8, 6, 0, ACCOUNT, 8, 7, 0}};
    _Alignas(8) uint32_t read[20];
    for (int i = 0; i < 2; i++)
        CHECK(Fvall32(memcpy(read, stored[i], sizeof read), ACCOUNT, 0) == 5 + i);
}

/* The model: a list of values for each id. */
static const FLDID32 ids[] = {COUNT, ACCOUNT, GRADE, RATE, AMOUNT, UNNAMED, NAME, PHOTO};
enum { IDS = sizeof ids / sizeof *ids };

typedef struct value {
    FLDLEN32 length;
    char bytes[VALUE_BYTES];
} value;

typedef struct model {
    int counts[IDS];
    value values[IDS][MOST];
} model;

static value empty_value(int type) {
    const FLDLEN32 lengths[] = {2, 8, 1, 4, 8, 1, 0};
    return (value){lengths[type], {0}};
}

static value any_value(int type, bool is_tame) {
    value made = empty_value(type);
    if (type >= FLD_STRING) made.length += below(VALUE_BYTES - 1);
    for (FLDLEN32 i = 0; i + (type == FLD_STRING) < made.length; i++) {
        made.bytes[i] = (char)((type == FLD_STRING) + below(is_tame ? 127 : 255));
    }
    if (is_tame && type == FLD_LONG) memset(made.bytes + 6, 0, 2);
    if (type == FLD_DOUBLE && below(8) == 0) memcpy(made.bytes, &(double){-0.0}, 8);
    return made;
}

/* What Enduro/X takes on x86-64, and 4 bytes for a long or double without a partner. */
static long bytes_of(const model *m) {
    long total = sizeof(FBFR32), wide = 0;
    for (int i = 0; i < IDS; i++) {
        int type = Fldtype32(ids[i]);
        for (int j = 0; j < m->counts[i]; j++) {
            total += (type < FLD_STRING ? 4 : 8) + (m->values[i][j].length + 3) / 4 * 4;
            bool is_wide = type == FLD_LONG || type == FLD_DOUBLE;
            if (is_wide) total += wide % 2 ? -4 : 4;
            wide = is_wide ? wide + 1 : 0;
        }
    }
    return total;
}

static void check_against(FBFR32 *fields, const model *m) {
    FLDID32 id = FIRSTFLDID;
    FLDOCC32 occurrence = 0, total = 0;
    for (int i = 0; i < IDS; i++) {
        for (int j = 0; j < m->counts[i]; j++, total++) {
            value found = {VALUE_BYTES, {0}};
            CHECK(Fnext32(fields, &id, &occurrence, found.bytes, &found.length) == 1);
            CHECK(id == ids[i] && occurrence == j &&
                  memcmp(&found, &m->values[i][j], sizeof found) == 0);
        }
    }
    CHECK(Fnext32(fields, &id, &occurrence, NULL, NULL) == 0);
    CHECK(Fnum32(fields) == total && Fused32(fields) == bytes_of(m));
    unsigned i = below(IDS);
    int j = (int)below(4);
    CHECK(Foccur32(fields, ids[i]) == m->counts[i] &&
          Fpres32(fields, ids[i], j) == (j < m->counts[i]));
    CHECK(Flen32(fields, ids[i], j) == (j < m->counts[i] ? (long)m->values[i][j].length : -1));
}

/* Applies one operation to the buffer and to the model. Returns the status of the former. */
static int change_field(FBFR32 *fields, model *m, bool is_tame, int *error) {
    unsigned i = below(IDS), operation = below(8);
    if (is_tame && ids[i] == UNNAMED) i++;
    int *count = &m->counts[i], at = (int)below((unsigned)*count + 3), type = Fldtype32(ids[i]);
    value *list = m->values[i], given = any_value(type, is_tame);
    if (operation < 6) {
        if (operation < 3) at = *count;
        while (*count <= at) list[(*count)++] = empty_value(type);
        list[at] = given;
        return operation < 3 ? Fadd32(fields, ids[i], given.bytes, given.length)
                             : Bchg(fields, (BFLDID)ids[i], at, given.bytes, (BFLDLEN)given.length);
    }
    if (operation == 7) at = 0;
    if (at >= *count) *error = FNOTPRES;
    if (at < *count) memmove(list + at, list + at + 1, (size_t)(--*count - at) * sizeof *list);
    if (operation == 7) *count = 0;
    return operation == 7 ? Fdelall32(fields, ids[i]) : Fdel32(fields, ids[i], at);
}

static int change_all(FBFR32 *fields, model *m, FBFR32 *source, const model *from) {
    enum { COPY, CONCAT, UPDATE, JOIN, OUTER_JOIN, PROJECT_COPY, PROJECT, DELETE };
    unsigned operation = below(8);
    FLDID32 listed[IDS + 1] = {0};
    for (int i = IDS - 1, length = 0; i >= 0; i--) {
        bool is_listed = below(3) > 0;
        if (is_listed) listed[length++] = ids[i];
        int *count = &m->counts[i], theirs = from->counts[i],
            start = operation == CONCAT ? *count : 0;
        if (operation < PROJECT)
            memcpy(m->values[i] + start, from->values[i], (size_t)theirs * sizeof(value));
        if (operation == COPY || operation == CONCAT || operation == PROJECT_COPY)
            *count = start + theirs;
        if ((operation == UPDATE && theirs > *count) || (operation == JOIN && theirs < *count))
            *count = theirs;
        if (operation >= PROJECT_COPY && is_listed == (operation == DELETE)) *count = 0;
    }
    int (*const merges[])(FBFR32 *, FBFR32 *) = {Fcpy32, Fconcat32, Fupdate32, Fjoin32, Fojoin32};
    if (operation < PROJECT_COPY) return merges[operation](fields, source);
    if (operation == PROJECT_COPY) return Fprojcpy32(fields, source, listed);
    return (operation == PROJECT ? Fproj32 : Fdelete32)(fields, listed);
}

static cJSON *travelled(cJSON *sent) {
    char *text = xatmi_print_exactly(sent);
    cJSON *arrived = cJSON_Parse(text);
    cJSON_free(text);
    cJSON_Delete(sent);
    return arrived;
}

/* Sends a buffer in each form. Returns whether other services can read it. */
static bool check_mapping(char *data, long length) {
    xatmi_buffer sent, arrived;
    CHECK(xatmi_outgoing(data, length, &sent) == 0);
    cJSON *meta, *plain = xatmi_to_plain(&sent);
    cJSON *forms[] = {travelled(xatmi_to_request(&sent, &meta)), travelled(xatmi_to_stored(&sent)),
                      travelled(xatmi_seal(&sent, 7, false))};
    meta = travelled(meta);
    CHECK(!plain == (xatmi_get(meta, "required") != NULL));
    for (size_t i = 0; i < 3; i++) {
        CHECK(xatmi_from_json(forms[i], i ? NULL : meta->child, NULL, TPEITYPE, &arrived) == 0);
        CHECK(arrived.type == sent.type && arrived.length == sent.length);
        size_t header = sent.type->kind == XATMI_FIELDED ? sizeof(FBFR32) : 0;
        CHECK(memcmp(arrived.data + header, data + header, sent.length - header) == 0);
        tpfree(arrived.data);
        cJSON_Delete(forms[i]);
    }
    bool is_plain = plain != NULL;
    cJSON_Delete(meta);
    cJSON_Delete(plain);
    return is_plain;
}

static void check_files(FBFR32 *fields, const model *m) {
    FBFR32 *read = new_fields(Fsizeof32(fields));
    FILE *file = tmpfile();
    CHECK(Fwrite32(fields, file) == 0 && Ffprint32(fields, file) == 0);
    rewind(file);
    CHECK(Fread32(read, file) == 0);
    check_against(read, m);
    CHECK(Fproj32(read, NULL) == 0 && Fextread32(read, file) == 0);
    /* As text, a NaN loses its payload. */
    const FLDID32 reals[] = {RATE, AMOUNT, BADFLDID};
    bool has_nan = false;
    for (int i = 0; i < 2; i++) {
        for (int j = 0; j < Foccur32(read, reals[i]); j++)
            has_nan |= strstr(Ffinds32(read, reals[i], j), "nan") != NULL;
    }
    if (!has_nan) check_against(read, m);
    CHECK(Fdelete32(read, reals) == 0 &&
          (Fcmp32(read, fields) == 0) == (m->counts[3] + m->counts[4] == 0));
    FIELD_FAILS(Fread32(read, file), FEUNIX);
    fclose(file);
    tpfree((char *)read);
}

static void against_model(bool is_tame) {
    static model models[2], next;
    memset(models, 0, sizeof models);
    FBFR32 *buffers[] = {new_fields(1024), new_fields(1100)};
    int full = 0, plain = 0;
    for (int step = 0; step < 3000; step++) {
        unsigned k = below(2);
        int error = 0;
        next = models[k];
        int status = below(16) ? change_field(buffers[k], &next, is_tame, &error)
                               : change_all(buffers[k], &next, buffers[!k], &models[!k]);
        if (bytes_of(&next) > Fsizeof32(buffers[k])) error = FNOSPACE;
        CHECK(error ? status == -1 && Ferror32 == error : status == 0);
        if (!error) models[k] = next;
        full += error == FNOSPACE;
        check_against(buffers[k], &models[k]);
        if (step % 20 == 0) plain += check_mapping((char *)buffers[k], 0);
        if (step % 100 == 0) check_files(buffers[k], &models[k]);
    }
    CHECK(full > 0 && (is_tame ? plain == 150 : plain < 150));
    tpfree((char *)buffers[0]);
    tpfree((char *)buffers[1]);
}

static void other_mappings(void) {
    const char *plain[] = {" {\"b\": 1.50, \"1\": [null, \"\\ud83d\\ude00\"]}\n",
                           "{}",
                           "null",
                           "\"\\\\u0000\"",
                           "-9007199254740991",
                           "0.30000000000000004",
                           "1e-320"};
    const char *refused[] = {"",
                             "{",
                             "1 2",
                             "01",
                             "1.",
                             "9007199254740993",
                             "1e400",
                             "1e-400",
                             "\"\\u0000\"",
                             "3.14159265358979323846",
                             "\"\\ud800\"",
                             "\"\xff\"",
                             "{\"__proto__\":1}",
                             "{\"a\":1,\"a\":2}",
                             "\"\t\"",
                             "\"\\uzzzz\"",
                             "{\"muster.xatmi\":{}}"};
    size_t count = sizeof plain / sizeof *plain;
    for (size_t i = 0; i < count + sizeof refused / sizeof *refused; i++) {
        char *json = typed("JSON", i < count ? plain[i] : refused[i - count]);
        CHECK(check_mapping(json, 0) == (i < count));
        tpfree(json);
    }
    for (int round = 0; round < 1500; round++) {
        static const char letters[] = "{}[]\":,\\u0019.e-\xc3\xa9\xed\xa0\x80 ";
        char *buffer = tpalloc(round % 3 == 0   ? "CARRAY"
                               : round % 3 == 1 ? "STRING"
                                                : "JSON",
                               NULL, 10);
        unsigned length = below(10);
        for (unsigned i = 0; i < length; i++)
            buffer[i] = letters[below(sizeof letters - (round % 3 != 0))];
        check_mapping(buffer, length);
        tpfree(buffer);
    }
    /* Damaged data is an error or some valid buffer. */
    FBFR32 *fields = new_fields(0);
    CHECK(read_text(fields, "COUNT\t1\nAMOUNT\t2\nNAME\tAda\nNAME\t\nPHOTO\tabc\n") == 0);
    for (int round = 0; round < 1000; round++) {
        size_t length;
        char *bytes = xatmi_pack_fields(fields, &length);
        bytes[below((unsigned)length)] = (char)below(256);
        FBFR32 *read = xatmi_unpack_fields(bytes, length - below(2));
        CHECK(read ? Fnum32(read) > 0 : Ferror32 == FNOTFLD);
        free(read);
        free(bytes);
    }
    tpfree((char *)fields);
}

static int parse_table(char *text, size_t length, xatmi_table *table) {
    FILE *file = fmemopen(text, length, "r");
    int status = xatmi_parse_table(file, "table", table);
    fclose(file);
    return status;
}

static void field_tables(void) {
    const char *ends[] = {"\n", "\r\n", "\r"}, *blanks[] = {" ", "\t", " \t  "};
    const char *tails[] = {"", " -", "\t- a comment, 2 long", " # why", " \t"};
    for (int round = 0; round < 500; round++) {
        char text[2000], *at = stpcpy(text, below(2) ? "\xEF\xBB\xBF" : "");
        FLDID32 expected[8];
        unsigned base = 0, count = 1 + below(8);
        const char *end = ends[below(3)];
        for (unsigned i = 0; i < count; i++) {
            const char *blank = blanks[below(3)];
            unsigned type = below(7), number = 1 + below(5000);
            if (below(4) == 0) at += sprintf(at, "# F9 1 long%s%s%s", end, blank, end);
            if (below(4) == 0) at += sprintf(at, "*base%s%u%s", blank, base = below(30000000), end);
            at += sprintf(at, "%sF%u%s%u%s%s%s%s", below(5) ? "" : blank, i, blank, number, blank,
                          xatmi_field_type_name((int)type), tails[below(5)],
                          i + 1 < count || below(2) ? end : "");
            expected[i] = type << 25 | (base + number);
        }
        xatmi_table table = {0};
        CHECK(parse_table(text, (size_t)(at - text), &table) == 0 && table.count == count);
        for (unsigned i = 0; i < count; i++) {
            CHECK(table.items[i].id == expected[i] && table.items[i].name[1] == (char)('0' + i));
        }
        text[below((unsigned)(at - text))] = (char)below(256);
        if (parse_table(text, (size_t)(at - text), &table) < 0) {
            CHECK(Ferror32 == FFTSYNTAX && strstr(Fstrerror32(Ferror32), "table, line "));
        }
        for (size_t i = 0; i < table.count; i++) CHECK(Ftype32(table.items[i].id));
        xatmi_free_table(&table);
    }
    char *wrong[] = {"A 0 long",
                     "A -1 long",
                     "A 1",
                     "A 1 lnog",
                     "1A 1 long",
                     "A 1x long",
                     "*base",
                     "*base 1 000",
                     "*base 33554431\nA 1 long",
                     "A 99999999999999999999 long",
                     "A 1 long\nA 2 long"};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        xatmi_table table = {0};
        Ferror32 = 0;
        CHECK(parse_table(wrong[i], strlen(wrong[i]), &table) < 0 || xatmi_index_table(&table) < 0);
        CHECK(Ferror32 == FFTSYNTAX);
        xatmi_free_table(&table);
    }
}

static void *use_own_buffers(void *unused) {
    for (int i = 0; i < 300; i++) {
        FBFR32 *fields = new_fields(0);
        CHECK(Fadds32(fields, COUNT, "5") == 0 && SAME(Ffinds32(fields, COUNT, 0), "5") &&
              Ferror32 == 0);
        CHECK(SAME(Fname32(NAME), "NAME") && tperrno == 0);
        tpfree((char *)fields);
    }
    return unused;
}

int main(int argc, char **argv) {
    state = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
    setenv("FIELDTBLS32", "absent.fd", 1);
    FIELD_IS_NULL(Fldid32("NAME"), FFTOPEN);
    CHECK(tuxputenv("FIELDTBLS32=fields.fd") == 0 && SAME(tuxgetenv("FIELDTBLS32"), "fields.fd"));
    pthread_t threads[4];
    for (int i = 0; i < 4; i++) pthread_create(&threads[i], NULL, use_own_buffers, NULL);
    typed_buffers();
    for (int i = 0; i < 4; i++) pthread_join(threads[i], NULL);
    wrong_pointers();
    single_calls();
    numbers_as_text();
    other_names();
    text_form();
    default_behavior();
    released_layout();
    released_stamps();
    against_model(false);
    against_model(true);
    other_mappings();
    field_tables();
    return 0;
}
