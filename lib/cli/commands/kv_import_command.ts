import { ClusterError, isJsonObject, JOIN_MS, messageOf, utf8Bytes } from "../../base/core/mod.ts";
import { connectTo } from "../../messaging/client/mod.ts";
import { checkPut, type Put } from "../../cluster/state/store/mod.ts";
import { membersOf } from "../access/with_client.ts";
import { CLIENT_FLAGS, timeoutOf } from "../arguments/flag_values.ts";
import { decodedEntry } from "../arguments/foreign_entries.ts";
import { ARRAY_ADVICE, type InputLine, jsonLines } from "../arguments/input_lines.ts";
import { parseFile } from "../arguments/json_body.ts";
import type { Command } from "../command.ts";
import { EXIT, UsageError } from "../exit_code.ts";
import { jsonLine, sanitize } from "../terminal/mod.ts";

/** Keys per transaction: below etcd's limit of 128 operations, leaving room for the backend's. */
const BATCH_KEYS = 100;
/** Bytes per transaction, unless one key is larger, so that other writers are not starved. */
const BATCH_BYTES = 262_144;

/** `muster kv import FILE`: loads the output of `muster kv export`. */
export const kvImportCommand: Command = {
  name: "kv import",
  summary: "write the keys and values of a JSON Lines file",
  usage: ["kv import FILE", "kv import -"],
  flags: CLIENT_FLAGS,
  details:
    'Each line is {"key":…,"value":…}. Existing keys are overwritten, others stay, and the ' +
    "last line for a key wins. A file is validated before anything is written; a pipe, or - for " +
    "the standard input, is validated as it is read. The import continues through a failover. It " +
    "is not atomic: after a failure it reports how far it got, and can be run again. --timeout " +
    "applies to each batch of keys. Entries of Consul and etcd are decoded from base64, and " +
    "their values stored as strings.",
  examples: [
    ["muster kv import keys.jsonl", "from a file"],
    ["muster kv import - < keys.jsonl", "from the standard input"],
    ["consul kv export | jq -c '.[]' | muster kv import -", "from Consul"],
    ["etcdctl get --prefix '' -w json | jq -c '.kvs[]' | muster kv import -", "from etcd"],
  ],
  arguments: [1, 1],
  async run(args, context) {
    const [path = ""] = args.positionals;
    const name = path === "-" ? "the standard input" : sanitize(path);
    const timeoutMs = timeoutOf(args);
    await using cluster = await connectTo(context.ports(), membersOf(args), timeoutMs ?? JOIN_MS);
    let [total, imported, lastLine] = [0, 0, 0];
    try {
      let input = await context.openInput(path);
      if (input.isFile) {
        using progress = context.progress("validate");
        for await (const line of jsonLines(input.bytes, name)) {
          putOf(line, name);
          progress.tell(++total, 0, `${total} keys`);
        }
        input = await context.openInput(path);
      }
      using progress = context.progress("import");
      for await (const batch of batches(jsonLines(input.bytes, name), name)) {
        await cluster.kv.transaction({ then: batch.puts }, { timeoutMs });
        imported += batch.puts.length;
        lastLine = batch.lastLine;
        progress.tell(imported, total, `${imported} keys`);
      }
    } catch (error) {
      throw withPosition(error, lastLine);
    }
    const text = `imported ${imported} ${imported === 1 ? "key" : "keys"}`;
    context.output.out(args.isOn("json") ? jsonLine({ imported }) : text);
    return EXIT.done;
  },
};

/** Groups lines into transactions, none of which writes a key twice. */
async function* batches(
  lines: AsyncIterable<InputLine>,
  name: string,
): AsyncGenerator<{ puts: Put[]; lastLine: number }> {
  const puts = new Map<string, Put>();
  let [bytes, lastLine] = [0, 0];
  for await (const line of lines) {
    const put = putOf(line, name);
    const size = utf8Bytes(JSON.stringify(put));
    const fits = puts.size < BATCH_KEYS && bytes + size <= BATCH_BYTES && !puts.has(put.key);
    if (!fits && puts.size > 0) {
      yield { puts: [...puts.values()], lastLine };
      puts.clear();
      bytes = 0;
    }
    puts.set(put.key, put);
    bytes += size;
    lastLine = line.number;
  }
  if (puts.size > 0) yield { puts: [...puts.values()], lastLine };
}

function putOf({ number, text }: InputLine, name: string): Put {
  const place = `Line ${number} of ${name}`;
  const given = parseFile(place, text);
  if (Array.isArray(given)) throw new UsageError(`${place} is a JSON array; ${ARRAY_ADVICE}`);
  const entry = isJsonObject(given) ? decodedEntry(given, place) : given;
  if (!isJsonObject(entry) || Object.keys(entry).toSorted().join() !== "key,value") {
    throw new UsageError(`${place} must be an object with exactly the fields "key" and "value"`);
  }
  const fault = checkPut(entry);
  if (fault !== undefined) throw new UsageError(`${place}: ${sanitize(fault.error.message)}`);
  return { type: "put", ...entry } as Put;
}

/** Adds to an error how far the import got. */
function withPosition(error: unknown, lastLine: number): unknown {
  const position = lastLine > 0 ? `Lines 1 to ${lastLine} were imported` : "Nothing was imported";
  if (error instanceof UsageError) return new UsageError(`${error.message}\n${position}`);
  const message = `${messageOf(error)}. ${position}`;
  const hasPosition = error instanceof ClusterError && lastLine > 0;
  return hasPosition ? ClusterError.from({ ...error.toJSON(), message }) : error;
}
