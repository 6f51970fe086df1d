import type { CompareAndSet, CompareAndSetResult } from "../../cluster/state/access/mod.ts";
import type { Json } from "../../base/core/mod.ts";
import type { Command } from "../command.ts";
import { EXIT, UsageError } from "../exit_code.ts";
import { CLIENT_FLAGS, integerOf } from "../arguments/flag_values.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import { askState, entryView } from "../../messaging/client/mod.ts";
import {
  readValue,
  showValue,
  VALUE_DETAILS,
  VALUE_FLAGS,
  valueTextOf,
} from "../arguments/kv_value.ts";
import { jsonLine, sanitize } from "../terminal/mod.ts";
import { withClient } from "../access/with_client.ts";

/** `muster kv cas KEY EXPECTED NEW`: compare-and-set. */
export const kvCasCommand: Command = {
  name: "kv cas",
  summary: "compare-and-set a key",
  usage: ["kv cas KEY EXPECTED NEW", "kv cas KEY NEW --revision R", "kv cas KEY NEW --absent"],
  flags: [
    { name: "revision", value: "R", summary: "expect the key to be at this revision" },
    { name: "absent", summary: "expect the key not to exist" },
    ...VALUE_FLAGS,
    ...CLIENT_FLAGS,
  ],
  details: "If the comparison fails, nothing is written and the exit code is 1.\n" +
    `${VALUE_DETAILS}\n` +
    "Use - as NEW to read stdin.",
  examples: [
    ["muster kv cas owner ada grace", "from ada to grace"],
    ["muster kv cas owner ada --absent", "only the first one succeeds"],
    ["muster kv cas owner grace --revision 7", "only if unchanged since then"],
  ],
  arguments: [2, 3],
  async run(args, context) {
    const { key, expect, argument } = readCompareAndSet(args);
    const value = readValue(await valueTextOf(argument, context), args);
    const command = { type: "cas", key, expect, value } as const;
    const { revision, result } = await withClient(
      args,
      context,
      (access) => askState<CompareAndSetResult>(access, { op: "apply", command }),
    );
    const { succeeded, entry } = result;
    if (args.isOn("json")) {
      const view = entry === null ? null : entryView(entry);
      context.output.out(jsonLine({ succeeded, revision, entry: view }));
    } else if (succeeded) context.output.out(`revision ${revision}`);
    else {
      const found = entry === null
        ? "there is no such key"
        : `it is ${showValue(entry.value)}, at revision ${entry.modRevision}`;
      context.output.err(`muster: "${sanitize(key)}" is not as expected: ${found}`);
    }
    return succeeded ? EXIT.done : EXIT.failed;
  },
};

function readCompareAndSet(
  args: ParsedArguments,
): { key: string; expect: CompareAndSet["expect"]; argument: string } {
  const [key = "", first = "", second] = args.positionals;
  const revision = integerOf(args, "revision");
  const isAbsent = args.isOn("absent");
  const ways = [second !== undefined, revision !== undefined, isAbsent].filter(Boolean).length;
  if (ways !== 1) {
    throw new UsageError(
      "Specify exactly one of EXPECTED (before NEW), --revision R and --absent",
    );
  }
  if (second !== undefined) {
    const expected: Json = readValue(first, args);
    return { key, expect: { value: expected }, argument: second };
  }
  const expect = revision === undefined ? { absent: true } as const : { revision };
  return { key, expect, argument: first };
}
