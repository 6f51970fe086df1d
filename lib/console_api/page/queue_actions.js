// The actions on jobs, queues and schedules.
import { actionButton } from "./actions.js";
import { post, request, url } from "./api.js";
import { cli, number, plural } from "./format.js";
import { RIGHTS } from "./queue_rights.js";
import { lacking } from "./store.js";

/** @import { BulkResult, JobInfo } from "../../messaging/queues/protocol/mod.ts" */
/** @import { BriefReport } from "../job_report.ts" */

/** The most jobs that one request may change. */
const BATCH = 1_000;

/**
 * The rights that the token lacks for an operation; empty if it may run it.
 *
 * @param {keyof typeof RIGHTS} op
 * @param {string} [queue]
 */
export function lackingFor(op, queue) {
  return lacking(RIGHTS[op], queue);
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
  return [
    (state === "dead" || state === "delayed") && actionButton({
      label: "Retry",
      lacks: lackingFor("retry", queue),
      command: () => cli("queue", "retry", queue, id),
      run: () => change("retry", "Retried"),
    }),
    ["ready", "delayed", "waiting", "running"].includes(state) && actionButton({
      label: "Cancel job",
      lacks: lackingFor("cancel", queue),
      isDestructive: true,
      confirm: `Job ${id} will not finish. If it is running, its worker is told to stop. ` +
        "If it has a step or wait, it runs once more to compensate. Its children are cancelled too.",
      command: () => cli("queue", "cancel", queue, id),
      run: () => cancel(queue, id, false),
    }),
    state === "dead" && actionButton({
      label: "Delete",
      lacks: lackingFor("purge", queue),
      isDestructive: true,
      confirm: `This deletes job ${id}. It cannot be undone.`,
      command: () => cli("queue", "purge", queue, id),
      run: () => change("purge", "Deleted"),
    }),
  ];
}

/**
 * @param {string} queue
 * @param {string} id
 * @param {boolean} kill
 */
async function cancel(queue, id, kill) {
  const path = url`queues/${queue}/jobs/${id}` + (kill ? "?kill" : "");
  const { state } = await (await request(path, { method: "DELETE" })).json();
  if (state === "running") return `Job ${id} was told to stop`;
  return `Job ${id} is ${state === "done" || state === "cancelled" ? state : "being cancelled"}`;
}

/**
 * The actions that only a job's own page has.
 *
 * @param {string} queue
 * @param {BriefReport} job
 */
export function workflowActions(queue, job) {
  const { id, state, body, checkpoint, events, awaitedSignals, cancelled } = job;
  const path = url`queues/${queue}/jobs/${id}`;
  const isFinished = state === "done" || state === "cancelled";
  const compensates = checkpoint !== undefined ||
    events.some(({ type }) => ["step", "sleep", "wait", "children", "backoff"].includes(type));
  const steps = events.flatMap(({ type, name, status }) =>
    type === "signal" || status === "caught" ? [] : name ?? []
  );
  const hasRun = !["ready", "delayed"].includes(state) || steps.length > 0;
  return [
    !isFinished && actionButton({
      label: "Signal",
      lacks: lackingFor("signal", queue),
      confirm: `The signal stays in the mailbox of job ${id} until the job waits for it.`,
      inputs: [
        { label: "Signal name", value: awaitedSignals[0] ?? "", suggestions: awaitedSignals },
        { label: "Value (JSON)", value: "null", isJson: true },
      ],
      command: (values) => cli("queue", "signal", queue, id, ...values),
      async run([name, value]) {
        // The value goes as typed: parsing it here would round large integers.
        const body = `{"name":${JSON.stringify(name)},"value":${value}}`;
        await request(`${path}/signal`, { method: "POST", body });
        return `Sent signal ${name} to job ${id}`;
      },
    }),
    // A finished job without history has no body to run.
    hasRun && state !== "running" && body !== undefined && actionButton({
      label: "Run again",
      lacks: lackingFor("rerun", queue),
      confirm: `Job ${id} forgets that step and all later ones, and repeats their effects. ` +
        "Signals that it has consumed must be sent again.",
      inputs: [{
        label: "From step (empty for the start)",
        value: "",
        isOptional: true,
        suggestions: [...new Set(steps)],
      }],
      command: ([from]) => cli("queue", "retry", queue, id, from ? { from } : { restart: true }),
      run: ([from]) =>
        post(`${path}/rerun`, from ? { from } : {}).then(() => `Job ${id} runs again`),
    }),
    compensates && !isFinished && (state !== "dead" || cancelled) && actionButton({
      label: "Kill",
      lacks: lackingFor("cancel", queue),
      isDestructive: true,
      confirm: `Job ${id} and its children end without compensating.`,
      command: () => cli("queue", "cancel", queue, id, { kill: true }),
      run: () => cancel(queue, id, true),
    }),
  ];
}

/** @param {string} queue */
export function addJobButton(queue) {
  const optionsOf = (/** @type {string[]} */ [, id = "", key = "", group = ""]) =>
    Object.entries({ id, key, group }).filter(([, value]) => value !== "");
  return actionButton({
    label: "Add job",
    lacks: lackingFor("put", queue),
    confirm: `This enqueues a job in ${queue}.`,
    inputs: [
      { label: "Body (JSON)", value: "{}", isJson: true },
      ...["ID", "Ordering key", "Group"].map((name) => ({
        label: `${name} (optional)`,
        value: "",
        isOptional: true,
      })),
    ],
    command: ([body = "", id = "", key = "", group = ""]) =>
      cli("queue", "put", queue, body, { id, key, group }),
    async run(values) {
      const path = url`queues/${queue}/jobs`;
      const query = new URLSearchParams(optionsOf(values));
      const response = await request(`${path}?${query}`, { method: "POST", body: values[0] ?? "" });
      const { id, duplicate } = await response.json();
      if (!lackingFor("job", queue)) location.hash = path + url`/${id}`;
      return duplicate
        ? `Job ${id} already has that ID: nothing was enqueued`
        : `Enqueued job ${id}`;
    },
  });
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
  return total > 0 && ["ready", "delayed", "waiting", "dead"].includes(state) && [
    (state === "delayed" || state === "dead") && actionButton({
      label: "Retry all",
      lacks: lackingFor("retry", queue),
      confirm: `This makes ${jobs} ready to run now.`,
      command: () => cli("queue", "retry", queue, { state }),
      run: (_, progress) => inBatches("retry", "Retried", progress),
    }),
    actionButton({
      label: "Purge",
      lacks: lackingFor("purge", queue),
      isDestructive: true,
      confirm: `This deletes ${jobs}. It cannot be undone.`,
      command: () => cli("queue", "purge", queue, { state }),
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
  return actionButton({
    label,
    lacks: lackingFor(kind === "queue" ? op : `schedule-${op}`, name),
    command: () => cli(kind, op, name),
    run: () => post(url`${kind}s/${name}/${op}`).then(() => `${label}d ${name}`),
  });
}
