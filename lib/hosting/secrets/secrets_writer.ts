import { type Clock, ClusterError, sleep, utf8Bytes } from "../../base/core/mod.ts";
import { PREVIOUS_SECRETS } from "../../base/previous_release/mod.ts";
import type { VoterKeys } from "../../cluster/security/mod.ts";
import type { AgreedTable, ClusterVersion } from "../../cluster/state/mod.ts";
import { CommandError } from "../../cluster/state/store/mod.ts";
import type { SecretsInUse, SecretValues, SecretVersions, Staging } from "./app_secrets.ts";
import {
  APP_SECRETS,
  APP_SECRETS_BYTES,
  KEY_LOOK_MS,
  KEY_WAIT_MS,
  REPLACED_KEPT_MS,
  SECRETS_BYTES,
  WRITES_WAITING,
} from "./limits.ts";
import {
  isPrivileged,
  type SecretsGrowth,
  type SecretsSet,
  type SecretsStaged,
} from "./requests.ts";
import {
  bindingOf,
  bytesOf,
  type ExportedSecret,
  idOf,
  isApp,
  latestOf,
  type SecretRow,
  type SecretsKey,
  type SecretsTable,
  type SecretsWrite,
} from "./secrets_table.ts";
import { checkedGrowth, checkNoneOverwritten, planStaging, sealedPlaceholder } from "./staging.ts";

/** A secret's version in a set, if it has one. A name may be `constructor`. */
export function versionIn(versions: SecretVersions | undefined, name: string): number | undefined {
  return versions !== undefined && Object.hasOwn(versions, name) ? versions[name] : undefined;
}

/** After a restore, the live release names versions that this table never had. */
function nextVersion({ revision }: SecretsTable, live: SecretVersions): number {
  return Math.max(revision, ...Object.values(live)) + 1;
}

/** What a {@linkcode SecretsWriter} works with. */
export interface WriterParts {
  readonly clock: Clock;
  readonly table: AgreedTable<SecretsTable, SecretsWrite>;
  readonly keys: VoterKeys;
  readonly version: ClusterVersion;
  inUse(app: string): SecretsInUse | undefined;
}

/** The values that a project stages for one application. */
export interface StagedValues extends Staging {
  readonly values: SecretValues;
  /** Whether it may overwrite values that an operator has set. */
  readonly replace?: boolean;
  /** In a dry run: the growth of the project's other applications. */
  readonly alongside?: SecretsGrowth;
  /** Whether a secret that was staged earlier must stay, although `values` lacks it. */
  isNeeded(name: string): boolean;
}

/** Makes the master's changes to the table, one at a time. */
export class SecretsWriter {
  readonly #clock: Clock;
  readonly #table: AgreedTable<SecretsTable, SecretsWrite>;
  readonly #keys: VoterKeys;
  readonly #version: ClusterVersion;
  readonly #inUse: (app: string) => SecretsInUse | undefined;
  readonly #signal: AbortSignal;
  #last: Promise<unknown> = Promise.resolve();
  #waiting = 0;
  /** A key that was offered but not proposed. Offering it again leaves no pile of unused keys. */
  #offered: SecretsKey | undefined;

  /** `signal` ends waits when the node stops. */
  constructor({ clock, table, keys, version, inUse }: WriterParts, signal: AbortSignal) {
    this.#clock = clock;
    this.#table = table;
    this.#keys = keys;
    this.#version = version;
    this.#inUse = inUse;
    this.#signal = signal;
  }

  /** Sets all of these values or none. With `keeps`, it throws `COMPARE_FAILED` for a change. */
  set(
    app: string,
    values: SecretValues,
    needsIsolation = false,
    keeps = false,
  ): Promise<SecretsSet> {
    return this.#inTurn(() => this.#set(app, values, needsIsolation, keeps));
  }

  /** Stores all of these values or none, for the next deploy. Repeating it changes nothing. */
  stage(staged: StagedValues): Promise<SecretsStaged> {
    return this.#inTurn(() => this.#stage(staged));
  }

  /**
   * Deletes a secret. One that the application takes through `"*"` gets a deletion as its next
   * version, and keeps its value until that has been rolled out.
   *
   * @throws {ClusterError} `BAD_REQUEST` if a release in use names it, or if it does not exist.
   */
  delete(app: string, name: string, needsIsolation = false): Promise<SecretsSet | undefined> {
    return this.#inTurn(async () => {
      const table = (await this.#table.read()).clone();
      const rows = [...table.rows.values()].filter((row) => row.app === app && row.name === name);
      if (!rows.some((row) => !row.isDeleted && (row === rows.at(-1) || this.#isInUse(row)))) {
        throw new ClusterError("BAD_REQUEST", `${app} has no secret ${name}`);
      }
      const inUse = this.#inUse(app);
      if (inUse?.isOptional?.(name)) return await this.#set(app, { [name]: null }, needsIsolation);
      if ((versionIn(inUse?.live, name) ?? versionIn(inUse?.rolling, name)) !== undefined) {
        throw new ClusterError(
          "BAD_REQUEST",
          `${name} is in use: first deploy a release of ${app} without it, or undeploy ${app}`,
        );
      }
      await this.#write(table, undefined, { put: [], drop: rows.map(idOf) });
      return undefined;
    });
  }

  /** Deletes all versions of these secrets, except of those that have been set again since. */
  purge(app: string, secrets: readonly Pick<SecretRow, "name" | "version">[]): Promise<void> {
    return this.#inTurn(async () => {
      const table = (await this.#table.read()).clone();
      const ids = new Set(secrets.map((secret) => idOf({ app, ...secret })));
      const names = table.latest(app).filter((row) => ids.has(idOf(row))).map(({ name }) => name);
      const drop = [...table.rows.values()]
        .filter((row) => row.app === app && names.includes(row.name)).map(idOf);
      if (drop.length > 0) await this.#write(table, undefined, { put: [], drop });
    });
  }

  /** The applications' secrets with a value that matches, and that is the latest or in use. */
  async matching(pattern: RegExp): Promise<Pick<SecretRow, "app" | "name">[]> {
    const table = await this.#readWithKey();
    const latest = new Set(table.latest());
    return [...table.rows.values()]
      .filter((row) => isApp(row.app) && (latest.has(row) || this.#isInUse(row)))
      .filter((row) => pattern.test(this.#open(table, row) ?? ""))
      .map(({ app, name }) => ({ app, name }));
  }

  /** All versions with their values. One that is corrupt has none. */
  async export(): Promise<(Omit<ExportedSecret, "value"> & { value: string | undefined })[]> {
    const table = await this.#readWithKey();
    // The rows get their mark only with the next key.
    const isExposed = this.#isKeyDue(table) && this.#keys.authority?.isBreak === true;
    return [...table.rows.values()].map((row) => {
      const { sealed: _sealed, ...fields } = row;
      return { ...fields, value: this.#open(table, row), ...isExposed && { isExposed } };
    });
  }

  /** Adds another cluster's secrets with their versions, except those that exist here. */
  import(secrets: readonly ExportedSecret[]): Promise<void> {
    return this.#inTurn(async () => {
      const table = await this.#readWithKey();
      const existing = new Set(table.latest().map(({ app, name }) => `${app}/${name}`));
      const added = secrets.filter(({ app, name }) => !existing.has(`${app}/${name}`));
      if (added.length === 0) return;
      const key = this.#currentKey(table) ?? await this.#newKey();
      const put = added.map(({ value, ...row }) => ({
        ...row,
        sealed: this.#keys.encrypt(key, value, bindingOf(row)),
      }));
      const revision = Math.max(table.revision, ...put.map(({ version }) => version)) + 1;
      await this.#write(table, key, { revision, put, drop: [] });
    });
  }

  /** Re-encrypts after a CA rotation, and deletes versions that nothing uses any more. */
  async upkeep(): Promise<void> {
    if (!this.#isKeyDue(this.#table.copy) && this.#expired(this.#table.copy).length === 0) return;
    await this.#inTurn(async () => {
      await this.#keys.refresh();
      const table = (await this.#table.read()).clone();
      const key = this.#isKeyDue(table) ? await this.#newKey() : undefined;
      const drop = this.#expired(table);
      if (key !== undefined || drop.length > 0) await this.#write(table, key, { put: [], drop });
    });
  }

  /** A value of `null` is a deletion. */
  async #set(
    app: string,
    values: Readonly<Record<string, string | null>>,
    needsIsolation: boolean,
    keeps = false,
  ): Promise<SecretsSet> {
    const table = await this.#readWithKey();
    const inUse = this.#inUse(app);
    const { live: pinned = {}, rolling } = inUse ?? {};
    const version = nextVersion(table, pinned);
    const live = table.has(app, pinned) ? pinned : undefined;
    const latest = new Map(table.latest(app).map((row) => [row.name, row]));
    for (const [name, value] of keeps ? Object.entries(values) : []) {
      const row = latest.get(name);
      if (row === undefined || row.isDeleted || this.#open(table, row) === value) continue;
      throw new ClusterError("COMPARE_FAILED", `${app} has another ${name} already`);
    }
    /** The version that programs have; 0 if they would take one, and have none. */
    const usedVersion = (name: string) => {
      const used = versionIn(live, name) ?? versionIn(rolling, name);
      const isAdded = live !== undefined && values[name] !== null && inUse?.isOptional?.(name);
      return used ?? (isAdded ? 0 : undefined);
    };
    const changes = Object.entries(values).filter(([name, value]) => {
      const row = latest.get(name);
      if (row === undefined || (row.isDeleted ? null : this.#open(table, row)) !== value) {
        return true;
      }
      if (row.needsIsolation && !needsIsolation) return true;
      // Setting a value again retries a rollout that failed.
      return (versionIn(live, name) !== undefined || usedVersion(name) === 0) &&
        !this.#isInUse(row);
    });
    const changed = changes.map(([name]) => name);
    if (changes.length > 0) {
      const key = this.#currentKey(table) ?? await this.#newKey();
      const setAt = Math.floor(this.#clock.wallTime());
      const put = changes.map(([name, value]): SecretRow => {
        const id = { app, name, version, ...needsIsolation && { needsIsolation } };
        const sealed = this.#keys.encrypt(key, value ?? "", bindingOf(id));
        return { ...id, sealed, setAt, ...value === null && { isDeleted: true } };
      });
      if (needsIsolation) this.#checkShare(table, app, put);
      const drop = this.#replaced(table, (row) => row.app === app && changed.includes(row.name));
      await this.#write(table, key, { revision: version, put, drop });
    }
    const unchanged = Object.keys(values).filter((name) => !changed.includes(name));
    if (unchanged.some((name) => latest.get(name)?.stagedBy)) await this.#unstage(app, unchanged);
    const versions = Object.keys(values).map((name) =>
      [name, changed.includes(name) ? version : latest.get(name)?.version as number] as const
    );
    const behind = versions.filter(([name, now]) => (usedVersion(name) ?? now) !== now);
    const names = behind.map(([name]) => name);
    return { versions: Object.fromEntries(versions), changed, rolling: names };
  }

  /** Marks these values as an operator's. They keep their versions, so nothing restarts. */
  async #unstage(app: string, names: readonly string[]): Promise<void> {
    const table = (await this.#table.read()).clone();
    const put = table.latest(app).filter(({ name }) => names.includes(name))
      .map(({ stagedBy: _project, ...row }) => row);
    await this.#write(table, undefined, { put, drop: [] });
  }

  async #stage(staged: StagedValues): Promise<SecretsStaged> {
    const { app, project, isRestricted: needsIsolation, isDryRun } = staged;
    const table = await this.#readWithKey();
    const all = [...table.rows.values()];
    const { live = {} } = this.#inUse(app) ?? {};
    const { changed, overwritten, added, dropped } = planStaging({
      rows: all.filter((row) => row.app === app),
      valueOf: (row) => row.isDeleted ? undefined : this.#open(table, row),
      isLive: ({ name, version }) => versionIn(live, name) === version,
      isNeeded: (name) => staged.isNeeded(name) || (needsIsolation && isPrivileged(name)),
    }, staged.values);
    if (!staged.replace) checkNoneOverwritten(app, overwritten);
    const encrypts = !isDryRun && added.length > 0;
    const key = encrypts ? this.#currentKey(table) ?? await this.#newKey() : undefined;
    const version = nextVersion(table, live);
    const setAt = Math.floor(this.#clock.wallTime());
    const put = added.map(([name, value]): SecretRow => {
      const id = { app, name, version, ...needsIsolation && { needsIsolation } };
      const sealed = key === undefined
        ? sealedPlaceholder(utf8Bytes(value))
        : this.#keys.encrypt(key, value, bindingOf(id));
      return { ...id, sealed, setAt, stagedBy: project };
    });
    const drop = dropped.map(idOf);
    if (needsIsolation) this.#checkShare(table, app, put, drop);
    const kept = all.filter((row) => !dropped.includes(row));
    const growth = checkedGrowth(all, [...kept, ...put], staged.alongside);
    if (!isDryRun && put.length + drop.length > 0) {
      await this.#write(table, key, { revision: version, put, drop });
    }
    const latest = latestOf([...kept, ...put])
      .filter((row) => row.app === app && Object.hasOwn(staged.values, row.name));
    const versions = Object.fromEntries(latest.map(({ name, version }) => [name, version]));
    return { changed, added: added.map(([name]) => name), growth, versions };
  }

  /**
   * Holds growth without `admin` to a share of the table. Applications that are not deployed have
   * one share together, since a rule such as `deploy:shop-*` covers any number of them.
   */
  #checkShare(
    table: SecretsTable,
    app: string,
    put: readonly SecretRow[],
    drop: readonly string[] = [],
  ): void {
    const ownerOf = (app: string) => this.#inUse(app) ? app : "applications that are not deployed";
    const owner = ownerOf(app);
    const usageOf = (rows: readonly SecretRow[]) => {
      const secrets = [...Map.groupBy(rows, ({ app, name }) => `${app}/${name}`).values()];
      // A larger value stays in use if the rollout of a smaller one fails.
      const sizes = secrets.map((versions) =>
        versions.filter((row) => row === versions.at(-1) || this.#isInUse(row))
          .map(({ app, name, sealed }) => bytesOf([{ app, name, sealed, version: 1, setAt: 0 }]))
      );
      return { count: sizes.length, bytes: sizes.reduce((sum, all) => sum + Math.max(...all), 0) };
    };
    const own = [...table.rows.values()].filter(({ app }) => isApp(app) && ownerOf(app) === owner);
    const before = usageOf(own);
    const after = usageOf([...own.filter((row) => !drop.includes(idOf(row))), ...put]);
    const fits = after.count <= Math.max(APP_SECRETS, before.count) &&
      after.bytes <= Math.max(APP_SECRETS_BYTES, before.bytes);
    if (fits) return;
    throw new ClusterError(
      "NO_SPACE",
      `Without admin, ${owner} may have at most ${APP_SECRETS} secrets, of ${APP_SECRETS_BYTES} ` +
        "bytes once encrypted: delete some, or have an admin set these",
    );
  }

  async #inTurn<T>(act: () => Promise<T>): Promise<T> {
    if (this.#waiting >= WRITES_WAITING) {
      throw new ClusterError("OVERLOADED", "Too many changes of secrets are waiting");
    }
    this.#waiting++;
    const done = this.#last.then(act).finally(() => this.#waiting--);
    this.#last = done.catch(() => {});
    return await done;
  }

  /** Reads the table once this node can decrypt it, and no compromised CA is trusted. */
  async #readWithKey(): Promise<SecretsTable> {
    const giveUpAt = this.#clock.now() + KEY_WAIT_MS;
    while (true) {
      await this.#keys.refresh();
      const table = (await this.#table.read()).clone();
      const isReadable = this.#isReadable(table);
      if (isReadable && !this.#keys.isCompromised) return table;
      if (this.#clock.now() >= giveUpAt || this.#signal.aborted) {
        throw new ClusterError(
          "UNAVAILABLE",
          isReadable
            ? "The compromised CA is still being replaced: try again when muster ca shows one CA"
            : "The master cannot get the secrets' key: start a member that may vote and has it. " +
              "If the key is lost, delete all secrets and set them again, after muster backups off " +
              "and muster alerts remove",
        );
      }
      await sleep(this.#clock, KEY_LOOK_MS, this.#signal);
    }
  }

  #isReadable({ key, rows }: SecretsTable): boolean {
    return key === undefined || rows.size === 0 || this.#keys.has(key);
  }

  #currentKey({ key }: SecretsTable): SecretsKey | undefined {
    const isCurrent = key !== undefined && key.authority === this.#keys.authority?.pin;
    return isCurrent && this.#keys.has(key) ? key : undefined;
  }

  /** A key that is shared while a compromised CA is trusted could reach an impostor. */
  #isKeyDue(table: SecretsTable): boolean {
    return table.key !== undefined && table.key.authority !== this.#keys.authority?.pin &&
      !this.#keys.isCompromised && this.#isReadable(table);
  }

  async #newKey(): Promise<SecretsKey> {
    const authority = this.#keys.authority?.pin;
    if (authority === undefined) throw new ClusterError("NOT_READY", "The cluster has no CA yet");
    if (this.#offered?.authority !== authority) {
      this.#offered = { ...this.#keys.create("secrets"), authority };
    }
    await this.#keys.store(this.#offered);
    return this.#offered;
  }

  /** Proposes a change. If `key` is not the table's, the same command re-encrypts all rows. */
  async #write(
    table: SecretsTable,
    key: SecretsKey | undefined,
    change: Pick<SecretsWrite, "put" | "drop"> & { revision?: number },
  ): Promise<void> {
    const base = table.revision;
    const write = this.#fitted(table, {
      type: "secrets-write",
      base,
      revision: base + 1,
      ...change,
    });
    const rows = table.rowsAfter(write);
    if (rows instanceof CommandError) {
      if (rows.error.code !== "NO_SPACE" || !write.usesReserve) throw ClusterError.from(rows.error);
      const reason =
        "The secrets are nearly full, and values in use are kept until their rollout " +
        "has succeeded: change fewer at a time, or delete some";
      throw new ClusterError("NO_SPACE", reason);
    }
    if (latestOf([...rows.values()]).length > PREVIOUS_SECRETS) {
      await this.#version.require(9, `Storing over ${PREVIOUS_SECRETS} secrets`);
    }
    if (key === undefined || key === table.key) return void await this.#table.propose(write);
    const isExposed = this.#keys.authority?.isBreak === true;
    const put = [...rows.values()].map((row) => {
      const value = change.put.includes(row) ? undefined : this.#open(table, row);
      if (value === undefined) return row;
      const sealed = this.#keys.encrypt(key, value, bindingOf(row));
      return { ...row, sealed, ...isExposed && { isExposed } };
    });
    this.#offered = undefined;
    await this.#table.propose({ ...write, key, put, drop: [] });
  }

  /**
   * Makes room for a write that would not fit. Unused older versions go at once. Those in use may
   * take the reserve, unless the latest versions alone grow beyond the limit.
   */
  #fitted(table: SecretsTable, write: SecretsWrite): SecretsWrite {
    const put = write.put.map((row) => [idOf(row), row] as const);
    const all = [...new Map([...table.rows, ...put]).values()]
      .filter((row) => !write.drop.includes(idOf(row)));
    if (bytesOf(all) <= SECRETS_BYTES) return write;
    const latest = latestOf(all);
    const unused = all.filter((row) => !latest.includes(row) && !this.#isInUse(row));
    const smaller = { ...write, drop: [...write.drop, ...unused.map(idOf)] };
    if (bytesOf(all.filter((row) => !unused.includes(row))) <= SECRETS_BYTES) return smaller;
    // A longer version number is no growth.
    const sizeOf = (rows: SecretRow[]) => bytesOf(rows.map((row) => ({ ...row, version: 1 })));
    const mayUse = bytesOf(latest) <= SECRETS_BYTES || sizeOf(latest) <= sizeOf(table.latest());
    return mayUse ? { ...smaller, usesReserve: true } : smaller;
  }

  #open({ key }: SecretsTable, row: SecretRow): string | undefined {
    return key && this.#keys.decrypt(key, row.sealed, bindingOf(row));
  }

  #isInUse({ app, name, version }: SecretRow): boolean {
    const { live, rolling } = this.#inUse(app) ?? {};
    return versionIn(live, name) === version || versionIn(rolling, name) === version;
  }

  /** The ids of the unused older versions of those secrets whose latest version `isMeant`. */
  #replaced(table: SecretsTable, isMeant: (latest: SecretRow) => boolean): string[] {
    const latest = new Map(
      table.latest().filter(isMeant).map(({ app, name, version }) => [`${app}/${name}`, version]),
    );
    return [...table.rows.values()].filter((row) =>
      row.version < (latest.get(`${row.app}/${row.name}`) ?? 0) && !this.#isInUse(row) &&
      versionIn(this.#inUse(row.app)?.former, row.name) !== row.version
    ).map(idOf);
  }

  /** The ids of replaced versions, and of deletions of which no version is in use any more. */
  #expired(table: SecretsTable): string[] {
    const before = this.#clock.wallTime() - REPLACED_KEPT_MS;
    const deletions = table.latest().filter(({ app, name, setAt, isDeleted }) => {
      if (!isDeleted || setAt >= before) return false;
      const { live, rolling } = this.#inUse(app) ?? {};
      return (versionIn(live, name) ?? versionIn(rolling, name)) === undefined;
    });
    return [...this.#replaced(table, ({ setAt }) => setAt < before), ...deletions.map(idOf)];
  }
}
