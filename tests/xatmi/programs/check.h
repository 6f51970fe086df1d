/* Assertions for the test programs, which compile as C and as C++. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <atmi.h>
#include <fml32.h>

#define CHECK(condition)                                                                           \
    do {                                                                                           \
        if (!(condition)) {                                                                        \
            fprintf(stderr, "%s:%d: %s\n  %s\n  %s\n", __FILE__, __LINE__, #condition,             \
                    tpstrerror(tperrno), Fstrerror32(Ferror32));                                   \
            abort();                                                                               \
        }                                                                                          \
    } while (0)

#define FAILS(call, error) CHECK((tperrno = 0, (call) == -1 && tperrno == (error)))
#define IS_NULL(call, error) CHECK((tperrno = 0, !(call) && tperrno == (error)))
#define FIELD_FAILS(call, error) CHECK((Ferror32 = 0, (call) == -1 && Ferror32 == (error)))
#define FIELD_IS_NULL(call, error) CHECK((Ferror32 = 0, !(call) && Ferror32 == (error)))
#define SAME(a, b) (strcmp((a), (b)) == 0)

static inline char *typed(const char *type, const char *text) {
    char *buffer = tpalloc(type, NULL, (long)strlen(text) + 1);
    CHECK(buffer);
    return strcpy(buffer, text);
}

static inline int has_type(char *buffer, const char *expected) {
    char type[8], subtype[16];
    return tptypes(buffer, type, subtype) > 0 && SAME(type, expected) && !*subtype;
}
