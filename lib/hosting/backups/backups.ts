import {
  ClusterError,
  type FileSystem,
  messageOf,
  type Metric,
  type NodeId,
  retry,
  sleep,
} from "../../base/core/mod.ts";
import type { Send } from "../../base/core/shapes/mod.ts";
import {
  type ClusterIdentity,
  MasterRole,
  type NodeContext,
  type Part,
  type SystemServices,
} from "../../base/part/mod.ts";
import type { ServedCall } from "../../base/rpc/mod.ts";
import type { AgreedTable } from "../../cluster/state/mod.ts";
import { BACKUPS_TABLE, type BackupsTable, type BackupsWrite } from "./backups_table.ts";
import type { BackupsParts } from "./dependencies.ts";
import { BACKUP_JOBS_SERVICE } from "./jobs.ts";
import { BACKUPS_TICK_MS } from "./limits.ts";
import type { BackupCaller, BackupMaster } from "./master/mod.ts";
import type { MemberJobs } from "./member/mod.ts";
import {
  BACKUP_OPERATIONS,
  type BackupRequest,
  BACKUPS_REQUEST_MS,
  BACKUPS_SERVICE,
  type BackupStatus,
  type PendingPart,
  type TaskResults,
} from "./protocol/mod.ts";
import type { ResticHost } from "./repository/mod.ts";
import { type BackupReply, BACKUPS_MASTER_SERVICE, RECOVERY_SERVICE } from "./services.ts";
import { archiveMetricsOf, EXPOSED, metricsOf, statusOf } from "./status.ts";

/** Backups on a secured member. The code that runs restic loads when it is needed. */
export class Backups implements Part {
  /** The part's name. */
  readonly name = "backups";
  /** No reply has a credential. Only the master sends them, and only to members that may vote. */
  readonly services: SystemServices = {
    ...BACKUPS_SERVICE.offer((request, call: ServedCall) => this.#relay(request, call)),
    ...BACKUPS_MASTER_SERVICE.offer(({ request, seesDetails = false }, { from }: ServedCall) =>
      this.#serve(request, seesDetails, from)
    ),
    ...RECOVERY_SERVICE.offer(async (order, { from }: ServedCall) => {
      await this.#checkMayVote(from);
      return (await this.#master.begin()).recover(order);
    }),
    ...BACKUP_JOBS_SERVICE.offer(async (job, call: ServedCall) => {
      const signal = AbortSignal.any([call.signal, this.#over.signal]);
      return await this.#track((await this.#open()).jobs.serve(job, call, signal));
    }),
  };
  readonly #node: NodeContext;
  readonly #below: BackupsParts;
  readonly #table: AgreedTable<BackupsTable, BackupsWrite>;
  readonly #over = new AbortController();
  /** What may have processes, for which `stop` waits. */
  readonly #running = new Set<Promise<unknown>>();
  #cluster = "";
  #opened: Promise<{ host: ResticHost; jobs: MemberJobs }> | undefined;
  readonly #master: MasterRole<BackupMaster>;

  /** Stores and starts nothing until backups are set up. */
  constructor(node: NodeContext, below: BackupsParts) {
    this.#node = node;
    this.#below = below;
    this.#table = below.state.table(BACKUPS_TABLE);
    const reason = () => new ClusterError("FAILED", "the master changed");
    this.#master = new MasterRole(below.consensus, (over) => this.#lead(over), reason);
  }

  /** Starts to follow the schedule. */
  joined({ cluster }: ClusterIdentity): void {
    this.#cluster = cluster;
    void this.#run(this.#over.signal);
  }

  /** The code is preloaded only if backups are set up. */
  preload(): Promise<unknown> | undefined {
    if (this.#table.copy.record.settings === null) return undefined;
    return Promise.all([import("./master/mod.ts"), import("./member/mod.ts")]);
  }

  /** Stops restic. */
  async stop(): Promise<void> {
    this.#over.abort(new ClusterError("SHUTTING_DOWN", "it is stopping"));
    this.#master.stop();
    await Promise.allSettled(this.#running);
  }

  /** Only the master reports backups, which belong to no one member. */
  *metrics(): Iterable<Metric> {
    const { consensus, apps } = this.#below;
    if (!consensus.isLeading) return;
    yield* metricsOf(this.#table.copy.record, [...apps.records.values()]);
    yield* archiveMetricsOf(this.#master.current?.archives ?? []);
  }

  /** What the reply to `ca --rotate --stolen` says about backups. */
  exposed(): { backups?: string } {
    return this.#table.copy.record.settings === null ? {} : { backups: EXPOSED };
  }

  /** On the master: what a restored cluster has yet to fetch, for one application or for all. */
  async unrecovered(wanted?: string): Promise<string[]> {
    return (await this.#status(true)).pending
      .filter(({ app }) => app === undefined || app === (wanted ?? app))
      .map(({ part, problem }) => problem ? `${part}: ${problem}` : part);
  }

  /** On the master: runs a task for a project's restore. */
  async perform<Op extends "restore-volume" | "replay">(
    op: Op,
    fields: Omit<BackupRequest<Op>, "op" | "task">,
    caller: BackupCaller,
  ): Promise<TaskResults[Op]> {
    const request = { ...fields, op, task: this.#node.ports.ids.next() } as BackupRequest<Op>;
    return await (await this.#master.begin()).perform(request, caller) as TaskResults[Op];
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { hold } = this.#below;
    let handover: Promise<void> | undefined;
    while (!signal.aborted) {
      if (hold.isHeld) handover ??= this.#handOverOrder(signal).catch((error) => this.#warn(error));
      if (this.#master.isDue && this.#table.copy.record.settings !== null) {
        await this.#master.begin().catch(() => {});
      }
      await sleep(this.#node.ports.clock, BACKUPS_TICK_MS, signal);
    }
  }

  /** Gives the master what `muster restore --from` has left here, and then deletes that. */
  async #handOverOrder(signal: AbortSignal): Promise<void> {
    const { store: { directory }, ports: { clock } } = this.#node;
    if (directory === undefined) return;
    const { readSmallFile, RECOVERY_FILE } = await import("./repository/mod.ts");
    const files = await this.#files();
    const path = `${directory}/${RECOVERY_FILE}`;
    const text = await readSmallFile(files, path);
    if (text === "") return;
    await retry(clock, async () => {
      // `resume --force` has given it up.
      if (!this.#below.hold.isHeld) return;
      if (await RECOVERY_SERVICE.call(JSON.parse(text), this.#toMaster(signal))) return;
      throw new Error("the master has not stored it yet");
    }, { pauseMs: BACKUPS_TICK_MS, signals: [signal], shouldRetry: () => true });
    await files.remove(path);
  }

  #warn(error: unknown): void {
    if (this.#over.signal.aborted) return;
    const message = `Cannot recover from the backup: ${messageOf(error)}`;
    this.#node.events.emit({ event: "warning", code: "STORE_FAILED", message });
  }

  #toMaster(signal: AbortSignal): Send {
    const { leaderCalls } = this.#below.state;
    return (service, body) => leaderCalls.call(service, body, BACKUPS_REQUEST_MS, signal, true);
  }

  #relay(request: BackupRequest, { rights, principal, signal }: ServedCall): Promise<BackupReply> {
    const { op } = request;
    if (BACKUP_OPERATIONS[op].audited) {
      const action = { principal: principal ?? null, request: `backups ${op}`, status: 202 };
      this.#node.events.emit({ event: "action", ...action });
    }
    const seesDetails = rights?.allows({ action: "operate" }) === true;
    return BACKUPS_MASTER_SERVICE.call({ request, seesDetails }, this.#toMaster(signal));
  }

  /** A member that may not vote is not believed about its client's rights. */
  async #serve(
    request: BackupRequest,
    seesDetails: boolean,
    from: NodeId | undefined,
  ): Promise<BackupReply> {
    if (request.op === "status") {
      return await this.#status(seesDetails && this.#below.keys.mayVote(String(from)));
    }
    await this.#checkMayVote(from);
    return await (await this.#master.begin()).serve(request);
  }

  async #checkMayVote(member: NodeId | undefined): Promise<void> {
    await this.#below.keys.refresh();
    if (this.#below.keys.mayVote(String(member))) return;
    throw new ClusterError("FORBIDDEN", "Ask a member that may vote");
  }

  async #status(seesDetails: boolean): Promise<BackupStatus> {
    const { record } = await this.#table.read();
    const { apps, secrets, hold: { isHeld } } = this.#below;
    const master = record.settings !== null || isHeld ? await this.#master.begin() : undefined;
    const shown = (part: PendingPart) =>
      part.problem && !seesDetails ? { ...part, problem: "an attempt has failed" } : part;
    const pending = master?.pending.map(shown) ?? [];
    const status = statusOf({
      record,
      isHeld,
      seesDetails,
      apps: [...apps.records.values()],
      now: Math.floor(this.#node.ports.clock.wallTime()),
      saving: master?.saving,
      archives: master?.archives,
      pending,
      isExposed: secrets.own().some((each) =>
        each.name === record.settings?.secret && each.isExposed
      ),
    });
    return { ...status, pending, progress: master?.progress ?? null };
  }

  #lead(over: AbortSignal): Promise<BackupMaster> {
    const dependencies = {
      ...this.#below,
      node: this.#node,
      table: this.#table,
      cluster: this.#cluster,
      host: async () => (await this.#open()).host,
    };
    const master = import("./master/mod.ts")
      .then(({ BackupMaster }) => new BackupMaster(dependencies, over));
    this.#track(master.then((loaded) => loaded.run())).catch(() => {});
    return master;
  }

  #open(): Promise<{ host: ResticHost; jobs: MemberJobs }> {
    const { store: { directory: data }, ports: { clock }, self } = this.#node;
    const open = async () => {
      if (data === undefined) {
        throw new ClusterError("NOT_SUPPORTED", `${self.name} needs --data for backups`);
      }
      const { openResticHost } = await import("./repository/mod.ts");
      const { MemberJobs } = await import("./member/mod.ts");
      const files = await this.#files();
      const processes = await this.#below.workers.processes();
      processes.check("sh");
      const directory = `${files.resolve(data, "write")}/muster.backups`;
      const host = await openResticHost({ clock, processes, files, directory });
      return { host, jobs: new MemberJobs(host, this.#below.apps.accepting) };
    };
    return this.#opened ??= open().catch((error) => {
      this.#opened = undefined;
      throw error;
    });
  }

  #files(): Promise<FileSystem> {
    const { loadFileSystem } = this.#node.ports;
    if (loadFileSystem !== undefined) return new Promise((loaded) => loadFileSystem(loaded));
    throw new ClusterError("NOT_SUPPORTED", "This node has no access to files");
  }

  #track<Result>(work: Promise<Result>): Promise<Result> {
    this.#running.add(work);
    return work.finally(() => this.#running.delete(work));
  }
}
