import { useQuery } from "../api.js";
import { badge, card, loaded, memberLink, search, table, view, when } from "../components.js";
import { bytes, cli, latency, number, timestamp } from "../format.js";
import { members } from "../store.js";
import { hostsCard } from "./usage.js";

/** @import { Query } from "../api.js" */

/** All members, and the elections of the master. */
export function Members() {
  const [filter, actions] = search("Filter members");
  /** @type {Query<{ events: { time: string, term: number, name?: string, reason: string }[] }>} */
  const elections = useQuery("why/master");
  const rows = members().filter(({ name, state, role, address }) =>
    [name, state, role, address].some((text) => text.includes(filter))
  );
  return view(
    { title: "Members", actions },
    card(
      "All members",
      cli("members"),
      table(
        rows,
        [
          ["Name", memberLink],
          ["State", ({ state }) => badge(state)],
          ["Role", ({ role }) => role],
          ["Address", ({ address }) => address, "wide"],
          ["Since", ({ since }) => when(since), "wide"],
          ["Calls/s", ({ numbers }) => number(numbers?.callsPerSecond), "number"],
          ["p99", ({ numbers }) => latency(numbers?.p99Ms), "number wide"],
          ["Node memory", ({ numbers }) => bytes(numbers?.residentBytes), "number wide"],
          ["Version", ({ numbers }) => numbers?.version, "wide"],
        ],
        "No member matches",
        ({ id }) => id,
      ),
    ),
    hostsCard(),
    card(
      "Elections",
      cli("why", "master"),
      loaded(elections, ({ events }) =>
        table(events.toReversed(), [
          ["Time", ({ time }) => timestamp(time)],
          ["Term", ({ term }) => term, "number wide"],
          ["Master", ({ name }) => name],
          ["Reason", ({ reason }) => reason, "fill"],
        ], "This node has seen no election")),
    ),
  );
}
