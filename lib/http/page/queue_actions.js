// The actions on jobs, queues and schedules.
import { actionButton } from "./actions.js";
import { post, request, url } from "./api.js";
import { cli, number, plural } from "./format.js";
import { RIGHTS } from "./queue_rights.js";
import { may } from "./store.js";

/** @import { BulkResult, JobInfo } from "../../queues/protocol/mod.ts" */

/** The most jobs that one request may change. */
const BATCH = 1_000;

/**
 * Whether the token may run an operation.
 *
 * @param {keyof typeof RIGHTS} op
 * @param {string} [queue]
 */
export function mayRun(op, queue) {
  return RIGHTS[op].some((right) => may(right, right === "consume" ? queue : undefined));
}

/**
 * @param {string} queue
 * @param {JobInfo} job
 */
export function jobActions(queue, { id, state }) {
  const change = async (/** @type {string} */ op, /** @type {string} */ verb) => {
    const { count } = await post(url`queues/${queue}/${op}`, { ids: [id] });
    return count > 0 ? `${verb} job ${id}` : `Job ${id} is no longer ${state}`;
  };
  return (mayRun("retry", queue) || mayRun("cancel", queue)) && [
    (state === "dead" || state === "delayed") && actionButton({
      label: "Retry",
      command: () => cli("queue", "retry", queue, id),
      run: () => change("retry", "Retried"),
    }),
    ["ready", "delayed", "running"].includes(state) && actionButton({
      label: "Cancel job",
      isDestructive: true,
      confirm: `Job ${id} will not run again. If it is running, its worker is told to stop.`,
      command: () => cli("queue", "cancel", queue, id),
      async run() {
        const response = await request(url`queues/${queue}/jobs/${id}`, { method: "DELETE" });
        const { state } = await response.json();
        return state === "running" ? `Job ${id} was told to stop` : `Job ${id} is ${state}`;
      },
    }),
    state === "dead" && mayRun("purge", queue) && actionButton({
      label: "Delete",
      isDestructive: true,
      confirm: `This deletes job ${id}. It cannot be undone.`,
      command: () => cli("queue", "purge", queue, id),
      run: () => change("purge", "Deleted"),
    }),
  ];
}

/**
 * The actions on all jobs in a state. They stop at the confirmed `total`, even if more jobs arrive.
 *
 * @param {string} queue
 * @param {string} state
 * @param {number} total
 */
export function bulkActions(queue, state, total) {
  /**
   * @param {string} op
   * @param {string} verb
   * @param {(text: string) => void} progress
   */
  const inBatches = async (op, verb, progress) => {
    let done = 0;
    while (done < total) {
      const limit = Math.min(BATCH, total - done);
      /** @type {BulkResult} */
      const { count } = await post(url`queues/${queue}/${op}`, { state, limit });
      if (count === 0) break;
      done += count;
      progress(`${verb} ${number(done)} of ${plural(total, "job")}…`);
    }
    return `${verb} ${plural(done, "job")}`;
  };
  const jobs = `${plural(total, `${state} job`)} in ${queue}`;
  return total > 0 && ["ready", "delayed", "dead"].includes(state) && [
    state !== "ready" && mayRun("retry", queue) && actionButton({
      label: "Retry all",
      confirm: `This makes ${jobs} ready to run now.`,
      command: () => cli("queue", "retry", queue, "--state", state),
      run: (_, progress) => inBatches("retry", "Retried", progress),
    }),
    mayRun("purge", queue) && actionButton({
      label: "Purge",
      isDestructive: true,
      confirm: `This deletes ${jobs}. It cannot be undone.`,
      command: () => cli("queue", "purge", queue, "--state", state),
      run: (_, progress) => inBatches("purge", "Deleted", progress),
    }),
  ];
}

/**
 * @param {"queue" | "schedule"} kind
 * @param {{ name: string, paused: boolean }} target
 */
export function pauseButton(kind, { name, paused }) {
  const op = paused ? "resume" : "pause";
  const label = paused ? "Resume" : "Pause";
  return mayRun(kind === "queue" ? op : `schedule-${op}`, name) && actionButton({
    label,
    command: () => cli(kind, op, name),
    run: () => post(url`${kind}s/${name}/${op}`).then(() => `${label}d ${name}`),
  });
}
