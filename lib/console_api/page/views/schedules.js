import { actionButton } from "../actions.js";
import { post, url, useQuery } from "../api.js";
import {
  badge,
  box,
  captioned,
  card,
  hint,
  link,
  loaded,
  table,
  view,
  when,
} from "../components.js";
import { cli, duration, number, timestamp } from "../format.js";
import { h } from "../libraries.js";
import { lackingFor, pauseButton } from "../queue_actions.js";

/** @import { Query } from "../api.js" */
/** @import { ScheduleInfo } from "../../../messaging/queues/protocol/mod.ts" */

/** All schedules, with their next and last runs. */
export function Schedules() {
  /** @type {Query<{ schedules: ScheduleInfo[] }>} */
  const list = useQuery("schedules");
  const none = hint(
    "No schedules yet",
    "muster schedule set nightly --cron '0 3 * * *' --queue reports",
  );
  return view(
    { title: "Schedules" },
    card(
      "All schedules",
      cli("schedule", "list"),
      list.data?.schedules.map(({ name, problem }) =>
        problem && box("notice bad", `${name}: ${problem}`)
      ),
      loaded(list, ({ schedules }) =>
        table(
          schedules,
          [
            ["Name", ({ name, cron, timeZone = "UTC", everyMs }) =>
              captioned(
                h("b", null, name),
                cron ? `${cron} (${timeZone})` : `every ${duration(everyMs)}`,
              )],
            ["Queue", ({ queue }) => link(url`queues/${queue}`, queue), "wide"],
            [
              "Next run",
              ({ paused, problem, next }) =>
                problem
                  ? badge("blocked")
                  : paused
                  ? badge("paused")
                  : next && captioned(when(next), timestamp(next)),
            ],
            [
              "Last run",
              ({ queue, lastRun }) =>
                lastRun && link(url`queues/${queue}/jobs/${lastRun.id}`, when(lastRun.at)),
              "wide",
            ],
            ["Runs", ({ runs }) => number(runs), "number wide"],
            [
              "Missed",
              ({ misses, lastMiss }) => captioned(number(misses), lastMiss?.reason),
              "fill wide",
            ],
            [
              "",
              (schedule) => box("actions", runButton(schedule), pauseButton("schedule", schedule)),
            ],
          ],
          none,
          ({ name }) => name,
        )),
    ),
  );
}

/** @param {ScheduleInfo} schedule */
export function runButton({ name }) {
  return actionButton({
    label: "Run now",
    lacks: lackingFor("schedule-run"),
    command: () => cli("schedule", "run", name),
    run: async () => `Enqueued job ${(await post(url`schedules/${name}/run`)).id}`,
  });
}
