import { ConsumerSession } from "../../lib/queues/client/consumer_session.ts";
import { Catalog } from "../../lib/queues/table/catalog.ts";
import { DedupWindow } from "../../lib/queues/table/dedup_window.ts";
import { Deliveries } from "../../lib/queues/table/deliveries.ts";
import { HANDLERS } from "../../lib/queues/table/handlers.ts";
import { JobIndex } from "../../lib/queues/table/job_index.ts";
import { QueueState } from "../../lib/queues/table/queue_state.ts";

/** Replaces a method until the result is disposed of. */
function patch<T, K extends keyof T>(
  owner: T,
  name: K,
  replace: (original: T[K]) => T[K],
): Disposable {
  const original = owner[name];
  owner[name] = replace(original);
  return { [Symbol.dispose]: () => owner[name] = original };
}

/** A bug in the table for each guarantee. The model test and the simulator must find them all. */
export const TABLE_BUGS: Record<string, () => Disposable> = {
  "once: ids are forgotten": () => patch(DedupWindow.prototype, "add", () => () => {}),
  "one holder: a stale token settles another delivery": () =>
    patch(Deliveries.prototype, "held", (held) =>
      function (this: Deliveries, token, principal) {
        const found = held.call(this, token, principal);
        return "error" in found ? [...this.holds.values()][0] ?? found : found;
      }),
  "order: keys are ignored": () =>
    patch(JobIndex.prototype, "add", (add) =>
      function (this: JobIndex, job) {
        add.call(this, { ...job, key: 0 });
      }),
  "nothing dropped: dead jobs vanish": () =>
    patch(QueueState.prototype, "bury", () =>
      function (this: QueueState, job) {
        this.discard(job);
      }),
  "counters: a release counts as a failure": () =>
    patch(
      Deliveries.prototype,
      "settle",
      (settle) =>
        function (this: Deliveries, hold, how, stamp) {
          settle.call(
            this,
            hold,
            how.action === "release" ? { action: "fail", token: "" } : how,
            stamp,
          );
        },
    ),
  "atomic: jobs commit before the compares are checked": () =>
    patch(Catalog.prototype, "prepare", (prepare) =>
      function (this: Catalog, ...args) {
        const commit = prepare.apply(this, args);
        if (typeof commit !== "function") return commit;
        const jobs = commit();
        return () => jobs;
      }),
  "limits: running jobs are not counted": () =>
    patch(Deliveries.prototype, "allowance", (allowance) =>
      function (this: Deliveries, now) {
        return allowance.call(this, now) + this.holds.size;
      }),
  "schedules: firing does not always advance the schedule": () =>
    patch(
      HANDLERS,
      "schedule-fire",
      (fire) => (catalog, command, executor) =>
        fire(
          catalog,
          command.seed % 4 === 0 ? { ...command, next: command.due } : command,
          executor,
        ),
    ),
};

/** Bugs outside the table, which only the simulator can find. */
export const CLIENT_BUGS: Record<string, () => Disposable> = {
  "one holder: handlers are not told of a lost lease": () =>
    patch(ConsumerSession.prototype, "retire", (retire) =>
      function (this: ConsumerSession) {
        retire.call(this);
      }),
};
