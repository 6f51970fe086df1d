import { isInteger, isJsonObject, type Millis } from "../../base/core/mod.ts";
import type { SealRecord } from "../../cluster/security/mod.ts";
import {
  bad,
  CommandError,
  type ReplicatedTable,
  sectionOf,
  type SnapshotContents,
  type SnapshotSection,
  type TableKind,
} from "../../cluster/state/store/mod.ts";
import type { CaSettings } from "./types.ts";

/** A certificate in the table. */
export interface StoredCertificate {
  readonly chain: string;
  /** Its private key, encrypted and bound to its host name. */
  readonly sealed: string;
  readonly notBefore: Millis;
  readonly notAfter: Millis;
  /** When it was stored; always later than its predecessor. */
  readonly issuedAt: Millis;
  /** Set if it is to be replaced at once: it is another CA's, or its key is exposed. */
  readonly isStale?: true;
  /** When the CA suggests renewing it. */
  readonly renewAt?: Millis;
  /** When to ask the CA for that again. */
  readonly checkAt?: Millis;
  /** How many of its predecessors in a row were renewed early because the CA suggested it. */
  readonly earlyRenewals?: number;
}

/** An unfinished order in the table. */
export interface StoredOrder {
  readonly url: string;
  /** The private key of its certificate, encrypted and bound to its host name. */
  readonly sealed: string;
  readonly placedAt: Millis;
}

/** All that the cluster stores about a name. */
export interface HostRow {
  readonly host: string;
  readonly certificate?: StoredCertificate;
  /** The order that the next attempt resumes. */
  readonly order?: StoredOrder;
  /** The attempts since the last success. */
  readonly attempts: number;
  /** The fencing token of the attempt that may store its result: the revision that began it. */
  readonly claim?: number;
  /** How often that attempt was taken over without a result. */
  readonly interruptions?: number;
  /** When the back-off ends. */
  readonly retryAt?: Millis;
  /** When the CA's `Retry-After` ends. */
  readonly limitedUntil?: Millis;
  /** Why the last finished attempt failed. */
  readonly error?: string;
}

/** The CA, and the key that encrypts the table. */
export interface Account {
  readonly settings: CaSettings;
  /** The ACME account's private key, encrypted; absent until an order needs it. */
  readonly sealed?: string;
  /** `authority` is the pin of the cluster's own CA. Another one calls for another key. */
  readonly key: SealRecord & { readonly authority: string };
  /** The ids of the latest replaced keys, which their holders delete. */
  readonly retired: readonly string[];
}

/** A change of the table. */
export interface Change {
  readonly account?: Account;
  readonly put?: readonly HostRow[];
  readonly drop?: readonly string[];
}

/** The table's only command. It is refused unless the table is still at the revision `base`. */
export interface CertificatesWrite extends Change {
  readonly type: "certificates-write";
  readonly base: number;
  /** In the place of a `put` that exceeds a frame: a merge patch (RFC 7396) for each name. */
  readonly patches?: readonly (readonly [host: string, patch: unknown])[];
}

/** The replicated table of certificates. Backups omit it. */
export const CERTIFICATE_TABLE: TableKind = {
  name: "certificates",
  isSecret: true,
  sections: ["certificates", "certificates-account"],
  commands: {
    "certificates-write": {
      parse: ({ base, account = {}, put = [], drop = [], patches = [] }) =>
        isInteger(base, 0) && isJsonObject(account) && Array.isArray(drop) && Array.isArray(put) &&
          put.every((row) => isJsonObject(row) && typeof row["host"] === "string") &&
          Array.isArray(patches) && patches.every(Array.isArray)
          ? undefined
          : bad("A change of certificates needs a revision, and rows with a host"),
    },
  },
  make: () => new CertificateTable(),
};

/** It only compares and swaps. The master decides. */
export class CertificateTable implements ReplicatedTable {
  revision = 0;
  account: Account | undefined;
  readonly rows: Map<string, HostRow> = new Map();

  apply(
    { base, account, put = [], drop = [], patches = [] }: CertificatesWrite,
  ): object | CommandError {
    if (base !== this.revision) {
      return new CommandError("COMPARE_FAILED", "The certificates changed meanwhile: try again");
    }
    this.revision++;
    this.account = account ?? this.account;
    for (const host of drop) this.rows.delete(host);
    for (const row of put) this.rows.set(row.host, row);
    for (const [host, patch] of patches) {
      this.rows.set(host, patched(this.rows.get(host), patch) as HostRow);
    }
    return { type: "done", changed: true };
  }

  snapshot(): SnapshotSection[] {
    return [
      sectionOf("certificates", [...this.rows.values()]),
      sectionOf("certificates-account", [this.revision, this.account ?? null]),
    ];
  }

  restore(contents: SnapshotContents): void {
    for (const row of contents.of("certificates") as HostRow[]) this.rows.set(row.host, row);
    const [revision = 0, account] = contents.of("certificates-account") as [
      number?,
      (Account | null)?,
    ];
    this.revision = revision;
    this.account = account ?? undefined;
  }
}

/** The merge patch that makes `after` of `before`. */
export function patchBetween(before: unknown, after: unknown): unknown {
  if (!isJsonObject(before) || !isJsonObject(after)) return after ?? null;
  const changed = Object.keys({ ...before, ...after }).filter((key) => before[key] !== after[key]);
  return Object.fromEntries(changed.map((key) => [key, patchBetween(before[key], after[key])]));
}

function patched(before: unknown, patch: unknown): unknown {
  if (!isJsonObject(before) || !isJsonObject(patch)) return patch;
  const fields = Object.entries({ ...before, ...patch }).filter(([, value]) => value !== null);
  return Object.fromEntries(
    fields.map(([key, value]) => [key, key in patch ? patched(before[key], value) : value]),
  );
}
