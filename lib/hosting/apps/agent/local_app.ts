import {
  ClusterError,
  diskMessageOf,
  firstWords,
  type Millis,
  type NodeId,
} from "../../../base/core/mod.ts";
import { withoutProcessOne } from "../../workers/mod.ts";
import { type AppProgram, isSupervised } from "../config/mod.ts";
import { DEPLOY_TICK_MS, OUTPUT_LINE_CHARACTERS, VOLUME_CHECK_MS } from "../limits.ts";
import { entryOf, type ProgramReport } from "../placement/mod.ts";
import type { ReleaseContents, VolumeRecords } from "../records.ts";
import { provenPrograms } from "../restarts.ts";
import type { Assignment, Deployment } from "../rollout/mod.ts";
import { isHeldElsewhere, named, UnusableVolume, type VolumeUse } from "../volumes/mod.ts";
import type { CommandWanted, LiveCommand } from "../live_command.ts";
import { AppInstaller } from "./app_installer.ts";
import { AppMaintenance } from "./app_maintenance.ts";
import { AppMove } from "./app_move.ts";
import { AppPlans } from "./app_plans.ts";
import { AppRelays } from "./app_relays.ts";
import { AppSites } from "./app_sites.ts";
import type { AgentDependencies } from "./dependencies.ts";
import type { LocalState } from "./local_state.ts";
import { programReport } from "./program_reports.ts";

/** The `obstacle` of an application that is paused. */
const PAUSED = "it is paused";

/**
 * Runs one application on this member. One operation runs at a time, counting those of its
 * `installer`, except for `command` and `place`.
 */
export class LocalApp {
  readonly name: string;
  readonly state: LocalState;
  readonly installer: AppInstaller;
  readonly relays: AppRelays;
  readonly maintenance: AppMaintenance;
  readonly sites: AppSites;
  readonly move: AppMove;
  /** Whether the programs of `state.running` have been started since the node has. */
  isStarted: boolean;
  /** Why those programs are stopped instead: a pause, or a volume cannot be used here. */
  obstacle: string | undefined;
  readonly #dependencies: AgentDependencies;
  readonly #plans: AppPlans;
  /** The release of each command that is running. */
  readonly #held = new Set<
    {
      readonly release: ReleaseContents;
      readonly name: string | undefined;
      readonly isUpkeep: boolean;
    }
  >();
  /** The releases whose programs may have processes: two during a switch. */
  #active: readonly ReleaseContents[] = [];
  /** The programs that a switch in progress is to run. */
  #coming: readonly AppProgram[] = [];
  /** The directory of `state.running`, once it has been started. */
  #directory = "";
  /** The pause that is on disk, and that every later change of the programs sees. */
  #storedPause: number | undefined;
  /** Serializes the changes of its programs. */
  #turn: Promise<unknown> = Promise.resolve();

  constructor(name: string, state: LocalState, dependencies: AgentDependencies) {
    this.name = name;
    this.state = state;
    this.isStarted = state.running === null;
    this.#dependencies = dependencies;
    this.relays = new AppRelays(state, dependencies);
    this.maintenance = new AppMaintenance(name, state, dependencies);
    this.move = new AppMove(name, dependencies);
    this.sites = new AppSites(this, dependencies);
    this.sites.updateProxy();
    this.#plans = new AppPlans(name, dependencies, this.relays, state);
    this.installer = new AppInstaller(name, state, dependencies, this.#plans, this.relays);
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
      : await this.installer.installIfAble(deployment, signal, { source });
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
      await this.#dependencies.save();
    });
  }

  /** Whether it is too early to stop a program that `next` omits. A later `place` asks again. */
  #mustStay(program: AppProgram, next: Deployment): boolean {
    const { state: { isDrained, isUntrusted } } = this;
    const { node, workers } = this.#dependencies;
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
    if (
      trial && obstacle &&
      !isHeldElsewhere(declared, this.state.volumes, this.#dependencies.node.id)
    ) {
      throw new ClusterError("UNAVAILABLE", obstacle);
    }
    const runsHere = deployment !== null && !obstacle && this.#plans.placed(deployment).length > 0;
    if (runsHere && deployment.release.image) {
      await this.#plans.images.prepare(deployment.release, signal);
      const { running } = this.state;
      if (trial && running !== null && this.#plans.overlaps(running, deployment)) {
        await this.#plans.images.seed(deployment.release, signal, running.release);
      }
    }
    if (runsHere && trial) {
      await this.#plans.setup.begin(deployment.release, this.state.running?.release, signal);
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
    const isWaiting = obstacle !== undefined && !this.#plans.isSpare(deployment);
    if (isWaiting) this.#keepOverrides();
    const willReturn = (program: string, isStopped: boolean) =>
      isWaiting || (isStopped && this.#isDrainedOf(program, deployment));
    const [before, after] = [this.#active, deployment && plans[0] ? [deployment.release] : []];
    this.#active = [...before, ...after];
    // A new replica of a program that has not changed needs only to start.
    const proven = provenPrograms(this.state.running ?? undefined, deployment ?? undefined);
    const isProven = plans.every(({ name }) => proven.includes(name));
    const options = { trial, isProven, signal, sites, willReturn };
    const become = () => this.#dependencies.workers.become(this.name, plans, options);
    this.#coming = deployment && plans[0] ? this.#plans.placed(deployment) : [];
    await this.relays.during(deployment?.release, become).catch(async (error) => {
      if (runsHere) await this.#plans.setup.forgetIfUnchanged(deployment.release).catch(() => {});
      throw error;
    }).finally(() => {
      this.#active = before;
      this.#coming = [];
    });
    this.#active = after;
    if (!obstacle) this.#plans.overrides.clear();
    this.#directory = directory;
    this.#setObstacle(obstacle, deployment);
    this.state.running = deployment;
    delete this.state.liveSites;
    this.isStarted = true;
    this.sites.updateProxy();
    await Promise.all([this.#dependencies.save(), this.maintenance.follow(releasesOf(deployment))]);
    if (runsHere) await this.#plans.setup.finish(deployment.release);
  }

  /** Whether this member lacks a program, named as `APP/NAME`, only until its drain ends. */
  #isDrainedOf(program: string, deployment: Deployment | null): boolean {
    const { drained } = deployment?.placement?.[program.slice(this.name.length + 1)] ?? {};
    return drained?.includes(this.#dependencies.node.id) === true;
  }

  /** A stop or scale outlasts the programs' wait for a volume, as during a restore. */
  #keepOverrides(): void {
    for (const { name, override } of this.programReports()) {
      if (override) this.#plans.overrides.set(name, override);
    }
  }

  /** Takes the master's word on its volumes, and keeps it for a boot without a master. */
  recordVolumes(volumes: VolumeRecords): void {
    if (JSON.stringify(volumes) === JSON.stringify(this.state.volumes)) return;
    this.state.volumes = volumes;
    // From here on, operators stop and start the programs on the new holder.
    if (this.#plans.isSpare(this.state.running)) this.#plans.overrides.clear();
    // An older record is safe: the markers on disk keep it from starting anything wrongly.
    this.#dependencies.save().catch(() => {});
  }

  /** Likewise for whether this member is drained. */
  recordDrain(isDrained: true | undefined): void {
    if (isDrained === this.state.isDrained) return;
    if (isDrained) this.state.isDrained = true;
    else delete this.state.isDrained;
    this.#dependencies.save().catch(() => {});
  }

  /** Likewise for its pause. It resolves once that is stored, and no earlier start is running. */
  async recordPause({ pause, keepsPrograms }: Assignment): Promise<void> {
    if (pause === this.state.pause && pause === this.#storedPause) return;
    this.state.pause = pause;
    this.state.keepsPrograms = keepsPrograms;
    this.#storedPause = undefined;
    await this.#dependencies.save();
    await this.#inTurn(() => Promise.resolve());
    if (pause === this.state.pause) this.#storedPause = pause;
  }

  /** The id of its pause, once nothing that it stops runs here, or would after a reboot. */
  get completePause(): number | undefined {
    const hasCommands = [...this.#held].some(({ isUpkeep }) => !isUpkeep);
    const hasPrograms = this.#active.length > 0 && this.isStoppedByPause;
    return hasPrograms || hasCommands ? undefined : this.#storedPause;
  }

  /** Whether a pause keeps its programs from running. */
  get isStoppedByPause(): boolean {
    return this.state.pause !== undefined && !this.state.keepsPrograms;
  }

  /** Whether the programs have yet to follow the start or the end of a pause. */
  get hasPauseChanged(): boolean {
    const hasStopped = this.obstacle === PAUSED;
    return this.isStarted && this.state.running !== null && this.isStoppedByPause !== hasStopped;
  }

  /** Throws while it is paused. `action` completes "MEMBER cannot … APP". */
  checkNotPaused(action: string): void {
    if (this.state.pause === undefined) return;
    const reason = `${this.#dependencies.node.self.name} cannot ${action} ${this.name}: ${PAUSED}`;
    throw new ClusterError("UNAVAILABLE", reason, { retryable: false });
  }

  /** The programs of the running release that are placed on this member. */
  placed(): readonly AppProgram[] {
    const { running } = this.state;
    return running === null || this.#plans.isSpare(running) ? [] : this.#plans.placed(running);
  }

  /** Whether this member runs a replicated program, such as a database, and is not its primary. */
  get isStandby(): boolean {
    return this.placed().some(({ plan }) =>
      plan.tcp?.primary &&
      !this.#dependencies.workers.viewOf(`${this.name}/${plan.name}`)?.copy?.isPrimary
    );
  }

  /** Whether an `obstacle` stops programs that should run here. */
  get isBlocked(): boolean {
    if (this.obstacle === undefined || this.obstacle === PAUSED) return false;
    return !this.#plans.isSpare(this.state.running);
  }

  /** The supervised programs that it has, and those with `cron` that are running. */
  programReports(): ProgramReport[] {
    const supervised = this.isStarted && !this.obstacle ? this.placed().filter(isSupervised) : [];
    const viewOf = ({ plan }: AppProgram) =>
      this.#dependencies.workers.viewOf(`${this.name}/${plan.name}`);
    // A start can take minutes, in which a drain must not end.
    const starting = this.#coming.filter((each) =>
      viewOf(each) && !supervised.some(({ plan }) => plan.name === each.plan.name)
    );
    const runs = [...this.#held].flatMap(({ release: { application }, name }) =>
      name !== undefined && application.programs[name]?.["cron"] ? name : []
    );
    const { overrides } = this.#plans;
    // The master passes a stop on to the volume's next holder.
    const waiting = [...overrides].map(([name, override]) => ({ name, isReady: false, override }));
    return [...supervised, ...starting].filter(({ plan }) => !overrides.has(plan.name))
      .map((program) => programReport(program, viewOf(program)))
      .concat(waiting, [...new Set(runs)].map((name) => ({ name, isReady: false })));
  }

  /** How often to ask `haveVolumesChanged`. Only a lease or a mount comes and goes unannounced. */
  get volumeCheckMs(): Millis {
    const { standby, volumes = {} } = this.state.running?.release.application ?? {};
    const mayChange = standby || this.isBlocked ||
      Object.values(volumes).some(({ source }) => source);
    return mayChange ? DEPLOY_TICK_MS : VOLUME_CHECK_MS;
  }

  /** Calls `listener` when a program's start finds a volume unusable, perhaps before that check. */
  onUnusableVolume(listener: () => void): void {
    this.#plans.onUnusableVolume.subscribe(listener);
  }

  /** Whether its volumes now call for a `restart`. A check that fails stops no program. */
  async haveVolumesChanged(): Promise<boolean> {
    return this.isStarted && await this.#obstacleTo(this.state.running, this.#directory)
      .then((obstacle) => obstacle !== this.obstacle, () => false);
  }

  /**
   * Stops or starts the programs, as its volumes allow. A failure is retried as at boot.
   *
   * @param onUnblocked called once the volumes are usable again, before the programs' slow start.
   */
  async restart(signal: AbortSignal, onUnblocked: () => void): Promise<void> {
    const obstacle = await this.#obstacleTo(this.state.running, this.#directory).catch(
      diskMessageOf,
    );
    if (this.obstacle !== undefined && obstacle === undefined) {
      this.obstacle = "its programs are starting";
      onUnblocked();
    }
    await this.switchTo(this.state.running, false, signal).catch((error) => {
      this.isStarted = false;
      throw error;
    });
  }

  /** What may have a volume's files open. */
  useOf(volume: string): VolumeUse {
    const uses = ({ application }: ReleaseContents) => named(application.volumes, volume);
    const holds = [...this.#held].filter(({ release }) => uses(release));
    if (holds.some(({ isUpkeep }) => !isUpkeep)) return "commands";
    if (this.#active.some(uses)) return "programs";
    return holds.length > 0 ? "upkeep tasks" : undefined;
  }

  /** See `AppPlans.ownersOf`, for the release that this member has. */
  async ownersOf(volume: string, signal: AbortSignal): Promise<string[]> {
    const release = this.state.running?.release;
    return release ? await this.#plans.ownersOf(release, volume, signal) : [];
  }

  /** The releases whose programs may have processes. */
  get active(): ReleaseContents["application"][] {
    return this.#active.map(({ application }) => application);
  }

  /** Whether all its processes run under a standby's lease, and would after a reboot too. */
  get isFenced(): boolean {
    return [this.state.running?.release, ...this.#active, ...this.held()]
      .every((release) => release?.application.standby !== undefined);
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
    { program: name, isUpkeep = false, isProgram = false }: CommandWanted,
    signal: AbortSignal,
    released: () => void,
  ): Promise<LiveCommand> {
    const { running: deployment } = this.state;
    const here = this.#dependencies.node.self.name;
    if (deployment === null) {
      throw new ClusterError("APP_NOT_FOUND", `${here} runs no release of ${this.name}`);
    }
    if (!isUpkeep) this.checkNotPaused("run a command of");
    const { release } = deployment;
    this.installer.checkUsable(release, this.isStarted);
    const program = this.#plans.eligible(release).find(({ plan }) => plan.name === name);
    if (name !== undefined && program === undefined) {
      throw new ClusterError("BAD_REQUEST", `${this.name}/${name} is not placed on ${here}`);
    }
    const hold = { release, name, isUpkeep };
    let relays: Disposable | undefined;
    const dispose = () => {
      relays?.[Symbol.dispose]();
      if (this.#held.delete(hold)) released();
    };
    this.#held.add(hold);
    try {
      const directory = await this.installer.directoryOf(release);
      await this.#plans.checkVolumes(release, directory).catch((cause) => {
        const reason = `${here} cannot run a command of ${this.name}: ${diskMessageOf(cause)}`;
        throw new ClusterError("UNAVAILABLE", reason, { cause });
      });
      relays = await this.relays.hold(release);
      const command = await this.#plans.command(program, deployment, directory, signal, dispose);
      return isProgram ? command : withoutProcessOne(command);
    } catch (error) {
      dispose();
      throw error;
    }
  }

  /** Why its programs are stopped here, or which one is failing. */
  problem(): string | undefined {
    if (this.#plans.isSpare(this.state.running) || this.obstacle === PAUSED) return undefined;
    if (this.obstacle) return firstWords(this.obstacle, OUTPUT_LINE_CHARACTERS);
    return (this.relays.problem && firstWords(this.relays.problem, OUTPUT_LINE_CHARACTERS)) ??
      this.#dependencies.workers.problemOf(this.name);
  }

  /** Why the programs that are placed here must not run. It throws if that cannot be told. */
  async #obstacleTo(deployment: Deployment | null, directory: string): Promise<string | undefined> {
    if (deployment === null) return undefined;
    if (this.isStoppedByPause) return PAUSED;
    const { release } = deployment;
    if (release.application.volumes === undefined || !this.#plans.placed(deployment)[0]) {
      return undefined;
    }
    return await this.#plans.checkVolumes(release, directory).then(() => undefined, (error) => {
      if (error instanceof UnusableVolume) return error.message;
      throw error;
    });
  }

  #setObstacle(obstacle: string | undefined, deployment: Deployment | null): void {
    const isNews = obstacle !== undefined && obstacle !== this.obstacle;
    this.obstacle = obstacle;
    if (!isNews || obstacle === PAUSED || this.#plans.isSpare(deployment)) return;
    const { name: app } = this;
    const text = `${app} does not run here: ${obstacle}`;
    const release = deployment?.release.number ?? 0;
    this.#dependencies.log({ app, release, source: "volumes", level: "warning", text });
    this.#dependencies.node.events.emit({ event: "warning", code: "UNAVAILABLE", message: text });
  }
}
