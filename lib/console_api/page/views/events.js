import { url } from "../api.js";
import { badge, card, link, search, table, view } from "../components.js";
import { cli, timestamp } from "../format.js";
import { store } from "../store.js";

/** What this node has seen happen, newest first. */
export function Activity() {
  const [filter, actions] = search("Filter activity");
  const rows = store.events.filter(({ event, text }) => `${event} ${text}`.includes(filter));
  return view(
    { title: "Activity", actions },
    card(
      "Recent activity",
      cli("watch"),
      table(
        rows,
        [
          ["Time", ({ time }) => timestamp(time)],
          ["Type", ({ event }) => badge(event), "wide"],
          ["Description", describe, "fill"],
        ],
        "No activity",
        ({ id }) => id,
      ),
    ),
  );
}

/** @param {import("../store.js").ClusterEvent} event */
function describe({ event, member, program, text }) {
  if (member) return link(url`members/${member.id}`, text);
  if (program) return link(url`services/${program}`, text);
  return event === "master" ? link("members", text) : text;
}
