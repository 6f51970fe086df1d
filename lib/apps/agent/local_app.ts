import { ClusterError, diskMessageOf, type NodeId, retry } from "../../core/mod.ts";
import type { HttpOptions } from "../../workers/mod.ts";
import {
  type AppProgram,
  assetDirectories,
  hookOf,
  isSupervised,
  needsIsolation,
  outputsOf,
  type PrivatePort,
  programsOf,
} from "../config/mod.ts";
import {
  maintenancePages,
  type ReleaseFiles,
  staticDirectories,
  type StoredRelease,
} from "../files/mod.ts";
import {
  DEPLOY_RETRY_MS,
  HOOK_MS,
  KEPT_INSTALLS,
  OUTPUT_LINE_CHARACTERS,
  TRANSIENT_MS,
} from "../limits.ts";
import { entryOf, type ProgramReport } from "../placement/mod.ts";
import { notIsolated } from "../protocol/mod.ts";
import { holdersOf, type ReleaseContents, type VolumeRecords } from "../records.ts";
import type { Built, Deployment } from "../rollout/mod.ts";
import { hookSecrets } from "../secret_scope.ts";
import { isHeldElsewhere, named, UnusableVolume, type VolumeUse } from "../volumes/mod.ts";
import { durably, runHook } from "./hook.ts";
import type { CommandWanted, LiveCommand } from "../live_command.ts";
import { AppMaintenance } from "./app_maintenance.ts";
import { AppPlans, isRetryable } from "./app_plans.ts";
import { AppRelays } from "./app_relays.ts";
import { AppSites } from "./app_sites.ts";
import type { AgentGround } from "./ground.ts";
import { programReport } from "./program_reports.ts";

/** What a member keeps on disk about an application. */
export interface LocalState {
  /** What it starts at boot. */
  running: Deployment | null;
  /** The releases whose `install` has succeeded here, oldest first. */
  installed: { readonly number: number; readonly files: ReleaseFiles }[];
  /** Its volumes, as last heard from the master. */
  volumes?: VolumeRecords;
  /** The ports of the programs in its `uses`, as last heard. */
  usedPorts?: readonly PrivatePort[];
  /** The sites of its live release, as last heard while nothing of it ran here. */
  liveSites?: readonly HttpOptions[] | undefined;
  /** Set while this member is drained, as last heard. */
  isDrained?: true;
  /** Set while it is in maintenance, as last heard. */
  isInMaintenance?: true;
  /** Set if this member may not vote, and so forwards no requests. */
  isUntrusted?: boolean | undefined;
}

/** How a release is installed. */
export interface InstallOptions {
  /** The member to fetch the files from first. */
  readonly source?: NodeId | undefined;
  /** Receives the last lines of each hook that succeeds, each after the hook's name. */
  readonly output?: string[];
}

/**
 * One application on this member: its files, hooks and programs. One operation runs at a time,
 * except for `command` and `place`.
 */
export class LocalApp {
  readonly name: string;
  readonly state: LocalState;
  readonly relays: AppRelays;
  readonly maintenance: AppMaintenance;
  readonly sites: AppSites;
  /** Whether the programs of `state.running` have been started since the node has. */
  isStarted: boolean;
  /** Why those programs are stopped instead: a volume cannot be used here. */
  obstacle: string | undefined;
  readonly #ground: AgentGround;
  readonly #plans: AppPlans;
  /** The release of each command that is running. */
  readonly #held = new Set<
    { readonly release: ReleaseContents; readonly name: string | undefined }
  >();
  /** The releases whose programs may have processes: two during a switch. */
  #active: readonly ReleaseContents[] = [];
  /** The programs that a switch in progress is to run. */
  #coming: readonly AppProgram[] = [];
  /** The directory of `state.running`, once it has been started. */
  #directory = "";
  /** What the index of assets was last written for. */
  #indexed = "";
  /** Serializes the changes of its programs. */
  #turn: Promise<unknown> = Promise.resolve();
  /** The id of the last release that could not be installed here, and did not have to be. */
  #skipped: string | undefined;

  constructor(name: string, state: LocalState, ground: AgentGround) {
    this.name = name;
    this.state = state;
    this.isStarted = state.running === null;
    this.#ground = ground;
    this.relays = new AppRelays(state, ground);
    this.maintenance = new AppMaintenance(name, state, ground);
    this.sites = new AppSites(this, ground);
    this.sites.follow();
    this.#plans = new AppPlans(name, ground, this.#checkVolumes.bind(this), this.relays, state);
  }

  /** Fetches the files that are missing, first from `source`. */
  async copy({ files }: ReleaseContents, signal: AbortSignal, source?: NodeId): Promise<void> {
    const { store, node } = this.#ground;
    if (await store.holds(this.name, files)) return;
    await this.#retry(signal, () => {
      const all = this.#ground.sources();
      // It stays a source even if it is down, so that the error names it.
      const first = source === undefined || source === node.id ? [] : [source];
      const sources = all.includes(source as NodeId) ? [...first, ...all] : [...all, ...first];
      return store.fetch(this.name, files, { sources: [...new Set(sources)], signal });
    });
  }

  /** Installs a release unless that has been done, and returns its directory. */
  async install(
    deployment: Deployment,
    signal: AbortSignal,
    options: InstallOptions = {},
  ): Promise<string> {
    const { release, release: { number, files } } = deployment;
    const { state } = this;
    this.#checkIsolation(release);
    const isInstalled = this.#isInstalled(release);
    const platform = release.built?.platform ?? Deno.build.target;
    if (platform !== Deno.build.target) {
      const reason = `it was built for ${platform}, and this member is ${Deno.build.target}`;
      throw new ClusterError("NOT_SUPPORTED", `${reason}: use a "build" without "outputs"`);
    }
    if (!isInstalled) {
      const runsHere = this.#plans.placed(deployment).length > 0 && !this.#isSpare(deployment);
      if (runsHere) await this.relays.check(release);
      // Others do not wait for the hooks of a non-voter, or of a member that is catching up.
      await this.copy(release, signal, options.source);
      await this.#indexAssets(release).catch(() => {});
    }
    // Not by `release.built`, which a master of 0.3.0 leaves out.
    const builds = outputsOf(release.application).length === 0;
    const directory = isInstalled
      ? await this.#ground.store.materialize(this.#stored(release), { isFresh: false })
      : await this.#prepare(deployment, this.#plans.eligible(release), signal, {
        ...options,
        builds,
      });
    if (!isInstalled) {
      await this.#indexSites(release);
      await this.#ground.volumes.link(release.application, directory, true);
      state.installed = [...state.installed, { number, files }].slice(-KEPT_INSTALLS);
      await this.#ground.save();
    }
    // Numbers repeat after a restore, and the same files may then have other sites.
    if (isInstalled) await this.#indexSites(release).catch(() => {});
    // A full disk must not keep what is installed from starting.
    await this.#indexAssets(release).catch((error) => {
      if (!isInstalled) throw error;
    });
    return directory;
  }

  /**
   * Like `install`, but a member that can run none of the programs may well lack the tools of the
   * hooks. It then goes without, and runs no commands in that release.
   */
  async installIfAble(
    deployment: Deployment,
    signal: AbortSignal,
    options: InstallOptions = {},
  ): Promise<string> {
    const { release } = deployment;
    if (this.#plans.eligible(release).length > 0 || this.#isInstalled(release)) {
      return await this.install(deployment, signal, options);
    }
    this.#checkIsolation(release);
    await this.copy(release, signal, options.source);
    try {
      if (this.#skipped !== release.id) return await this.install(deployment, signal, options);
    } catch (error) {
      if (signal.aborted) throw error;
      this.#skipped = release.id;
      const text = `Not installed here, where none of its programs runs: ${diskMessageOf(error)}`;
      const line = { app: this.name, release: release.number, source: "install", text };
      this.#ground.log({ ...line, level: "warning" });
    }
    return await this.#ground.store.materialize(this.#stored(release), { isFresh: true });
  }

  /**
   * Runs a `build` with outputs, with the secrets of all programs. Its directory is then discarded,
   * so that this member runs exactly what the others get.
   */
  async build(
    deployment: Deployment,
    signal: AbortSignal,
    options: InstallOptions,
  ): Promise<Built> {
    const { release, release: { application } } = deployment;
    this.#checkIsolation(release);
    await this.#prepare(deployment, programsOf(application), signal, { ...options, builds: true });
    const files = await this.#ground.store.addOutputs(
      this.#stored(release),
      outputsOf(application),
    );
    return { files, platform: Deno.build.target };
  }

  /** Runs the hooks in a fresh directory, without what an interrupted attempt has left. */
  async #prepare(
    deployment: Deployment,
    programs: readonly AppProgram[],
    signal: AbortSignal,
    { source, output = [], builds }: InstallOptions & { readonly builds: boolean },
  ): Promise<string> {
    const { release } = deployment;
    const materialize = () =>
      this.#ground.store.materialize(this.#stored(release), { isFresh: true });
    await this.copy(release, signal, source);
    const directory = await materialize().catch(async (error) => {
      // A stored file was corrupt, and has been deleted.
      if (!isRetryable(error)) throw error;
      await this.copy(release, signal, source);
      return await materialize();
    });
    for (const hook of builds ? ["install", "build"] as const : ["install"] as const) {
      output.push(...await this.#hook(hook, deployment, programs, directory, signal));
    }
    return directory;
  }

  /** Lets the proxy serve the files that pages from members on `next` will ask for. */
  async #indexAssets(next: ReleaseContents): Promise<void> {
    const { running, installed } = this.state;
    const directories = [running?.release ?? next, next]
      .flatMap(({ application }) => assetDirectories(application));
    const others = installed.filter(({ files, number }) =>
      number !== next.number || files.id !== next.files.id
    );
    const releases = [...others, next].map((each) => this.#stored(each));
    const key = JSON.stringify([directories, releases]);
    if (directories.length === 0 || key === this.#indexed) return;
    await this.#ground.store.indexAssets(this.name, releases, directories);
    this.#indexed = key;
  }

  async #indexSites(release: ReleaseContents): Promise<void> {
    const { application } = release;
    if (staticDirectories(application).length + maintenancePages(application).length === 0) return;
    await this.#ground.store.indexSites(this.#stored(release), application);
  }

  /** Numbers repeat after a restore. */
  #isInstalled({ number, files }: ReleaseContents): boolean {
    return this.state.installed.some((each) =>
      each.number === number && each.files.id === files.id
    );
  }

  #checkIsolation({ number, application }: ReleaseContents): void {
    const { isolates, node } = this.#ground;
    if (isolates || !needsIsolation(application)) return;
    throw notIsolated(`Release ${number}, which no admin deployed,`, [node.self.name]);
  }

  #stored({ number, files }: Pick<ReleaseContents, "number" | "files">): StoredRelease {
    return { app: this.name, release: number, files };
  }

  /** Runs `migrate` with the secrets of all programs, and returns its last lines. */
  async migrate(deployment: Deployment, signal: AbortSignal): Promise<string[]> {
    const { application } = deployment.release;
    const directory = await this.install(deployment, signal);
    await this.#checkVolumes(deployment.release, directory);
    return await this.#hook("migrate", deployment, programsOf(application), directory, signal);
  }

  /**
   * Switches the programs, or with `null` stops them.
   *
   * @param trial whether the previous programs return unless the new ones stay healthy.
   */
  async switchTo(
    deployment: Deployment | null,
    trial: boolean,
    signal: AbortSignal,
    source?: NodeId,
  ): Promise<void> {
    const directory = deployment === null
      ? ""
      : await this.installIfAble(deployment, signal, { source });
    await this.#inTurn(() => this.#become(deployment, directory, trial, signal));
  }

  /**
   * Starts and stops programs of the running release. It waits for no hook, which may take minutes.
   *
   * @param placed returns the running deployment with the placement that it should have.
   */
  place(placed: (running: Deployment) => Deployment, signal: AbortSignal): Promise<void> {
    return this.#inTurn(async () => {
      const { running } = this.state;
      if (running === null || !this.isStarted) return;
      const next = placed(running);
      if (next === running) return;
      const names = (each: Deployment) => this.#plans.placed(each).map(({ plan }) => plan.name);
      if (names(next).join() !== names(running).join()) {
        const stopping = this.#plans.placed(running)
          .filter(({ plan }) => !names(next).includes(plan.name));
        if (stopping.some((program) => this.#mustStay(program, next))) return;
        return await this.#become(next, this.#directory, false, signal);
      }
      this.state.running = next;
      await this.#ground.save();
    });
  }

  /** Whether it is too early to stop a program that `next` omits. A later `place` asks again. */
  #mustStay(program: AppProgram, next: Deployment): boolean {
    const { state: { isDrained, isUntrusted } } = this;
    const { node, workers } = this.#ground;
    // The end of a drain arrives before the placement that follows from it.
    if (!isDrained) return entryOf(next.placement, program).drained?.includes(node.id) === true;
    const { http } = program.plan;
    const closesSite = http !== undefined && (!http.forward || isUntrusted === true);
    return closesSite && !workers.isDrainNoticed();
  }

  #inTurn(change: () => Promise<void>): Promise<void> {
    const done = this.#turn.then(change);
    this.#turn = done.catch(() => {});
    return done;
  }

  async #become(
    deployment: Deployment | null,
    directory: string,
    trial: boolean,
    signal: AbortSignal,
  ): Promise<void> {
    const obstacle = await this.#obstacleTo(deployment, directory)
      .catch((error) => `a volume cannot be checked: ${diskMessageOf(error)}`);
    const declared = deployment?.release.application.volumes;
    // A member that merely has the holder's tags must not fail a rollout.
    if (trial && obstacle && !isHeldElsewhere(declared, this.state.volumes, this.#ground.node.id)) {
      throw new ClusterError("UNAVAILABLE", obstacle);
    }
    const plans = deployment === null || obstacle
      ? []
      : this.#plans.supervised(deployment, directory);
    if (trial && deployment && plans[0]) await this.relays.check(deployment.release);
    const releasesOf = (...all: (Deployment | null)[]) =>
      all.flatMap((each) => each?.release ?? []);
    await this.maintenance.follow(releasesOf(deployment, this.state.running));
    signal.throwIfAborted();
    const sites = deployment ? this.#plans.sites(deployment, plans, !this.state.isUntrusted) : [];
    const [before, after] = [this.#active, deployment && plans[0] ? [deployment.release] : []];
    this.#active = [...before, ...after];
    const become = () => this.#ground.workers.become(this.name, plans, { trial, signal, sites });
    this.#coming = deployment && plans[0] ? this.#plans.placed(deployment) : [];
    await this.relays.during(deployment?.release, become).finally(() => {
      this.#active = before;
      this.#coming = [];
    });
    this.#active = after;
    this.#directory = directory;
    this.#setObstacle(obstacle, deployment);
    this.state.running = deployment;
    delete this.state.liveSites;
    this.isStarted = true;
    this.sites.follow();
    await Promise.all([this.#ground.save(), this.maintenance.follow(releasesOf(deployment))]);
  }

  /** Takes the master's word on its volumes, and keeps it for a boot without a master. */
  recordVolumes(volumes: VolumeRecords): void {
    if (JSON.stringify(volumes) === JSON.stringify(this.state.volumes)) return;
    this.state.volumes = volumes;
    // An older record is safe: the markers on disk keep it from starting anything wrongly.
    this.#ground.save().catch(() => {});
  }

  /** Likewise for whether this member is drained. */
  recordDrain(isDrained: true | undefined): void {
    if (isDrained === this.state.isDrained) return;
    if (isDrained) this.state.isDrained = true;
    else delete this.state.isDrained;
    this.#ground.save().catch(() => {});
  }

  /** The programs of the running release that are placed on this member. */
  placed(): readonly AppProgram[] {
    const { running } = this.state;
    return running === null || this.#isSpare(running) ? [] : this.#plans.placed(running);
  }

  /** Whether it has a copy of a volume here that is not the primary. */
  get isStandby(): boolean {
    return this.placed().some(({ plan }) =>
      plan.tcp?.primary &&
      !this.#ground.workers.viewOf(`${this.name}/${plan.name}`)?.copy?.isPrimary
    );
  }

  /** Whether an `obstacle` stops programs that should run here. */
  get isBlocked(): boolean {
    return this.obstacle !== undefined && !this.#isSpare(this.state.running);
  }

  /** Whether only other members hold its default volumes. Then its `obstacle` is no problem. */
  #isSpare(deployment: Deployment | null): boolean {
    const holders = holdersOf(this.state, deployment?.release.application);
    return holders.length > 0 && holders.every(({ id }) => id !== this.#ground.node.id);
  }

  /** The supervised programs that it has, and those with `cron` that are running. */
  programReports(): ProgramReport[] {
    const supervised = this.isStarted && !this.obstacle ? this.placed().filter(isSupervised) : [];
    const viewOf = ({ plan }: AppProgram) =>
      this.#ground.workers.viewOf(`${this.name}/${plan.name}`);
    // A start can take minutes, in which a drain must not end.
    const starting = this.#coming.filter((each) =>
      viewOf(each) && !supervised.some(({ plan }) => plan.name === each.plan.name)
    );
    const runs = [...this.#held].flatMap(({ release: { application }, name }) =>
      name !== undefined && application.programs[name]?.["cron"] ? name : []
    );
    return [...supervised, ...starting].map((program) => programReport(program, viewOf(program)))
      .concat([...new Set(runs)].map((name) => ({ name, isReady: false })));
  }

  /** Whether its volumes now call for a `restart`. A check that fails stops no program. */
  async haveVolumesChanged(): Promise<boolean> {
    return this.isStarted && await this.#obstacleTo(this.state.running, this.#directory)
      .then((obstacle) => obstacle !== this.obstacle, () => false);
  }

  /**
   * Stops or starts the programs, as its volumes allow. A failure is retried as at boot.
   *
   * @param unblocked called before they start, which can take long.
   */
  async restart(signal: AbortSignal, unblocked: () => void): Promise<void> {
    const obstacle = await this.#obstacleTo(this.state.running, this.#directory).catch(
      diskMessageOf,
    );
    if (this.obstacle !== undefined && obstacle === undefined) {
      this.obstacle = "its programs are starting";
      unblocked();
    }
    await this.switchTo(this.state.running, false, signal).catch((error) => {
      this.isStarted = false;
      throw error;
    });
  }

  /** What may have a volume's files open. */
  useOf(volume: string): VolumeUse {
    const uses = ({ application }: ReleaseContents) => named(application.volumes, volume);
    return this.held().some(uses) ? "commands" : this.#active.some(uses) ? "programs" : undefined;
  }

  /** The releases that commands are running in. */
  held(): ReleaseContents[] {
    return [...this.#held].map(({ release }) => release);
  }

  /**
   * Prepares a command in the release that runs here. It may overlap other operations.
   *
   * @param released called when the release is no longer held.
   */
  async command(
    { program: name }: CommandWanted,
    signal: AbortSignal,
    released: () => void,
  ): Promise<LiveCommand> {
    const { running: deployment } = this.state;
    const here = this.#ground.node.self.name;
    if (deployment === null) {
      throw new ClusterError("APP_NOT_FOUND", `${here} runs no release of ${this.name}`);
    }
    const { release, release: { number, files } } = deployment;
    this.#checkIsolation(release);
    if (this.#skipped === release.id && !this.#isInstalled(release)) {
      const reason = `${here} could not install ${this.name}, and runs none of its programs`;
      throw new ClusterError("UNAVAILABLE", reason);
    }
    if (!this.isStarted && !this.#isInstalled(release)) {
      throw new ClusterError("UNAVAILABLE", `${here} has yet to install ${this.name} again`);
    }
    const program = this.#plans.eligible(release).find(({ plan }) => plan.name === name);
    if (name !== undefined && program === undefined) {
      throw new ClusterError("BAD_REQUEST", `${this.name}/${name} is not placed on ${here}`);
    }
    const hold = { release, name };
    let relays: Disposable | undefined;
    const dispose = () => {
      relays?.[Symbol.dispose]();
      if (this.#held.delete(hold)) released();
    };
    this.#held.add(hold);
    try {
      const directory = await this.#ground.store
        .materialize({ app: this.name, release: number, files }, { isFresh: false });
      await this.#checkVolumes(release, directory).catch((cause) => {
        const reason = `${here} cannot run a command of ${this.name}: ${diskMessageOf(cause)}`;
        throw new ClusterError("UNAVAILABLE", reason, { cause });
      });
      relays = await this.relays.hold(release);
      return await this.#plans.command(program, deployment, directory, signal, dispose);
    } catch (error) {
      dispose();
      throw error;
    }
  }

  /** Why its programs are stopped here, or which one is failing. */
  problem(): string | undefined {
    if (this.#isSpare(this.state.running)) return undefined;
    if (this.obstacle) return this.obstacle.slice(0, OUTPUT_LINE_CHARACTERS).toWellFormed();
    return this.relays.problem?.slice(0, OUTPUT_LINE_CHARACTERS).toWellFormed() ??
      this.#ground.workers.problemOf(this.name);
  }

  #checkVolumes({ application }: ReleaseContents, directory: string): Promise<void> {
    return this.#ground.volumes.check(application, directory, this.state.volumes);
  }

  /** Why the programs that are placed here must not run. It throws if that cannot be told. */
  async #obstacleTo(deployment: Deployment | null, directory: string): Promise<string | undefined> {
    if (deployment === null) return undefined;
    const { release } = deployment;
    if (release.application.volumes === undefined || !this.#plans.placed(deployment)[0]) {
      return undefined;
    }
    return await this.#checkVolumes(release, directory).then(() => undefined, (error) => {
      if (error instanceof UnusableVolume) return error.message;
      throw error;
    });
  }

  #setObstacle(obstacle: string | undefined, deployment: Deployment | null): void {
    const isNews = obstacle !== undefined && obstacle !== this.obstacle;
    this.obstacle = obstacle;
    if (!isNews || this.#isSpare(deployment)) return;
    const { name: app } = this;
    const text = `${app} does not run here: ${obstacle}`;
    const release = deployment?.release.number ?? 0;
    this.#ground.log({ app, release, source: "volumes", level: "warning", text });
    this.#ground.node.events.emit({ event: "warning", code: "UNAVAILABLE", message: text });
  }

  async #hook(
    name: "install" | "build" | "migrate",
    { release, secrets: pinned }: Deployment,
    programs: readonly AppProgram[],
    cwd: string,
    signal: AbortSignal,
  ): Promise<string[]> {
    const { node: { ports: { clock } }, processes } = this.#ground;
    const given = hookOf(release.application, name);
    if (given === undefined) return [];
    const command = name === "migrate" ? given : durably(given);
    const versions = hookSecrets(release.application, programs, pinned);
    const secrets = await this.#retry(signal, () => this.#plans.secretValues(versions, signal));
    const { hookTimeoutMs = HOOK_MS, volumes } = release.application;
    const setting = this.#plans.setting(release, cwd, name === "migrate" ? volumes : {});
    const start = { command, secrets, ...setting };
    const print = (text: string) =>
      this.#ground.log({ app: this.name, release: release.number, source: name, text });
    using _relays = await this.relays.hold(release);
    const log = await runHook(clock, processes, name, start, hookTimeoutMs, signal, { print });
    return log.map((line) => `${name}: ${line}`);
  }

  #retry<Value>(signal: AbortSignal, attempt: () => Promise<Value>): Promise<Value> {
    const { clock } = this.#ground.node.ports;
    let giveUpAt: number | undefined;
    return retry(clock, attempt, {
      pauseMs: DEPLOY_RETRY_MS,
      longestPauseMs: 8 * DEPLOY_RETRY_MS,
      signals: [signal],
      // Counted from the first failure, which may come late in a long transfer.
      mayPass: (error) =>
        isRetryable(error) && clock.now() < (giveUpAt ??= clock.now() + TRANSIENT_MS),
    });
  }
}
