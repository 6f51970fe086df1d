import { FRAME_BYTES, isJsonObject, type JsonObject } from "../../base/core/mod.ts";
import type { OperationResult, TransactionResult } from "../../cluster/state/access/mod.ts";
import { refusalOf } from "../../cluster/state/store/mod.ts";
import type { Command } from "../command.ts";
import { EXIT, UsageError } from "../exit_code.ts";
import { CLIENT_FLAGS } from "../arguments/flag_values.ts";
import { parseBody } from "../arguments/json_body.ts";
import { askState, entryView } from "../../messaging/client/mod.ts";
import { jsonLine, jsonLines } from "../terminal/mod.ts";
import { withClient } from "../access/with_client.ts";

/** `muster kv txn JSON`: an atomic if/then/else transaction. */
export const kvTxnCommand: Command = {
  name: "kv txn",
  summary: "run an atomic if/then/else transaction",
  usage: ["kv txn JSON", "kv txn -"],
  flags: CLIENT_FLAGS,
  details: "The JSON has up to three arrays; - reads it from stdin:\n" +
    '  {"if": [COMPARE…], "then": [OPERATION…], "else": [OPERATION…]}\n' +
    "A comparison has these fields:\n" +
    '  {"key", "target": "version|createRevision|modRevision|lease|value", "operator": ' +
    '"=|!=|<|>", "operand"}\n' +
    "For a missing key, every target except value is 0. An operation is one of these:\n" +
    '  {"type": "put", "key", "value"}\n' +
    '  {"type": "delete", "key"}, or with "prefix"\n' +
    '  {"type": "get", "key"}\n' +
    '  {"type": "list", "prefix"}\n' +
    "Prints the branch that ran and each operation's result. A false comparison is not an error.",
  examples: [
    [`muster kv txn '{"then":[{"type":"put","key":"a","value":1}]}'`, "without a condition"],
    ["muster kv txn - < move.json", "from a file"],
  ],
  arguments: [1, 1],
  async run(args, context) {
    const [argument = ""] = args.positionals;
    const text = argument === "-" ? await context.readInput(FRAME_BYTES) : argument;
    const transaction = parseBody(text, "transaction");
    if (!isJsonObject(transaction)) throw new UsageError("A transaction must be a JSON object");
    const command = { ...transaction, type: "transaction" } as const;
    const refusal = refusalOf(command);
    if (refusal !== undefined) throw new UsageError(refusal.error.message);
    const { revision, result } = await withClient(
      args,
      context,
      (access) => askState<TransactionResult>(access, { op: "apply", command }),
    );
    const { succeeded, results } = result;
    const answer = { succeeded, revision, results: results.map(resultView) };
    const { output } = context;
    output.out(args.isOn("json") ? jsonLine(answer) : jsonLines(answer, output.isTerminal));
    return EXIT.done;
  },
};

/** Formats entries as the other commands do. */
function resultView(result: OperationResult): JsonObject {
  if (result.type === "get") {
    return { ...result, entry: result.entry === null ? null : entryView(result.entry) };
  }
  if (result.type === "list") return { ...result, entries: result.entries.map(entryView) };
  return { ...result };
}
