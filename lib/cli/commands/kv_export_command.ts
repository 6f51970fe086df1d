import { CALL_TIMEOUT_MS, ClusterError } from "../../base/core/mod.ts";
import { ClientEngine, FailoverClient } from "../../messaging/client/mod.ts";
import {
  type AskOptions,
  type KeyValue,
  type ListRequest,
  resultOf,
} from "../../cluster/state/access/mod.ts";
import { RESERVED_PREFIX } from "../../cluster/state/store/mod.ts";
import { membersOf } from "../access/with_client.ts";
import { CLIENT_FLAGS, timeoutOf } from "../arguments/flag_values.ts";
import { readFields, REVISION_FLAG, STALE_FLAG } from "../arguments/kv_value.ts";
import type { Command } from "../command.ts";
import { EXIT, UsageError } from "../exit_code.ts";
import { outputSink } from "../output/output_sink.ts";
import { shutdownSignal } from "../programs/shutdown_signal.ts";
import { jsonLine } from "../terminal/mod.ts";

/** `muster kv export [FILE]`: keys and values as JSON Lines. */
export const kvExportCommand: Command = {
  name: "kv export",
  summary: "write keys and values as JSON Lines",
  usage: ["kv export [FILE]"],
  flags: [
    { name: "prefix", value: "PREFIX", summary: "only the keys with this prefix (all)" },
    { name: "live", summary: "read each page at the latest revision, not as one snapshot" },
    REVISION_FLAG,
    STALE_FLAG,
    ...CLIENT_FLAGS,
  ],
  details: 'Each line is {"key":…,"value":…}, in key order and as of one revision. Without FILE, ' +
    "or with -, the lines go to the standard output. An existing file is replaced only by a " +
    "complete export. The cluster's own $ keys are left out, and so are keys with a lease, which " +
    "an import would make permanent. --timeout applies to each page.",
  examples: [
    ["muster kv export keys.jsonl", "all keys"],
    ["muster kv export --prefix config/ | gzip > config.gz", "some, compressed"],
  ],
  arguments: [0, 1],
  async run(args, context) {
    const [path = "-"] = args.positionals;
    const request = { op: "list", prefix: args.text("prefix") ?? "", ...readFields(args) } as const;
    const isLive = args.isOn("live");
    if (isLive && request.revision !== undefined) {
      throw new UsageError("--live and --revision cannot be combined");
    }
    const { output } = context;
    const isPiped = path === "-" || path === "/dev/stdout";
    const withinMs = timeoutOf(args);
    const ports = context.ports();
    await using client = await FailoverClient.connect(ports, membersOf(args), { withinMs });
    // An interrupted export removes its temporary file. A pipe has none, and may block for ever.
    using end = isPiped ? undefined : shutdownSignal(context, undefined);
    await using file = isPiped ? outputSink(output) : await context.replaceFile(path);
    const options = { timeoutMs: withinMs ?? CALL_TIMEOUT_MS, signal: end?.signal };
    const engine = new ClientEngine(ports.clock, client);
    const summary = { exported: 0, leased: 0, revision: 0 };
    {
      using progress = isPiped && output.isTerminal ? undefined : context.progress("export");
      for await (const { entries, revision } of pages(engine, request, isLive, options)) {
        const ofUsers = entries.filter(({ key }) => !key.startsWith(RESERVED_PREFIX));
        const lines = ofUsers.filter(({ lease }) => lease === undefined)
          .map(({ key, value }) => `${jsonLine({ key, value })}\n`);
        if (lines.length > 0) await file.write(lines.join(""));
        if (isPiped && output.isClosed) return EXIT.done;
        summary.exported += lines.length;
        summary.leased += ofUsers.length - lines.length;
        summary.revision = revision;
        progress?.tell(summary.exported, 0, `${summary.exported} keys`);
      }
    }
    await file.finish();
    const { exported, leased, revision } = summary;
    const text = `exported ${exported} ${exported === 1 ? "key" : "keys"} ` +
      `${isLive ? "up to" : "at"} revision ${revision}` +
      (leased > 0 ? `; left out ${leased} with a lease` : "");
    (isPiped ? output.err : output.out)(args.isOn("json") ? jsonLine(summary) : text);
    return EXIT.done;
  },
};

async function* pages(
  engine: ClientEngine,
  first: ListRequest,
  isLive: boolean,
  options: AskOptions,
): AsyncGenerator<{ entries: readonly KeyValue[]; revision: number }> {
  let request = first;
  while (true) {
    const outcome = await engine.list(request, options);
    if (!outcome.ok && outcome.error.code === "COMPACTED" && request !== first) {
      const reason = `Revision ${request.revision} was compacted during the export`;
      throw new ClusterError("COMPACTED", `${reason}: use --live, or muster backup`);
    }
    const { entries, more } = resultOf(outcome);
    const revision = request.revision ?? outcome.revision;
    yield { entries, revision };
    const last = entries.at(-1);
    if (!more || last === undefined) return;
    request = { ...request, after: last.key, ...isLive ? {} : { revision } };
  }
}
