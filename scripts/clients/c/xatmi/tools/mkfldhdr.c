/* mkfldhdr32 and mkfldhdr: write a C header for each field table. */
#include "../buffers.h"

#include <errno.h>
#include <unistd.h>

#define USAGE                                                                                      \
    "Usage: %s [-d DIRECTORY] [TABLE...]\n"                                                        \
    "Writes TABLE.h for each field table, by default for those in FIELDTBLS32 or FIELDTBLS.\n"     \
    "A table that is not at the given path is looked for in FLDTBLDIR32 or FLDTBLDIR.\n"

static int tables;

static int read_table(const char *name, xatmi_table *table) {
    FILE *file = fopen(name, "r");
    if (!file) return xatmi_read_table(name, table);
    int status = xatmi_parse_table(file, name, table);
    fclose(file);
    return status;
}

/* The ids have no cast, so that they suit both the FML32 and the UBF calls. */
static void print_header(FILE *file, const xatmi_table *table) {
    fputs("/* Generated from a field table. Do not edit. */\n", file);
    for (size_t i = 0; i < table->count; i++) {
        const xatmi_definition *item = &table->items[i];
        if (item->id == BADFLDID) {
            fprintf(file, "%s\n", item->name);
        } else {
            fprintf(file, "#define %s %u /* %s %ld */\n", item->name, item->id, Ftype32(item->id),
                    Fldno32(item->id));
        }
    }
}

static int write_header(const char *directory, const char *name, const char *text) {
    char *path;
    if (asprintf(&path, "%s/%s.h", directory, basename(name)) < 0) xatmi_allocated(NULL);
    FILE *file = fopen(path, "w");
    bool is_written = file && fputs(text, file) >= 0;
    if (file && fclose(file) != 0) is_written = false;
    if (!is_written) xatmi_field_fail(FEUNIX, "cannot write %s: %s", path, strerror(errno));
    if (file && !is_written) unlink(path);
    free(path);
    return is_written ? 0 : -1;
}

static int convert(const char *name, void *directory) {
    xatmi_table table = {0};
    char *text = NULL;
    size_t length;
    tables++;
    int status = read_table(name, &table);
    if (status == 0) {
        FILE *memory = xatmi_allocated(open_memstream(&text, &length));
        print_header(memory, &table);
        fclose(memory);
        status = xatmi_index_table(&table);
        if (status < 0) xatmi_field_fail(Ferror32, "%s: %s", name, xatmi_field_cause());
    }
    if (status == 0) status = write_header(directory, name, text);
    xatmi_free_table(&table);
    free(text);
    return status;
}

int main(int argc, char **argv) {
    char *directory = ".";
    const char *program = basename(argv[0]);
    for (int option; (option = getopt(argc, argv, "d:h")) != -1;) {
        if (option != 'd') {
            fprintf(option == 'h' ? stdout : stderr, USAGE, program);
            return option == 'h' ? 0 : 2;
        }
        directory = optarg;
    }
    int status = optind == argc ? xatmi_each_table(convert, directory) : 0;
    for (int i = optind; i < argc && status == 0; i++) status = convert(argv[i], directory);
    if (status < 0) fprintf(stderr, "%s: %s\n", program, xatmi_field_cause());
    if (tables == 0) fprintf(stderr, USAGE, program);
    return status < 0 ? 1 : tables == 0 ? 2 : 0;
}
