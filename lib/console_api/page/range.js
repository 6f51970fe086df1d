// The time range of the charts, and their data. The range is in the URL's query, and not in its
// fragment, so that it holds for all views.
import { useQuery } from "./api.js";
import { box } from "./components.js";
import { h } from "./libraries.js";
import { store, update } from "./store.js";

/** @import { Query } from "./api.js" */
/** @import { Coverage, Point } from "../../monitoring/history/reading/mod.ts" */
/** @import { SeenMark, StoredMarks } from "../../monitoring/history/reading/mod.ts" */

/**
 * @typedef {object} History
 * @property {Point[]} points
 * @property {number} [stepMs] Set if the members have stored the points.
 * @property {Range} range
 * @property {SeenMark[]} marks Those within the range, oldest first.
 * @property {SeenMark | undefined} incident The latest, even if it is before the range.
 * @property {SeenMark | undefined} recovery The end of that incident, if it has one.
 * @property {boolean} isRecorded Whether any member stores a history.
 * @property {string} missing What the points lack; empty if they are complete.
 *
 * @typedef {{ name: string, label: string, spanMs: number }} Range
 */

const HOUR_MS = 3_600_000;
const LIVE = { name: "15m", label: "Live", spanMs: HOUR_MS / 4 };
const HOURS = { name: "3h", label: "3 hours", spanMs: 3 * HOUR_MS };
const DAY = { name: "24h", label: "Day", spanMs: 24 * HOUR_MS };
const WEEK = { name: "7d", label: "Week", spanMs: 7 * DAY.spanMs };
const RANGES = [LIVE, HOURS, DAY, WEEK];

/** Each reload of the stored history makes every member read its file. */
export const STORED_PACE = { pauseMs: () => 15_000, version: "" };

/**
 * Loads the points of a route, and the marks, for the current range.
 *
 * @param {string} path
 * @param {string} [app] Leaves out the marks of other applications. Their failovers stay, since
 * one of them may be this one's database.
 * @returns {History}
 */
export function useHistory(path, app) {
  const chosen = RANGES.find(({ name }) =>
    name === new URL(location.href).searchParams.get("range")
  );
  const marksPath = `marks?range=${(chosen === WEEK ? WEEK : DAY).name}`;
  /** @type {Query<StoredMarks>} */
  const stored = useQuery(marksPath, undefined, undefined, STORED_PACE);
  const marks = (stored.data?.marks ?? [])
    .filter((mark) => app === undefined || mark.kind === "failover" || (mark.app ?? app) === app);
  const incident = marks.findLast(({ tone }) => tone === "bad");
  const recovery = incident?.subject === undefined
    ? undefined
    : marks.find((mark) =>
      mark.tone === "good" && mark.subject === incident.subject && mark.kind === incident.kind &&
      mark.time >= incident.time
    );
  const isRecorded = Boolean(stored.data?.recorded.length);
  const range = chosen ?? (isRecorded ? rangeThatShows(incident) : LIVE);
  const storedPath = `${path}${path.includes("?") ? "&" : "?"}range=${range.name}`;
  /** @type {Query<{ points: Point[], stepMs?: number } & Partial<Coverage>>} */
  const { data, error } = useQuery(
    range === LIVE ? path : storedPath,
    undefined,
    undefined,
    range === LIVE ? undefined : STORED_PACE,
  );
  return {
    points: [],
    ...data,
    range,
    marks: marks.filter((mark) => isWithin(range, mark)),
    incident,
    recovery,
    isRecorded,
    missing: error?.code ? error.message : missingText(data ?? {}),
  };
}

/**
 * The buttons that choose the range, and what its charts lack.
 *
 * @param {History} history
 */
export function rangePicker({ range, isRecorded, missing }) {
  const buttons = RANGES.map((each) =>
    h("button", { "aria-pressed": each === range, onClick: () => choose(each) }, each.label)
  );
  return (isRecorded || range !== LIVE) && box(
    "ranges",
    h("div", { class: "actions", role: "group", "aria-label": "Time range" }, buttons),
    h("small", null, missing),
  );
}

/** @param {Partial<Coverage>} coverage */
export function missingText({ unreachable = [], unrecorded = [] }) {
  return [
    unreachable.length > 0 && `Incomplete: no answer from ${unreachable.join(", ")}.`,
    unrecorded.length > 0 &&
    `No history on ${unrecorded.join(", ")}: it needs --data.`,
  ].filter(Boolean).join(" ");
}

/** @param {Range} range */
export function choose({ name }) {
  history.replaceState(null, "", `?range=${name}${location.hash}`);
  update({});
}

/** @param {SeenMark | undefined} mark */
export function rangeThatShows(mark) {
  return [HOURS, DAY].find((range) => !mark || isWithin(range, mark)) ?? WEEK;
}

/**
 * @param {Range} range
 * @param {SeenMark} mark
 */
function isWithin({ spanMs }, { time }) {
  return time >= Date.now() + store.clockOffsetMs - spanMs;
}
