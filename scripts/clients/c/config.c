/* A client's settings, from muster_config and the environment. */
#include "internal.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define DIGITS "0123456789"
#define HEX DIGITS "abcdef"
#define WORD DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_"
#define SPACE " \t\r\n"
#define invalid(...) muster_error_new("BAD_REQUEST", __VA_ARGS__)

enum { FILE_BYTES = 1048576 }; /* of a token or of the logins: /dev/zero must not fill memory */

static bool is_ipv6(const char *text, size_t length) {
    char host[INET6_ADDRSTRLEN] = "";
    struct in6_addr parsed;
    const char *zone = memchr(text, '%', length);
    if (zone && zone + 1 < text + length &&
        zone + 1 + strspn(zone + 1, WORD ".-") >= text + length) {
        length = (size_t)(zone - text);
    }
    if (length >= sizeof host) return false;
    memcpy(host, text, length);
    return inet_pton(AF_INET6, host, &parsed) == 1;
}

bool muster_parse_address(const char *text, muster_address *address) {
    const char *host = text, *rest = text + strlen(text), *colon = strrchr(text, ':');
    size_t length = strlen(text);
    if (*text == '[') {
        if (!(rest = strchr(++host, ']'))) return false;
        length = (size_t)(rest++ - host);
        if (!is_ipv6(host, length)) return false;
    } else if (is_ipv6(text, length)) {
        /* "::1:8001" is valid IPv6, but whoever writes it means a port. */
        size_t digits = colon ? strspn(colon + 1, DIGITS) : 0;
        if (digits >= 4 && !colon[1 + digits] && is_ipv6(text, (size_t)(colon - text)))
            return false;
    } else {
        length = strspn(text, WORD) > 0 ? strspn(text, WORD ".-") : 0;
        rest = text + length;
        if (!text[strspn(text, DIGITS)]) return false;
    }
    long port = 8001;
    if (*rest) {
        size_t digits = strspn(rest + 1, DIGITS);
        if (*rest != ':' || digits > 5 || rest[1 + digits]) return false;
        port = strtol(rest + 1, NULL, 10);
    }
    if (port < 1 || port > 65535 || length >= sizeof address->host) return false;
    snprintf(address->host, sizeof address->host, "%.*s", (int)length, host);
    if (length == 0) strcpy(address->host, "127.0.0.1");
    snprintf(address->port, sizeof address->port, "%ld", port);
    return true;
}

int muster_parse_duration(const char *text) {
    static const struct {
        const char *name;
        double ms;
    } units[] = {{"ms", 1}, {"s", 1000}, {"m", 60000}, {"h", 3600000}};
    double total = 0;
    while (*text) {
        /* Not strtod, which follows the locale. */
        double digits = 0, divisor = 1;
        size_t count = 0, unit = 0;
        for (; *text >= '0' && *text <= '9'; count++) digits = digits * 10 + (*text++ - '0');
        if (*text == '.') {
            for (text++; *text >= '0' && *text <= '9'; count++, divisor *= 10) {
                digits = digits * 10 + (*text++ - '0');
            }
        }
        while (unit < 4 && strncmp(text, units[unit].name, strlen(units[unit].name)) != 0) unit++;
        if (count == 0 || unit == 4) return 0;
        text += strlen(units[unit].name);
        total += digits * units[unit].ms / divisor;
    }
    return total >= MAX_CALL_MS ? MAX_CALL_MS : total >= 1 ? (int)total : 0;
}

static const char *variable(const char *name) {
    const char *value = getenv(name);
    return value && *value ? value : NULL;
}

static char *trimmed(char *text) {
    text += strspn(text, SPACE);
    for (size_t end = strlen(text); end > 0 && strchr(SPACE, text[end - 1]);) text[--end] = '\0';
    return text;
}

/* Returns 0 or an errno. */
static int read_file(const char *path, muster_buffer *content) {
    FILE *file = fopen(path, "re");
    if (!file) return errno;
    content->end += fread(muster_reserve(content, FILE_BYTES), 1, FILE_BYTES, file);
    int failure = ferror(file) ? errno : 0;
    fclose(file);
    return failure;
}

static muster_error *parse_token(const char *text, muster_settings *settings) {
    static const char prefix[] = "muster-1-";
    enum { PIN_AT = sizeof prefix - 1, ID_AT = PIN_AT + PIN_BYTES + 1, SECRET_AT = ID_AT + 12 };
    if (strlen(text) != ID_AT + SECRET_BYTES || strncmp(text, prefix, PIN_AT) != 0 ||
        strspn(text + PIN_AT, HEX) != PIN_BYTES || text[ID_AT - 1] != '-' ||
        !strchr("vjac", text[ID_AT]) || strspn(text + ID_AT + 1, HEX) != 10 ||
        text[SECRET_AT - 1] != '-' || strspn(text + SECRET_AT, HEX) != 40) {
        return invalid("Invalid token: pass the output of muster token create, or @FILE");
    }
    if (strchr("vj", text[ID_AT]))
        return invalid("That token is for joining nodes: use a client token");
    memcpy(settings->pin, text + PIN_AT, PIN_BYTES);
    memcpy(settings->secret, text + ID_AT, SECRET_BYTES);
    return NULL;
}

static muster_error *read_token(const char *token, muster_settings *settings) {
    muster_buffer text = {0};
    int failure = *token == '@' ? read_file(token + 1, &text) : 0;
    if (*token != '@') muster_append_text(&text, token);
    muster_error *error = failure ? invalid("Cannot read the token's file: %s", strerror(failure))
                                  : parse_token(trimmed(muster_terminated(&text)), settings);
    free(text.data);
    return error;
}

static muster_error *add_addresses(const char *list, muster_settings *settings) {
    for (const char *rest = list;; rest++) {
        size_t length = strcspn(rest, ","), count = ++settings->address_count;
        settings->addresses =
            muster_allocated(realloc(settings->addresses, count * sizeof(muster_address)));
        char *copy = muster_allocated(strndup(rest, length)), *text = trimmed(copy);
        muster_error *error = NULL;
        if (strpbrk(text, "/@") || (strncmp(text, "muster-1-", 9) == 0 && strlen(text) > 100)) {
            /* It may hold a secret, so it is not quoted. */
            error = invalid("Invalid address: write HOST or HOST:PORT, not a URL or token");
        } else if (!muster_parse_address(text, &settings->addresses[count - 1])) {
            error = invalid("Invalid address \"%s\": write HOST, HOST:PORT or [IPV6]:PORT", text);
        }
        free(copy);
        if (error || !*(rest += length)) return error;
    }
}

/* Supplies the token and the addresses that are missing. A given token needs no login. */
static muster_error *use_login(const char *name, muster_settings *settings) {
    muster_buffer path = {0}, text = {0};
    const char *directory = variable("XDG_CONFIG_HOME"), *home = variable("HOME");
    muster_append_text(&path, directory ? directory : home ? home : "");
    muster_append_text(&path,
                       directory ? "/muster.contexts.json" : "/.config/muster.contexts.json");
    read_file(muster_terminated(&path), &text);
    cJSON *saved = cJSON_Parse(muster_terminated(&text));
    const cJSON *login =
        cJSON_GetObjectItemCaseSensitive(cJSON_GetObjectItem(saved, "contexts"), name);
    const char *token = muster_string_at(login, "token");
    muster_error *error = NULL;
    bool has_token = *settings->secret;
    if (!has_token && !login) {
        error = invalid("There is no login \"%s\" in %s: run muster login", name, path.data);
    } else if (!has_token && *token) {
        error = read_token(token, settings);
    }
    const cJSON *listed = settings->address_count ? NULL : cJSON_GetObjectItem(login, "addresses");
    for (const cJSON *each = listed ? listed->child : NULL; each && !error; each = each->next) {
        error = add_addresses(cJSON_IsString(each) ? each->valuestring : "", settings);
    }
    cJSON_Delete(saved);
    free(path.data);
    free(text.data);
    return error;
}

muster_error *muster_resolve(const muster_config *config, muster_settings *settings) {
    *settings = (muster_settings){.timeout_ms = CALL_MS};
    const char *timeout = variable("MUSTER_TIMEOUT");
    if (config->timeout_ms != 0) {
        settings->timeout_ms = config->timeout_ms > 0 ? config->timeout_ms : MAX_CALL_MS;
    } else if (timeout && !(settings->timeout_ms = muster_parse_duration(timeout))) {
        return invalid("Invalid MUSTER_TIMEOUT \"%s\": write it like 500ms, 5s or 1m30s", timeout);
    }
    const char *addresses = config->addresses, *token = config->token;
    const char *login = variable("MUSTER_CONTEXT");
    bool is_anonymous = login && strcmp(login, "none") == 0;
    if (!addresses || !*addresses) addresses = variable("MUSTER_CLUSTERIP");
    if (!token || !*token) token = is_anonymous ? NULL : variable("MUSTER_TOKEN");
    muster_error *error = addresses ? add_addresses(addresses, settings) : NULL;
    if (!error && token) error = read_token(token, settings);
    if (!error && login && !is_anonymous) error = use_login(login, settings);
    if (!error && settings->address_count == 0) error = add_addresses("127.0.0.1", settings);
    if (!error && config->authority && !*settings->secret)
        error = invalid("An authority needs a token");
    return error;
}
