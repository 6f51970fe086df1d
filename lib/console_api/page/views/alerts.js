// The alerts that are firing, the channels that they go to, and the silences.
import { useQuery } from "../api.js";
import { badge, box, card, hint, loaded, table, view, when } from "../components.js";
import { cli, number, timestamp } from "../format.js";
import { h } from "../libraries.js";
import { PastAlerts } from "../marks.js";
import { emptyState, problemList, useProblems } from "../problems.js";
import { isSecured, store } from "../store.js";

/** @import { Query } from "../api.js" */
/** @import { AlertsView, ChannelView } from "../../../monitoring/alerts/protocol/mod.ts" */
/** @import { Problem, Health } from "../../../monitoring/health/mod.ts" */

/** The page. It lists the problems also without a master, which the channels need. */
export function Alerts() {
  /** @type {Query<AlertsView>} */
  const query = useQuery(isSecured() && "call/muster.alerts", { op: "list" });
  const hasMaster = store.health?.master !== null;
  const alerts = hasMaster && !query.error ? query.data : undefined;
  const problems = useProblems();
  const channels = hasMaster
    ? loaded(query, channelTable)
    : box("empty", "They cannot be listed while there is no master");
  const unsecured = hint(
    "Alerts need a secured cluster, such as one from:",
    cli("machine", "init", "USER@HOST"),
  );
  return view(
    { title: "Alerts" },
    alerts?.isHeld &&
      box("notice doubtful", "The cluster is held, and sends nothing until muster resume"),
    card("Now", cli("status"), loaded(problems, (list) => currentList(list, alerts))),
    card(
      "Channels",
      cli("alerts", "test"),
      isSecured() ? channels : box("empty", unsecured),
    ),
    alerts && silencesCard(alerts),
    h(PastAlerts, null),
  );
}

/**
 * @param {Health} list
 * @param {AlertsView | undefined} alerts
 */
function currentList({ problems, missing }, alerts) {
  const serious = problems.filter(({ severity }) => severity !== "advice");
  const ids = new Set(serious.map(({ id }) => id));
  const unlisted = alerts?.firing?.filter(({ id }) => !ids.has(id)) ?? [];
  const items = [
    ...problemList(serious, (problem) => alerts && alertBadge(problem, alerts)),
    ...unlisted.map(({ message }) =>
      box("item dot neutral", `${message} (no longer seen, but not resolved yet)`)
    ),
  ];
  return items.length > 0 ? items : emptyState(missing, "Nothing is firing");
}

/**
 * @param {Problem} problem
 * @param {AlertsView} alerts
 */
function alertBadge({ id, subject: { name, app }, planned }, alerts) {
  const { channels, silences, firing, isHeld } = alerts;
  if (isHeld || channels.every(({ kind }) => kind === "heartbeat")) return badge("not sent");
  if (silences.some(({ subject }) => [null, name, app].includes(subject))) return badge("silenced");
  if (firing.some((each) => each.id === id)) return badge("firing");
  return !planned && badge("pending");
}

/** @param {AlertsView} alerts */
function channelTable({ channels }) {
  return table(channels, [
    ["Name", ({ name }) => h("b", null, name)],
    ["Kind", ({ kind }) => kind],
    ["Last sent", ({ deliveredAt }) => deliveredAt && when(deliveredAt), "wide"],
    ["Waiting", ({ waiting }) => number(waiting), "number wide"],
    ["State", channelState, "fill"],
  ], hint("There is no channel, so no alerts are sent.", cli("alerts", "add", "team")));
}

/** @param {ChannelView} channel */
function channelState({ kind, failingSince, error, isExposed }) {
  if (isExposed) return [badge("exposed"), " by the stolen CA key: replace its URL"];
  if (failingSince !== null) {
    return [badge("failing"), ` since ${timestamp(failingSince)}: ${error}`];
  }
  return badge(kind === null ? "unknown" : "ok");
}

/** @param {AlertsView} alerts */
function silencesCard({ silences }) {
  const endCommand = (/** @type {string | null} */ subject) =>
    cli("alerts", "silence", "0", ...subject === null ? [] : [subject]);
  return silences.length > 0 && card(
    "Silences",
    cli("alerts", "list"),
    table(silences, [
      ["Subject", ({ subject }) => subject ?? "Everything"],
      ["Ends", ({ until }) => when(until)],
      ["To end it now", ({ subject }) => h("code", null, endCommand(subject)), "fill wide"],
    ], ""),
  );
}
