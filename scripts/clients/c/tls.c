/* TLS 1.3 with a pinned CA. OpenSSL is loaded on first use, so no program has to link it. Sessions
 * work on memory, because OpenSSL's own socket writes would raise SIGPIPE. */
#include "internal.h"

#if __has_include(<openssl/ssl.h>)
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#endif

#if !defined(OPENSSL_VERSION_MAJOR) || OPENSSL_VERSION_MAJOR < 3

muster_error *muster_tls_check(const char *authority) {
    (void)authority;
    return muster_error_new("NOT_SUPPORTED", "A token needs OpenSSL 3 or later: install its "
                                             "headers (libssl-dev) and build libmuster again");
}

muster_tls *muster_tls_new(const muster_settings *settings, const char *authority) {
    (void)settings, (void)authority;
    return NULL;
}

#else

#include <dlfcn.h>
#include <stdlib.h>
#include <string.h>

#define FUNCTIONS(F)                                                                               \
    F(BIO_free) F(BIO_new) F(BIO_new_mem_buf) F(BIO_read) F(BIO_s_mem) F(BIO_write)                \
    F(CRYPTO_free) F(ERR_clear_error) F(ERR_peek_error) F(ERR_reason_error_string)                 \
    F(GENERAL_NAMES_free) F(OPENSSL_sk_num) F(OPENSSL_sk_value) F(PEM_read_bio_X509) F(SHA256)     \
    F(SSL_CTX_ctrl) F(SSL_CTX_free) F(SSL_CTX_new) F(SSL_CTX_set_cert_verify_callback)             \
    F(SSL_CTX_set_verify) F(SSL_do_handshake) F(SSL_free) F(SSL_get_error) F(SSL_new) F(SSL_read)  \
    F(SSL_set_bio) F(SSL_set_connect_state) F(SSL_write) F(TLS_client_method)                      \
    F(X509_STORE_CTX_free) F(X509_STORE_CTX_get0_cert) F(X509_STORE_CTX_get0_untrusted)            \
    F(X509_STORE_CTX_get_error) F(X509_STORE_CTX_init) F(X509_STORE_CTX_new)                       \
    F(X509_STORE_CTX_set_default) F(X509_STORE_add_cert) F(X509_STORE_free) F(X509_STORE_new)      \
    F(X509_STORE_set_flags) F(X509_free) F(X509_get_X509_PUBKEY) F(X509_get_ext_d2i)               \
    F(X509_verify_cert) F(X509_verify_cert_error_string) F(i2d_X509_PUBKEY) F(OPENSSL_init_ssl)    \
    F(ASN1_STRING_get0_data) F(ASN1_STRING_length)
#define DECLARE(name) __typeof__(name) *name;
#define QUOTE(text) #text
#define LIBRARY(version) "libssl.so." QUOTE(version)

enum { RECORD_BYTES = 16384 };

static struct { FUNCTIONS(DECLARE) } ssl;
static bool is_loaded;

typedef struct session {
    muster_tls tls;
    const muster_settings *settings;
    const char *authority;
    SSL *connection;
    BIO *incoming, *outgoing;
    bool is_trusted;
} session;

static bool find(void *library, const char *name, void *pointer) {
    void *function = dlsym(library, name);
    memcpy(pointer, &function, sizeof function);
    return function != NULL;
}

static void load(void) {
    void *library = dlopen(LIBRARY(OPENSSL_SHLIB_VERSION), RTLD_NOW);
#define FIND(name) &&find(library, #name, &ssl.name)
    is_loaded = library FUNCTIONS(FIND);
    /* Its cleanup at exit would run under our background thread, and before the program's own exit
     * handlers, which may still make calls. */
    if (is_loaded) ssl.OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT, NULL);
}

/* Returns how many certificates it added. */
static int add_authority(X509_STORE *store, const char *pem) {
    BIO *text = muster_allocated(ssl.BIO_new_mem_buf(pem, -1));
    int count = 0;
    for (X509 *each; (each = ssl.PEM_read_bio_X509(text, NULL, NULL, "")); ssl.X509_free(each)) {
        count += ssl.X509_STORE_add_cert(store, each);
    }
    ssl.BIO_free(text);
    ssl.ERR_clear_error();
    return count;
}

muster_error *muster_tls_check(const char *authority) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, load);
    if (!is_loaded) {
        return muster_error_new("NOT_SUPPORTED", "A token needs OpenSSL: cannot load %s",
                                LIBRARY(OPENSSL_SHLIB_VERSION));
    }
    if (!authority) return NULL;
    X509_STORE *store = muster_allocated(ssl.X509_STORE_new());
    int count = add_authority(store, authority);
    ssl.X509_STORE_free(store);
    if (count > 0) return NULL;
    return muster_error_new("BAD_REQUEST",
                            "Invalid authority: pass the output of muster ca --export");
}

static bool has_pin(X509 *certificate, const char *pin) {
    unsigned char *key = NULL, digest[PIN_BYTES / 2];
    int length = ssl.i2d_X509_PUBKEY(ssl.X509_get_X509_PUBKEY(certificate), &key);
    bool is_hashed = length > 0 && ssl.SHA256(key, (size_t)length, digest);
    ssl.CRYPTO_free(key, __FILE__, __LINE__);
    if (!is_hashed) return false;
    char hex[PIN_BYTES + 1];
    for (size_t i = 0; i < sizeof digest; i++)
        snprintf(hex + 2 * i, 3, "%02x", (unsigned)digest[i]);
    return strcmp(hex, pin) == 0;
}

/* Whether its only URI is muster://CLUSTER/KIND/ID, where `kind` is "/KIND/". */
static bool is_member(const X509 *leaf, const char *kind) {
    GENERAL_NAMES *names = ssl.X509_get_ext_d2i(leaf, NID_subject_alt_name, NULL, NULL);
    int uris = 0, members = 0;
    for (int i = 0; i < ssl.OPENSSL_sk_num((OPENSSL_STACK *)names); i++) {
        const GENERAL_NAME *name = ssl.OPENSSL_sk_value((OPENSSL_STACK *)names, i);
        if (name->type != GEN_URI) continue;
        const ASN1_IA5STRING *value = name->d.uniformResourceIdentifier;
        char *uri = muster_allocated(strndup((const char *)ssl.ASN1_STRING_get0_data(value),
                                             (size_t)ssl.ASN1_STRING_length(value)));
        uris++;
        members += strncmp(uri, "muster://", 9) == 0 &&
                   strncmp(uri + 9 + strcspn(uri + 9, "/?#"), kind, strlen(kind)) == 0;
        free(uri);
    }
    ssl.GENERAL_NAMES_free(names);
    return uris == 1 && members == 1;
}

/* Certificates name members, not hosts, so this replaces the standard check. */
static int verify(X509_STORE_CTX *presented, void *argument) {
    session *self = argument;
    X509 *leaf = ssl.X509_STORE_CTX_get0_cert(presented);
    STACK_OF(X509) *chain = ssl.X509_STORE_CTX_get0_untrusted(presented);
    X509_STORE *store = muster_allocated(ssl.X509_STORE_new());
    /* After a rotation, the pinned key may be in a certificate that another CA signed. */
    ssl.X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
    if (self->authority) add_authority(store, self->authority);
    for (int i = 1; !self->authority && i < ssl.OPENSSL_sk_num((OPENSSL_STACK *)chain); i++) {
        X509 *each = ssl.OPENSSL_sk_value((OPENSSL_STACK *)chain, i);
        if (has_pin(each, self->settings->pin)) ssl.X509_STORE_add_cert(store, each);
    }
    X509_STORE_CTX *check = muster_allocated(ssl.X509_STORE_CTX_new());
    muster_error *error = NULL;
    if (ssl.X509_STORE_CTX_init(check, store, leaf, chain) != 1 ||
        ssl.X509_STORE_CTX_set_default(check, "ssl_server") != 1 ||
        ssl.X509_verify_cert(check) != 1) {
        error = muster_error_new(
            "WRONG_AUTHORITY", "its certificate is not of the token's CA: %s",
            ssl.X509_verify_cert_error_string(ssl.X509_STORE_CTX_get_error(check)));
    } else if (!is_member(leaf, "/voter/") && !is_member(leaf, "/node/")) {
        error = muster_error_new("IDENTITY_MISMATCH", "its certificate names no member");
    } else if (self->settings->secret[0] == 'a' && !is_member(leaf, "/voter/")) {
        error = muster_error_new("FORBIDDEN", "an admin token is sent to voters only");
    }
    ssl.X509_STORE_CTX_free(check);
    ssl.X509_STORE_free(store);
    muster_error_free(self->tls.failure);
    self->tls.failure = error;
    return self->is_trusted = !error;
}

static void take_output(session *self, muster_buffer *wire) {
    int count;
    while ((count = ssl.BIO_read(self->outgoing, muster_reserve(wire, RECORD_BYTES),
                                 RECORD_BYTES)) > 0) {
        wire->end += (size_t)count;
    }
}

static bool encrypt_bytes(muster_tls *tls, const char *bytes, size_t length, muster_buffer *wire) {
    session *self = (session *)tls;
    bool is_written = tls->is_verified && ssl.SSL_write(self->connection, bytes, (int)length) > 0;
    if (!is_written) ssl.ERR_clear_error();
    take_output(self, wire);
    return is_written;
}

static muster_error *failure_of_openssl(void) {
    unsigned long code = ssl.ERR_peek_error();
    if (ERR_GET_REASON(code) == SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE) { /* a plain node's answer */
        return muster_error_new("NOT_SECURED", "it is not secured: omit the token");
    }
    const char *reason = ssl.ERR_reason_error_string(code);
    return muster_retryable(muster_error_new("UNREACHABLE", "TLS: %s", reason ? reason : "closed"));
}

static bool decrypt_bytes(muster_tls *tls, const char *bytes, size_t length, muster_buffer *plain,
                          muster_buffer *wire) {
    session *self = (session *)tls;
    ssl.ERR_clear_error();
    if (length > 0 && ssl.BIO_write(self->incoming, bytes, (int)length) <= 0) return false;
    int result = 1;
    if (!tls->is_verified) {
        result = ssl.SSL_do_handshake(self->connection);
        tls->is_verified = result == 1 && self->is_trusted;
    }
    while (result > 0 && tls->is_verified) {
        result = ssl.SSL_read(self->connection, muster_reserve(plain, RECORD_BYTES), RECORD_BYTES);
        if (result > 0) plain->end += (size_t)result;
    }
    bool is_open = ssl.SSL_get_error(self->connection, result) == SSL_ERROR_WANT_READ;
    if (!is_open && !tls->failure) tls->failure = failure_of_openssl();
    if (!is_open) ssl.ERR_clear_error();
    take_output(self, wire);
    return is_open;
}

static void destroy(muster_tls *tls) {
    ssl.SSL_free(((session *)tls)->connection);
    muster_error_free(tls->failure);
    free(tls);
}

muster_tls *muster_tls_new(const muster_settings *settings, const char *authority) {
    SSL_CTX *context = ssl.SSL_CTX_new(ssl.TLS_client_method());
    if (!context) return NULL;
    session *self = muster_allocated(malloc(sizeof *self));
    *self = (session){.tls = {encrypt_bytes, decrypt_bytes, destroy, false, NULL},
                      .settings = settings,
                      .authority = authority};
    ssl.SSL_CTX_ctrl(context, SSL_CTRL_SET_MIN_PROTO_VERSION, TLS1_3_VERSION, NULL);
    ssl.SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    ssl.SSL_CTX_set_cert_verify_callback(context, verify, self);
    self->connection = muster_allocated(ssl.SSL_new(context));
    ssl.SSL_CTX_free(context);
    self->incoming = muster_allocated(ssl.BIO_new(ssl.BIO_s_mem()));
    self->outgoing = muster_allocated(ssl.BIO_new(ssl.BIO_s_mem()));
    ssl.SSL_set_bio(self->connection, self->incoming, self->outgoing);
    ssl.SSL_set_connect_state(self->connection);
    return &self->tls;
}

#endif
