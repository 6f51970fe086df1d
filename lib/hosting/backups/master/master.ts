import { sleep } from "../../../base/core/mod.ts";
import { BACKUPS_TICK_MS } from "../limits.ts";
import {
  type BackupRequest,
  type PendingPart,
  type Progress,
  REPOSITORY_ACCESS,
  type TaskView,
} from "../protocol/mod.ts";
import type { RecoveryOrder } from "../repository/mod.ts";
import { isRunDue } from "../status.ts";
import { forget } from "./deletion.ts";
import { listRuns, restoreVolume, verifyRun } from "./reading.ts";
import { Recovery } from "./recovery.ts";
import { backUp, reportFailure } from "./run.ts";
import { type BackupsGround, Session } from "./session.ts";
import { setUp, turnOff } from "./setup.ts";
import { type Priority, type Task, Tasks } from "./tasks.ts";

type Work = (task: Task) => Promise<object>;

/** Follows the schedule and serves operators, while this node is the master. */
export class BackupMaster {
  readonly #ground: BackupsGround;
  readonly #tasks: Tasks;
  readonly #recovery: Recovery;

  /** Works until `over` aborts. */
  constructor(ground: Omit<BackupsGround, "over" | "saving">, over: AbortSignal) {
    this.#ground = { ...ground, over, saving: new Map() };
    this.#tasks = new Tasks(ground.node.ports.clock, over);
    this.#recovery = new Recovery(this.#ground);
  }

  /** The work in progress. */
  get progress(): Progress | undefined {
    return this.#tasks.progress;
  }

  /** See `BackupsGround.saving`. */
  get saving(): ReadonlyMap<string, number> {
    return this.#ground.saving;
  }

  /** What a restored cluster has yet to fetch. */
  get pending(): PendingPart[] {
    return this.#recovery.pending;
  }

  /** Starts what is due. It resolves once the term and all its processes have ended. */
  async run(): Promise<void> {
    const { over, table, node: { ports: { clock, ids } } } = this.#ground;
    for (let isCurrent = false; !over.aborted; await sleep(clock, BACKUPS_TICK_MS, over)) {
      isCurrent ||= await table.read().then(() => true, () => false);
      const work = isCurrent && this.progress === undefined && this.#due();
      if (work) this.#tasks.start(ids.next(), "routine", work);
    }
    await this.#tasks.settled();
  }

  /** Starts or follows an operator's task. */
  serve(request: Exclude<BackupRequest, { op: "status" }>): Promise<TaskView> {
    if (request.op !== "follow") this.#tasks.start(request.task, ...this.#workOf(request));
    return this.#tasks.follow(request.task);
  }

  /** Takes a restored node's order, and returns whether it has been stored. */
  recover(order: RecoveryOrder): boolean {
    REPOSITORY_ACCESS(order.access, "access");
    this.#recovery.order = order;
    return this.#recovery.hasBegun;
  }

  #workOf(request: Exclude<BackupRequest, { op: "status" | "follow" }>): [Priority, Work] {
    const ground = this.#ground;
    const open = (task: Task) => Session.open(ground, task);
    switch (request.op) {
      case "setup":
        return ["urgent", (task) => setUp(ground, task, request, this.#recovery)];
      case "off":
        return ["urgent", () => turnOff(ground, this.#recovery)];
      case "run":
        return ["routine", (task) => backUp(ground, task)];
      case "list":
        return ["parallel", async (task) => await listRuns(await open(task))];
      case "verify":
        return ["routine", async (task) => await verifyRun(await open(task), request)];
      case "forget":
        return ["routine", async (task) => await forget(await open(task), request)];
      case "restore-volume":
        return ["urgent", async (task) => await restoreVolume(await open(task), request)];
    }
  }

  #due(): Work | undefined {
    const ground = this.#ground;
    const { record, record: { running } } = ground.table.copy;
    if (running !== null) return () => reportFailure(ground, running, "the master changed");
    const isDue = !ground.hold.isHeld && isRunDue(record, ground.node.ports.clock.wallTime());
    return isDue ? (task) => backUp(ground, task) : this.#recovery.next();
  }
}
