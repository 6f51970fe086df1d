/** When a name is ordered, retried and forgotten. All times are wall times. */
import type { Millis } from "../core/mod.ts";
import type { HostRow, StoredCertificate } from "./certificate_table.ts";
import {
  CA_RETRY_AFTER_MAX_MS,
  CERTIFIED_NAMES,
  ORDER_BACKOFF_MAX_MS,
  ORDER_BACKOFF_MIN_MS,
  ORDER_BACKOFF_MS,
  ORDER_ERROR_CHARACTERS,
} from "./limits.ts";

type Rows = ReadonlyMap<string, HostRow>;
type Wanted = ReadonlyMap<string, unknown>;

/** A name's row, or the one that it starts with. */
export function rowOf(rows: Rows, host: string): HostRow {
  return rows.get(host) ?? { host, attempts: 0 };
}

/** When the next order may begin. A pause far over its limit is from a wrong clock, and ignored. */
export function dueAt(
  { certificate, retryAt = 0, limitedUntil = 0 }: HostRow,
  now: Millis,
): Millis {
  const plausible = (end: Millis, limitMs: Millis) => end - now > 2 * limitMs ? 0 : end;
  return Math.ceil(Math.max(
    certificate ? renewalAt(certificate) : 0,
    plausible(retryAt, ORDER_BACKOFF_MAX_MS),
    plausible(limitedUntil, CA_RETRY_AFTER_MAX_MS),
  ));
}

/** At two thirds of the lifetime. One that arrives older than that must not cause a loop. */
function renewalAt({ notBefore, notAfter, issuedAt, isStale }: StoredCertificate): Millis {
  if (isStale) return 0;
  const earliest = issuedAt + Math.max(ORDER_BACKOFF_MIN_MS, (notAfter - issuedAt) / 3);
  return Math.max(notBefore + (notAfter - notBefore) * 2 / 3, earliest);
}

/** The names to order now. Those that have failed least go first, so none starves the others. */
export function dueHosts(rows: Rows, wanted: Wanted, now: Millis): string[] {
  return [...wanted.keys()].map((host) => rowOf(rows, host))
    .filter((row) => dueAt(row, now) <= now)
    .sort((a, b) => a.attempts - b.attempts).map(({ host }) => host);
}

/** The row once an attempt has begun. It already has the back-off, in case no result follows. */
export function begun(row: HostRow, claim: number, now: Millis): HostRow {
  const next = { ...row, attempts: row.attempts + 1, claim };
  return { ...next, retryAt: now + backoffMs(next) };
}

/** The row once that attempt has failed. */
export function failed(
  { claim: _, ...row }: HostRow,
  error: string,
  retryAfterMs: Millis,
  now: Millis,
): HostRow {
  return {
    ...row,
    error: error.replaceAll(/[^ -~]+/g, " ").slice(0, ORDER_ERROR_CHARACTERS),
    retryAt: now + backoffMs(row),
    limitedUntil: retryAfterMs > 0 ? now + Math.min(retryAfterMs, CA_RETRY_AFTER_MAX_MS) : 0,
  };
}

/** The row once it has succeeded. */
export function renewed(
  { host, certificate }: HostRow,
  next: Omit<StoredCertificate, "issuedAt">,
  now: Millis,
): HostRow {
  const issuedAt = Math.max(Math.floor(now), (certificate?.issuedAt ?? 0) + 1);
  return { host, attempts: 0, certificate: { ...next, issuedAt } };
}

/** The row after `certs setup`, which ends our own back-off, but not the same CA's. */
export function afterSetup(row: HostRow, isSameCa: boolean): HostRow {
  const { host, certificate } = row;
  if (isSameCa) return { ...row, retryAt: 0 };
  return {
    host,
    attempts: 0,
    ...certificate && { certificate: { ...certificate, isStale: true } },
  };
}

/** The unused names to forget: those with nothing left to keep, and more if others need room. */
export function forgotten(rows: Rows, wanted: Wanted, now: Millis): string[] {
  const keptUntil = (row: HostRow) => Math.max(row.certificate?.notAfter ?? 0, dueAt(row, now));
  const unused = [...rows.values()].filter(({ host }) => !wanted.has(host))
    .sort((a, b) => keptUntil(a) - keptUntil(b));
  const excess = wanted.size + unused.length - CERTIFIED_NAMES;
  return unused.filter((row, index) => index < excess || keptUntil(row) < now).map(({ host }) =>
    host
  );
}

/** It starts at no more than a thirtieth of the lifetime, so four attempts precede the expiry. */
function backoffMs({ attempts, certificate }: HostRow): Millis {
  const lifetime = certificate ? certificate.notAfter - certificate.notBefore : Infinity;
  const first = Math.max(ORDER_BACKOFF_MIN_MS, Math.min(ORDER_BACKOFF_MS, lifetime / 30));
  return Math.min(ORDER_BACKOFF_MAX_MS, first * 2 ** (attempts - 1));
}
