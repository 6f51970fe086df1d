import { CallQueue, Dispatcher } from "../../../../lib/hosting/workers/supervision/dispatcher.ts";
import { Offering } from "../../../../lib/hosting/workers/supervision/offering.ts";
import { RunningCalls } from "../../../../lib/hosting/workers/supervision/running_calls.ts";
import { Slot } from "../../../../lib/hosting/workers/supervision/slot.ts";
import { WorkerPool } from "../../../../lib/hosting/workers/supervision/worker_pool.ts";
import { WorkerProcess } from "../../../../lib/hosting/workers/supervision/worker_process.ts";

/** Alters a part of the machine while it is played; gives back what undoes that. */
export type InjectedBug = () => () => void;

/** Bugs that supervision may have; the simulation has to find every one of them. */
export const INJECTED_BUGS: Readonly<Record<string, InjectedBug>> = {
  "crashes are forgotten as soon as a worker is ready": () =>
    altered(WorkerProcess.prototype, "isHealthy", {
      get(this: WorkerProcess) {
        return this.state !== "starting";
      },
    }),
  "the back-off is skipped when it cannot grow any more": () => {
    const { crash } = Slot.prototype;
    return altered(Slot.prototype, "crash", {
      value(this: Slot) {
        const delayMs = crash.call(this);
        if (this.crashes > 8) this.startAt = -Infinity;
        return delayMs;
      },
    });
  },
  "a call is sent to a worker that is drained": () =>
    altered(WorkerProcess.prototype, "isFree", {
      get(this: WorkerProcess) {
        const isHere = this.state === "ready" || this.state === "draining";
        return isHere && this.calls.size < this.concurrency && !this.silence.isStalled;
      },
    }),
  "a call is sent to a worker that is not ready": () =>
    altered(WorkerProcess.prototype, "isFree", {
      get(this: WorkerProcess) {
        const isHere = this.state === "ready" || this.state === "starting";
        return isHere && this.calls.size < this.concurrency && !this.silence.isStalled;
      },
    }),
  "a call is sent after its deadline": () => {
    const { take } = CallQueue.prototype;
    return altered(CallQueue.prototype, "take", {
      value(this: CallQueue) {
        const next = take.call(this);
        return next === undefined ? undefined : { ...next, deadline: Infinity };
      },
    });
  },
  "the input ends before the last reply": () => {
    const { retire } = WorkerProcess.prototype;
    return altered(WorkerProcess.prototype, "retire", {
      value(this: WorkerProcess) {
        // As if the calls that it has were of no account.
        const calls = altered(this.calls, "size", { get: () => 0 });
        retire.call(this);
        calls();
      },
    });
  },
  "the queue is emptied when a worker crashes": () => {
    const { call } = Dispatcher.prototype;
    let dispatcher: Dispatcher | undefined;
    const undo = altered(Dispatcher.prototype, "call", {
      value(this: Dispatcher, ...given: Parameters<typeof call>) {
        dispatcher = this;
        call.apply(this, given);
      },
    });
    const { crash } = Slot.prototype;
    const undoCrash = altered(Slot.prototype, "crash", {
      value(this: Slot) {
        dispatcher?.refuseAll("WORKER_LOST", "A worker crashed");
        return crash.call(this);
      },
    });
    return () => {
      undo();
      undoCrash();
    };
  },
  "a hung worker takes another call for the one that it does not answer": () => {
    const { expire } = RunningCalls.prototype;
    return altered(RunningCalls.prototype, "expire", {
      value(this: RunningCalls, now: number) {
        const expired = expire.call(this, now);
        for (const call of expired) this.remove(call);
        return expired;
      },
    });
  },
  "a busy worker is given up where another is idle": () => {
    const { resize } = WorkerPool.prototype;
    return altered(WorkerPool.prototype, "resize", {
      value(this: WorkerPool, count: number) {
        const busiest = this.slots.toSorted((a, b) => busyOf(b) - busyOf(a))[0];
        if (count !== this.slots.length - 1 || count === 0) return resize.call(this, count);
        this.slots = this.slots.filter((slot) => slot !== busiest);
        busiest?.worker?.retire();
      },
    });
  },
  "a new worker takes over before it has proved itself": () => {
    const since = Object.getOwnPropertyDescriptor(WorkerProcess.prototype, "since")!;
    return altered(WorkerProcess.prototype, "since", {
      get(this: WorkerProcess) {
        return since.get!.call(this) - (this.state === "ready" ? 1_000 : 0);
      },
    });
  },
  "services are withdrawn as soon as no worker is ready": () => {
    const dueAt = Object.getOwnPropertyDescriptor(Offering.prototype, "dueAt")!;
    return altered(Offering.prototype, "dueAt", {
      get(this: Offering) {
        return dueAt.get!.call(this) - 1_000;
      },
    });
  },
  "what waits is forgotten when a program is stopped": () =>
    altered(Dispatcher.prototype, "refuseAll", { value: () => {} }),
  "calls are forgotten with their worker": () =>
    altered(WorkerProcess.prototype, "loseCalls", {
      value(this: WorkerProcess) {
        this.calls.takeAll();
      },
    }),
  "no timer is set for a worker's start": () =>
    altered(WorkerPool.prototype, "dueAt", { get: () => Infinity }),
};

function busyOf({ worker }: Slot): number {
  return worker?.calls.size ?? 0;
}

/** Replaces a method or getter of an object; gives back what puts the former one in its place. */
function altered<T extends object>(
  object: T,
  name: keyof T,
  change: PropertyDescriptor,
): () => void {
  const before = Object.getOwnPropertyDescriptor(object, name);
  Object.defineProperty(object, name, { ...change, configurable: true });
  return () => {
    if (before === undefined) delete object[name];
    else Object.defineProperty(object, name, before);
  };
}
