import { url, useQuery } from "../api.js";
import { card, expandable, hint, loaded, pager, search, table, view } from "../components.js";
import { cli } from "../format.js";
import { useState } from "../libraries.js";

/** @import { Query } from "../api.js" */

const PAGE_KEYS = 50;

/** @typedef {{ key: string, value: unknown, revision: number, version: number }} Entry */

/** The key-value store. It reads the nearest replica, which works without a quorum. */
export function Keys() {
  const [cursors, setCursors] = useState(/** @type {string[]} */ ([]));
  const [prefix, actions] = search("Key prefix", "prefix", () => setCursors([]));
  const after = cursors.at(-1);
  /** @type {Query<{ entries: Entry[], more: boolean }>} */
  const page = useQuery(
    url`kv?stale&limit=${PAGE_KEYS}&prefix=${prefix}` + (after ? url`&after=${after}` : ""),
  );
  return view(
    { title: "Keys", actions },
    card(
      "Key-value store",
      cli("kv", "list", ...prefix ? [prefix] : []),
      loaded(page, ({ entries }) =>
        table(
          entries,
          [
            ["Key", ({ key }) => key],
            ["Value", ({ value }) => expandable(value), "fill"],
            ["Revision", ({ revision }) => revision, "number wide"],
            ["Version", ({ version }) => version, "number wide"],
          ],
          prefix ? "No key has this prefix" : hint("No keys yet", "muster kv put color blue"),
          ({ key }) => key,
        )),
      pager(cursors, page.data?.more ? page.data.entries.at(-1)?.key : null, setCursors),
    ),
  );
}
