/** Names with a certificate per cluster: two for each application. One command has all keys. */
export const CERTIFIED_NAMES = 1_000;
/** Whole certificates in a frame. It is also the limit with the etcd backend, and in 0.8.0. */
export const CERTIFICATE_BATCH = 100;
/** New certificates for one registered domain within `WEEK_MS`: Let's Encrypt issues no more. */
export const WEEKLY_CERTIFICATES = 50;
/** Milliseconds of a week: the period over which Let's Encrypt counts them. */
export const WEEK_MS = 604_800_000;
/** Characters of a chain as PEM: a leaf and three intermediates, and a batch fits a frame. */
export const CHAIN_CHARACTERS = 7_680;
/** Characters of `--directory-ca`: a private CA's few roots. */
export const DIRECTORY_CA_CHARACTERS = 16_384;
/** Characters of a failure that are stored: a CA's explanation takes two or three lines. */
export const ORDER_ERROR_CHARACTERS = 500;
/** Milliseconds of stall expected from loading the ACME library: Raft adds a wide margin. */
export const ACME_LOAD_MS = 500;
/** Bytes of a response of the CA: several times its largest, the chain. */
export const CA_RESPONSE_BYTES = 65_536;
/** Milliseconds for one request to the CA, which normally answers within a second. */
export const CA_REQUEST_MS = 20_000;
/** Milliseconds for the CA to answer during `certs setup`: a third of that request's time. */
export const DIRECTORY_CHECK_MS = 5_000;
/** Milliseconds for the request to finalize, which a CA may answer only once it has issued. */
export const CA_FINALIZE_MS = 90_000;
/** Retries of failed requests in one attempt: with doubling pauses, they span half a minute. */
export const CA_RETRIES = 5;
/** Milliseconds of `Retry-After` that are spent within an attempt: half of its time. */
export const CA_PAUSE_MAX_MS = 60_000;
/** Milliseconds between polls of an order without `Retry-After`: validation takes a few seconds. */
export const CA_POLL_MS = 1_000;
/** Milliseconds for one attempt, during which the other names wait. */
export const ORDER_MS = 120_000;
/** Characters of an order's URL: several times the usual, and a batch still fits a frame. */
export const ORDER_URL_CHARACTERS = 512;
/** Milliseconds before a stalled order is replaced: fewer than five duplicates in a week. */
export const ORDER_KEPT_MS = 172_800_000;
/** Interruptions of an attempt that cause no back-off. More suggest a master in a crash loop. */
export const ORDER_INTERRUPTIONS = 5;
/** Milliseconds after the first failure. Doubled each time, it allows five failures in an hour. */
export const ORDER_BACKOFF_MS = 120_000;
/** Milliseconds between attempts at least, however short-lived the certificates are. */
export const ORDER_BACKOFF_MIN_MS = 2_000;
/** Milliseconds between attempts at most, so that a corrected DNS record is noticed that day. */
export const ORDER_BACKOFF_MAX_MS = 21_600_000;
/** Milliseconds of `Retry-After` that are obeyed: a week, so that a mistake ends. */
export const CA_RETRY_AFTER_MAX_MS = 604_800_000;
/** Milliseconds between checks of renewal information without `Retry-After`, as in RFC 9773. */
export const RENEWAL_CHECK_MS = 21_600_000;
/** Milliseconds between them at least, whatever the CA asks for. */
export const RENEWAL_CHECK_MIN_MS = 60_000;
/** Milliseconds between them at most, so that a planned revocation is noticed. */
export const RENEWAL_CHECK_MAX_MS = 86_400_000;
/** Milliseconds after such a request has failed. Nothing waits for it. */
export const RENEWAL_CHECK_RETRY_MS = 3_600_000;
/** Milliseconds between two early renewals. Times four for each further one, it ends a loop. */
export const EARLY_RENEWAL_MS = 3_600_000;
/** Milliseconds between checks for a due order, and for a missing certificate: they are cheap. */
export const CERTS_CHECK_MS = 1_000;
/** Milliseconds between a member's checks for renewals: far below a third of any lifetime. */
export const CERTS_REFRESH_MS = 3_000;
/** Milliseconds that a member may take to answer, before it counts as unreachable. */
export const CERTS_CALL_MS = 2_000;
/** Milliseconds for an operator's request: sharing a new key, and an election. */
export const CERTS_REQUEST_MS = 15_000;
/** Ids of replaced keys that are remembered, for a voter that missed that many rotations. */
export const CERTS_RETIRED_KEYS = 16;
