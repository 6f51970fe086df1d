import { ClusterError, sanitize } from "../../core/mod.ts";

/** Characters of a server's message that are shown. */
const MESSAGE_LENGTH = 300;

/** The codes for a server without TLS. */
const NO_TLS = /^(SSL_NOT_SUPPORTED|HANDSHAKE_NO_SSL)/;
/** The messages of a handshake that has found no common version or cipher. */
const NO_AGREEMENT = /handshake.?failure|protocol.?version|insufficient.?security|incompatible/i;
/** Where no certificate is verified, these mean that the runtime refuses its key, as too short. */
const UNUSABLE_KEY = /^(self.signed certificate|unable to (verify|get) .*certificate)/;

/**
 * The fixes for errors that waiting does not cure, by `CODE message`. PgBouncer gives every error
 * the code 08P01.
 */
const REFUSALS: readonly (readonly [RegExp, string])[] = [
  [
    /^28P01|^ER_ACCESS_DENIED|^08P01 .*(authentication failed|no such user)|^XX000 .*user not found/i,
    "the login was refused: check the user and password in its URL",
  ],
  [
    /^28000|^ER_HOST_NOT|^08P01 (login rejected|SSL required)/,
    "the login was refused: allow its user from this host, or enable TLS",
  ],
  [/^ER_ACCOUNT_HAS_BEEN_LOCKED|^ER_MUST_CHANGE_PASSWORD/, "the login was refused"],
  [
    /^(3D000|42501|ER_BAD_DB|ER_DBACCESS|08P01 no such database)/,
    "check the database name in its URL, and its user's grants",
  ],
  [NO_TLS, "its URL asks for TLS, which the server does not offer"],
  [/^ER_SECURE_TRANSPORT/, "the server requires TLS: add sslmode=verify-full to its URL"],
  [
    /^\S*(ALTNAME|SSL_ERROR Hostname)/,
    "TLS failed: use a host name of the certificate, or sslmode=verify-ca with sslrootcert=FILE",
  ],
  [/^\S+ .*X\.509 version 1/, "TLS failed"],
  [
    /^\S*(CERT|SSL|TLS|UNABLE_TO_VERIFY)/,
    "TLS failed: check the TLS options in its URL; a private CA needs sslrootcert=FILE",
  ],
  [
    /^(CHANNEL_BINDING|AUTH_METHOD|AUTH_TYPE|SASL_)/,
    "the server's login method is unsupported, or its URL does not allow it",
  ],
  [
    /^(PUBLIC_KEY_|AUTH_SWITCH_)/,
    "MySQL's login needs TLS: add ?sslmode=verify-full or ?sslmode=require to its URL, or on a " +
    "trusted network ?allowPublicKeyRetrieval=true",
  ],
  [/^42704|^42602|^08P01 unsupported startup/, "its URL has an unknown option"],
  [/^22023|^55P02|^TypeError|^Error \w+ .* is not supported$/, "its URL has an invalid option"],
  [/^NotCapable/, "Deno needs --allow-net for its host"],
];
/** Codes whose messages describe a certificate or an option, and quote no more of the URL. */
const TELLING = /CERT|SSL_ERROR|ERR_O?SSL|UNABLE_TO_VERIFY|^CHANNEL_|^AUTH_(METHOD|TYPE)|Error$/;

/** An error that only an operator can cure. */
export function refusal(message: string): ClusterError {
  return new ClusterError("NOT_PERMITTED", message);
}

/**
 * Whether `prefer` goes on without TLS, as in libpq: the server has none, shares no version, cipher
 * or key size with the runtime, or has no rule in `pg_hba.conf` for it. A lost connection or a
 * wrong password never leads to an unencrypted login.
 */
export function isTlsUnusable({ code = "", message }: Error & { code?: string }): boolean {
  if (code === "28000") return message.includes("pg_hba.conf");
  if (UNUSABLE_KEY.test(message)) return true;
  return NO_TLS.test(code) || (/SSL|TLS|EPROTO/.test(code) && NO_AGREEMENT.test(message));
}

/**
 * Explains why a driver could not connect. A driver's own message may quote the URL, so most are
 * dropped; the server's is kept unless it quotes one of `secrets`.
 */
export function connectFailure(error: unknown, secrets: readonly string[]): ClusterError {
  if (error instanceof ClusterError) return error;
  const { name, code = name, message = "", severity, sqlMessage } = error as
    & Record<string, string | undefined>
    & { name: string };
  const isFromServer = (severity ?? sqlMessage) !== undefined;
  const isShown = (isFromServer || TELLING.test(code)) &&
    !secrets.some((secret) => secret !== "" && message.includes(secret));
  const cause = isShown ? `${code}: ${sanitize(message.slice(0, MESSAGE_LENGTH))}` : code;
  // The MySQL driver also gives this code to a connection that is lost during the handshake.
  const isLost = code === "HANDSHAKE_SSL_ERROR" && /ECONNRESET|EPIPE|disconnected/.test(message);
  const fix = isLost ? undefined : REFUSALS.find(([it]) => it.test(`${code} ${message}`))?.[1];
  if (fix !== undefined) return refusal(`${fix} (${cause})`);
  const hint = isFromServer
    ? ""
    : ": check that the server is running at the host and port in its URL";
  return new ClusterError("UNAVAILABLE", `cannot connect (${cause})${hint}`);
}
