import { url, useQuery } from "../api.js";
import { badge, card, hint, link, loaded, search, table, view } from "../components.js";
import { cli, duration, number } from "../format.js";
import { h } from "../libraries.js";

/** @import { Query } from "../api.js" */
/** @import { QueueInfo } from "../../../messaging/queues/protocol/mod.ts" */

/** @param {QueueInfo} queue */
export function queueBadge({ paused, problem }) {
  return badge(problem ? "blocked" : paused ? "paused" : "active");
}

/** All queues with their job counts. */
export function Queues() {
  const [filter, actions] = search("Filter by name");
  /** @type {Query<{ queues: QueueInfo[] }>} */
  const list = useQuery("queues");
  const none = filter ? "No queue matches" : hint("No queues yet", "muster queue create mail");
  const dead = (/** @type {QueueInfo} */ { name, counts }) =>
    counts.dead &&
    link(url`queues/${name}/dead`, h("span", { class: "badge bad" }, number(counts.dead)));
  return view(
    { title: "Queues", actions },
    card(
      "All queues",
      cli("queue", "list"),
      loaded(list, ({ queues }) =>
        table(
          queues.filter(({ name }) => name.includes(filter)),
          [
            ["Name", ({ name }) => link(url`queues/${name}`, name)],
            ["State", queueBadge],
            ["Ready", ({ counts }) => number(counts.ready), "number"],
            ["Delayed", ({ counts }) => number(counts.delayed), "number wide"],
            ["Waiting", ({ counts }) => number(counts.waiting ?? 0), "number wide"],
            ["Running", ({ counts }) => number(counts.running), "number wide"],
            ["Dead", dead, "number"],
            ["Done", ({ counts }) => number(counts.done), "number wide"],
            ["Longest wait", ({ oldestAgeMs }) => duration(oldestAgeMs || null), "number wide"],
            ["Consumers", ({ consumers }) => consumers, "number wide"],
          ],
          none,
          ({ name }) => name,
        )),
    ),
  );
}
