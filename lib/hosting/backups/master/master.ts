/**
 * The master's entry point for backups: it starts the scheduled runs, and the tasks that operators
 * ask for.
 */
import { sleep } from "../../../base/core/mod.ts";
import { BACKUPS_TICK_MS } from "../limits.ts";
import type { BackupRequest, PendingPart, Progress, TaskView } from "../protocol/mod.ts";
import type { RecoveryOrder } from "../repository/mod.ts";
import { type ArchiveState, isRunDue } from "../status.ts";
import { Archives } from "./archives/mod.ts";
import { cleanUpArchives, forget } from "./deletion.ts";
import { DrainWait } from "./drain_wait.ts";
import { listRuns, restoreVolume, verifyRun } from "./reading.ts";
import { Recovery } from "./recovery.ts";
import { findReplay, replay } from "./replay.ts";
import { planRestore } from "./restore_plan.ts";
import { backUp, reportAbandoned } from "./run.ts";
import { type BackupsDependencies, Session } from "./session.ts";
import { setUp, turnOff } from "./setup.ts";
import { type FollowedTask, type Priority, type Task, Tasks } from "./tasks.ts";

type Work = (task: FollowedTask) => Promise<object>;

/** Work on the master that needs a task's result. */
export interface BackupCaller {
  /** Ends the task. */
  readonly signal: AbortSignal;
  /** Takes its progress. */
  tell(step: string, bytes?: number, totalBytes?: number): void;
  /** Whether it waits for backups in progress, as a retry does, instead of ending them. */
  readonly isPatient: boolean;
  /** Called once a volume's files have been fetched. If it throws, the volume stays as it is. */
  readonly beforeReplace?: () => Promise<void>;
}

/** Follows the schedule and serves operators, while this node is the master. */
export class BackupMaster {
  readonly #dependencies: BackupsDependencies & { readonly archives: Archives };
  readonly #tasks: Tasks;
  readonly #recovery: Recovery;
  readonly #drainWait: DrainWait;

  /** Works until `over` aborts. */
  constructor(
    dependencies: Omit<BackupsDependencies, "over" | "saving" | "archives">,
    over: AbortSignal,
  ) {
    const shared = { ...dependencies, over, saving: new Map() };
    this.#dependencies = { ...shared, archives: new Archives(shared) };
    this.#tasks = new Tasks(dependencies.node.ports.clock, over);
    this.#recovery = new Recovery(this.#dependencies);
    this.#drainWait = new DrainWait(dependencies.node.ports.clock);
  }

  /** The progress of the task that is running. */
  get progress(): Progress | undefined {
    return this.#tasks.progress;
  }

  /** See `BackupsDependencies.saving`. */
  get saving(): ReadonlyMap<string, number> {
    return this.#dependencies.saving;
  }

  /** The state of each volume's archive. */
  get archives(): ArchiveState[] {
    return this.#dependencies.archives.states;
  }

  /** What a restored cluster has yet to fetch. */
  get pending(): PendingPart[] {
    return this.#recovery.pending;
  }

  /** Starts due tasks on every tick. Resolves once mastership and all tasks have ended. */
  async run(): Promise<void> {
    const { over, table, apps, archives, node: { ports: { clock, ids } } } = this.#dependencies;
    for (let isCurrent = false; !over.aborted; await sleep(clock, BACKUPS_TICK_MS, over)) {
      isCurrent ||= await table.read().then(() => true, () => false);
      if (isCurrent) archives.tick();
      this.#drainWait.observe(apps.drained);
      const work = isCurrent && this.progress === undefined && this.#due();
      if (work) this.#tasks.start(ids.next(), "routine", work);
    }
    await this.#tasks.settled();
    await archives.settled();
  }

  /** Starts or follows an operator's task. */
  serve(request: Exclude<BackupRequest, { op: "status" }>): Promise<TaskView> {
    if (request.op !== "follow") this.#tasks.start(request.task, ...this.#workOf(request));
    return this.#tasks.follow(request.task);
  }

  /** Runs a task for a project's restore, and returns its result. */
  perform(
    request: BackupRequest<"restore-volume" | "replay">,
    caller: BackupCaller,
  ): Promise<unknown> {
    const [priority, work] = this.#workOf(request, caller.beforeReplace);
    const isPatient = caller.isPatient && priority === "urgent";
    this.#tasks.start(request.task, isPatient ? "routine" : priority, work);
    return this.#tasks.resultOf(request.task, caller);
  }

  /** Takes the repository from which to restore the cluster. Returns whether that is recorded. */
  recover(order: RecoveryOrder): boolean {
    this.#recovery.order = order;
    return this.#recovery.hasBegun;
  }

  #workOf(
    request: Exclude<BackupRequest, { op: "status" | "follow" }>,
    beforeReplace?: () => Promise<void>,
  ): [Priority, Work] {
    const dependencies = this.#dependencies;
    const open = (task: Task) => Session.open(dependencies, task);
    switch (request.op) {
      case "setup":
        return ["urgent", (task) => setUp(dependencies, task, request, this.#recovery)];
      case "off":
        return ["urgent", () => turnOff(dependencies, this.#recovery)];
      case "run":
        return ["routine", (task) => backUp(dependencies, task)];
      case "list":
        return ["parallel", async (task) => await listRuns(await open(task))];
      case "verify":
        return ["routine", async (task) => await verifyRun(await open(task), request)];
      case "forget":
        return ["routine", async (task) => await forget(await open(task), request)];
      case "plan-restore":
        // It waits its turn, behind any restore of a volume.
        return ["routine", async (task) => await planRestore(await open(task), request)];
      case "plan-replay":
        return ["parallel", async (task) => await findReplay(await open(task), request)];
      case "replay":
        return ["parallel", (task) => replay(dependencies, task, request)];
      case "restore-volume":
        return [
          "urgent",
          async (task) => await restoreVolume(await open(task), request, beforeReplace),
        ];
    }
  }

  #due(): Work | undefined {
    const dependencies = this.#dependencies;
    const { record, record: { running } } = dependencies.table.copy;
    if (running !== null) return (task) => reportAbandoned(dependencies, task, running);
    if (dependencies.hold.isHeld) return this.#recovery.next();
    // An archive (a volume's log files) may ask for a run because it has no backup to be replayed
    // on. Unlike a scheduled run, that one is not postponed while a member is being drained.
    const apps = [...dependencies.apps.records.values()];
    const isScheduled = isRunDue(record, apps, dependencies.node.ports.clock.wallTime()) &&
      !this.#drainWait.shouldWait(record);
    switch (isScheduled ? "run" : dependencies.archives.takeTask()) {
      case "run":
        return (task) => backUp(dependencies, task);
      case "cleanup":
        return (task) => cleanUpArchives(dependencies, task);
      default:
        return this.#recovery.next();
    }
  }
}
