/* buildserver and buildclient: run the compiler with this library. No shell sees the arguments. */
#include "../buffers.h"

#include <ctype.h>
#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <spawn.h>
#include <stdarg.h>
#include <sys/wait.h>
#include <unistd.h>

#define BLANKS " \t\r\n"
#define POSTGRESQL_SWITCH "xatmi_postgresql_switch"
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
static const char tool[] = "buildserver";
#else
static const bool is_server = false;
static const char tool[] = "buildclient";
#endif

static const char SERVER_USAGE[] =
    "Usage: buildserver [-o FILE] [-s SERVICES]... [-r SWITCH] [-f FILES]... [-l FILES]... [-kv]\n"
    "  -o FILE      the program to write; default: SERVER\n"
    "  -s SERVICES  NAME[,NAME...][:FUNCTION], or @FILE with one such line each\n"
    "  -r SWITCH    a resource manager, such as PostgreSQL, or the symbol of its XA switch\n"
    "  -k           keep the generated main function, as FILE-main.c\n" COMMON_USAGE;
static const char CLIENT_USAGE[] =
    "Usage: buildclient [-o FILE] [-f FILES]... [-l FILES]... [-v]\n"
    "  -o FILE      the program to write; default: a.out\n" COMMON_USAGE;

typedef struct words {
    char **items; /* ends with NULL */
    size_t count;
} words;

/* Static, because they live as long as the process. */
static words first, last, rm_libraries, names, functions, command, owned;

XATMI_PRINTF(1) static _Noreturn void die(const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    fprintf(stderr, "%s: ", tool);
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

/* In a run path, these are for the dynamic loader. */
static bool is_loader_variable(const char *name) {
    return !strcmp(name, "ORIGIN") || !strcmp(name, "LIB") || !strcmp(name, "PLATFORM");
}

/* Replaces $NAME, ${NAME} and $(NAME). A variable that is not set stays. */
static char *expanded(const char *text) {
    bool is_for_linker = strncmp(text, "-Wl,", 4) == 0;
    char *result;
    size_t size;
    FILE *stream = xatmi_allocated(open_memstream(&result, &size));
    while (*text) {
        const char *value = NULL, *end = text;
        if (*text == '$') {
            char closing = (char)(text[1] == '{' ? '}' : text[1] == '(' ? ')' : '\0');
            const char *name = end = text + (closing ? 2 : 1);
            while (isalnum((unsigned char)*end) || *end == '_') end++;
            name = add(&owned, "%.*s", (int)(end - name), name);
            value = is_for_linker && is_loader_variable(name) ? NULL : getenv(name);
            if (closing && *end++ != closing) value = NULL;
        }
        if (value) fputs(value, stream);
        if (!value) fputc(*text, stream);
        text = value ? end : text + 1;
    }
    fclose(stream);
    char *kept = add(&owned, "%s", result);
    free(result);
    return kept;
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

/* A macro's definition, or the name of a file or directory that exists. */
static bool is_literal(const char *word) {
    bool is_directory_option = strncmp(word, "-I", 2) == 0 || strncmp(word, "-L", 2) == 0;
    return strncmp(word, "-D", 2) == 0 || access(word + (is_directory_option ? 2 : 0), F_OK) == 0;
}

/* The vendors' tools hand these to a shell, so makefiles count on variables and wildcards. */
static void add_files(words *list, const char *text) {
    static words given, split;
    size_t next = given.count, start = split.count;
    for (add_split(&given, text); next < given.count; next++) {
        const char *word = given.items[next];
        add_split(&split, is_literal(word) ? word : expanded(word));
    }
    for (size_t i = start; i < split.count; i++) {
        const char *word = split.items[i];
        glob_t found = {0};
        if (*word == '-' || is_literal(word) || glob(word, 0, NULL, &found) != 0) {
            add(list, "%s", word);
        }
        for (size_t j = 0; j < found.gl_pathc; j++) add(list, "%s", found.gl_pathv[j]);
        globfree(&found);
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

/* The lines of a file, without comments. */
static void add_lines(words *list, const char *path) {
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
        add(list, "%s", trimmed(line));
    }
    free(text);
    fclose(file);
}

static void add_service_file(const char *path) {
    size_t start = owned.count;
    add_lines(&owned, path);
    for (size_t i = start; i < owned.count; i++) add_services(owned.items[i]);
}

/* Returns the XA switch of a resource manager, or NULL if it needs none, and notes its libraries.
 * The lines of the vendors' RM files are NAME:SWITCH:LIBRARIES. */
static const char *switch_of(const char *name) {
    static const char *const files[] = {"$NDRX_RMFILE", "$NDRX_HOME/udataobj/RM",
                                        "$TUXDIR/udataobj/RM"};
    static words lines;
    if (strncmp(name, "TUXEDO/", 7) == 0) die("%s exists only in Tuxedo: leave out -r", name);
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        const char *path = expanded(files[i]);
        if (*path && *path != '$' && (i == 0 || access(path, F_OK) == 0)) add_lines(&lines, path);
    }
    add(&lines, "NONE:tmnull_switch");
    add(&lines, "Oracle_XA:xaosw:-L${ORACLE_HOME}/lib -lclntsh");
    add(&lines, "BERKELEY-DB:db_xa_switch:-ldb");
    const char *symbol = name;
    for (size_t i = 0; i < lines.count && symbol == name; i++) {
        char *rest = lines.items[i];
        if (strcmp(trimmed(strsep(&rest, ":")), name) != 0 || !rest) continue;
        symbol = trimmed(strsep(&rest, ":"));
        if (strcmp(symbol, "ndrxpgsw") == 0) break; /* Its libraries are Enduro/X's. */
        if (rest && strchr(rest, '`')) die("the RM entry of %s needs a shell: remove its `", name);
        if (rest) add_files(&rm_libraries, rest);
    }
    if (!strcmp(symbol, "ndrxpgsw") || !strcasecmp(symbol, "PostgreSQL")) return POSTGRESQL_SWITCH;
    identifier(symbol, "-r takes a name from the RM file, or the symbol of an XA switch");
    return strcmp(symbol, "tmnull_switch") == 0 ? NULL : symbol;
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
    for (size_t i = 0; i < names.count; i++)
        fprintf(file, "    xatmi_name_function(%s, \"%s\");\n", functions.items[i],
                functions.items[i]);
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

static const char *const C_SOURCES[] = {"c", NULL};
static const char *const CXX_SOURCES[] = {"cpp", "cc", "cxx", "C", "c++", NULL};

static bool has_input(const char *const *extensions) {
    for (size_t i = 0; i < first.count + last.count; i++) {
        const char *word = i < first.count ? first.items[i] : last.items[i - first.count];
        if (has_extension(word, extensions)) return true;
    }
    return false;
}

/* A C++ compiler would take C sources for C++. */
static void add_inputs(const words *list, bool is_cxx) {
    for (size_t i = 0; i < list->count; i++) {
        bool is_c = is_cxx && has_extension(list->items[i], C_SOURCES);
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

/* Adds libpq, and libecpg if that is installed and the program uses it. */
static void add_postgresql(void) {
    char headers[PATH_MAX], libraries[PATH_MAX];
    FILE *paths = popen("pg_config --includedir --libdir 2>/dev/null", "r");
    if (paths && fgets(headers, PATH_MAX, paths) && fgets(libraries, PATH_MAX, paths)) {
        add(&command, "-I%s", trimmed(headers));
        add(&command, "-L%s", trimmed(libraries));
        if (access(add(&owned, "%s/libecpg.so", libraries), F_OK) == 0)
            add_split(&command, "-Wl,--push-state,--as-needed -lecpg -lpgtypes -Wl,--pop-state");
    }
    if (paths) pclose(paths);
    add(&command, "-lpq");
}

/* Runs the compiler, whose messages go to `report`. */
static bool run(bool is_verbose, FILE *report) {
    for (size_t i = 0; is_verbose && i < command.count; i++) {
        fprintf(report, "%s%c", command.items[i], i + 1 < command.count ? ' ' : '\n');
    }
    fflush(report);
    posix_spawn_file_actions_t files;
    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, fileno(report), STDERR_FILENO);
    pid_t child;
    int status, error = posix_spawnp(&child, *command.items, &files, NULL, command.items, environ);
    posix_spawn_file_actions_destroy(&files);
    if (error) fprintf(report, "Cannot run %s: %s\n", *command.items, strerror(error));
    return !error && waitpid(child, &status, 0) >= 0 && status == 0;
}

typedef struct attempt {
    const char *option; /* or NULL */
    const char *report;
    bool is_built, is_compiled;
} attempt;

static attempt try_with(const char *option, bool is_verbose) {
    FILE *file = tmpfile();
    if (!file) return (attempt){.is_built = run(is_verbose, stderr), .report = ""};
    size_t count = command.count;
    add_split(&command, option);
    attempt made = {.option = option, .is_built = run(is_verbose, file)};
    while (command.count > count) free(command.items[--command.count]);
    command.items[count] = NULL;
    char *text = NULL;
    size_t room = 0;
    rewind(file);
    made.report = add(&owned, "%s", getdelim(&text, &room, '\0', file) > 0 ? text : "");
    free(text);
    fclose(file);
    /* What GCC and Clang print after the linker has failed */
    made.is_compiled = made.is_built || strstr(made.report, "collect2: ") ||
                       strstr(made.report, "linker command failed");
    return made;
}

/* atmi.h declares the vendors' short names only on request, since programs may use them otherwise.
 * So sources that fail without them get each vendor's in turn. If all fail, the attempt that came
 * furthest, and then the one with the shortest report, is taken to have the right set. */
static bool build(bool is_verbose, bool has_sources) {
    static const char *const options[] = {"-DXATMI_TUXEDO_NAMES", "-DXATMI_ENDUROX_NAMES"};
    if (!has_sources) return run(is_verbose, stderr);
    attempt best = try_with(NULL, is_verbose);
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        if (best.is_built || !*best.report) break;
        attempt next = try_with(options[i], is_verbose);
        bool is_better = next.is_compiled == best.is_compiled
                             ? strlen(next.report) < strlen(best.report)
                             : next.is_compiled;
        if (next.is_built || (is_better && *next.report)) best = next;
    }
    fputs(best.report, stderr);
    if (best.option) {
        fprintf(stderr, "%s: added %s, since the sources failed without it\n", tool, best.option);
    }
    return best.is_built;
}

int main(int argc, char **argv) {
    const char *output = is_server ? "SERVER" : "a.out", *xa_switch = NULL;
    const char *usage = is_server ? SERVER_USAGE : CLIENT_USAGE;
    bool is_kept = false, is_verbose = false;
    const char *accepted = is_server ? "-o:f:a:l:r:g:vhktCMs:" : "-o:f:a:l:r:g:vhktCw";
    words *files = &first;
    for (int option; (option = getopt(argc, argv, accepted)) != -1;) {
        switch (option) {
        case 'o': output = optarg; break;
        case 'a':
        case 'f': add_files(files = &first, optarg); break;
        case 'l': add_files(files = &last, optarg); break;
        case 1: add_files(files, optarg); break; /* `-f $^` in a makefile */
        case 'g':
        case 'r':
            if (xa_switch) die("a server has one resource manager: pass -r once");
            xa_switch = switch_of(optarg);
            break;
        case 'C': die("-C: COBOL is not supported");
        case 'M': die("-M: a server has one resource manager");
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
    if (xa_switch && !is_server) {
        die("a client cannot have an XA switch: if it died in a commit, nothing would restart it "
            "to finish its prepared branch. Move its work to a server, which may call tpbegin");
    }

    bool is_cxx = has_input(CXX_SOURCES);
    const char *prefix = installation();
    add_split(&command, getenv(is_cxx ? "CXX" : "CC"));
    if (command.count == 0) add(&command, is_cxx ? "c++" : "cc");
    add_split(&command, getenv(is_cxx && getenv("CXXFLAGS") ? "CXXFLAGS" : "CFLAGS"));
    add(&command, "-I%s/include/xatmi-first", prefix); /* See vendor_names.mk. */
    add(&command, "-o");
    add(&command, "%s", output);
    const char *source = is_server ? create_main(output, xa_switch, is_kept) : NULL;
    if (source) add(&command, "%s", source);
    add_inputs(&first, is_cxx);
    add_inputs(&rm_libraries, is_cxx);
    add(&command, "%s/lib/libxatmi.a", prefix);
    add(&command, "%s/lib/libmuster.a", prefix);
    add_inputs(&last, is_cxx);
    /* Last, so that a program's own ndebug.h or libengine.a is found first. */
    add(&command, "-I%s/include", prefix);
    add(&command, "-L%s/lib", prefix);
    if (xa_switch && strcmp(xa_switch, POSTGRESQL_SWITCH) == 0) add_postgresql();
    add_split(&command, MUSTER_LIBS " -lm");
    bool is_built = build(is_verbose, is_cxx || has_input(C_SOURCES));
    if (source && !is_kept) unlink(source);
    return !is_built;
}
