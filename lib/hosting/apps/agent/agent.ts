import {
  ClusterError,
  isJsonObject,
  type Json,
  messageOf,
  type Metric,
  type NodeId,
  sleep,
} from "../../../base/core/mod.ts";
import { upgradedAgentFormat } from "../../../base/migrations/releases/mod.ts";
import { PREVIOUS_APPS } from "../../../base/previous_release/mod.ts";
import type { RouteRedirect } from "../../web/mod.ts";
import type { CronDependencies } from "../cron/mod.ts";
import type { KeptRelease } from "../disk_usage/mod.ts";
import { DEPLOY_RETRY_MS, DEPLOY_TICK_MS, PLACEMENT_POLL_MS, REPORT_WAIT_MS } from "../limits.ts";
import type { Arrival } from "../protocol/mod.ts";
import { appOfProgram } from "../redirects.ts";
import type { AppReport, Assignment } from "../rollout/mod.ts";
import { ISOLATES_TAG, type PeerDirectory, type SyncReply, type SyncRequest } from "../sync.ts";
import type { CommandWanted, LiveCommand } from "../live_command.ts";
import { named, type VolumePlace, type VolumeUse } from "../volumes/mod.ts";
import type { AppRelays } from "./app_relays.ts";
import type { AgentDependencies } from "./dependencies.ts";
import { LocalApp } from "./local_app.ts";
import type { LocalState } from "./local_state.ts";
import { withFittingOutputs } from "./program_reports.ts";
import { Reconciler } from "./reconciler.ts";

/** The version of the saved state. */
const FORMAT = 1;
/**
 * Its version once isolated processes can write the release directories. What they leave there must
 * never run outside a sandbox.
 */
const ISOLATED_FORMAT = 2;
/** Added to either while it has what 0.8.0 would misread: a `base`, or more applications. */
const AFTER_UPGRADE = 4;

/** Sends a report to the master. */
export type Sync = (request: SyncRequest, signal: AbortSignal) => Promise<SyncReply>;

/** The section `deploys` of a member's status, which `muster health --wait` reads. */
export type DeployReadiness = {
  /** The applications whose programs have not been started, or lack a volume. */
  readonly unstarted: string[];
  /** The applications that failed their first start here. They may be broken on every member. */
  readonly failed: string[];
  /** What else the member is waiting for. */
  readonly awaited: string[];
  /** The releases that it is receiving or unpacking; absent if there are none. */
  readonly arrivals?: Arrival[];
};

/** One application on this member. */
interface AppEntry {
  readonly reconciler: Reconciler;
  readonly over: AbortController;
  /** The last one that the reconciler got. */
  assignment?: Assignment;
  /** The releases that the last cleanup kept. */
  kept: ReadonlySet<string>;
  /** Its part of the member's report, with that as JSON. */
  reported?: { readonly report: AppReport; readonly text: string };
  /** Whether that can change only with an event of a program, or with a new assignment. */
  isSettled?: boolean;
}

/** Runs what is deployed on this member, and reports to the master. */
export class Agent {
  readonly #dependencies: AgentDependencies;
  readonly #sync: Sync;
  readonly #apps = new Map<string, AppEntry>();
  /** What the master has sent. It takes effect once it is complete. */
  readonly #assigned = new Map<string, Assignment>();
  readonly #over = new AbortController();
  readonly #running = new Set<Promise<void>>();
  #peers: PeerDirectory | undefined;
  #redirects: readonly RouteRedirect[] | undefined;
  #sources: readonly NodeId[] = [];
  /** Aborted when the report that the master holds is out of date. */
  #poll = new AbortController();
  /** Serializes the writes to the disk. */
  #written: Promise<unknown> = Promise.resolve();
  /** The write that waits for its turn, and so will include any change until then. */
  #nextWrite: Promise<void> | undefined;
  #mayHaveGarbage = false;
  #reportedAllAt = -Infinity;
  #hasHeard = false;
  /** Whether the last report failed because the master is not trusted: see `trustedCalls`. */
  #ignoresMaster = false;
  #wasDrained = false;

  /** Does nothing before `start`. */
  constructor(dependencies: Omit<AgentDependencies, "sources" | "save">, sync: Sync) {
    this.#dependencies = {
      ...dependencies,
      sources: () => this.#sources,
      save: () => this.#save(),
    };
    this.#sync = sync;
  }

  /**
   * Reads the saved state.
   *
   * @param isolatesUnasked if set, it refuses applications that have run without a sandbox.
   */
  async load(isolatesUnasked = false): Promise<Record<string, LocalState>> {
    const saved = await this.#dependencies.store.load() ?? { format: FORMAT, apps: {} };
    const { apps, peers, redirects, ...rest }: Record<string, unknown> = isJsonObject(saved)
      ? saved
      : {};
    const format = upgradedAgentFormat(rest["format"]);
    if ((format !== FORMAT && format !== ISOLATED_FORMAT) || !isJsonObject(apps)) {
      const reason = "The applications in the data directory are from a newer version of Muster";
      throw new ClusterError("STORE_FAILED", reason);
    }
    this.#peers = peers as PeerDirectory | undefined;
    this.#redirects = redirects as RouteRedirect[] | undefined;
    const states = apps as Record<string, LocalState>;
    if (format === this.#formatOf(states)) return states;
    if (isolatesUnasked && format === FORMAT) {
      throw new ClusterError(
        "NOT_PERMITTED",
        `This node has run ${
          Object.keys(states).join(", ")
        } without isolation. Start it once with ` +
          "--isolate to move them into sandboxes (see docs/isolation.md), or always with " +
          "--isolate=false, which lets them read the cluster's keys and each other's data",
      );
    }
    // Without its sandbox, a release is installed again from the verified files.
    if (format === ISOLATED_FORMAT && !this.#dependencies.isolates) {
      for (const state of Object.values(states)) state.installed = [];
    }
    await this.#write(states);
    return states;
  }

  #write(apps: Record<string, LocalState>): Promise<void> {
    const states = Object.values(apps);
    const isNewer = states.length > PREVIOUS_APPS ||
      states.some(({ running }) => running?.release.base !== undefined);
    const format = this.#formatOf(apps) + (isNewer ? AFTER_UPGRADE : 0);
    const state = { format, apps, peers: this.#peers, redirects: this.#redirects };
    return this.#dependencies.store.save(state as unknown as Json);
  }

  #formatOf(apps: Record<string, LocalState>): number {
    return this.#dependencies.isolates && Object.keys(apps).length > 0 ? ISOLATED_FORMAT : FORMAT;
  }

  /** Starts the saved applications, which needs no master, and then catches up. */
  start(saved: Record<string, LocalState>): void {
    if (this.#redirects) this.#track(this.#dependencies.nameRelays.redirect(this.#redirects));
    for (const [name, state] of Object.entries(saved)) this.#add(name, state);
    this.#dependencies.peers.follow(this.#peers);
    this.#tellDrained();
    this.#track(this.#report());
    this.#track(this.#watchPrograms());
  }

  /** Resolves once its hooks have ended. */
  async stop(): Promise<void> {
    this.#over.abort();
    this.#poll.abort();
    for (const { over } of this.#apps.values()) over.abort();
    await Promise.all(this.#running);
    await this.#written;
  }

  /** Prepares a one-off process in the release of `app` that runs here. */
  async command(app: string, wanted: CommandWanted, signal: AbortSignal): Promise<LiveCommand> {
    return await this.#local(app).command(wanted, signal, () => this.#changed(app));
  }

  /** The private ports of `app`. During a pause, only a move of its data may `hold` one. */
  relaysOf(app: string, isHold: boolean): AppRelays {
    const local = this.#local(app);
    if (!isHold) local.checkNotPaused("open a tunnel to");
    return local.relays;
  }

  #local(app: string): LocalApp {
    const local = this.#apps.get(app)?.reconciler.local;
    if (local !== undefined) return local;
    const reason = `${this.#dependencies.node.self.name} runs no release of ${app}`;
    throw new ClusterError("APP_NOT_FOUND", reason);
  }

  /** What may have a volume's files open. */
  useOf({ app, name }: VolumePlace): VolumeUse {
    return this.#apps.get(app)?.reconciler.local.useOf(name);
  }

  /** See `VolumeUsers.storeRecord`. An application that is not here cannot start. */
  async storeRecord({ app, name }: VolumePlace, epoch: number): Promise<boolean> {
    const record = named(this.#apps.get(app)?.reconciler.local.state.volumes, name);
    if (record !== undefined && record.epoch < epoch) return false;
    await this.#save();
    return true;
  }

  /** See `VolumeUsers.ownersOf`. */
  async ownersOf({ app, name }: VolumePlace, signal: AbortSignal): Promise<string[]> {
    return await this.#apps.get(app)?.reconciler.local.ownersOf(name, signal) ?? [];
  }

  /** See `LocalApp.isFenced`. */
  isFenced(app: string): boolean {
    return this.#apps.get(app)?.reconciler.local.isFenced === true;
  }

  /** The applications that run here. None counts as current until the master has answered. */
  applications(): ReturnType<CronDependencies["applications"]> {
    const isActive = this.#hasHeard && this.#dependencies.node.phase === "member";
    return [...this.#apps.values()].flatMap(({ reconciler, reconciler: { local } }) => {
      const application = local.state.running?.release.application;
      const mayRun = (program: string) =>
        isActive && reconciler.isCurrent && local.obstacle === undefined &&
        !local.state.isInMaintenance && !local.isStandby &&
        local.placed().some(({ plan }) => plan.name === program);
      return application === undefined ? [] : [{ application, mayRun }];
    });
  }

  /** The releases whose files this member keeps. One may be listed more than once. */
  releases(): KeptRelease[] {
    return [...this.#apps.values()].flatMap(({ reconciler }) => {
      const kept = reconciler.kept();
      // A member that runs none of them takes the newest for the live one.
      const current = reconciler.local.state.running?.release.number ?? kept[0]?.release;
      return kept.map((each) => ({ ...each, isOld: each.release !== current }));
    });
  }

  /** Whether this member is drained, as it last heard. */
  get isDrained(): boolean {
    return this.#apps.values().some(({ reconciler }) => reconciler.local.state.isDrained);
  }

  /** What this member does not serve yet. */
  readiness(): DeployReadiness {
    const appsWhere = (holds: (reconciler: Reconciler) => boolean) =>
      [...this.#apps].flatMap(([app, { reconciler }]) => holds(reconciler) ? app : []);
    const arrivals = [...this.#apps.values()]
      .flatMap(({ reconciler }) => reconciler.local.installer.arrival ?? []);
    return {
      ...arrivals.length > 0 && { arrivals },
      unstarted: appsWhere(({ local, firstStart }) =>
        !local.isStarted || local.isBlocked || firstStart === "pending"
      ),
      failed: appsWhere(({ firstStart }) => firstStart === "failed"),
      awaited: this.#hasHeard || this.#ignoresMaster ? [] : ["the master's list of applications"],
    };
  }

  /** Each application's release, and whether that is not what this member should run. */
  *metrics(): Iterable<Metric> {
    for (const [app, { reconciler }] of this.#apps) {
      const { release, isCurrent } = reconciler.report();
      yield ["muster_app_release", release ?? 0, { app }];
      yield ["muster_app_behind", Number(!isCurrent || reconciler.local.isBlocked), { app }];
    }
    for (const program of this.#dependencies.processes.leftInMemory?.() ?? []) {
      yield ["muster_program_layer_in_memory", 1, { program }];
    }
  }

  #tellDrained(): void {
    if (this.isDrained === this.#wasDrained) return;
    this.#wasDrained = this.isDrained;
    this.#track(this.#dependencies.workers.setDrained(this.isDrained));
  }

  #track(work: Promise<void>): void {
    const tracked = work.finally(() => this.#running.delete(tracked));
    this.#running.add(tracked);
  }

  #add(name: string, state: LocalState): AppEntry {
    const local = new LocalApp(name, state, this.#dependencies);
    const reconciler = new Reconciler(this.#dependencies.node, local, () => this.#changed(name));
    const entry = { reconciler, over: new AbortController(), kept: new Set<string>() };
    this.#apps.set(name, entry);
    this.#track(reconciler.run(entry.over.signal));
    return entry;
  }

  /** One application's news do not make the others work out their reports again. */
  #reports(): SyncRequest["reports"] {
    const now = this.#dependencies.node.ports.clock.now();
    const isDue = now >= this.#reportedAllAt + REPORT_WAIT_MS / 2;
    if (isDue) this.#reportedAllAt = now;
    return [...this.#apps.values()].map((entry) =>
      (!isDue && entry.isSettled && entry.reported?.report) || refreshed(entry)
    );
  }

  #changed(app: string): void {
    this.#cleanUp([app]);
    this.#reportIfChanged(this.#apps.get(app));
  }

  #reportIfChanged(entry: AppEntry | undefined): void {
    const before = entry?.reported?.text;
    if (entry !== undefined) refreshed(entry);
    if (entry === undefined || entry.reported?.text !== before) this.#poll.abort();
  }

  /** Tells the master when a placed program becomes ready, or fails. */
  async #watchPrograms(): Promise<void> {
    const { signal } = this.#over;
    const { events, ports: { clock } } = this.#dependencies.node;
    const unsubscribe = events.listen((event) => {
      const entry = event.event === "program" && this.#apps.get(appOfProgram(event.program));
      if (entry) entry.isSettled = false;
    });
    while (!signal.aborted) {
      await sleep(clock, PLACEMENT_POLL_MS, signal);
      for (const entry of this.#apps.values()) {
        if (entry.reconciler.isPlaced && !entry.isSettled) this.#reportIfChanged(entry);
      }
    }
    unsubscribe();
  }

  async #report(): Promise<void> {
    const { isolates, node: { ports: { clock, ids } } } = this.#dependencies;
    const tags = { ...this.#dependencies.tags, ...isolates && { [ISOLATES_TAG]: "true" } };
    const boot = ids.next();
    let stamp: string | null = null;
    for (let sequence = 0, failures = 0; !this.#over.signal.aborted; sequence++) {
      const { signal } = this.#poll = new AbortController();
      const reports = withFittingOutputs(this.#reports());
      try {
        const portProblems = this.#dependencies.peers.problems();
        const request = {
          boot,
          sequence,
          tags,
          stamp,
          waitMs: REPORT_WAIT_MS,
          reports,
          ...portProblems.length > 0 && { portProblems },
        };
        const reply = await this.#sync(request, signal);
        if (this.#over.signal.aborted) return;
        failures = 0;
        this.#sources = reply.sources;
        const { assignments: all } = reply;
        const changes = all ? { assignments: all, apps: all.map(({ app }) => app) } : reply.changes;
        for (const each of changes?.assignments ?? []) this.#assigned.set(each.app, each);
        if (changes?.apps !== undefined) {
          this.#setPeers(reply.peers);
          // Before the assignments, which may start the clients of a replaced database.
          this.#setRedirects(reply.redirects);
          this.#assign(new Set(changes.apps));
        }
        for (const { reconciler } of this.#apps.values()) {
          reconciler.local.state.isUntrusted = reply.isUntrusted;
        }
        this.#tellDrained();
        stamp = reply.stamp;
      } catch (error) {
        this.#ignoresMaster = error instanceof ClusterError && error.code === "NOT_PERMITTED";
        // Without a master, everything keeps running as it is.
        if (signal.aborted) continue;
        await sleep(clock, failures++ < 4 ? DEPLOY_RETRY_MS : DEPLOY_TICK_MS, signal);
      }
    }
  }

  #setPeers(directory: PeerDirectory | undefined): void {
    if (JSON.stringify(directory) === JSON.stringify(this.#peers)) return;
    this.#dependencies.peers.follow(this.#peers = directory);
    this.#save().catch((error) => {
      const message = `Cannot store which members may reach the proxy port: ${messageOf(error)}`;
      this.#dependencies.node.events.emit({ event: "warning", code: "STORE_FAILED", message });
    });
  }

  #setRedirects(redirects: readonly RouteRedirect[] | undefined): void {
    if (JSON.stringify(redirects) === JSON.stringify(this.#redirects)) return;
    this.#redirects = redirects;
    const applied = this.#dependencies.nameRelays.redirect(redirects ?? []);
    Promise.all([applied, this.#save()]).catch((error) => {
      const message = `Cannot record where host names lead: ${messageOf(error)}`;
      this.#dependencies.node.events.emit({ event: "warning", code: "STORE_FAILED", message });
    });
  }

  #assign(apps: ReadonlySet<string>): void {
    this.#hasHeard = true;
    for (const app of this.#assigned.keys()) if (!apps.has(app)) this.#assigned.delete(app);
    const assignments = [...this.#assigned.values()];
    this.#dependencies.standbys.assign(
      assignments,
      (app) => this.#apps.get(app)?.reconciler.local.active ?? [],
    );
    const removed = [...this.#apps.keys()].filter((app) => !apps.has(app))
      .map((app) => ({ app, run: null, keep: [] }));
    const changed: string[] = [];
    for (const assignment of [...removed, ...assignments]) {
      const { app } = assignment;
      const entry = this.#apps.get(app) ?? this.#add(app, { running: null, installed: [] });
      if (entry.assignment === assignment) continue;
      entry.assignment = assignment;
      entry.isSettled = false;
      entry.reconciler.assign(assignment);
      changed.push(app);
    }
    this.#cleanUp(changed);
  }

  /** Deletes the releases that these applications no longer keep, and forgets those without any. */
  #cleanUp(apps: readonly string[]): void {
    if (!this.#hasHeard || this.#over.signal.aborted) return;
    for (const app of apps) {
      const entry = this.#apps.get(app);
      if (entry === undefined) continue;
      const { reconciler, reconciler: { local: { state } }, over } = entry;
      const kept = new Set(reconciler.kept().map(({ release, files }) => release + files.id));
      state.installed = state.installed.filter(({ number, files }) => kept.has(number + files.id));
      this.#mayHaveGarbage ||= kept.symmetricDifference(entry.kept).size > 0;
      entry.kept = kept;
      if (!reconciler.isOver) continue;
      over.abort();
      this.#apps.delete(app);
    }
    if (!this.#mayHaveGarbage) return;
    this.#mayHaveGarbage = false;
    // The state goes first, so that it never lists a directory that is gone. A full disk may refuse
    // it, and then needs the space all the more.
    const deleted = this.#save().catch(() => {}).then(async () => {
      const current = [...this.#apps.values()].flatMap(({ reconciler }) => reconciler.kept());
      const { store, images } = this.#dependencies;
      await Promise.all([store.keepOnly(current), images.keepOnly(current)]);
    });
    this.#track(deleted.catch((error) => {
      const message = `Cannot delete old releases: ${messageOf(error)}`;
      this.#dependencies.node.events.emit({ event: "warning", code: "STORE_FAILED", message });
    }));
  }

  #save(): Promise<void> {
    const saved = this.#nextWrite ??= this.#written.then(() => {
      this.#nextWrite = undefined;
      const states = [...this.#apps].map(([app, { reconciler }]) => [app, reconciler.local.state]);
      return this.#write(Object.fromEntries(states));
    });
    this.#written = saved.catch(() => {});
    return saved;
  }
}

function refreshed(entry: AppEntry): AppReport {
  const report = entry.reconciler.report();
  entry.reported = { report, text: JSON.stringify(report) };
  entry.isSettled = isSettled(report);
  return report;
}

/** A copy's role, and a group's lock, change without an event. */
function isSettled({ isCurrent, problem, programs = [] }: AppReport): boolean {
  return isCurrent && problem === undefined &&
    programs.every(({ isReady, copy, isStandby, override }) =>
      isReady && !copy && !isStandby && !override
    );
}
