/* XATMI_OPENINFO: a URL, libpq's keywords, or Enduro/X's JSON. No error quotes it, since any part
 * of a malformed one may be the password. */
#include "postgresql.h"

enum { OPTIONS = 128 }; /* libpq 18 has 50 */

static cJSON *options; /* by libpq's keyword */
static int ecpg_mode;

static int refuse(const char *why) { return xatmi_fail(TPERMERR, "XATMI_OPENINFO %s", why); }

static const char *option(const char *keyword) {
    return cJSON_GetStringValue(xatmi_get(options, keyword));
}

/* The first value of a keyword counts. */
static void offer(const char *keyword, const char *value) {
    if (value && *value && !option(keyword))
        xatmi_allocated(cJSON_AddStringToObject(options, keyword, value));
}

static bool starts_with(const char *text, const char *prefix) {
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* libpq would take a part of the password for the host or port, and quote it in errors. */
static bool has_stray_at_sign(const char *text) {
    if (!starts_with(text, "postgres") || !strstr(text, "://")) return false;
    const char *end_of_login = strpbrk(strstr(text, "://") + 3, "@/");
    return end_of_login && end_of_login[1 + strcspn(end_of_login + 1, "@?")] == '@';
}

static int read_address(const char *text) {
    bool is_unix = starts_with(text, "unix:");
    if (is_unix || starts_with(text, "tcp:")) text = strchr(text, ':') + 1;
    if (has_stray_at_sign(text)) return refuse("has a stray @ or /: write them as %40 and %2F");
    PQconninfoOption *parsed = PQconninfoParse(text, NULL);
    if (!parsed) return refuse("is not a valid postgresql:// URL or libpq connection string");
    for (const PQconninfoOption *each = parsed; each->keyword; each++) {
        bool is_host = each->val && strcmp(each->keyword, "host") == 0;
        if (!is_unix || !is_host || *each->val == '/') offer(each->keyword, each->val);
    }
    PQconninfoFree(parsed);
    return 0;
}

/* Replaces ${NAME}, as Enduro/X does. A variable that is not set stays. */
static char *substituted(const char *text) {
    char *result;
    size_t size;
    FILE *stream = xatmi_allocated(open_memstream(&result, &size));
    while (*text) {
        const char *end = starts_with(text, "${") ? strchr(text, '}') : NULL;
        char *name = end ? xatmi_allocated(strndup(text + 2, (size_t)(end - text - 2))) : NULL;
        const char *value = name ? getenv(name) : NULL;
        free(name);
        if (value) fputs(value, stream);
        if (!value) fputc(*text, stream);
        text = value ? end + 1 : text + 1;
    }
    fclose(stream);
    return result;
}

static int read_field(const char *name, const char *value) {
    static const char *const modes[] = {"PGSQL", "INFORMIX", "INFORMIX_SE"};
    if (strcmp(name, "url") == 0) return read_address(value);
    if (strcmp(name, "user") == 0 || strcmp(name, "password") == 0) {
        if (*value) cJSON_DeleteItemFromObject(options, name);
        offer(name, value);
        return 0;
    }
    if (strcmp(name, "compat") != 0) return refuse("takes only url, user, password and compat");
    for (ecpg_mode = 0; ecpg_mode < (int)(sizeof modes / sizeof *modes); ecpg_mode++) {
        if (strcmp(value, modes[ecpg_mode]) == 0) return 0;
    }
    return refuse("needs PGSQL, INFORMIX or INFORMIX_SE as its compat");
}

static int read_json(const cJSON *fields) {
    if (!xatmi_get(fields, "url")) return refuse("is not a valid JSON object with a url");
    for (const cJSON *each = fields->child; each; each = each->next) {
        if (!cJSON_IsString(each)) return refuse("has a field that is not a string");
        char *value = substituted(each->valuestring);
        int status = read_field(each->string, value);
        free(value);
        if (status < 0) return -1;
    }
    return 0;
}

int xatmi_pg_read_open_string(void) {
    const char *text = getenv("XATMI_OPENINFO");
    if (text) text += strspn(text, " \t\r\n");
    if (!text || !*text) return refuse("is not set: give it the database's postgresql:// URL");
    options = xatmi_object();
    cJSON *fields = cJSON_Parse(text);
    int status = *text == '{' ? read_json(fields) : read_address(text);
    cJSON_Delete(fields);
    offer("connect_timeout", getenv("PGCONNECT_TIMEOUT"));
    offer("connect_timeout", "5");
    offer("keepalives_idle", "5");
    offer("keepalives_interval", "2");
    offer("tcp_user_timeout", "15000");
    offer("target_session_attrs", "read-write");
    return status;
}

static PGconn *dial_libpq(void) {
    const char *keywords[OPTIONS + 1] = {0};
    const char *values[OPTIONS + 1] = {0};
    size_t count = 0;
    for (const cJSON *each = options->child; each && count < OPTIONS; each = each->next) {
        keywords[count] = each->string;
        values[count++] = each->valuestring;
    }
    return xatmi_allocated(PQconnectdbParams(keywords, values, 0));
}

/* libecpg passes the options of its target on to libpq, but has no way to escape them. */
static PGconn *dial_ecpg(const char *name) {
    char *target;
    size_t size;
    FILE *stream = xatmi_allocated(open_memstream(&target, &size));
    const char *before = "tcp:postgresql:///?";
    bool is_valid = true;
    for (const cJSON *each = options->child; each; each = each->next) {
        if (strcmp(each->string, "password") == 0) continue;
        is_valid &= !strpbrk(each->valuestring, "?&");
        fprintf(stream, "%s%s=%s", before, each->string, each->valuestring);
        before = "&";
    }
    fclose(stream);
    bool is_open = is_valid && ECPGconnect(0, ecpg_mode, target, NULL, option("password"), name, 0);
    free(target);
    if (is_open) return ECPGget_PGconn(name);
    refuse(is_valid ? "names a database that ECPG cannot connect to: see PostgreSQL's log"
                    : "has a value with ? or &, which ECPG allows only in the password");
    return NULL;
}

PGconn *xatmi_pg_dial(const char *ecpg_name) {
    return *ecpg_name ? dial_ecpg(ecpg_name) : dial_libpq();
}
