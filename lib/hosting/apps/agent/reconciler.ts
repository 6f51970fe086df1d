import {
  backoffMs,
  ClusterError,
  firstWords,
  fittingLog,
  messageOf,
  type Millis,
  setNewest,
  Signal,
} from "../../../base/core/mod.ts";
import type { NodeContext } from "../../../base/part/mod.ts";
import type { StoredRelease } from "../files/mod.ts";
import { nextEvent } from "../dependencies.ts";
import {
  CATCH_UP_RETRY_MS,
  DEPLOY_TICK_MS,
  FAILURE_CHARACTERS,
  KEPT_OUTCOMES,
  LONGEST_CATCH_UP_RETRY_MS,
  OUTPUT_LINE_CHARACTERS,
  OUTPUT_LINES,
  PLACEMENT_POLL_MS,
} from "../limits.ts";
import { partsOf } from "../records.ts";
import {
  type AppReport,
  type Assignment,
  type Deployment,
  identityOf,
  type Outcome,
  type Task,
} from "../rollout/mod.ts";
import { carriedOver } from "../secret_scope.ts";
import type { LocalApp } from "./local_app.ts";

/** Something to do, and what it is for. */
interface Work {
  /** It is cancelled when the member is no longer to run or prepare this; `undefined`: never. */
  readonly goal: string | undefined;
  run(signal: AbortSignal): Promise<void>;
}

/** Makes one application on this member match its assignment. */
export class Reconciler {
  readonly local: LocalApp;
  readonly #node: NodeContext;
  readonly #changed: () => void;
  readonly #onAssigned = new Signal();
  /** `undefined` until the master has answered. */
  #assignment: Assignment | undefined;
  /** The work in progress, with the releases that were kept when it began. */
  #working: Pick<Work, "goal"> & { abort: AbortController; kept: StoredRelease[] } | undefined;
  /** Each task runs once in a process, which is what keeps `migrate` from being repeated. */
  readonly #outcomes = new Map<string, Outcome>();
  /** Why the last attempt to start or catch up failed. */
  #problem: string | undefined;
  /** Why the programs could not follow their placement. */
  #placementProblem: string | undefined;
  /** Set from the start of a pause until the programs have been started again. */
  #isAway = false;
  #failures = 0;
  #retryAt: Millis = 0;

  /** `changed` is called whenever the report may have changed. */
  constructor(node: NodeContext, local: LocalApp, changed: () => void) {
    this.#node = node;
    this.local = local;
    this.#isAway = local.isStoppedByPause;
    this.#changed = changed;
    local.onUnusableVolume(() => this.#onAssigned.emit());
  }

  /** Whether it runs what it was last told to. */
  get isCurrent(): boolean {
    const { state: { running }, isStarted } = this.local;
    const { run = running } = this.#assignment ?? {};
    return isStarted && identityOf(run) === identityOf(running);
  }

  /** Set while it is to run here, and never has: `failed` once an attempt has. */
  get firstStart(): "pending" | "failed" | undefined {
    if (this.local.state.running !== null || this.isCurrent) return undefined;
    return this.#problem === undefined ? "pending" : "failed";
  }

  /** Whether the master chooses the members of its programs, and so needs to know their state. */
  get isPlaced(): boolean {
    return (this.#assignment?.run?.placement ?? this.local.state.running?.placement) !== undefined;
  }

  /** Whether nothing of the application is left here, or wanted. */
  get isOver(): boolean {
    return this.#assignment?.task === undefined && this.kept().length === 0 && !this.#working;
  }

  /** Takes a new assignment, and cancels work that it makes pointless. */
  assign(assignment: Assignment): void {
    const goal = goalOf(assignment);
    if (this.#assignment === undefined || goal !== goalOf(this.#assignment)) {
      this.#failures = this.#retryAt = 0;
      if (this.local.isStarted) this.#problem = undefined;
    }
    this.#assignment = assignment;
    if (assignment.volumes !== undefined) this.local.recordVolumes(assignment.volumes);
    this.local.relays.record(assignment.usedPorts);
    this.local.sites.record(assignment);
    this.local.move.record(assignment);
    this.local.recordDrain(assignment.isDrained);
    this.#followPause(assignment);
    this.#followMaintenance();
    const isPointless = (this.#working?.goal ?? goal) !== goal;
    if (isPointless || assignment.task?.step === "stop") this.#working?.abort.abort();
    this.#onAssigned.emit();
  }

  #followPause(assignment: Assignment): void {
    const { run, task, pause } = assignment;
    if (run === null && task === undefined && pause === undefined) {
      // It is to be removed, and stays paused until then. Nothing could remove its page afterwards.
      this.#isAway = false;
      return;
    }
    this.local.recordPause(assignment)
      .then(this.#changed, (error) => this.#warn("cannot store its pause", error));
    // A switch watches the new release for a while, in which it must serve.
    const isSwitching = assignment.awaitsTurn || (task?.step === "switch" && pause === undefined);
    this.#isAway = !isSwitching && (this.#isAway || this.local.isStoppedByPause);
  }

  /** Visitors get the maintenance page during a pause too. */
  #followMaintenance(): void {
    const isOn = this.#isAway || this.#assignment?.isInMaintenance;
    void this.local.maintenance.record(isOn)?.then(this.#changed);
  }

  /** The releases whose files must stay: those in the table, and those in use here. */
  kept(): StoredRelease[] {
    const { name: app, state: { running, installed } } = this.local;
    const inUse = [...running ? [running.release] : [], ...this.local.held()];
    const kept = [...this.#assignment?.keep ?? installed, ...inUse.flatMap(partsOf)];
    const stored = kept.map(({ number, files }) => ({ app, release: number, files }));
    return [...stored, ...this.#working?.kept ?? []];
  }

  /** What the master needs to know. */
  report(): AppReport {
    const { name: app, state: { running, installed }, isStarted, completePause } = this.local;
    const outcome = this.#outcomes.get(this.#assignment?.task?.key ?? "");
    const problem = this.isCurrent ? this.#placementProblem ?? this.local.problem() : this.#problem;
    const programs = this.local.programReports();
    const hasStops = programs.some(({ override }) => override?.isStopped);
    return {
      app,
      release: isStarted ? running?.release.number ?? null : null,
      isCurrent: this.isCurrent,
      installed: [...new Set(installed.map(({ files }) => files.id))],
      ...outcome && { outcome },
      ...problem && { problem },
      ...this.local.maintenance.isShown && { isInMaintenance: true },
      ...completePause !== undefined && { pause: completePause },
      ...(this.#assignment?.run?.placement || hasStops) && { programs },
    };
  }

  /** Works until `over` aborts, which also stops a running hook. */
  async run(over: AbortSignal): Promise<void> {
    await Promise.all([this.#followRelease(over), this.#followPlacement(over)]);
    this.local.move.end();
  }

  /** Applies the placement, and tries again for as long as that is not done. */
  async #followPlacement(over: AbortSignal): Promise<void> {
    while (!over.aborted) {
      const seen = this.#assignment;
      if (this.isPlaced && this.#node.phase === "member") {
        try {
          await this.local.place((running) => placedAs(running, this.#assignment), over);
          this.#placementProblem = undefined;
        } catch (error) {
          if (over.aborted || this.#node.phase !== "member") continue;
          if (!this.#placementProblem) this.#warn("cannot run what is placed here", error);
          this.#placementProblem = firstWords(reasonOf(error), OUTPUT_LINE_CHARACTERS);
        }
        this.#changed();
      } else this.#placementProblem = undefined;
      const { running } = this.local.state;
      const isPending = running !== null && placedAs(running, this.#assignment) !== running;
      const waitMs = isPending ? PLACEMENT_POLL_MS : LONGEST_CATCH_UP_RETRY_MS;
      await this.#awaitNews(seen, waitMs, over);
    }
  }

  async #followRelease(over: AbortSignal): Promise<void> {
    while (!over.aborted) {
      const seen = this.#assignment;
      const hasVolumes = this.local.state.running?.release.application.volumes !== undefined;
      const isOutdated = this.local.hasPauseChanged ||
        (hasVolumes && await this.local.haveVolumesChanged());
      const isActive = this.#node.phase === "member" && !over.aborted;
      const work = isActive ? this.#next(isOutdated) : undefined;
      if (work === undefined) {
        if (this.#isAway && !this.local.isStoppedByPause && seen === this.#assignment) {
          this.#isAway = false;
          this.#followMaintenance();
        }
        const idleMs = hasVolumes ? this.local.volumeCheckMs : LONGEST_CATCH_UP_RETRY_MS;
        const waitMs = isActive && this.isCurrent ? idleMs : DEPLOY_TICK_MS;
        await this.#awaitNews(seen, waitMs, over);
        continue;
      }
      const abort = new AbortController();
      this.#working = { goal: work.goal, abort, kept: this.kept() };
      await work.run(AbortSignal.any([abort.signal, over]));
      this.#working = undefined;
      // The placement may have changed during a switch.
      this.#onAssigned.emit();
      this.#changed();
    }
  }

  /** Does not wait if an assignment has arrived since `seen`: requests may be held for it. */
  async #awaitNews(seen: Assignment | undefined, waitMs: Millis, over: AbortSignal): Promise<void> {
    if (seen !== this.#assignment) return;
    await nextEvent(this.#node.ports.clock, this.#onAssigned, waitMs, over);
  }

  #next(isOutdated: boolean): Work | undefined {
    const assignment = this.#assignment;
    const task = assignment?.task;
    const isDue = task !== undefined && !this.#outcomes.has(task.key) && this.#hasTriedToStart;
    const endsPause = isDue && task.step === "switch" && this.local.hasPauseChanged;
    if (isOutdated && !endsPause) {
      const run = (signal: AbortSignal) =>
        this.#attempt(() => this.local.restart(signal, this.#changed), signal);
      return { goal: undefined, run };
    }
    if (isDue) {
      // A migration that is cut short may leave the data in a worse state than one that ends.
      const goal = task.step === "migrate" ? undefined : identityOf(task.to);
      return { goal, run: (signal) => this.#perform(task, signal) };
    }
    if (this.isCurrent || this.#node.ports.clock.now() < this.#retryAt) return undefined;
    const catchesUp = assignment !== undefined && task === undefined && this.#hasTriedToStart &&
      assignment.pause === undefined;
    if (catchesUp) {
      return { goal: goalOf(assignment), run: (signal) => this.#catchUp(assignment.run, signal) };
    }
    if (this.local.isStarted) return undefined;
    return { goal: undefined, run: (signal) => this.#attempt(() => this.#resume(signal), signal) };
  }

  /** What is on disk starts first, so that the member serves however long catching up takes. */
  get #hasTriedToStart(): boolean {
    return this.local.isStarted || this.#problem !== undefined;
  }

  async #perform({ key, step, to, source }: Task, signal: AbortSignal): Promise<void> {
    const { local } = this;
    const output: string[] = [];
    let outcome: Outcome;
    let built: Outcome["built"];
    try {
      if (step === "switch" || step === "revert") {
        const isThere = local.isStarted && identityOf(to) === identityOf(local.state.running);
        if (!isThere) await local.switchTo(to, step === "switch" && to !== null, signal, source);
      } else if (to !== null) {
        const { installer } = local;
        if (step === "copy") await installer.copy(to.release, signal, source);
        else if (step === "build") built = await installer.build(to, signal, { source, output });
        else if (step === "install") await installer.installIfAble(to, signal, { source, output });
        else if (step === "migrate") output.push(...await installer.migrate(to, signal));
      }
      outcome = { key, ...built && { built }, ...output.length > 0 && { output: bounded(output) } };
    } catch (error) {
      // That a member stops is no fault of the release: the rollout goes on without it.
      const isInterrupted = signal.aborted || this.#node.phase !== "member";
      if (isInterrupted && step !== "migrate") return;
      const reason = firstWords(reasonOf(error, step), FAILURE_CHARACTERS);
      outcome = { key, error: reason, output: logOf(error) };
      this.#warn("its part in the rollout failed", error);
    }
    setNewest(this.#outcomes, key, outcome, KEPT_OUTCOMES);
  }

  /** The switch has a trial, so what runs now keeps running if it fails. */
  async #catchUp(run: Deployment | null, signal: AbortSignal): Promise<void> {
    const { local } = this;
    const isOnDisk = identityOf(run) === identityOf(local.state.running);
    await this.#attempt(async () => {
      try {
        // A stop must not outlast an undeploy that this member has missed.
        if (!isOnDisk && this.#hasUndeployedStop()) await local.switchTo(null, false, signal);
        await local.switchTo(run, run !== null && !isOnDisk, signal);
      } catch (error) {
        if (!isOnDisk && !signal.aborted) await this.#resume(signal, run).catch(() => {});
        throw error;
      }
    }, signal);
  }

  #hasUndeployedStop(): boolean {
    const { number = Infinity } = this.local.state.running?.release ?? {};
    return number <= (this.#assignment?.undeployed ?? 0) &&
      this.local.programReports().some(({ override }) => override?.isStopped);
  }

  /**
   * Starts what is on disk. An earlier release takes the secrets of `live`, since the cluster
   * keeps no older versions.
   */
  async #resume(signal: AbortSignal, live: Deployment | null = null): Promise<void> {
    const { state: { running }, isStarted } = this.local;
    if (running === null) return;
    const { release, secrets } = running;
    const resumed = live === null || live.release.id === release.id
      ? running
      : { ...running, secrets: carriedOver(release.application, secrets, live.secrets) };
    if (isStarted && identityOf(resumed) === identityOf(running)) return;
    await this.local.switchTo(resumed, isStarted, signal);
  }

  async #attempt(work: () => Promise<void>, signal: AbortSignal): Promise<void> {
    try {
      await work();
      this.#problem = undefined;
    } catch (error) {
      if (signal.aborted || this.#node.phase !== "member") return;
      this.#warn("cannot run the live release", error);
      this.local.sites.recordFailure();
      this.#problem = firstWords(reasonOf(error), OUTPUT_LINE_CHARACTERS);
      const pauseMs = backoffMs(CATCH_UP_RETRY_MS, LONGEST_CATCH_UP_RETRY_MS, this.#failures++);
      this.#retryAt = this.#node.ports.clock.now() + pauseMs;
    }
  }

  #warn(what: string, error: unknown): void {
    const warn = (code: string, text: string) =>
      this.#node.events.emit({ event: "warning", code, message: `${this.local.name}: ${text}` });
    warn("RELOAD_FAILED", `${what}: ${reasonOf(error)}`);
    // Only a warning with this code may quote output: see `quotesApplication`.
    for (const last of logOf(error).slice(-1)) warn("HANDLER_FAILED", `last line: ${last}`);
  }
}

/** The running deployment with the assigned placement; the same object if it has that. */
function placedAs(running: Deployment, assignment: Assignment | undefined): Deployment {
  const { run, task } = assignment ?? {};
  if (!run) return running;
  const isBehind = run.release.id !== running.release.id;
  if (isBehind && (task?.step === "switch" || task?.step === "revert")) return running;
  const [own, live] = [running, run].map(({ release }) => release.application.programs);
  // A member that is behind gives up what has moved, but keeps the replicas that the assignment
  // does not mention. So does any member whose master is too old to send a placement.
  const kept = Object.entries(running.placement ?? {})
    .filter(([name]) => own?.[name]?.["replicas"] && !Object.hasOwn(run.placement ?? {}, name));
  // Its instance of what has since become a singleton holds no lock.
  const unlocked = Object.keys(own ?? {})
    .filter((name) => live?.[name]?.["singleton"] && !own?.[name]?.["singleton"])
    .map((name) => [name, { members: [] }]);
  const placement = kept.length + unlocked.length === 0
    ? run.placement
    : { ...Object.fromEntries(kept), ...run.placement, ...Object.fromEntries(unlocked) };
  if (JSON.stringify(placement) === JSON.stringify(running.placement)) return running;
  const { placement: _before, ...rest } = running;
  return { ...rest, ...placement && { placement } };
}

/** What a member is working towards. */
function goalOf({ task, run }: Assignment): string {
  return identityOf(task === undefined ? run : task.to);
}

/** An error's message. It names a hook that failed, unless that is the `step` itself. */
function reasonOf(error: unknown, step?: string): string {
  const hook = (error instanceof ClusterError ? error.details?.["hook"] : undefined) ?? step;
  // A reload's verdict is about this member alone, and would read as that of the rollout.
  const isVerdict = error instanceof ClusterError && error.code === "RELOAD_FAILED";
  const reason = messageOf(isVerdict ? error.cause ?? error : error);
  return hook === step ? reason : `${hook} failed: ${reason}`;
}

function logOf(error: unknown): string[] {
  const log = error instanceof ClusterError ? error.details?.["log"] : undefined;
  return bounded(Array.isArray(log) ? log : []);
}

function bounded(log: readonly unknown[]): string[] {
  const cut = (line: unknown) => firstWords(String(line), OUTPUT_LINE_CHARACTERS);
  return fittingLog(log.slice(-OUTPUT_LINES).map(cut));
}
