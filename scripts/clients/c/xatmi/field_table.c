/* Field tables: lines of "NAME NUMBER TYPE [FLAGS] [COMMENT]", "*base NUMBER", "$text" and
 * "#comment". And the calls on names and ids. */
#include "buffers.h"

#include <errno.h>
#include <strings.h>

#define BLANKS " \t\f\v"
#define NAME_LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_"
#define LAST_NUMBER ((1L << XATMI_NUMBER_BITS) - 1)

const char *const xatmi_field_type_names[FLD_CARRAY + 1] = {"short",  "long",   "char",  "float",
                                                            "double", "string", "carray"};

/* The process's tables. They do not change once they are loaded. */
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static bool is_loaded;
static xatmi_table by_name;
static xatmi_definition *by_id;

static void define(xatmi_table *table, const char *name, FLDID32 id) {
    if ((table->count & (table->count - 1)) == 0) { /* full at each power of two */
        size_t room = table->count ? 2 * table->count : 1;
        table->items = xatmi_allocated(realloc(table->items, room * sizeof *table->items));
    }
    table->items[table->count++] = (xatmi_definition){xatmi_allocated(strdup(name)), id};
}

void xatmi_free_table(xatmi_table *table) {
    for (size_t i = 0; i < table->count; i++) free(table->items[i].name);
    free(table->items);
    *table = (xatmi_table){0};
}

/* Returns -1 unless the word is a number in range. */
static long number_in(const char *word) {
    if (!word || word[strspn(word, "0123456789")]) return -1;
    long number = strtol(word, NULL, 10);
    return number <= LAST_NUMBER ? number : -1;
}

static int parse_line(char *line, long *base, xatmi_table *table) {
    line += strspn(line, BLANKS);
    if (*line == '$') define(table, line + 1, BADFLDID);
    if (!*line || *line == '$' || *line == '#') return 0;
    line[strcspn(line, "#")] = '\0';
    char *rest;
    const char *name = strtok_r(line, BLANKS, &rest), *digits = strtok_r(NULL, BLANKS, &rest);
    const char *type_name = strtok_r(NULL, BLANKS, &rest);
    long number = number_in(digits);
    if (strcasecmp(name, "*base") == 0) {
        *base = number;
        /* "*base 1 000" must not pass for 1, but a remark may follow the number. */
        if (number >= 0 && number_in(type_name) < 0) return 0;
        return xatmi_field_fail(FFTSYNTAX, "*base needs one number from 0 to %ld", LAST_NUMBER);
    }
    if (!strchr(NAME_LETTERS, *name) || name[strspn(name, NAME_LETTERS "0123456789")] ||
        strlen(name) > FIELD_NAME_CHARACTERS) {
        return xatmi_field_fail(FFTSYNTAX, "\"%.40s\" is not a C identifier of up to %d characters",
                                name, FIELD_NAME_CHARACTERS);
    }
    if (!type_name) return xatmi_field_fail(FFTSYNTAX, "expected NAME NUMBER TYPE");
    if (number < 0 || *base + number < 1 || *base + number > LAST_NUMBER) {
        return xatmi_field_fail(FFTSYNTAX,
                                "%s needs a number that is 1 to %ld with its base, not "
                                "\"%.20s\"",
                                name, LAST_NUMBER, digits);
    }
    for (int type = 0; type <= FLD_CARRAY; type++) {
        if (strcasecmp(type_name, xatmi_field_type_names[type]) != 0) continue;
        define(table, name, Fmkfldid32(type, (FLDID32)(*base + number)));
        return 0;
    }
    return xatmi_field_fail(FFTSYNTAX,
                            "the type of %s is \"%.20s\": expected short, long, char, "
                            "float, double, string or carray",
                            name, type_name);
}

/* Reads up to LF, CRLF or CR. Returns 1, 0 at the end of the file, or -1. */
static int read_line(FILE *file, char *line) {
    size_t length = 0;
    int byte;
    while ((byte = getc(file)) != EOF && byte != '\n' && byte != '\r') {
        if (byte == 0) return xatmi_field_fail(FFTSYNTAX, "a NUL byte: save the file as UTF-8");
        if (length + 1 == TABLE_LINE_BYTES)
            return xatmi_field_fail(FFTSYNTAX, "the line is too long");
        if (byte != 0x1A) line[length++] = (char)byte; /* DOS editors end a file with it. */
    }
    if (byte == '\r' && (byte = getc(file)) != '\n') ungetc(byte, file);
    line[length] = '\0';
    if (ferror(file)) return xatmi_field_fail(FFTOPEN, "%s", strerror(errno));
    return byte != EOF || length > 0;
}

int xatmi_parse_table(FILE *file, const char *path, xatmi_table *table) {
    char *line = xatmi_allocated(malloc(TABLE_LINE_BYTES));
    long base = 0, number = 0;
    int status;
    do {
        number++;
        status = read_line(file, line);
        /* On any line, since tables get concatenated. */
        size_t mark = status > 0 && strncmp(line, "\xEF\xBB\xBF", 3) == 0 ? 3 : 0;
        if (status > 0 && parse_line(line + mark, &base, table) < 0) status = -1;
    } while (status > 0);
    free(line);
    if (status == 0) return 0;
    return xatmi_field_fail(Ferror32, "%s, line %ld: %s", path, number, xatmi_field_cause());
}

static const char *setting(const char *name32, const char *name, const char *otherwise) {
    const char *value = getenv(name32);
    if (!value || !*value) value = getenv(name);
    return value && *value ? value : otherwise;
}

int xatmi_read_table(const char *name, xatmi_table *table) {
    const char *directories = setting("FLDTBLDIR32", "FLDTBLDIR", ".");
    for (const char *at = directories;; at++) {
        int length = *name == '/' ? 0 : (int)strcspn(at, ":");
        char *path;
        if (asprintf(&path, "%.*s%s%s", length, at, length ? "/" : "", name) < 0)
            xatmi_allocated(NULL);
        FILE *file = fopen(path, "re");
        int reason = errno, status = file ? xatmi_parse_table(file, path, table) : -1;
        free(path);
        if (file) {
            fclose(file);
            return status;
        }
        at += length;
        if (*name == '/' || !*at || (reason != ENOENT && reason != ENOTDIR)) {
            return xatmi_field_fail(FFTOPEN, "%s, in FLDTBLDIR32 or FLDTBLDIR \"%s\": %s", name,
                                    directories, strerror(reason));
        }
    }
}

int xatmi_each_table(int (*visit)(const char *name, void *data), void *data) {
    char *names = xatmi_allocated(strdup(setting("FIELDTBLS32", "FIELDTBLS", ""))), *rest;
    int status = 0;
    for (char *name = strtok_r(names, ",", &rest); name && status == 0;
         name = strtok_r(NULL, ",", &rest)) {
        name += strspn(name, BLANKS);
        for (char *end = strchr(name, '\0'); end > name && strchr(BLANKS, end[-1]);) *--end = '\0';
        if (*name) status = visit(name, data);
    }
    free(names);
    return status;
}

static int compare_names(const void *a, const void *b) {
    return strcmp(((const xatmi_definition *)a)->name, ((const xatmi_definition *)b)->name);
}

static int compare_ids(const void *a, const void *b) {
    FLDID32 x = ((const xatmi_definition *)a)->id, y = ((const xatmi_definition *)b)->id;
    return (x > y) - (x < y);
}

/* Of several names for one id, every process must choose the same. */
static int compare_ids_then_names(const void *a, const void *b) {
    return compare_ids(a, b) ? compare_ids(a, b) : compare_names(a, b);
}

int xatmi_index_table(xatmi_table *table) {
    size_t count = 0;
    for (size_t i = 0; i < table->count; i++) {
        if (table->items[i].id == BADFLDID) {
            free(table->items[i].name);
        } else {
            table->items[count++] = table->items[i];
        }
    }
    table->count = count;
    if (count > 0) qsort(table->items, count, sizeof *table->items, compare_names);
    for (size_t i = 1; i < count; i++) {
        const xatmi_definition *item = &table->items[i];
        if (compare_names(item - 1, item) == 0 && item[-1].id != item->id) {
            return xatmi_field_fail(FFTSYNTAX, "%s has two different definitions", item->name);
        }
    }
    return 0;
}

static int read_into(const char *name, void *table) { return xatmi_read_table(name, table); }

static void load(void) {
    is_loaded = xatmi_each_table(read_into, &by_name) == 0 && xatmi_index_table(&by_name) == 0;
    if (!is_loaded) xatmi_free_table(&by_name);
    if (by_name.count == 0) return;
    size_t bytes = by_name.count * sizeof *by_id;
    by_id = memcpy(xatmi_allocated(malloc(bytes)), by_name.items, bytes);
    qsort(by_id, by_name.count, sizeof *by_id, compare_ids_then_names);
}

long xatmi_load_tables(void) {
    pthread_mutex_lock(&mutex);
    /* Until there are fields, since a program may set the variables itself. */
    if (by_name.count == 0) load();
    long count = is_loaded ? (long)by_name.count : -1;
    pthread_mutex_unlock(&mutex);
    return count;
}

FLDID32 Fldid32(const char *name) {
    long count = name ? xatmi_load_tables() : xatmi_field_fail(FEINVAL, "the name is NULL");
    if (count < 0) return BADFLDID;
    const xatmi_definition key = {(char *)name, 0};
    const xatmi_definition *found =
        count ? bsearch(&key, by_name.items, (size_t)count, sizeof key, compare_names) : NULL;
    if (found) return found->id;
    xatmi_field_fail(FBADNAME, "\"%.80s\" is in no table of FIELDTBLS32 or FIELDTBLS", name);
    return BADFLDID;
}

char *Fname32(FLDID32 id) {
    long count = xatmi_is_field_id(id) ? xatmi_load_tables() : -1;
    if (count < 0) return NULL;
    const xatmi_definition key = {NULL, id};
    const xatmi_definition *found =
        count ? bsearch(&key, by_id, (size_t)count, sizeof key, compare_ids) : NULL;
    while (found && found > by_id && found[-1].id == id) found--;
    if (found) return found->name;
    xatmi_field_fail(FBADFLD, "field %u is in no table of FIELDTBLS32 or FIELDTBLS", id);
    return NULL;
}

FLDID32 Fmkfldid32(int type, FLDID32 number) {
    if (type < FLD_SHORT || type > FLD_CARRAY) {
        xatmi_field_fail(FTYPERR, "%d is not a field type", type);
    } else if (number < 1 || number > LAST_NUMBER) {
        xatmi_field_fail(FBADFLD, "a field number is 1 to %ld", LAST_NUMBER);
    } else {
        return (FLDID32)type << XATMI_NUMBER_BITS | number;
    }
    return BADFLDID;
}

long Fldno32(FLDID32 id) { return id & LAST_NUMBER; }
int Fldtype32(FLDID32 id) { return xatmi_field_type(id); }

char *Ftype32(FLDID32 id) {
    int type = xatmi_field_type(id);
    if (type <= FLD_CARRAY) return (char *)xatmi_field_type_names[type];
    xatmi_field_fail(FTYPERR, "%d is not a field type", type);
    return NULL;
}
