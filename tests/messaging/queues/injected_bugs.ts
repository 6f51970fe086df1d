import { ConsumerSession } from "../../../lib/messaging/queues/client/consumer_session.ts";
import { JobWriter } from "../../../lib/messaging/queues/client/job_writer.ts";
import { StepRecords } from "../../../lib/messaging/queues/client/step_records.ts";
import { Catalog } from "../../../lib/messaging/queues/table/catalog.ts";
import { DedupWindow } from "../../../lib/messaging/queues/table/dedup_window.ts";
import { Deliveries } from "../../../lib/messaging/queues/table/deliveries.ts";
import { Family } from "../../../lib/messaging/queues/table/family.ts";
import { Groups } from "../../../lib/messaging/queues/table/groups.ts";
import { HANDLERS } from "../../../lib/messaging/queues/table/handlers.ts";
import { JobIndex } from "../../../lib/messaging/queues/table/job_index.ts";
import { Journal } from "../../../lib/messaging/queues/table/journal.ts";
import { QueueState } from "../../../lib/messaging/queues/table/queue_state.ts";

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

/** A bug in the table for each guarantee of workflows. */
export const WORKFLOW_BUGS: Record<string, () => Disposable> = {
  "a recorded step never runs again: a release forgets the records": () =>
    patch(QueueState.prototype, "requeue", (requeue) =>
      function (this: QueueState, job, ...rest) {
        requeue.call(this, job, ...rest);
        this.jobs.update(job, () => this.context.journal.drop(job));
      }),
  "no wake-up is lost: parking ignores the waits that have ended meanwhile": () =>
    patch(
      Deliveries.prototype,
      "settle",
      (settle) =>
        function (this: Deliveries, hold, how, stamp) {
          const waits = how.action === "park" &&
            how.waits.filter(({ type }) => type !== "recorded");
          settle.call(
            this,
            hold,
            waits && waits.length > 0 ? { ...how, waits } as typeof how : how,
            stamp,
          );
        },
    ),
  "no wake-up is lost: a signal wakes only a job that was waiting": () =>
    patch(Journal.prototype, "post", (post) =>
      function (this: Journal, job, signal, name) {
        post.call(this, job, signal, job.state === "waiting" ? name : 0);
      }),
  "a signal is consumed once: it stays in the mailbox": () =>
    patch(Journal.prototype, "consume", (consume) =>
      function (this: Journal, job, row, index) {
        consume.call(this, job, row, index);
        this.mailbox.set(row);
      }),
  "children are created once: a repeated spawn is applied": () =>
    patch(HANDLERS, "spawn", (spawn) => (catalog, command, executor) => {
      const hold = catalog.queues.get(command.queue)?.deliveries.held(command.token, undefined);
      if (hold !== undefined && "saved" in hold) hold.saved = 0;
      return spawn(catalog, command, executor);
    }),
  "no parent is stranded: a deleted child is no outcome": () =>
    patch(Family.prototype, "ended", (ended) =>
      function (this: Family, child, outcome, now) {
        if (!outcome.error?.includes("purged")) ended.call(this, child, outcome, now);
      }),
  "cancellation reaches children: it is not passed on": () =>
    patch(Family.prototype, "spread", (spread) =>
      function (this: Family, stamp) {
        using _ = patch(Family.prototype, "cancel", () => () => {});
        spread.call(this, stamp);
      }),
  "old consumers get no records: the capability is ignored": () =>
    patch(JobIndex.prototype, "next", (next) =>
      function (this: JobIndex) {
        return next.call(this, true);
      }),
  "limits of groups: running jobs are not counted": () =>
    patch(Groups.prototype, "countRunning", () => () => {}),
};

/** Bugs outside the table, which only the simulator can find. */
export const CLIENT_BUGS: Record<string, () => Disposable> = {
  "one holder: handlers are not told of a lost lease": () =>
    patch(ConsumerSession.prototype, "retire", (retire) =>
      function (this: ConsumerSession) {
        retire.call(this);
      }),
};

/** Bugs in how the client runs workflows. */
export const WORKFLOW_CLIENT_BUGS: Record<string, () => Disposable> = {
  "a recorded step never runs again: it returns before it is stored": () =>
    patch(JobWriter.prototype, "append", (append) =>
      function (this: JobWriter, step) {
        append.call(this, step).catch(() => {});
        return Promise.resolve();
      }),
  "children are created once: a run overlooks those that have not ended": () =>
    patch(StepRecords.prototype, "named", (named) =>
      function (this: StepRecords, name) {
        const known = named.call(this, name);
        const isOpen = known?.main?.type === "children" && !this.outcomesOf(known.main);
        return isOpen ? undefined : known;
      }),
};
