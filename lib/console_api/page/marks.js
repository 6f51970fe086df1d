// Deploys, failovers, outages and alerts of the past, as lists.
import { useQuery } from "./api.js";
import { Chart } from "./chart.js";
import { box, card, loaded, table } from "./components.js";
import { duration, relative, timestamp } from "./format.js";
import { h, useState } from "./libraries.js";
import { choose, missingText, rangeThatShows, STORED_PACE } from "./range.js";

/** @import { Query } from "./api.js" */
/** @import { History } from "./range.js" */
/** @import { SeenMark, StoredMarks } from "../../monitoring/history/reading/mod.ts" */

/** Rows that a list shows until it is expanded. */
const FIRST_ROWS = 10;

/** The alerts of the last week. */
export function PastAlerts() {
  /** @type {Query<StoredMarks>} */
  const query = useQuery("marks?range=7d&kind=alert", undefined, undefined, STORED_PACE);
  return card(
    "Past alerts",
    null,
    loaded(query, (found) => [
      box("notice doubtful", missingText(found) || null),
      h(MarkList, { marks: found.marks, whenEmpty: "No alert was recorded in the last week" }),
    ]),
  );
}

/**
 * Names the latest incident, for somebody who comes after it is over.
 *
 * @param {History} history
 */
export function incidentNotice({ incident, recovery }) {
  const length = incident && recovery && `; it lasted ${duration(recovery.time - incident.time)}`;
  const onClick = () => {
    choose(rangeThatShows(incident));
    document.querySelector(".ranges")?.scrollIntoView();
  };
  return incident && box(
    "notice neutral incident",
    h("span", null, `Last incident, ${relative(incident.time)}: ${incident.text}${length ?? ""}`),
    h("button", { onClick }, "Show"),
  );
}

/**
 * Shows outages even in a cluster without traffic. Only the stored history has these series.
 *
 * @param {History} history
 */
export function outageChart(history) {
  return history.stepMs !== undefined && h(Chart, {
    title: "Outages",
    history,
    top: 4,
    series: [
      ["Members down", "membersDown", "bad"],
      ["Programs down", "programsDown", "doubtful"],
      ["Members without a master", "withoutMaster", "neutral"],
    ],
  });
}

/** @param {History} history Without marks, there is no card. */
export function timelineCard({ marks }) {
  return marks.length > 0 && card("Timeline", null, h(MarkList, { marks, whenEmpty: "" }));
}

/** @param {{ marks: SeenMark[], whenEmpty: string }} props */
function MarkList({ marks, whenEmpty }) {
  const [limit, setLimit] = useState(FIRST_ROWS);
  const more = h("button", { onClick: () => setLimit(Infinity) }, `Show all ${marks.length}`);
  return [
    table(marks.toReversed().slice(0, limit), [
      ["Time", ({ time }) => h("time", { title: relative(time) }, shortTime(time))],
      ["Type", ({ kind }) => kind, "wide"],
      ["Event", ({ tone, text }) => h("span", { class: `dot ${tone}` }, text), "fill"],
      ["Recorded by", ({ seenBy }) => namesOf(seenBy), "wide"],
    ], whenEmpty),
    marks.length > limit && box("pager", more),
  ];
}

/** @param {number} time Within a week, a day needs no year, which would not fit a phone. */
function shortTime(time) {
  return timestamp(time).replace(/.* /, new Date(time).toDateString().slice(4, 11));
}

/** @param {readonly string[]} members */
function namesOf(members) {
  return members.length > 3 ? `${members.length} members` : members.join(", ");
}
