// An application's programs with `cron`, and their runs.
import { actionButton } from "../actions.js";
import { post, url } from "../api.js";
import { badge, box, card, facts, loaded, table, when } from "../components.js";
import { cli, duration, number, plainText, timestamp } from "../format.js";
import { h, useState } from "../libraries.js";
import { lackingFor } from "../queue_actions.js";
import { logLines, mayReadLogs, useLogs } from "./app_logs.js";

/** @import { CronRunView, CronView } from "../../../hosting/apps/protocol/mod.ts" */

/** Milliseconds around a run in which its lines may lie: recording its start can take a while. */
const SLACK_MS = 300_000;

/** @param {{ app: string, cron: CronView }} props */
export function CronProgram({ app, cron }) {
  const { program, next, runs, skipped, problem } = cron;
  const [chosen, choose] = useState("");
  const shown = runs.find(({ id }) => id === chosen) ?? runs.find(({ startedAt }) => startedAt);
  const outputButton = (/** @type {CronRunView} */ { id, startedAt }) =>
    mayReadLogs(app) && startedAt !== undefined &&
    h("button", { "aria-pressed": id === shown?.id, onClick: () => choose(id) }, "Output");
  return card(
    program,
    runNowButton(app, cron),
    problem && box("notice bad", problem),
    facts({
      "Schedule": [h("code", null, cron.cron), ` (${cron.timeZone})`],
      "Next run": next && when(next),
      "Skipped": skipped
        ? [`${number(skipped.count)}, last `, when(skipped.at), `: ${skipped.reason}`]
        : undefined,
    }),
    table(
      runs,
      [
        ["Started", ({ startedAt }) => startedAt && timestamp(startedAt)],
        ["Outcome", ({ state }) => badge(state)],
        ["Duration", ({ durationMs }) => duration(durationMs), "number wide"],
        ["Exit code", ({ exitCode }) => exitCode, "number"],
        ["Member", ({ member }) => member, "wide"],
        ["Release", ({ release }) => release, "number wide"],
        ["Reason", ({ reason }) => reason, "fill wide"],
        ["", (run) => box("actions", outputButton(run))],
      ],
      "No runs yet",
      ({ id }) => id,
    ),
    shown &&
      (mayReadLogs(app)
        ? h(RunOutput, { app, program, run: shown })
        : box("empty", "Reading the output needs the operate right")),
  );
}

/** @param {{ app: string, program: string, run: CronRunView }} props */
function RunOutput({ app, program, run: { id, state, startedAt = 0, durationMs, output = [] } }) {
  // Without a time range, each reload would search every member's whole log.
  const since = `${startedAt - SLACK_MS}`;
  const until = durationMs === undefined ? "" : `${startedAt + durationMs + SLACK_MS}`;
  const { data, error } = useLogs(app, { program, run: id, since, until }, undefined, state);
  // The cluster keeps the last lines of some runs, also when their member or its log is gone.
  const kept = output.length > 0 && h("pre", { tabIndex: 0 }, plainText(output.join("\n")));
  const part = data?.hasOlder ? "Last lines" : "Output";
  return box(
    "output",
    h("h3", null, `${part} of the run at ${timestamp(startedAt)}`),
    loaded(
      { ...data && { data }, ...error && { error } },
      ({ lines }) =>
        lines.length > 0 ? logLines(lines) : kept || box("empty", "No output is stored"),
    ),
    !data && error && kept,
  );
}

/**
 * @param {string} app
 * @param {CronView} cron
 */
export function runNowButton(app, { program, schedule }) {
  return actionButton({
    label: "Run now",
    lacks: lackingFor("schedule-run"),
    command: () => cli("schedule", "run", `${app}/${program}`),
    async run() {
      await post(url`schedules/${schedule}/run`);
      return `Requested a run of ${app}/${program}`;
    },
  });
}
