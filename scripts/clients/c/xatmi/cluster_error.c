/* The cluster's errors as values of tperrno. */
#include "calls.h"

/* What a code means if nothing ran, and if the service may have. A service that passes on the error
 * of its own call must not look as if it did not exist. */
static const struct {
    const char *code;
    int unstarted, started;
} meanings[] = {
    {"TPESVCERR", TPESVCERR, TPESVCERR},
    {"TPEITYPE", TPEITYPE, TPEITYPE},
    {"TPETRAN", TPETRAN, TPETRAN},
    {"TX_ABORTED", TPETRAN, TPETRAN},
    {"TX_UNKNOWN", TPETRAN, TPESVCFAIL},
    {"UNKNOWN_SERVICE", TPENOENT, TPESVCERR},
    {"NO_ROUTE", TPENOENT, TPESVCERR},
    {"UNAVAILABLE", TPENOENT, TPESVCERR},
    {"CIRCUIT_OPEN", TPENOENT, TPESVCERR},
    {"TIMEOUT", TPETIME, TPETIME},
    {"CANCELLED", TPETIME, TPETIME},
    {"OVERLOADED", TPELIMIT, TPESVCERR},
    {"TOO_LARGE", TPEINVAL, TPESVCERR},
    {"BAD_REQUEST", TPEINVAL, TPESVCFAIL},
    {"BAD_MESSAGE", TPESYSTEM, TPEOTYPE},
    {"WORKER_LOST", TPESVCERR, TPESVCERR},
    {"HANDLER_FAILED", TPESVCERR, TPESVCERR},
    {"UNREACHABLE", TPESYSTEM, TPESVCERR},
    {"SHUTTING_DOWN", TPESYSTEM, TPESVCERR},
    {"NO_CLUSTER", TPESYSTEM, TPESYSTEM},
    {"NO_QUORUM", TPESYSTEM, TPESYSTEM},
    {"NOT_READY", TPESYSTEM, TPESYSTEM},
    {"NOT_SUPPORTED", TPESYSTEM, TPESYSTEM},
    {"FORBIDDEN", TPEPERM, TPEPERM},
    {"UNAUTHENTICATED", TPEPERM, TPEPERM},
    {"TOKEN_INVALID", TPEPERM, TPEPERM},
    {"TOKEN_EXPIRED", TPEPERM, TPEPERM},
    {"TOKEN_USED_UP", TPEPERM, TPEPERM},
    {"SECURED", TPEPERM, TPEPERM},
    {"WRONG_AUTHORITY", TPEPERM, TPEPERM},
};

static bool has_detail(const muster_error *error, const char *name, const char *value) {
    const char *found = cJSON_GetStringValue(xatmi_get(error->details, name));
    return found && strcmp(found, value) == 0;
}

static int number_of(const muster_error *error) {
    bool is_unsupported = strcmp(error->code, "NOT_SUPPORTED") == 0;
    if (is_unsupported && has_detail(error, "capability", "meta")) return TPEITYPE;
    if (is_unsupported && has_detail(error, "capability", "transactions")) return TPETRAN;
    if (is_unsupported && has_detail(error, "capability", "transactions-0.5")) return TPETRAN;
    if (strcmp(error->code, "TX_ABORTED") == 0 && has_detail(error, "reason", "TIMEOUT"))
        return TPETIME;
    long soft;
    if (strcmp(error->code, "TPESVCERR") == 0 &&
        xatmi_long_from_json(xatmi_get(error->details, "tperrno"), &soft) && soft > TPMINVAL &&
        soft < TPMAXVAL)
        return (int)soft;
    bool is_unstarted = muster_not_started(error);
    for (size_t i = 0; i < sizeof meanings / sizeof *meanings; i++) {
        if (strcmp(meanings[i].code, error->code) != 0) continue;
        return is_unstarted ? meanings[i].unstarted : meanings[i].started;
    }
    return is_unstarted ? TPESYSTEM : TPESVCFAIL;
}

int xatmi_fail_with(muster_error *error) {
    bool is_ours = strncmp(error->code, "TPE", 3) == 0;
    xatmi_fail(number_of(error), "%s%s%s", is_ours ? "" : error->code, is_ours ? "" : ": ",
               error->message);
    if (tperrno == TPEPERM) xatmi_detail(TPED_PERM);
    if (strcmp(error->code, "NO_CLUSTER") == 0) xatmi_detail(TPED_TERM);
    /* The client has lost its member, or that member has lost the service's node. */
    if (strcmp(error->code, "UNREACHABLE") == 0) xatmi_detail(TPED_DOMAINUNREACHABLE);
    muster_error_free(error);
    return -1;
}
