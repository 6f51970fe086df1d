import { LIST_ENTRIES } from "../../base/core/mod.ts";
import type { KeyValue } from "../../cluster/state/access/mod.ts";
import type { Command } from "../command.ts";
import {
  clipText,
  formatTable,
  jsonLine,
  type Paint,
  paletteFor,
  sanitize,
} from "../terminal/mod.ts";
import { EXIT } from "../exit_code.ts";
import { CLIENT_FLAGS, integerOf } from "../arguments/flag_values.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import { askState, entryView } from "../../messaging/client/mod.ts";
import { readFields, REVISION_FLAG, showValue, STALE_FLAG } from "../arguments/kv_value.ts";
import { type ClusterAccess, withClient } from "../access/with_client.ts";

const HEADER = ["KEY", "VALUE", "REVISION", "VERSION", "LEASE"];
const RIGHT_ALIGNED = [2, 3, 4];
/** The width at which the table truncates a value; `kv get` shows all of it. */
const VALUE_COLUMNS = 60;

/** `muster kv list [PREFIX]`: keys in order. */
export const kvListCommand: Command = {
  name: "kv list",
  summary: "list keys in order",
  usage: ["kv list [PREFIX]"],
  flags: [
    { name: "keys", summary: "print only the keys, one per line" },
    { name: "limit", value: "N", summary: "only the first N (all)" },
    REVISION_FLAG,
    STALE_FLAG,
    ...CLIENT_FLAGS,
  ],
  details: "The whole list is read at one revision. The table and --keys always escape control " +
    "characters, and the table truncates long values; use --json for exact data. REVISION is " +
    "the key's last write, and VERSION counts its writes since it was created.",
  examples: [
    ["muster kv list", "everything"],
    ["muster kv list jobs/ --keys", "the keys with the prefix"],
    ["muster kv list '$lock/'", "the leases that hold locks and wait for them"],
  ],
  arguments: [0, 1],
  async run(args, context) {
    const { output } = context;
    const { revision, entries } = await withClient(
      args,
      context,
      (access) => listAll(access, args),
    );
    if (args.isOn("json")) {
      output.out(jsonLine(
        args.isOn("keys")
          ? { revision, keys: entries.map(({ key }) => key) }
          : { revision, entries: entries.map(entryView) },
      ));
    } else if (args.isOn("keys")) {
      for (const { key } of entries) output.out(sanitize(key));
    } else output.out(entriesTable(entries, paletteFor(output.isTerminal, output.columns)));
    return EXIT.done;
  },
};

async function listAll(
  access: ClusterAccess,
  args: ParsedArguments,
): Promise<{ revision: number; entries: KeyValue[] }> {
  const [prefix = ""] = args.positionals;
  const wanted = integerOf(args, "limit", 1) ?? Infinity;
  const entries: KeyValue[] = [];
  let fields = readFields(args);
  let revision: number | undefined;
  while (true) {
    const limit = Math.min(LIST_ENTRIES, wanted - entries.length);
    const last = entries.at(-1);
    const after = last === undefined ? {} : { after: last.key };
    const page = await askState<{ entries: KeyValue[]; more: boolean }>(access, {
      op: "list",
      prefix,
      limit,
      ...after,
      ...fields,
    });
    entries.push(...page.result.entries);
    // Read later pages at the first page's revision.
    revision ??= fields.revision ?? page.revision;
    fields = { ...fields, revision };
    if (!page.result.more || entries.length >= wanted) return { revision, entries };
  }
}

/** Formats entries as a table. */
export function entriesTable(entries: readonly KeyValue[], paint: Paint): string {
  const header = HEADER.map((title) => paint("heading", title));
  const rows = entries.map(({ key, value, modRevision, version, lease }) => [
    sanitize(key),
    clipText(showValue(value), VALUE_COLUMNS),
    String(modRevision),
    String(version),
    lease === undefined ? "-" : String(lease),
  ]);
  const fit = { columns: paint.columns, leaveOut: [4, 3, 2] };
  return formatTable([header, ...rows], RIGHT_ALIGNED, fit);
}
