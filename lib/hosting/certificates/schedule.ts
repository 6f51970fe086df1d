/** When a name is ordered, retried and forgotten. All times are wall times. */
import type { Millis } from "../../base/core/mod.ts";
import type { HostRow, StoredCertificate } from "./certificate_table.ts";
import {
  CA_RETRY_AFTER_MAX_MS,
  EARLY_RENEWAL_MS,
  ORDER_BACKOFF_MAX_MS,
  ORDER_BACKOFF_MIN_MS,
  ORDER_BACKOFF_MS,
  ORDER_ERROR_CHARACTERS,
  ORDER_INTERRUPTIONS,
  ORDER_KEPT_MS,
  RENEWAL_CHECK_MAX_MS,
  RENEWAL_CHECK_MIN_MS,
  RENEWAL_CHECK_MS,
} from "./limits.ts";
import type { RenewalInfo, Setback } from "./types.ts";

type Rows = ReadonlyMap<string, HostRow>;
type Wanted = ReadonlyMap<string, unknown>;

/** A name's row, or the one that it starts with. */
export function rowOf(rows: Rows, host: string): HostRow {
  return rows.get(host) ?? { host, attempts: 0 };
}

/** Whether an attempt has no result, and may be taken over without counting as a failure. */
export function isResumable({ claim, interruptions = 0 }: HostRow): boolean {
  return claim !== undefined && interruptions < ORDER_INTERRUPTIONS;
}

/** When the next attempt may begin. */
export function dueAt(row: HostRow, now: Millis): Millis {
  const { certificate, order, retryAt = 0, limitedUntil = 0 } = row;
  return Math.ceil(Math.max(
    certificate && !order ? renewalAt(certificate) : 0,
    isResumable(row) ? 0 : plausible(retryAt, ORDER_BACKOFF_MAX_MS, now),
    plausible(limitedUntil, CA_RETRY_AFTER_MAX_MS, now),
  ));
}

/** The end of a pause. One far over its limit is from a wrong clock, and ignored. */
function plausible(end: Millis, limitMs: Millis, now: Millis): Millis {
  return end - now > 2 * limitMs ? 0 : end;
}

/** When the CA suggests, if that leaves time for retries; else at two thirds of the lifetime. */
function renewalAt(certificate: StoredCertificate): Millis {
  const { notBefore, notAfter, issuedAt, isStale, renewAt, earlyRenewals = 0 } = certificate;
  if (isStale) return 0;
  const lifetime = notAfter - notBefore;
  const settled = settledAt(certificate);
  if (renewAt === undefined) return Math.max(notBefore + lifetime * 2 / 3, settled);
  const pauseMs = earlyRenewals === 0 ? 0 : EARLY_RENEWAL_MS * 4 ** (earlyRenewals - 1);
  const earliest = Math.min(issuedAt + pauseMs, settled);
  const latest = Math.max(notAfter - lifetime / 6, settled);
  return Math.max(earliest, Math.min(renewAt, latest));
}

/** A renewal before this is early. Certificates that are due on arrival must not cause a loop. */
function settledAt({ notAfter, issuedAt }: StoredCertificate): Millis {
  return issuedAt + Math.max(ORDER_BACKOFF_MIN_MS, (notAfter - issuedAt) / 3);
}

/** Whether to ask the CA when to renew. RFC 9773 forbids that for an expired certificate. */
export function needsRenewalInfo({ certificate, attempts }: HostRow, now: Millis): boolean {
  if (certificate === undefined || certificate.isStale || attempts > 0) return false;
  const { notAfter, checkAt = 0 } = certificate;
  return now < notAfter && plausible(checkAt, RENEWAL_CHECK_MAX_MS, now) <= now;
}

/** The certificate once the CA has answered. Without a suggestion, the previous one stays. */
export function informed(
  certificate: StoredCertificate,
  { retryAfterMs, ...suggestion }: RenewalInfo,
  now: Millis,
): StoredCertificate {
  const pauseMs = Math.max(RENEWAL_CHECK_MIN_MS, retryAfterMs || RENEWAL_CHECK_MS);
  return { ...certificate, ...suggestion, checkAt: now + Math.min(pauseMs, RENEWAL_CHECK_MAX_MS) };
}

/** The names to order now. Those that have failed least go first, so none starves the others. */
export function dueHosts(rows: Rows, wanted: Wanted, now: Millis): string[] {
  return [...wanted.keys()].map((host) => rowOf(rows, host))
    .filter((row) => dueAt(row, now) <= now)
    .sort((a, b) => a.attempts - b.attempts).map(({ host }) => host);
}

/** The row once an attempt has begun. It has the back-off, in case no result ever follows. */
export function begun(row: HostRow, claim: number, now: Millis): HostRow {
  const next = isResumable(row)
    ? { ...row, interruptions: (row.interruptions ?? 0) + 1, claim }
    : { ...row, attempts: row.attempts + 1, claim };
  return { ...next, retryAt: now + backoffMs(next) };
}

/** The row once that attempt has failed. */
export function failed(
  { claim: _, interruptions: __, order, ...row }: HostRow,
  error: string,
  { retryAfterMs = 0, order: state }: Setback,
  now: Millis,
): HostRow {
  // A tenth of the lifetime leaves time for a new order before the expiry.
  const keptMs = Math.min(ORDER_KEPT_MS, lifetimeOf(row) / 10);
  const isOld = order !== undefined && Math.abs(now - order.placedAt) >= keptMs;
  const isOver = state === "dead" || (state === "stalled" && isOld);
  return {
    ...row,
    ...order && !isOver && { order },
    error: error.replaceAll(/[^ -~]+/g, " ").slice(0, ORDER_ERROR_CHARACTERS),
    retryAt: now + backoffMs(row),
    limitedUntil: retryAfterMs > 0 ? now + Math.min(retryAfterMs, CA_RETRY_AFTER_MAX_MS) : 0,
  };
}

/** The row once it has brought an expired certificate. A new order cannot fix a wrong clock. */
export function expiredOnArrival(row: HostRow, notAfter: Millis, now: Millis): HostRow {
  const error = "The new certificate has already expired";
  return row.order && row.order.placedAt < notAfter
    ? failed(row, error, { order: "dead" }, now)
    : failed(row, `${error}: check the master's clock`, { order: "stalled" }, now);
}

/** The row once it has succeeded. */
export function renewed(
  { host, certificate }: HostRow,
  next: Omit<StoredCertificate, "issuedAt">,
  now: Millis,
): HostRow {
  const issuedAt = Math.max(Math.floor(now), (certificate?.issuedAt ?? 0) + 1);
  const isEarly = certificate?.renewAt !== undefined &&
    certificate.renewAt < settledAt(certificate);
  const early = isEarly && { earlyRenewals: (certificate.earlyRenewals ?? 0) + 1 };
  return { host, attempts: 0, certificate: { ...next, issuedAt, ...early } };
}

/** The row after `certs setup`, which ends our own back-off, but not the same CA's. */
export function afterSetup(row: HostRow, isSameCa: boolean): HostRow {
  const { host, certificate } = row;
  if (isSameCa) {
    return {
      ...row,
      retryAt: 0,
      ...certificate && { certificate: { ...certificate, checkAt: 0 } },
    };
  }
  return {
    host,
    attempts: 0,
    ...certificate && { certificate: { ...certificate, isStale: true } },
  };
}

/** The unused names to forget: those with nothing left to keep, and more if others need room. */
export function forgotten(rows: Rows, wanted: Wanted, now: Millis, capacity: number): string[] {
  const keptUntil = (row: HostRow) =>
    Math.max(
      row.certificate?.notAfter ?? 0,
      row.order ? row.order.placedAt + ORDER_KEPT_MS : 0,
      dueAt(row, now),
    );
  const unused = [...rows.values()].filter(({ host }) => !wanted.has(host))
    .sort((a, b) => keptUntil(a) - keptUntil(b));
  const excess = wanted.size + unused.length - capacity;
  return unused.filter((row, index) => index < excess || keptUntil(row) < now).map(({ host }) =>
    host
  );
}

/** It starts at no more than a thirtieth of the lifetime, so four attempts precede the expiry. */
function backoffMs(row: HostRow): Millis {
  const first = Math.max(ORDER_BACKOFF_MIN_MS, Math.min(ORDER_BACKOFF_MS, lifetimeOf(row) / 30));
  return Math.min(ORDER_BACKOFF_MAX_MS, first * 2 ** (row.attempts - 1));
}

function lifetimeOf({ certificate }: HostRow): Millis {
  return certificate ? certificate.notAfter - certificate.notBefore : Infinity;
}
