import { url, useQuery } from "../api.js";
import { Chart } from "../chart.js";
import {
  badge,
  box,
  card,
  facts,
  form,
  link,
  loaded,
  pager,
  preview,
  table,
  view,
  when,
} from "../components.js";
import { bytes, cli, duration, errorSummary, number } from "../format.js";
import { h, useState } from "../libraries.js";
import { rangePicker, useHistory } from "../range.js";
import {
  addJobButton,
  bulkActions,
  jobActions,
  lackingFor,
  pauseButton,
} from "../queue_actions.js";
import { may } from "../store.js";
import { REASONS } from "./job.js";
import { errorDetails } from "./job_timeline.js";
import { queueBadge } from "./queues.js";

/** @import { Query } from "../api.js" */
/** @import { JobInfo, JobPage, QueueInfo } from "../../../messaging/queues/protocol/mod.ts" */

const PAGE_JOBS = 25;
const STATES = /** @type {const} */ (["ready", "delayed", "waiting", "running", "dead", "done"]);
const TIME_TITLES = {
  ready: "Due",
  delayed: "Due",
  waiting: "Since",
  running: "Started",
  dead: "Failed",
  done: "Finished",
};

/** @param {{ name: string, tab: string | undefined }} props */
export function Queue({ name, tab }) {
  /** @type {Query<QueueInfo>} */
  const query = useQuery(url`queues/${name}`);
  const history = useHistory(url`history?queue=${name}`);
  const state = STATES.find((each) => each === tab) ?? "ready";
  const mayRead = !lackingFor("job", name);
  const finder = mayRead && form(
    (id) => location.hash = url`queues/${name}/jobs/${id}`,
    h("input", {
      name: "value",
      required: true,
      placeholder: "Find a job by ID",
      "aria-label": "Find a job by ID",
    }),
  );
  return view(
    {
      title: name,
      parents: [link("queues", "Queues")],
      status: query.data && queueBadge(query.data),
      actions: query.data && [finder, addJobButton(name), pauseButton("queue", query.data)],
    },
    loaded(query, (queue) => [
      queue.problem && box("notice bad", queue.problem),
      rangePicker(history),
      box(
        "columns",
        h(Chart, {
          title: "Depth",
          history,
          series: [["Ready", "ready", "accent"], ["Delayed", "delayed", "doubtful"], [
            "Waiting",
            "waiting",
            "neutral",
          ], [
            "Dead",
            "dead",
            "bad",
          ]],
        }),
        h(Chart, {
          title: "Throughput (jobs per second)",
          history,
          series: [["Enqueued", "putPerSecond", "accent"], ["Done", "donePerSecond", "good"], [
            "Failed",
            "failuresPerSecond",
            "bad",
          ]],
        }),
      ),
      card(
        "Jobs",
        bulkActions(name, state, queue.counts[state] ?? 0),
        tabs(queue, state),
        mayRead || (state === "dead" && may("operate"))
          ? h(Jobs, {
            key: `${state} ${hasHistory(queue)}`,
            name,
            state,
            newestFirst: state === "done" && hasHistory(queue),
          })
          : box("empty", `Viewing jobs needs the right consume:${name}`),
      ),
      card("Details", cli("queue", "show", name), details(queue)),
    ]),
  );
}

/**
 * @param {QueueInfo} queue
 * @param {string} current
 */
function tabs({ name, counts }, current) {
  return box(
    "tabs",
    STATES.map((state) => {
      const tone = state === "dead" && counts.dead > 0 ? "bad" : "neutral";
      const count = h("span", { class: `badge ${tone}` }, number(counts[state] ?? 0));
      return h(
        "a",
        { href: url`#queues/${name}/${state}`, "aria-current": state === current },
        `${state} `,
        count,
      );
    }),
  );
}

/** @param {QueueInfo} queue If it has any, its master can also list jobs in reverse. */
function hasHistory({ historyBytes }) {
  return historyBytes !== undefined;
}

/** @param {{ name: string, state: typeof STATES[number], newestFirst: boolean }} props */
function Jobs({ name, state, newestFirst }) {
  const [cursors, setCursors] = useState(/** @type {string[]} */ ([]));
  const after = cursors.at(-1);
  const lacks = lackingFor("job", name);
  /** @type {Query<JobPage>} */
  const page = useQuery(
    url`queues/${name}/jobs?state=${state}&limit=${PAGE_JOBS}` +
      (newestFirst ? "&reverse" : "") + (after ? url`&after=${after}` : ""),
  );
  return [
    loaded(page, ({ jobs }) =>
      table(
        jobs,
        [
          [
            "ID",
            (
              { id, dedupId },
            ) => [
              lacks ? id : link(url`queues/${name}/jobs/${id}`, id),
              dedupId && h("small", { class: "preview alias" }, dedupId),
            ],
          ],
          lacks ? ["Error", cause, "fill"] : state === "done"
            ? [
              "Result",
              (job) => job.state === "done" ? preview(job.result) : badge(job.state),
              "fill",
            ]
            : [
              "Body",
              (
                { body, error },
              ) => [
                preview(body),
                error && h("span", { class: "preview bad" }, errorSummary(error)),
              ],
              "fill",
            ],
          ["Failed attempts", (job) => job.failures + job.crashes + job.losses, "number wide"],
          [TIME_TITLES[state], ({ at }) => when(at), "wide"],
          ["", (job) => box("actions", jobActions(name, job)), "wide"],
        ],
        after ? "No more jobs" : `No ${state} jobs`,
        ({ id }) => id,
      )),
    lacks && box("pager", `Bodies and timelines need the right ${lacks}`),
    pager(cursors, page.data?.next, setCursors),
  ];
}

/** @param {JobInfo} job */
function cause({ error, reason }) {
  return error === undefined ? reason && REASONS[reason] : errorDetails(error);
}

/** @param {QueueInfo} queue */
function details({ options, ...queue }) {
  const { to, historyMs = null } = options;
  const rateText = (/** @type {typeof options.groupRate} */ rate) =>
    rate && `${number(rate.limit)} per ${duration(rate.perMs)}`;
  return facts({
    "Consumers": queue.consumers,
    "Service": to === null ? undefined : link(url`services/${to}`, to),
    "One-phase commit in": options.onePhase ?? undefined,
    "XATMI replies": options.replies ?? undefined,
    "Longest wait": duration(queue.oldestAgeMs || null),
    "Size": `${bytes(queue.bytes)} of ${bytes(options.maxBytes)}`,
    "Storage": queue.durable ? "On disk" : "In memory only",
    "Attempts": options.attempts,
    "Backoff": `${duration(options.backoffMs)} to ${duration(options.maxBackoffMs)}`,
    "Run timeout": duration(options.runTimeoutMs),
    "Concurrency limit": options.concurrency,
    "Rate limit": rateText(options.rate),
    "Concurrency per group": options.groupConcurrency,
    "Rate per group": rateText(options.groupRate),
    "History kept for": historyMs === null ? "1d, for workflows only" : duration(historyMs),
    "History size": queue.historyBytes && bytes(queue.historyBytes),
    "Results kept for": duration(options.keepResultsMs),
  });
}
