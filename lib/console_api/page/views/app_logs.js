// An application's stored logs, from all members.
import { url, useQuery } from "../api.js";
import { box, card, link, loaded } from "../components.js";
import { cli, plainText, timestamp } from "../format.js";
import { h, useState } from "../libraries.js";
import { currentFilter, may, queryOf, setFilter } from "../store.js";

/** @import { Query } from "../api.js" */
/** @import { AppView } from "../../../hosting/apps/protocol/mod.ts" */
/** @import { Content } from "../libraries.js" */
/** @import { LogLine } from "./service.js" */

/**
 * @typedef {Omit<LogLine, "worker"> & { program: string, worker?: number }} StoredLine
 * @typedef {{ lines: StoredLine[], hasOlder: boolean }} Found
 * @typedef {Record<string, string>} Filter The route's query; empty values are left out.
 */

/** Milliseconds between repetitions of a search, which may read every member's whole log. */
const SEARCH_MS = 30_000;
/** Milliseconds between reloads of one program's lines, which may be far back in the log. */
const PROGRAM_MS = 5_000;
/** Lines in the summary's list of errors. */
const ERROR_LINES = 10;
/** Lines on a page of the log. */
const PAGE_LINES = 300;
const RANGES = {
  "": "Any time",
  "15m": "Last 15 minutes",
  "1h": "Last hour",
  "1d": "Last 24 hours",
  "7d": "Last 7 days",
  "custom": "From … to …",
};
const ERRORS = { grep: "error", since: "1d" };

/**
 * Loads the newest lines that match, if the token may read them.
 *
 * @param {string} app
 * @param {Filter} filter
 * @returns {Query<Found>}
 */
export function useLogs(app, filter, lines = PAGE_LINES, version = "") {
  const query = queryOf({ ...filter, ignoreCase: filter["grep"] ? "true" : "", lines: `${lines}` });
  const isSearch = filter["grep"] || filter["until"];
  const pauseMs = () => isSearch ? SEARCH_MS : filter["program"] ? PROGRAM_MS : 0;
  const path = mayReadLogs(app) && url`apps/${app}/logs?` + query;
  return useQuery(path, undefined, undefined, { pauseMs, version });
}

/** Stands in for output that the token may not read. */
export function needsOperate() {
  return box("empty", "Logs need the operate right");
}

/** @param {readonly StoredLine[]} lines */
export function logLines(lines) {
  const sourceOf = (/** @type {StoredLine} */ { member, program, worker }) =>
    `${member.name} ${program.slice(program.indexOf("/") + 1)}${worker ? `#${worker}` : ""}`;
  const width = Math.max(...lines.map((line) => sourceOf(line).length)) + 2;
  const rows = lines.map((line) =>
    h(
      "div",
      { key: `${line.member.id} ${line.at} ${line.seq}`, "data-level": line.level },
      h("span", null, `${timestamp(line.at)} `),
      h("span", { class: "wide" }, sourceOf(line).padEnd(width)),
      plainText(line.text),
    )
  );
  return h("div", { class: "log", tabIndex: 0 }, box("", rows));
}

/** @param {string} app */
export function mayReadLogs(app) {
  return may("operate") || may("deploy", app);
}

/** @param {Found} found */
export function latestErrors({ lines, hasOlder }) {
  // The node's note of a command only quotes it, as in `psql --set=ON_ERROR_STOP=1`.
  const errors = lines.filter(({ program, level }) =>
    !program.endsWith("/exec") || level !== "info"
  );
  if (errors.length > 0) return logLines(errors.slice(-ERROR_LINES));
  const period = hasOlder ? `since ${timestamp(lines[0]?.at ?? 0)}` : "of the last 24 hours";
  return box("empty", `No stored output ${period} contains "error"`);
}

/** @param {{ app: string }} props */
export function ErrorLines({ app }) {
  const found = useLogs(app, ERRORS);
  if (!mayReadLogs(app)) return card("Recent errors", null, needsOperate());
  return card(
    "Recent errors",
    link(url`apps/${app}/logs?` + queryOf(ERRORS), "Search the logs"),
    loaded(found, latestErrors),
  );
}

/** @param {{ app: AppView }} props */
export function AppLogs({ app }) {
  const given = currentFilter();
  /** @type {Filter} */
  const filter = Object.fromEntries(
    ["grep", "program", "since", "until"].map((field) => [field, given.get(field) ?? ""]),
  );
  const [searches, setSearches] = useState(0);
  /** The `until` and `skip` of each step back to older lines. */
  const [steps, setSteps] = useState(/** @type {Filter[]} */ ([]));
  const [frozen, setFrozen] = useState(/** @type {Query<Found> | null} */ (null));
  const { grep = "", program = "", since = "" } = filter;
  const { until = "", skip = "" } = steps.at(-1) ?? filter;
  const live = useLogs(app.name, { ...filter, until, skip }, PAGE_LINES, `${searches}`);
  if (!mayReadLogs(app.name)) return card("Logs", null, needsOperate());
  const found = frozen ?? live;
  const turn = (/** @type {Filter[]} */ next) => {
    setSteps(next);
    setFrozen(null);
  };
  const onSearch = (/** @type {Filter} */ next) => {
    setFilter(next);
    setSearches(searches + 1);
    turn([]);
  };
  const { lines = [], hasOlder = false } = found.data ?? {};
  const older = () => {
    const first = lines[0]?.at ?? 0;
    const time = new Date(first).toISOString();
    // The lines of one millisecond, such as a stack trace, may span several pages.
    const seen = lines.filter(({ at }) => at === first).length + (time === until ? +skip : 0);
    if (hasOlder) turn([...steps, { until: time, skip: `${seen}` }]);
  };
  const isFiltered = Object.values(filter).some(Boolean);
  return h(
    "div",
    { class: "view logs" },
    card(
      "Logs",
      cli("logs", `${app.name}/${program}`, { since, until, grep, "ignore-case": grep !== "" }),
      h(SearchForm, { app, filter, onSearch }),
      loaded(
        found,
        () =>
          lines.length > 0
            ? logLines(lines)
            : box("empty", isFiltered ? "No line matches" : "No output yet"),
      ),
      box(
        "pager",
        h("button", { "aria-disabled": !hasOlder, onClick: older }, "Older"),
        steps.length > 0
          ? h("button", { onClick: () => turn(steps.slice(0, -1)) }, "Newer")
          : h("button", {
            onClick: () => setFrozen(frozen ? null : live),
          }, frozen ? "Follow" : "Freeze"),
      ),
    ),
  );
}

/** @param {{ app: AppView, filter: Filter, onSearch: (filter: Filter) => void }} props */
function SearchForm({ app, filter, onSearch }) {
  const { grep, program, since = "", until } = filter;
  const [isCustom, setCustom] = useState(Boolean(until) || !Object.hasOwn(RANGES, since));
  const onSubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    const fields = new FormData(/** @type {HTMLFormElement} */ (event.currentTarget));
    const value = (/** @type {string} */ name) => String(fields.get(name) ?? "");
    const time = (/** @type {string} */ name) => value(name) && new Date(value(name)).toISOString();
    const isRange = value("range") === "custom";
    setCustom(isRange);
    onSearch({
      grep: value("grep"),
      program: value("program"),
      since: isRange ? time("since") : value("range"),
      until: isRange ? time("until") : "",
    });
  };
  const onChange = (/** @type {Event} */ { target }) =>
    /** @type {HTMLSelectElement} */ (target).form?.requestSubmit();
  /** @type {(label: string, name: string, options: string[][], chosen?: string) => Content} */
  const select = (label, name, options, chosen) =>
    h(
      "select",
      { "aria-label": label, name, onChange },
      options.map(([value, text]) =>
        h("option", { key: value, value, selected: value === chosen }, text)
      ),
    );
  const placed = app.members.flatMap(({ programs }) => programs).sort();
  const scheduled = app.cron?.map((each) => each.program) ?? [];
  const names = [...new Set([...placed, ...scheduled, "install", "build", "migrate", "exec"])];
  const label = "Search for text";
  return h(
    "form",
    { class: "filters", onSubmit },
    h("input", {
      type: "search",
      name: "grep",
      "aria-label": label,
      placeholder: label,
      defaultValue: grep,
    }),
    select(
      "Program",
      "program",
      [["", "All programs"], ...names.map((name) => [name, name])],
      program,
    ),
    select("Time range", "range", Object.entries(RANGES), isCustom ? "custom" : since),
    isCustom &&
      Object.entries({ since: "From", until: "To" }).map(([name, label]) =>
        h("input", {
          type: "datetime-local",
          name,
          "aria-label": label,
          max: "9999-12-31T23:59",
          defaultValue: localTime(filter[name] ?? ""),
        })
      ),
    h("button", { class: "primary" }, "Search"),
  );
}

/** @param {string} time As a `datetime-local` field takes it; empty if it is not a time. */
function localTime(time) {
  const date = new Date(time);
  const shifted = new Date(date.getTime() - date.getTimezoneOffset() * 60_000);
  return shifted.toJSON()?.slice(0, "0000-00-00T00:00".length) ?? "";
}
