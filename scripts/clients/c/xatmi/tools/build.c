/* buildserver and buildclient: run the compiler with this library. No shell sees the arguments. */
#include "../buffers.h"

#include <ctype.h>
#include <errno.h>
#include <limits.h>
#include <spawn.h>
#include <stdarg.h>
#include <sys/wait.h>
#include <unistd.h>

#define BLANKS " \t\r\n"
#define COMMON_USAGE                                                                               \
    "  -f FILES     sources, objects and compiler options, before the library\n"                   \
    "  -l FILES     the same, after the library\n"                                                 \
    "  -v           print the compiler's command line\n"                                           \
    "CC and CFLAGS, or for C++ sources CXX and CXXFLAGS, choose the compiler.\n"

#ifndef MUSTER_LIBS /* what libmuster links with; the makefile passes it */
#define MUSTER_LIBS ""
#endif

#ifdef BUILD_SERVER
static const bool is_server = true;
#else
static const bool is_server = false;
#endif

static const char SERVER_USAGE[] =
    "Usage: buildserver [-o FILE] [-s SERVICES]... [-r SWITCH] [-f FILES]... [-l FILES]... [-kv]\n"
    "  -o FILE      the program to write; default: SERVER\n"
    "  -s SERVICES  NAME[,NAME...][:FUNCTION], or @FILE with one such line each\n"
    "  -r SWITCH    the symbol of an XA switch, such as db_xa_switch\n"
    "  -k           keep the generated main function, as FILE-main.c\n" COMMON_USAGE;
static const char CLIENT_USAGE[] =
    "Usage: buildclient [-o FILE] [-f FILES]... [-l FILES]... [-v]\n"
    "  -o FILE      the program to write; default: a.out\n" COMMON_USAGE;

typedef struct words {
    char **items; /* ends with NULL */
    size_t count;
} words;

/* Static, because they live as long as the process. */
static words first, last, names, functions, command, owned;

XATMI_PRINTF(1) static _Noreturn void die(const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    fprintf(stderr, "%s: ", is_server ? "buildserver" : "buildclient");
    vfprintf(stderr, format, arguments);
    fputc('\n', stderr);
    va_end(arguments);
    exit(2);
}

XATMI_PRINTF(2) static char *add(words *list, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    char *word;
    if (vasprintf(&word, format, arguments) < 0) die("out of memory");
    va_end(arguments);
    list->items = xatmi_allocated(realloc(list->items, (list->count + 2) * sizeof *list->items));
    list->items[list->count++] = word;
    list->items[list->count] = NULL;
    return word;
}

/* Splits at blanks, as makefiles expect, unless the whole text names a file. */
static void add_split(words *list, const char *text) {
    if (text && access(text, F_OK) == 0) {
        add(list, "%s", text);
        return;
    }
    while (text && *(text += strspn(text, BLANKS))) {
        text += strlen(add(list, "%.*s", (int)strcspn(text, BLANKS), text));
    }
}

static const char *identifier(const char *name, const char *advice) {
    bool is_valid = *name && !isdigit((unsigned char)*name);
    for (const char *at = name; *at; at++) is_valid &= isalnum((unsigned char)*at) || *at == '_';
    if (!is_valid) die("\"%s\" is not a C identifier: %s", name, advice);
    return name;
}

static char *trimmed(char *text) {
    text += strspn(text, BLANKS);
    for (char *end = strchr(text, '\0'); end > text && strchr(BLANKS, end[-1]);) *--end = '\0';
    return text;
}

static void add_services(char *text) {
    char *function = strchr(text, ':'), *rest;
    if (function) *function++ = '\0';
    for (char *name = strtok_r(text, ",", &rest); name; name = strtok_r(NULL, ",", &rest)) {
        name = trimmed(name);
        if (!*name || strlen(name) > XATMI_SERVICE_NAME_LENGTH || strpbrk(name, BLANKS)) {
            die("\"%s\" is not a service name of 1 to %d bytes without blanks", name,
                XATMI_SERVICE_NAME_LENGTH);
        }
        add(&names, "%s", name);
        add(&functions, "%s",
            identifier(function ? trimmed(function) : name, "write NAME:FUNCTION"));
    }
}

static void add_service_file(const char *path) {
    FILE *file = fopen(path, "r");
    if (!file) die("cannot read %s: %s", path, strerror(errno));
    char *text = NULL, *rest;
    size_t room = 0;
    ssize_t length = getdelim(&text, &room, '\0', file);
    if (ferror(file)) die("cannot read %s: %s", path, strerror(errno));
    if (length > 0 && strlen(text) != (size_t)length)
        die("%s has a NUL byte: save it as UTF-8", path);
    char *line =
        length > 0 ? strtok_r(text + (strncmp(text, "\xEF\xBB\xBF", 3) ? 0 : 3), "\r\n\x1A", &rest)
                   : NULL;
    for (; line; line = strtok_r(NULL, "\r\n\x1A", &rest)) {
        line[strcspn(line, "#")] = '\0';
        add_services(trimmed(line));
    }
    free(text);
    fclose(file);
}

/* Valid as C and as C++, since the compiler may take it for either. */
static void write_main(FILE *file, const char *xa_switch) {
    bool is_berkeley_db = xa_switch && strcmp(xa_switch, "db_xa_switch") == 0;
    fprintf(file,
            "/* Generated by buildserver. */\n"
            "#ifndef _DEFAULT_SOURCE\n#define _DEFAULT_SOURCE\n#endif\n"
            "#include <atmi.h>\n#include <%s.h>\n\n#ifdef __cplusplus\nextern \"C\" {\n#endif\n",
            is_berkeley_db ? "xatmi_berkeley_db" : "xa");
    for (size_t i = 0; i < names.count; i++)
        fprintf(file, "void %s(TPSVCINFO *);\n", functions.items[i]);
    if (xa_switch) fprintf(file, "extern struct xa_switch_t %s;\n", xa_switch);
    fputs("#ifdef __cplusplus\n}\n#endif\n\nstatic const xatmi_service xatmi_all[] = {\n", file);
    for (size_t i = 0; i < names.count; i++) {
        fputs("    {\"", file);
        for (const unsigned char *at = (unsigned char *)names.items[i]; *at; at++) {
            fprintf(file, isalnum(*at) || strchr("_.-", *at) ? "%c" : "\\%03o", *at);
        }
        fprintf(file, "\", %s},\n", functions.items[i]);
    }
    fputs(
        "    {0, 0}};\n\nint main(int argc, char **argv) {\n"
        "    xatmi_server xatmi_this = {xatmi_all, 0, tpsvrinit, tpsvrdone};\n",
        file);
    if (is_berkeley_db) xa_switch = "*xatmi_berkeley_db_switch()";
    if (xa_switch) fprintf(file, "    xatmi_this.xa_switch = &%s;\n", xa_switch);
    fputs("    return xatmi_serve(argc, argv, &xatmi_this);\n}\n", file);
}

static const char *create_main(const char *output, const char *xa_switch, bool is_kept) {
    char *path =
        add(&owned, is_kept ? "%s%s-main.c" : "%s%s-XXXXXX.c", *output == '-' ? "./" : "", output);
    FILE *file = is_kept ? fopen(path, "w") : fdopen(mkstemps(path, 2), "w");
    if (!file) die("cannot write beside %s", output);
    write_main(file, xa_switch);
    if (fclose(file) != 0) die("cannot write %s: %s", path, strerror(errno));
    return path;
}

static bool has_extension(const char *word, const char *const *extensions) {
    const char *dot = *word == '-' ? NULL : strrchr(word, '.');
    while (dot && *extensions && strcmp(dot + 1, *extensions) != 0) extensions++;
    return dot && *extensions;
}

static bool has_cxx(const words *list) {
    static const char *const extensions[] = {"cpp", "cc", "cxx", "C", "c++", NULL};
    for (size_t i = 0; i < list->count; i++) {
        if (has_extension(list->items[i], extensions)) return true;
    }
    return false;
}

/* A C++ compiler would take C sources for C++. */
static void add_inputs(const words *list, bool is_cxx) {
    for (size_t i = 0; i < list->count; i++) {
        bool is_c = is_cxx && has_extension(list->items[i], (const char *const[]){"c", NULL});
        if (is_c) add(&command, "-xc");
        add(&command, "%s", list->items[i]);
        if (is_c) add(&command, "-xnone");
    }
}

/* The directory above this program's, so that an installation can move. */
static const char *installation(void) {
    static char path[PATH_MAX];
    if (!realpath("/proc/self/exe", path)) die("cannot find this program: %s", strerror(errno));
    for (int i = 0; i < 2 && strrchr(path, '/'); i++) *strrchr(path, '/') = '\0';
    return path;
}

static int run(bool is_verbose) {
    for (size_t i = 0; is_verbose && i < command.count; i++) {
        fprintf(stderr, "%s%c", command.items[i], i + 1 < command.count ? ' ' : '\n');
    }
    pid_t child;
    int status, error = posix_spawnp(&child, *command.items, NULL, NULL, command.items, environ);
    if (error) fprintf(stderr, "Cannot run %s: %s\n", *command.items, strerror(error));
    return error || waitpid(child, &status, 0) < 0 || status != 0;
}

int main(int argc, char **argv) {
    const char *output = is_server ? "SERVER" : "a.out", *xa_switch = NULL;
    const char *usage = is_server ? SERVER_USAGE : CLIENT_USAGE;
    bool is_kept = false, is_verbose = false;
    for (int option;
         (option = getopt(argc, argv, is_server ? "o:f:a:l:r:vhs:kt" : "o:f:a:l:r:vhw")) != -1;) {
        switch (option) {
        case 'o': output = optarg; break;
        case 'a':
        case 'f': add_split(&first, optarg); break;
        case 'l': add_split(&last, optarg); break;
        case 'r': xa_switch = identifier(optarg, "-r takes the symbol of an XA switch"); break;
        case 's': *optarg == '@' ? add_service_file(optarg + 1) : add_services(optarg); break;
        case 'k': is_kept = true; break;
        case 't': break; /* Every server may have threads. */
        case 'w': break; /* Every client may be remote. */
        case 'v': is_verbose = true; break;
        case 'h': return fputs(usage, stdout) < 0;
        default: fputs(usage, stderr); return 2;
        }
    }
    if (optind < argc) die("unexpected \"%s\": pass files with -f", argv[optind]);
    if (first.count + last.count == 0) die("no files: pass them with -f, or see -h");
    if (xa_switch && !is_server)
        die("a client cannot have an XA switch: move its work to a service");

    bool is_cxx = has_cxx(&first) || has_cxx(&last);
    const char *prefix = installation();
    add_split(&command, getenv(is_cxx ? "CXX" : "CC"));
    if (command.count == 0) add(&command, is_cxx ? "c++" : "cc");
    add_split(&command, getenv(is_cxx && getenv("CXXFLAGS") ? "CXXFLAGS" : "CFLAGS"));
    add(&command, "-I%s/include", prefix);
    add(&command, "-o");
    add(&command, "%s", output);
    const char *source = is_server ? create_main(output, xa_switch, is_kept) : NULL;
    if (source) add(&command, "%s", source);
    add_inputs(&first, is_cxx);
    add(&command, "%s/lib/libxatmi.a", prefix);
    add(&command, "%s/lib/libmuster.a", prefix);
    add_inputs(&last, is_cxx);
    add_split(&command, MUSTER_LIBS);
    int status = run(is_verbose);
    if (source && !is_kept) unlink(source);
    return status;
}
