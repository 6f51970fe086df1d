import {
  type Clock,
  ClusterError,
  type ErrorCode,
  onAbort,
  Semaphore,
  setNewest,
  sleep,
} from "../../../base/core/mod.ts";
import { KEPT_TASKS, OPEN_TASKS, PROGRESS_MS } from "../limits.ts";
import type { Progress, TaskView } from "../protocol/mod.ts";

/** What work is given. */
export interface Task {
  readonly signal: AbortSignal;
  tell(step: string, bytes?: number, totalBytes?: number): void;
}

/** A task that can tell whether its caller is still there. */
export interface FollowedTask extends Task {
  /** The time since a caller last asked about it. */
  unfollowedMs(): number;
}

/** A `routine` task waits its turn. An `urgent` one ends those first. A `parallel` one reads. */
export type Priority = "routine" | "urgent" | "parallel";

interface OpenTask {
  readonly priority: Priority;
  readonly abort: AbortController;
  readonly ended: AbortController;
  followedAt: number;
  progress?: Progress;
}

/** One master's tasks. They outlast their callers, who poll for the result. */
export class Tasks {
  readonly #clock: Clock;
  readonly #over: AbortSignal;
  readonly #turn = new Semaphore(1);
  readonly #open = new Map<string, OpenTask>();
  readonly #ended = new Map<string, TaskView>();

  constructor(clock: Clock, over: AbortSignal) {
    this.#clock = clock;
    this.#over = over;
  }

  /** That of the task whose turn it is; `undefined` if there is none. */
  get progress(): Progress | undefined {
    const task = this.#open.values().find(({ priority }) => priority !== "parallel");
    return task && (task.progress ?? { step: "starting", bytes: 0, totalBytes: 0 });
  }

  /** Starts a task, unless an earlier attempt of the request has. */
  start(id: string, priority: Priority, work: (task: FollowedTask) => Promise<object>): void {
    if (this.#open.has(id) || this.#ended.has(id)) return;
    const those = (wanted: Priority) =>
      [...this.#open.values()].filter((each) => each.priority === wanted);
    if (those(priority).length >= OPEN_TASKS) {
      throw new ClusterError("TOO_MANY", `${OPEN_TASKS} requests about backups are waiting`);
    }
    for (const { abort } of priority === "urgent" ? those("routine") : []) {
      abort.abort(new ClusterError("CANCELLED", "a restore or a new setup has interrupted it"));
    }
    const open: OpenTask = {
      priority,
      abort: new AbortController(),
      ended: new AbortController(),
      followedAt: this.#clock.now(),
    };
    const signal = AbortSignal.any([open.abort.signal, this.#over]);
    const tell = (step: string, bytes = 0, totalBytes = 0) =>
      void (open.progress = { step, bytes, totalBytes });
    const unfollowedMs = () => this.#clock.now() - open.followedAt;
    const run = async () => {
      signal.throwIfAborted();
      tell("opening the repository");
      return { result: await work({ signal, tell, unfollowedMs }) };
    };
    this.#open.set(id, open);
    void (priority === "parallel" ? run() : this.#turn.run(run)).catch((error) => {
      const { code, message } = ClusterError.from(error);
      return { error: { code, message } };
    }).then((view) => {
      this.#open.delete(id);
      setNewest(this.#ended, id, view, KEPT_TASKS);
      open.ended.abort();
    });
  }

  /** Follows a task for a caller on this node, whose signal ends it. Returns its result. */
  async resultOf(id: string, { signal, tell }: Task): Promise<unknown> {
    const stopListening = onAbort(signal, () => this.#open.get(id)?.abort.abort(signal.reason));
    try {
      while (true) {
        const { progress, result, error } = await this.follow(id);
        if (result !== undefined) return result;
        if (progress === undefined) {
          throw new ClusterError(error?.code as ErrorCode, `${error?.message}`);
        }
        tell(progress.step, progress.bytes, progress.totalBytes);
      }
    } finally {
      stopListening();
    }
  }

  /** Describes a task, once it has ended or after a moment. */
  async follow(id: string): Promise<TaskView> {
    const open = this.#open.get(id);
    if (open !== undefined) {
      open.followedAt = this.#clock.now();
      await sleep(this.#clock, PROGRESS_MS, open.ended.signal);
    }
    const ended = this.#over.aborted ? undefined : this.#ended.get(id);
    if (ended !== undefined) return ended;
    if (open === undefined || this.#over.aborted) {
      return { error: { code: "NOT_MASTER", message: "The master changed meanwhile" } };
    }
    const other = this.progress as Progress;
    return {
      progress: open.progress ?? { ...other, step: `waiting for earlier work (${other.step})` },
    };
  }

  /** Resolves once no task is left. */
  async settled(): Promise<void> {
    for (const { ended: { signal } } of this.#open.values()) {
      while (!signal.aborted) await sleep(this.#clock, PROGRESS_MS, signal);
    }
  }
}
