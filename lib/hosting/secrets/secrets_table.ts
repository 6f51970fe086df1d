import type { JsonObject, Millis } from "../../base/core/mod.ts";
import { array, boolean, faultOf, integer, object, string } from "../../base/core/shapes/mod.ts";
import type { SealRecord } from "../../cluster/security/mod.ts";
import {
  CommandError,
  type ReplicatedTable,
  sectionOf,
  type SnapshotContents,
  type SnapshotSection,
  type TableKind,
} from "../../cluster/state/store/mod.ts";
import type { SecretVersions } from "./app_secrets.ts";
import { RETIRED_KEYS, SECRETS, SECRETS_BYTES, SECRETS_RESERVE_BYTES } from "./limits.ts";

/** In place of an application, for the cluster's own credentials. No request can name it. */
export const CLUSTER_OWNER = "$cluster";
/** Likewise for the alert channels, which a backup repository holds as it does other secrets. */
export const ALERTS_OWNER = "$alerts";

/** Whether an owner of secrets is an application. */
export function isApp(owner: string): boolean {
  return owner !== CLUSTER_OWNER && owner !== ALERTS_OWNER;
}

/** Identifies one version of a secret. */
export interface SecretId {
  /** Its application. */
  readonly app: string;
  /** Its name. */
  readonly name: string;
  /** The table revision that set it, so it also grows after a deletion. */
  readonly version: number;
}

/** One encrypted version of a secret. */
export interface SecretRow extends SecretId {
  /** The ciphertext under the table's key, bound to `bindingOf(row)`. */
  readonly sealed: string;
  /** The master's wall time when it was set. */
  readonly setAt: Millis;
  /** Whether it was encrypted with a key that was then declared compromised. */
  readonly isExposed?: boolean;
  /** Marks a deletion, whose value is empty. */
  readonly isDeleted?: boolean;
  /** Marks a change without `admin`, since a variable can run code. */
  readonly needsIsolation?: boolean;
  /** The project that staged it: see `staging.ts`. */
  readonly stagedBy?: string;
}

/** @internal A version with its value, as a backup repository holds it. */
export interface ExportedSecret extends Omit<SecretRow, "sealed"> {
  /** The plain text. */
  readonly value: string;
}

/** The record of the key that encrypts all rows. */
export interface SecretsKey extends SealRecord {
  /** The pin of the CA that signed when the key was made. Another CA calls for another key. */
  readonly authority: string;
}

/** The table's only command. The master decides, and the table applies all of it or nothing. */
export interface SecretsWrite {
  /** The command's type. */
  readonly type: "secrets-write";
  /** The revision that the master read. The write is refused at any other. */
  readonly base: number;
  /** The revision afterwards. */
  readonly revision: number;
  /** A new key. `put` then replaces all rows, so there is never a row under an older key. */
  readonly key?: SecretsKey;
  /** Rows to add. */
  readonly put: readonly SecretRow[];
  /** Rows to delete, by `idOf`. */
  readonly drop: readonly string[];
  /** Whether the rows may also take `SECRETS_RESERVE_BYTES`. */
  readonly usesReserve?: boolean;
}

const WRITE = object({
  type: string,
  base: integer(0),
  revision: integer(1),
  put: array(
    object({ app: string, name: string, version: integer(1), sealed: string, setAt: integer(0) }, {
      isExposed: boolean,
      isDeleted: boolean,
      needsIsolation: boolean,
      stagedBy: string,
    }),
    SECRETS_BYTES,
  ),
  drop: array(string, SECRETS_BYTES),
}, {
  key: object({ pin: string, seal: string, sealedKey: string, authority: string }),
  usesReserve: boolean,
});

/** The replicated table of encrypted secrets. A backup has only their names. */
export const SECRETS_TABLE: TableKind = {
  name: "secrets",
  isSecret: true,
  inBackups: (table) => (table as SecretsTable).names(),
  sections: ["secrets", "secrets-key"],
  commands: { "secrets-write": { parse: writeFault } },
  make: () => new SecretsTable(),
};

function writeFault(data: JsonObject): CommandError | undefined {
  const fault = faultOf(WRITE, data, "secrets-write");
  return fault === undefined ? undefined : new CommandError("BAD_REQUEST", fault);
}

/** A version's unique id. */
export function idOf({ app, name, version }: SecretId): string {
  return `${app}/${name}/${version}`;
}

/** What a ciphertext is bound to, so that it can neither move to another row nor lose its mark. */
export function bindingOf(row: SecretId & Pick<SecretRow, "needsIsolation">): string {
  return row.needsIsolation ? `${idOf(row)}/isolated` : idOf(row);
}

/** The state of the secrets table, identical on every replica. */
export class SecretsTable implements ReplicatedTable {
  /** Raised by every write; 0 before the first. */
  revision = 0;
  /** The key of all rows; absent before the first write. */
  key: SecretsKey | undefined;
  /** The ids of the latest replaced keys, which their holders delete. */
  retired: readonly string[] = [];
  /** All versions by `idOf`. A secret's versions are in ascending order. */
  rows: ReadonlyMap<string, SecretRow> = new Map();

  /** A copy that later commands do not change. */
  clone(): SecretsTable {
    return Object.assign(new SecretsTable(), this);
  }

  /** The latest version of each secret, of one application or of all. */
  latest(app?: string): SecretRow[] {
    return latestOf([...this.rows.values()].filter((row) => app === undefined || row.app === app));
  }

  /** Whether all of these versions exist. */
  has(app: string, versions: SecretVersions): boolean {
    return Object.entries(versions)
      .every(([name, version]) => this.rows.has(idOf({ app, name, version })));
  }

  /** `{secrets: {APP: [NAME…]}}`, or `{}` if there are none. */
  names(): JsonObject {
    const set = this.latest().filter(({ app, isDeleted }) => !isDeleted && isApp(app));
    const byApp = [...Map.groupBy(set, ({ app }) => app)]
      .map(([app, rows]) => [app, rows.map(({ name }) => name).sort()]);
    return byApp.length === 0 ? {} : { secrets: Object.fromEntries(byApp) };
  }

  /** Applies a write, or returns why not. */
  apply(write: SecretsWrite): object | CommandError {
    const rows = this.rowsAfter(write);
    if (rows instanceof CommandError) return rows;
    if (write.key !== undefined && this.key !== undefined) {
      this.retired = [this.key.seal, ...this.retired].slice(0, RETIRED_KEYS);
    }
    this.key = write.key ?? this.key;
    this.revision = write.revision;
    this.rows = rows;
    return { type: "secrets" };
  }

  /** The rows that a write would leave, or why it is refused. */
  rowsAfter(write: SecretsWrite): Map<string, SecretRow> | CommandError {
    const { base, key, put, drop, usesReserve } = write;
    if (base !== this.revision) {
      return new CommandError("OVERLOADED", "The secrets changed meanwhile: try again");
    }
    const rows = new Map(key === undefined ? this.rows : []);
    for (const id of drop) rows.delete(id);
    for (const row of put) rows.set(idOf(row), row);
    const all = [...rows.values()];
    if (latestOf(all).length > SECRETS) {
      return new CommandError("TOO_MANY", `A cluster can have ${SECRETS} secrets: delete some`);
    }
    if (bytesOf(all) > SECRETS_BYTES + (usesReserve ? SECRETS_RESERVE_BYTES : 0)) {
      const reason = `All secrets together, encrypted, must fit ${SECRETS_BYTES} bytes`;
      return new CommandError("NO_SPACE", `${reason}: delete some`);
    }
    return rows;
  }

  /** The rows, then the key. */
  snapshot(): SnapshotSection[] {
    return [
      sectionOf("secrets", [...this.rows.values()]),
      sectionOf("secrets-key", [this.revision, this.key ?? null, this.retired]),
    ];
  }

  /** Loads a snapshot. */
  restore(contents: SnapshotContents): void {
    this.rows = new Map((contents.of("secrets") as SecretRow[]).map((row) => [idOf(row), row]));
    const [revision = 0, key, retired = []] = contents.of("secrets-key") as [
      number?,
      (SecretsKey | null)?,
      string[]?,
    ];
    this.revision = revision;
    this.key = key ?? undefined;
    this.retired = retired;
  }
}

/** The size of rows. Each counts as exposed, so that a full table can still be re-encrypted. */
export function bytesOf(rows: readonly SecretRow[]): number {
  return JSON.stringify(rows.map((row) => ({ ...row, isExposed: true }))).length;
}

/** The last version of each secret among these rows. */
export function latestOf(rows: readonly SecretRow[]): SecretRow[] {
  return [...new Map(rows.map((row) => [`${row.app}/${row.name}`, row])).values()];
}
