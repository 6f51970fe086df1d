import { url } from "../api.js";
import { badge, box, card, expandable, link, table, toneOf } from "../components.js";
import { duration, errorSummary, plainText, plural, timestamp } from "../format.js";
import { h } from "../libraries.js";
import { store } from "../store.js";

/** @import { JobEvent } from "../../../messaging/queues/report/mod.ts" */
/** @import { BriefReport } from "../../job_report.ts" */

/** The statuses of events that last until now. */
const ONGOING = ["waiting", "running", "unfinished"];

/** @param {BriefReport} job */
export function timeline({ events, omitted, state, at }) {
  const hasEnded = ["done", "dead", "cancelled"].includes(state);
  const now = hasEnded ? at : Date.now() + store.clockOffsetMs;
  const endOf = (/** @type {JobEvent} */ { endedAt, status = "" }) =>
    endedAt ?? (!hasEnded && ONGOING.includes(status) ? now : undefined);
  const first = Math.min(...events.map(({ at }) => at));
  const span = Math.max(1, ...events.map((event) => (endOf(event) ?? event.at) - first));
  const took = (/** @type {JobEvent} */ event) => {
    const end = endOf(event);
    return end === undefined ? "" : end <= event.at ? "0ms" : duration(end - event.at);
  };
  const bar = (/** @type {JobEvent} */ event) => {
    const left = `${100 * (event.at - first) / span}%`;
    const width = `${100 * Math.max(0, (endOf(event) ?? 0) - event.at) / span}%`;
    return box("track", h("div", { class: toneOf(event.status ?? ""), style: { left, width } }));
  };
  return card(
    "Timeline",
    null,
    omitted > 0 &&
      box(
        "notice neutral",
        `${plural(omitted, "earlier event")} omitted; muster queue job lists all`,
      ),
    box(
      "timeline",
      table(events, [
        ["Time", ({ at }) => timestamp(at), "wide"],
        ["Event", (event) => [title(event), details(event)], "fill"],
        ["Status", ({ status }) => status ? badge(status) : ""],
        ["Took", took, "number"],
        ["", bar, "wide"],
      ], "No events"),
    ),
  );
}

/** @param {JobEvent} event */
function title({ type, name, note, until, job }) {
  return box(
    `event ${type}-event`,
    h("small", null, type),
    job && link(url`queues/${job.queue}/jobs/${job.id}`, `${job.queue} ${job.id}`),
    name !== undefined && h("b", null, name),
    note && h(type === "log" ? "code" : "span", null, plainText(note)),
    until && h("span", null, `until ${timestamp(until)}`),
  );
}

/** @param {JobEvent} event */
function details({ value, error }) {
  if (error !== undefined) return errorDetails(error);
  return value !== undefined && value !== null && expandable(value);
}

/** @param {string} error Shown by its message, and in full after a click. */
export function errorDetails(error) {
  return h(
    "details",
    null,
    h("summary", null, h("span", { class: "bad" }, errorSummary(error))),
    h("pre", { class: "bad", tabIndex: 0 }, plainText(error)),
  );
}
