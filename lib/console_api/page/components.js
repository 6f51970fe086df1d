// The building blocks of all views. Strings only ever become text nodes, never markup.
import { url } from "./api.js";
import { NONE, relative, timestamp } from "./format.js";
import { h } from "./libraries.js";
import { currentFilter, setFilter } from "./store.js";

/** @import { Query } from "./api.js" */
/** @import { Content } from "./libraries.js" */

/** Characters of a value that a table cell holds. */
const PREVIEW_CHARACTERS = 300;

const TONES = Object.entries({
  good: ["alive", "active", "running", "ready", "done", "committed", "finished", "live"],
  doubtful: [
    "suspect",
    "paused",
    "delayed",
    "waiting",
    "starting",
    "unready",
    "aborting",
    "prepared",
  ],
  bad: [
    "dead",
    "crash-looping",
    "failing",
    "failed",
    "blocked",
    "in-doubt",
    "hazard",
    "disconnected",
    "down",
  ],
  accent: ["master", "primary", "committing", "action"],
}).concat(Object.entries({
  // Releases, rollouts and their members.
  good: ["switched", "current"],
  doubtful: ["reverting", "behind", "away"],
  accent: [
    "in progress",
    "deploying",
    "copying",
    "building",
    "installing",
    "migrating",
    "switching",
  ],
})).concat(Object.entries({
  // Cron runs, volumes and certificates.
  good: ["succeeded", "valid"],
  bad: ["unknown", "missing", "expired"],
})).concat(Object.entries({
  // Placement and standbys.
  good: ["up"],
  doubtful: ["pauses", "filling", "taking-over", "unplaced"],
  bad: ["stops", "undecided"],
})).concat(Object.entries({
  // The events of a job.
  good: ["signalled"],
  doubtful: ["timed out", "buffered", "unfinished", "caught"],
  bad: ["rejected", "crashed", "lost"],
})).concat(Object.entries({
  // Backups, alerts and secrets.
  good: ["complete", "ok"],
  doubtful: ["partial", "not sent", "not rolled out"],
  bad: ["firing", "exposed"],
  accent: ["rolling out"],
}));

/** @param {string} state */
export function toneOf(state) {
  return TONES.find(([, states]) => states.includes(state))?.[0] ?? "neutral";
}

/** @param {string} state */
export function badge(state) {
  return h("span", { class: `badge ${toneOf(state)}`, "data-state": state }, state);
}

/**
 * @param {string} route
 * @param {Content} text
 */
export function link(route, text) {
  return h("a", { href: `#${route}` }, text);
}

/** @param {string} d An SVG path. */
export function icon(d) {
  return h("svg", { viewBox: "0 0 18 18", "aria-hidden": true }, h("path", { d }));
}

/** @param {{ id: string, name: string }} member */
export function memberLink({ id, name }) {
  return link(url`members/${id}`, name);
}

/** @param {number | string} time */
export function when(time) {
  return h("time", { title: timestamp(time) }, relative(time));
}

/**
 * @param {string} className
 * @param {Content[]} children
 */
export function box(className, ...children) {
  return h("div", { class: className }, ...children);
}

/**
 * @param {Content} content
 * @param {string | undefined} caption Shown below it, in small print.
 */
export function captioned(content, caption) {
  return [box("", content), h("small", null, caption)];
}

/**
 * A view under its heading.
 *
 * @param {{ title: string, parents?: Content[], status?: Content, actions?: Content }} heading
 * @param {Content[]} children
 */
export function view({ title, parents = [], status, actions }, ...children) {
  return box(
    "view",
    box(
      "heading",
      parents.map((parent) => box("parent", parent)),
      h("h1", null, title),
      status,
      box("actions", actions),
    ),
    ...children,
  );
}

/**
 * @param {string} title
 * @param {Content} aside Controls, or as a string the command that shows the same data.
 * @param {Content[]} children
 */
export function card(title, aside, ...children) {
  const extra = typeof aside === "string"
    ? h("code", { class: "command wide" }, aside)
    : box("actions", aside);
  return h(
    "section",
    { class: "card", "aria-label": title },
    h("header", null, h("h2", null, title), extra),
    ...children,
  );
}

/**
 * @template Row
 * @param {readonly Row[]} rows
 * @param {[title: string, cell: (row: Row) => Content, className?: string][]} columns Classes:
 * `number` aligns right, `wide` is hidden on phones, and `fill` takes the remaining width.
 * @param {Content} whenEmpty
 * @param {(row: Row) => string} [keyOf] Keeps the focus on a row's controls when rows move.
 */
export function table(rows, columns, whenEmpty, keyOf) {
  if (rows.length === 0) return box("empty", whenEmpty);
  const head = columns.map(([title, , style]) => h("th", { class: style }, title));
  const body = rows.map((row) => {
    const cells = columns.map(([title, cell, style]) => {
      const content = cell(row) ?? NONE;
      // Any name can be long enough to push the other columns off the page.
      const isBounded = title !== "" && (style ?? "wide") === "wide";
      return h("td", { class: style }, isBounded ? box("bounded", content) : content);
    });
    return h("tr", { key: keyOf?.(row) }, cells);
  });
  return box(
    "scroll",
    h("table", null, h("thead", null, h("tr", null, head)), h("tbody", null, body)),
  );
}

/** @param {Record<string, Content>} values By label; those that are `undefined` are left out. */
export function facts(values, className = "facts") {
  const items = Object.entries(values).map(([label, value]) =>
    value !== undefined && box("", h("dt", null, label), h("dd", null, value ?? NONE))
  );
  return h("dl", { class: className }, items);
}

/** @param {Record<string, Content>} values Headline figures by label. */
export function stats(values) {
  return facts(values, "stats");
}

/** @param {unknown} value */
export function json(value) {
  return h("pre", { tabIndex: 0 }, JSON.stringify(value, null, 2));
}

/** @param {unknown} value Shown on one line. */
export function preview(value) {
  const text = typeof value === "string" ? value : JSON.stringify(value) ?? NONE;
  return h("code", { class: "preview" }, text.slice(0, PREVIEW_CHARACTERS));
}

/** @param {unknown} value Shown on one line, and in full after a click. */
export function expandable(value) {
  return h("details", null, h("summary", null, preview(value)), json(value));
}

/**
 * @param {string} text
 * @param {string} command
 */
export function hint(text, command) {
  return [h("p", null, text), h("code", { class: "command" }, command)];
}

/**
 * The search field of a view, and its text, which is kept in the URL.
 *
 * @param {string} label
 * @param {string} [name] The parameter in the URL.
 * @param {() => void} [onChange]
 * @returns {[text: string, field: Content]}
 */
export function search(label, name = "filter", onChange) {
  const value = currentFilter().get(name) ?? "";
  const onInput = (/** @type {Event} */ { target }) => {
    onChange?.();
    if (target instanceof HTMLInputElement) setFilter({ [name]: target.value });
  };
  const props = { type: "search", "aria-label": label, placeholder: label, value, onInput };
  return [value, h("input", props)];
}

/**
 * A form with at most one field, named `value`.
 *
 * @param {(value: string) => unknown} submit
 * @param {Content[]} children
 */
export function form(submit, ...children) {
  const onSubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    const fields = new FormData(/** @type {HTMLFormElement} */ (event.target));
    submit(String(fields.get("value") ?? "").trim());
  };
  return h("form", { onSubmit }, ...children);
}

/**
 * Previous and Next buttons for a list that pages by cursor.
 *
 * @param {string[]} cursors Those that led to the current page.
 * @param {string | null | undefined} next
 * @param {(cursors: string[]) => void} turn
 */
export function pager(cursors, next, turn) {
  // Unlike `disabled`, `aria-disabled` lets a button keep the focus while the page loads.
  const back = { "aria-disabled": cursors.length === 0, onClick: () => turn(cursors.slice(0, -1)) };
  const forward = { "aria-disabled": !next, onClick: () => next && turn([...cursors, next]) };
  return (cursors.length > 0 || Boolean(next)) &&
    box(
      "pager",
      `Page ${cursors.length + 1}`,
      h("button", back, "Previous"),
      h("button", forward, "Next"),
    );
}

/**
 * Renders a query's data, its error, and the members that did not answer it.
 *
 * @template {object} T
 * @param {Query<T>} query
 * @param {(data: T) => Content} show
 */
export function loaded({ data, error }, show) {
  const { silent = [] } = /** @type {{ silent?: { member: { name: string } }[] }} */ (data ?? {});
  const names = silent.map(({ member }) => member.name).join(", ");
  const isExpected = [403, 404, 501].includes(error?.status ?? 0);
  return [
    error && (error.code !== "" || !data) &&
    box(isExpected ? "empty" : "notice bad", error.message),
    names && box("notice doubtful", `No answer from ${names}`),
    data ? show(data) : !error && box("empty loading", "Loading…"),
  ];
}
