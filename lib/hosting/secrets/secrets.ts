import {
  ClusterError,
  type JsonObject,
  lacksAdmin,
  type NodeId,
  Signal,
  sleep,
} from "../../base/core/mod.ts";
import { ASK_AGAIN_IF_ISOLATED } from "../../base/previous_release/mod.ts";
import type { Leadership } from "../../cluster/consensus/mod.ts";
import type { NodeContext, Part, SystemServices } from "../../base/part/mod.ts";
import type { MemberCalls, ServedCall } from "../../base/rpc/mod.ts";
import type { SealedData, SealRecord, VoterKeys } from "../../cluster/security/mod.ts";
import type { AgreedTable, ClusterVersion, SharedState } from "../../cluster/state/mod.ts";
import type {
  AppSecrets,
  SecretOrigin,
  SecretUsers,
  SecretValues,
  SecretVersions,
} from "./app_secrets.ts";
import { HOLDER_TIMEOUT_MS, ROLL_POLL_MS, SECRET_REQUEST_MS, UPKEEP_MS } from "./limits.ts";
import { loginWarnings } from "./login_warnings.ts";
import {
  checkUnprivileged,
  SECRET_VALUES_SERVICE,
  SECRETS_MASTER_SERVICE,
  SECRETS_SERVICE,
  type SecretsReply,
  type SecretsRequest,
  type SecretsStaged,
  type SecretView,
} from "./requests.ts";
import {
  bindingOf,
  CLUSTER_OWNER,
  idOf,
  isApp,
  SECRETS_TABLE,
  SecretsTable,
  type SecretsWrite,
} from "./secrets_table.ts";
import { SecretsWriter, versionIn } from "./secrets_writer.ts";

/** The parts that secrets depend on. */
export interface SecretsParts {
  /** Leader election and replication. */
  readonly consensus: Leadership;
  /** The shared state. */
  readonly state: SharedState;
  /** The cluster version. */
  readonly version: ClusterVersion;
  /** Calls to specific members. */
  readonly rpc: { readonly client: MemberCalls };
}

/** The part of a secured member that stores secrets, and hands them to members that need them. */
export class Secrets implements Part, AppSecrets, SealedData {
  /** The part's name. */
  readonly name = "secrets";
  /** See {@linkcode AppSecrets.onChange}. */
  readonly onChange: Signal<[app: string]> = new Signal();
  /** Only the last returns values, and no client can call it. */
  readonly services: SystemServices = {
    ...SECRETS_SERVICE.offer((request, call: ServedCall) => this.#relay(request, call)),
    ...SECRETS_MASTER_SERVICE.offer(({ isRestricted, ...request }, { from, signal }: ServedCall) =>
      this.#serve(request, isRestricted === true, String(from), signal)
    ),
    ...SECRET_VALUES_SERVICE.offer(({ app, versions, isolates = false }, { from }: ServedCall) =>
      this.#decryptFor(from ?? this.#node.id, app, versions, isolates)
    ),
  };
  readonly #node: NodeContext;
  readonly #keys: VoterKeys;
  readonly #below: SecretsParts;
  readonly #users: SecretUsers;
  readonly #table: AgreedTable<SecretsTable, SecretsWrite>;
  readonly #writer: SecretsWriter;
  readonly #over = new AbortController();
  /** The copy that `onChange` last reported on. */
  #seen: SecretsTable = new SecretsTable();

  /** Does nothing before the node is a member. */
  constructor(node: NodeContext, keys: VoterKeys, below: SecretsParts, users: SecretUsers) {
    const table = below.state.table<SecretsTable, SecretsWrite>(SECRETS_TABLE);
    this.#node = node;
    this.#keys = keys;
    this.#below = below;
    this.#users = users;
    this.#table = table;
    const inUse = (app: string) => users.inUse(app);
    const parts = { clock: node.ports.clock, table, keys, inUse, version: below.version };
    this.#writer = new SecretsWriter(parts, this.#over.signal);
    below.consensus.onApplied.subscribe(() => this.#follow());
  }

  /** @internal On the master: direct access, which only backups, alerts and projects have. */
  get writer(): Pick<SecretsWriter, "set" | "stage" | "delete" | "export" | "import"> {
    return this.#writer;
  }

  /** The cluster's own credentials, from the local copy. */
  own(
    owner: string = CLUSTER_OWNER,
  ): readonly { readonly name: string; readonly isExposed?: boolean }[] {
    return this.#table.copy.latest(owner);
  }

  /** @internal Decrypts an owner's latest value, if this member has the key. Needs no quorum. */
  ownValue(owner: string, name: string): string | undefined {
    const { key } = this.#table.copy;
    const row = this.#table.copy.latest(owner).find((each) => each.name === name);
    if (row === undefined || key === undefined || !this.#keys.has(key)) return undefined;
    return this.#keys.decrypt(key, row.sealed, bindingOf(row));
  }

  /** See {@linkcode SealedData.keysInUse}. */
  keysInUse(): readonly SealRecord[] {
    const { key } = this.#table.copy;
    return key === undefined ? [] : [key];
  }

  /** See {@linkcode SealedData.exposed}. */
  exposed(): JsonObject {
    return this.#table.copy.names();
  }

  /** Starts the background task. */
  joined(): void {
    void this.#run(this.#over.signal);
  }

  /** Stops it. */
  stop(): void {
    this.#over.abort();
  }

  /** See {@linkcode AppSecrets.latest}. */
  latest(app: string): SecretVersions {
    const rows = this.#table.copy.latest(app);
    return Object.fromEntries(rows.map(({ name, version }) => [name, version]));
  }

  /** See {@linkcode AppSecrets.origins}. */
  origins(app?: string): readonly SecretOrigin[] {
    return this.#table.copy.latest(app).filter(({ isDeleted }) => !isDeleted);
  }

  /** See {@linkcode AppSecrets.isDeletion}. */
  isDeletion(app: string, name: string, version: number): boolean {
    return this.#table.copy.rows.get(idOf({ app, name, version }))?.isDeleted === true;
  }

  /** See {@linkcode AppSecrets.has}. */
  has(app: string, versions: SecretVersions): boolean {
    return this.#table.copy.has(app, versions);
  }

  /** See {@linkcode AppSecrets.staged}. */
  staged(app: string, versions: SecretVersions): string[] {
    const { rows } = this.#table.copy;
    return Object.entries(versions)
      .filter(([name, version]) => rows.get(idOf({ app, name, version }))?.stagedBy !== undefined)
      .map(([name]) => name);
  }

  /** See {@linkcode AppSecrets.needingIsolation}. */
  needingIsolation(app: string, versions: SecretVersions): string | undefined {
    const { rows } = this.#table.copy;
    return Object.entries(versions)
      .find(([name, version]) => rows.get(idOf({ app, name, version }))?.needsIsolation)?.[0];
  }

  /** See {@linkcode AppSecrets.loginWarnings}. */
  loginWarnings(app: string, names: readonly string[]): string[] {
    const { key } = this.#table.copy;
    if (key === undefined || !this.#keys.has(key)) return [];
    return this.#table.copy.latest(app)
      .filter(({ name, isDeleted }) => names.includes(name) && !isDeleted)
      .flatMap((row) =>
        loginWarnings(row.name, this.#keys.decrypt(key, row.sealed, bindingOf(row)) ?? "")
      );
  }

  /** See {@linkcode AppSecrets.matching}. */
  matching(pattern: RegExp): Promise<{ app: string; name: string }[]> {
    return this.#writer.matching(pattern);
  }

  /** See {@linkcode AppSecrets.purge}. */
  purge(app: string, secrets: readonly { name: string; version: number }[]): Promise<void> {
    return this.#writer.purge(app, secrets);
  }

  /** See {@linkcode AppSecrets.refresh}. */
  async refresh(): Promise<void> {
    await this.#table.read();
  }

  /** See {@linkcode AppSecrets.values}. */
  async values(
    app: string,
    versions: SecretVersions,
    signal?: AbortSignal,
    isolates = false,
  ): Promise<SecretValues> {
    if (Object.keys(versions).length === 0) return {};
    const { consensus: { leader, view }, rpc } = this.#below;
    const { id } = this.#node;
    const ask = (holder: NodeId) =>
      SECRET_VALUES_SERVICE.call(
        { app, versions, isolates },
        (service, body) =>
          rpc.client.call(holder, { service, body, timeoutMs: HOLDER_TIMEOUT_MS, signal }),
      );
    let refusal: ClusterError | undefined;
    for (const holder of new Set([id, leader ?? id, ...view.voters, ...this.#keys.others])) {
      try {
        return holder === id ? this.#decryptFor(id, app, versions, isolates) : await ask(holder);
      } catch (thrown) {
        const error = ClusterError.from(thrown);
        const isRefusal = error.code === "FORBIDDEN" || error.code === "BAD_REQUEST";
        // Only the master's copy is sure to be current.
        if (signal?.aborted === true || (isRefusal && holder === leader)) throw error;
        if (isRefusal) refusal = error;
      }
    }
    throw refusal ??
      new ClusterError("UNAVAILABLE", "No member that holds the secrets' key is reachable");
  }

  #decryptFor(
    node: NodeId,
    app: string,
    versions: SecretVersions,
    isolates: boolean,
  ): SecretValues {
    const { key, rows } = this.#table.copy;
    const isDoubtful = this.#keys.isCompromised && node !== this.#node.id;
    if (key === undefined || !this.#keys.has(key) || isDoubtful) {
      throw new ClusterError("UNAVAILABLE", "This member cannot hand out secrets now");
    }
    return Object.fromEntries(
      Object.entries(versions).flatMap(([name, version]) => {
        if (!this.#users.mayHave(node, app, name)) {
          const reason = `No program of ${app} that uses ${name} is placed on this member`;
          throw new ClusterError("FORBIDDEN", reason);
        }
        const row = rows.get(idOf({ app, name, version }));
        if (row?.needsIsolation && !isolates) {
          const reason =
            `The secret ${name}, until an admin sets it, needs a member with --isolate`;
          throw new ClusterError("FORBIDDEN", reason, { details: ASK_AGAIN_IF_ISOLATED });
        }
        if (row?.isDeleted) return [];
        const value = row && this.#keys.decrypt(key, row.sealed, bindingOf(row));
        if (value !== undefined) return [[name, value]];
        const fault = row === undefined ? "does not exist" : "is corrupt";
        throw new ClusterError("BAD_REQUEST", `Version ${version} of the secret ${name} ${fault}`);
      }),
    );
  }

  /** Reports new versions, and deletes replaced keys. */
  #follow(): void {
    const table = this.#table.copy;
    if (table.revision === this.#seen.revision) return;
    const [before, now] = [this.#seen.latest(), table.latest()];
    this.#seen = table.clone();
    this.#keys.forget(table.retired);
    const same = new Set(before.map(idOf)).intersection(new Set(now.map(idOf)));
    const changed = [...before, ...now].filter((row) => !same.has(idOf(row)));
    for (const app of new Set(changed.map(({ app }) => app))) this.onChange.emit(app);
  }

  async #run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      this.#follow();
      // A failure is retried in the next round, by whichever node leads then.
      if (this.#below.consensus.isLeading) await this.#writer.upkeep().catch(() => {});
      await sleep(this.#node.ports.clock, UPKEEP_MS, signal);
    }
  }

  /** Passes on a client's request. */
  #relay(request: SecretsRequest, { rights, signal }: ServedCall): Promise<SecretsReply> {
    const { op } = request;
    const isRead = op === "list" || op === "rolled";
    const isRepeatable = isRead || op === "stage" || op === "compare";
    const isRestricted = !isRead && lacksAdmin(rights);
    const { leaderCalls } = this.#below.state;
    return SECRETS_MASTER_SERVICE.call(
      { ...request, ...isRestricted && { isRestricted } },
      (service, body) => leaderCalls.call(service, body, SECRET_REQUEST_MS, signal, isRepeatable),
    );
  }

  async #serve(
    request: SecretsRequest,
    needsIsolation: boolean,
    from: NodeId,
    signal: AbortSignal,
  ): Promise<SecretsReply> {
    await this.#keys.refresh();
    if (!this.#keys.mayVote(from)) {
      throw new ClusterError("FORBIDDEN", "Ask a member that may vote");
    }
    if (needsIsolation) {
      checkUnprivileged(request);
      await this.#users.checkIsolated?.();
    }
    switch (request.op) {
      case "set": {
        const set = await this.#writer.set(
          request.app,
          request.values,
          needsIsolation,
          request.keep,
        );
        const logins = this.#users.inUse(request.app)?.logins ?? [];
        const warnings = Object.entries(request.values)
          .flatMap(([name, value]) => logins.includes(name) ? loginWarnings(name, value) : []);
        return {
          ...set,
          ...warnings.length > 0 && { warnings },
          ...set.rolling.length === 0 && await this.#behind(request.app, set.versions),
        };
      }
      case "stage":
      case "compare":
        return await this.#stage(request, needsIsolation);
      case "delete": {
        const wasLost = await this.#users.forget?.(request.app, request.name);
        const deletion = wasLost
          ? undefined
          : await this.#writer.delete(request.app, request.name, needsIsolation);
        return { app: request.app, deleted: request.name, ...deletion };
      }
      case "list": {
        const secrets = this.#list(await this.#table.read(), request.app);
        const lost = [...await this.#users.lost?.() ?? []]
          .filter(([app, names]) => names.length > 0 && app === (request.app ?? app));
        return { secrets, ...lost.length > 0 && { lost: Object.fromEntries(lost) } };
      }
      case "rolled":
        return await this.#rolled(request, signal);
    }
  }

  #stage(
    request: Extract<SecretsRequest, { op: "stage" | "compare" }>,
    isRestricted: boolean,
  ): Promise<SecretsStaged> {
    const staging = { ...request, isDryRun: request.op === "compare", isRestricted };
    if (this.#users.admit === undefined) {
      throw new ClusterError("NOT_SUPPORTED", "This node has no projects");
    }
    return this.#users.admit(staging, (isNeeded) => this.#writer.stage({ ...staging, isNeeded }));
  }

  #list(table: SecretsTable, only: string | undefined): SecretView[] {
    const key = table.key && this.#keys.has(table.key) ? table.key : undefined;
    return table.latest(only).flatMap((row): SecretView | [] => {
      const { app, name, version, setAt, isExposed = false, isDeleted } = row;
      const isEmpty = key !== undefined && !isDeleted &&
        this.#keys.decrypt(key, row.sealed, bindingOf(row)) === "";
      const inUse = this.#users.inUse(app);
      const { live, rolling } = inUse ?? {};
      const pinned = versionIn(live, name) ?? 0;
      const used = table.rows.get(idOf({ app, name, version: pinned }));
      const liveVersion = used === undefined || used.isDeleted ? null : pinned;
      if (!isApp(app) || (isDeleted && liveVersion === null)) return [];
      const isWanted = !isDeleted && liveVersion === null && inUse?.isOptional?.(name) === true;
      const isRolling = liveVersion !== version && versionIn(rolling, name) === version;
      const isStaged = row.stagedBy !== undefined && liveVersion !== null &&
        liveVersion !== version && !isRolling;
      return {
        app,
        name,
        version,
        setAt,
        liveVersion,
        isRolling,
        isExposed,
        ...isEmpty && { isEmpty },
        ...isDeleted && { isDeleted },
        ...row.needsIsolation && { needsIsolation: true },
        ...isStaged && { isStaged },
        ...isWanted && { isWanted },
      };
    }).sort((a, b) => `${a.app} ${a.name}` < `${b.app} ${b.name}` ? -1 : 1);
  }

  async #behind(app: string, versions: SecretVersions): Promise<{ behind?: string[] }> {
    const behind = this.#users.inUse(app) && await this.#users.behind(app, versions);
    return behind?.length ? { behind } : {};
  }

  /** A long poll. The reply is `{isLive: false}` if the rollout goes on. */
  async #rolled(
    { app, versions }: Extract<SecretsRequest, { op: "rolled" }>,
    signal: AbortSignal,
  ): Promise<SecretsReply<"rolled">> {
    const poll = new AbortController();
    const timer = this.#node.ports.clock.setTimer(ROLL_POLL_MS, () => poll.abort());
    try {
      await this.refresh();
      await this.#users.rolled(app, versions, AbortSignal.any([signal, poll.signal]));
      if (poll.signal.aborted) return { isLive: false };
      return { isLive: true, ...await this.#behind(app, versions) };
    } catch (error) {
      if (poll.signal.aborted) return { isLive: false };
      throw error;
    } finally {
      timer.cancel();
    }
  }
}
