// The cluster's scheduled backups: their settings, what they hold, and what can be restored.
import { url, useQuery } from "../api.js";
import { badge, box, card, facts, hint, link, loaded, table, view, when } from "../components.js";
import { bytes, cli, duration, percent, plainText, timestamp } from "../format.js";
import { h, useState } from "../libraries.js";
import { textOf, useProblems } from "../problems.js";
import { isSecured, may, store } from "../store.js";
import { backupAge } from "./app_volumes.js";
import { periodList } from "./databases.js";

/** @import { Query } from "../api.js" */
/** @import { BackupStatus, RunView } from "../../../hosting/backups/protocol/mod.ts" */
/** @import { TaskResults, TaskView } from "../../../hosting/backups/protocol/mod.ts" */

/** @typedef {TaskView<TaskResults["list"]>} Listing */

/** A listing runs restic against the repository, so a finished one is not polled for an hour. */
const LISTING_PACE = {
  pauseMs: (/** @type {Listing} */ { progress }) => progress ? 0 : 3_600_000,
  version: "",
};

/** The page. Its status comes from the master's records, without asking the repository. */
export function Backups() {
  /** @type {Query<BackupStatus>} */
  const status = useQuery(isSecured() && "call/muster.backups", { op: "status" });
  const unsecured = hint(
    "Scheduled backups need a secured cluster. To save this one's state to a file:",
    cli("backup", "FILE"),
  );
  const page = { title: "Backups" };
  if (!isSecured()) return view(page, box("card empty", unsecured));
  if (store.health?.master === null) {
    return view(page, box("card empty", "Backups cannot be shown while there is no master"));
  }
  return view(page, loaded(status, cardsOf));
}

/** @param {BackupStatus} status */
function cardsOf(status) {
  const { settings, last, archives = [] } = status;
  const off = hint("Backups are off.", cli("backups", "setup", "s3:HOST/BUCKET"));
  if (settings === null) return [h(Notices, null), box("card empty", off)];
  return [
    h(Notices, null),
    statusCard(status, settings),
    volumesCard(status),
    [...new Set(archives.map(({ app }) => app))].map((app) =>
      card(`Restorable periods of ${app}`, null, periodList(app, status))
    ),
    card(
      "Stored backups",
      cli("backups", "list"),
      may("operate")
        ? h(StoredRuns, { key: `${settings.repository} ${last?.endedAt}` })
        : box("empty", "Listing the repository needs the operate right"),
    ),
  ];
}

/** That there are no backups is left to the cards. */
function Notices() {
  const problems = useProblems().data?.problems ?? [];
  const own = problems.filter(({ subject, code }) =>
    subject.kind === "backups" && code !== "NO_BACKUPS"
  );
  return own.map((problem) =>
    box(`notice ${problem.severity === "advice" ? "doubtful" : "bad"}`, plainText(textOf(problem)))
  );
}

/**
 * @param {BackupStatus} status
 * @param {NonNullable<BackupStatus["settings"]>} settings
 */
function statusCard({ completeAt, last, progress }, { repository, everyMs, keep }) {
  const done = progress?.totalBytes ? ` (${percent(progress.bytes / progress.totalBytes)})` : "";
  const elsewhere = last?.leftOut.filter(({ part }) => !part.startsWith("volume:"));
  return card(
    "Status",
    cli("backups", "run"),
    progress && box("notice accent", `In progress: ${progress.step}${done}`),
    facts({
      "Last complete backup": completeAt === null ? "None" : when(completeAt),
      "Last run": last && [badge(last.state), ` took ${duration(last.endedAt - last.startedAt)}`],
      "Schedule": `Every ${duration(everyMs)}`,
      "Kept": `${keep.hourly} hourly, ${keep.daily} daily, ${keep.weekly} weekly`,
      "Repository": repository && h("code", null, repository),
    }, "facts flowing"),
    elsewhere?.map(({ part, reason }) => box("pager", `Left out ${part}: ${reason}`)),
  );
}

/** @param {BackupStatus} status */
function volumesCard({ volumes }) {
  return volumes.length > 0 && card(
    "Volumes",
    cli("volume", "restore", "APP/VOLUME"),
    table(volumes, [
      ["Volume", ({ app, name }) => link(url`apps/${app}/volumes`, `${app}/${name}`)],
      ["Last backup", backupAge, "fill"],
    ], ""),
  );
}

function newTaskId() {
  return `console-${crypto.getRandomValues(new Uint32Array(2)).join("-")}`;
}

/** Repeating a request with the same task id follows that task, and starts no other. */
function StoredRuns() {
  const [task, setTask] = useState(newTaskId);
  /** @type {Query<Listing>} */
  const listing = useQuery("call/muster.backups", { op: "list", task }, undefined, LISTING_PACE);
  return loaded(listing, ({ result, error }) => {
    if (result) return runList(result);
    if (!error) return box("empty loading", "Reading the repository…");
    return [
      box("notice bad", plainText(error.message)),
      box("pager", h("button", { onClick: () => setTask(newTaskId()) }, "Try again")),
    ];
  });
}

/** @param {TaskResults["list"]} listing */
function runList({ runs, skipped }) {
  return [
    skipped && box("notice doubtful", `Some may be missing: ${skipped}`),
    table(runs.toReversed(), [
      ["Began", ({ startedAt }) => timestamp(startedAt)],
      ["Age", ({ startedAt }) => when(startedAt), "wide"],
      ["ID", ({ id }) => id && h("code", null, id), "wide"],
      ["Size", (run) => bytes(run.bytes), "number"],
      ["State", runState, "fill"],
    ], "There are no backups yet"),
  ];
}

/** @param {RunView} run */
function runState({ isTrimmed, parts, missed, torn }) {
  if (isTrimmed) return `Only ${parts.join(", ") || "some parts"}`;
  const lacking = missed.map((part) => {
    const reason = torn?.find((each) => each.part === part)?.reason;
    return reason ? `one moment of ${part} (${reason})` : part;
  });
  return missed[0] ? [badge("partial"), ` without ${lacking.join(", ")}`] : badge("complete");
}
