/** Characters of a secret's name: far more than any variable needs. */
export const SECRET_NAME_CHARACTERS = 128;
/** Bytes of a value: room for a certificate chain, and half of what Linux allows a variable. */
export const SECRET_BYTES = 65_536;
/** Secrets per cluster: as many short ones as fit `SECRETS_BYTES`, and their list fits a frame. */
export const SECRETS = 4_096;
/** Bytes of all encrypted versions as JSON: one command re-encrypts them, and etcd has one key. */
export const SECRETS_BYTES = 786_432;
/** Secrets that tokens without `admin` may give one application: more than a `.env` file has. */
export const APP_SECRETS = 256;
/** Bytes of those: a quarter of all. Two of the largest fit. */
export const APP_SECRETS_BYTES = SECRETS_BYTES / 4;
/** Further bytes for versions that are being replaced: the largest fits, and all fit a frame. */
export const SECRETS_RESERVE_BYTES = 131_072;
/** Bytes that encryption adds to a value: the nonce and the tag of AES-GCM. */
export const SEAL_OVERHEAD_BYTES = 28;
/** Ids of replaced keys that are remembered, for a voter that missed that many rotations. */
export const RETIRED_KEYS = 16;
/** Milliseconds that an unused version is kept: a rollout that is starting may yet name it. */
export const REPLACED_KEPT_MS = 60_000;
/** Milliseconds between checks for a new CA and for unused versions: they cost nothing. */
export const UPKEEP_MS = 1_000;
/** Milliseconds that a write waits for the key: a new master fetches it in about a second. */
export const KEY_WAIT_MS = 4_000;
/** Milliseconds between checks for that: a few round trips, so the first secret is not delayed. */
export const KEY_LOOK_MS = 100;
/** Milliseconds that a holder of the key may take to answer, before the next one is asked. */
export const HOLDER_TIMEOUT_MS = 2_000;
/** Milliseconds of a long poll for a rollout's result: it ends well before its call times out. */
export const ROLL_POLL_MS = 5_000;
/** Milliseconds for a request to the master: a long poll or a new key, and an election. */
export const SECRET_REQUEST_MS = 15_000;
/** Writes queued on the master: they are made by hand, and each may hold a frame. */
export const WRITES_WAITING = 32;
