import { type Clock, ClusterError, type Millis, REDIAL_MS, retry } from "../../base/core/mod.ts";
import { ClientEngine, FailoverClient } from "../../messaging/client/mod.ts";
import {
  type AskOptions,
  type KeyEvent,
  kvClientOf,
  type WatchOutcome,
  type WatchRequest,
} from "../../cluster/state/access/mod.ts";
import type { Command } from "../command.ts";
import { EXIT } from "../exit_code.ts";
import {
  CLUSTER_FLAG,
  integerOf,
  JSON_FLAG,
  TIMEOUT_FLAG,
  timeoutOf,
} from "../arguments/flag_values.ts";
import { selectorOf, showValue } from "../arguments/kv_value.ts";
import { outputRoom } from "../output/output_room.ts";
import { jsonLine, type Paint, paletteFor, sanitize } from "../terminal/mod.ts";
import { shutdownSignal } from "../programs/shutdown_signal.ts";
import { membersOf } from "../access/with_client.ts";

/** The length of one long poll, which bounds the time to notice a silently dead member. */
const POLL_MS: Millis = 5_000;
/** The watch fails if no member answers for this long. */
const PATIENCE_MS: Millis = 20_000;
/** The timeout of one poll, after which another member is tried. */
const TRY_MS: Millis = POLL_MS + 2_000;

/** `muster kv watch`: changes as they happen. */
export const kvWatchCommand: Command = {
  name: "kv watch",
  summary: "stream changes to keys",
  usage: ["kv watch [KEY]", "kv watch --prefix P"],
  flags: [
    { name: "prefix", value: "P", summary: "watch all keys with this prefix" },
    { name: "from", value: "R", summary: "start at this revision (now)" },
    CLUSTER_FLAG,
    { ...JSON_FLAG, summary: "print one JSON object per line" },
    { ...TIMEOUT_FLAG, summary: "stop after this time, like 30s or 5m (never)" },
  ],
  details: "Watches every key unless you give KEY or --prefix. Each line shows the revision and " +
    "the change. The watch continues across failovers, without gaps or duplicates, until Ctrl-C " +
    "or --timeout. If the revision has been compacted (COMPACTED), the error gives the oldest " +
    "one available. If a different cluster answers at the address, the exit code is 4.",
  examples: [
    ["muster kv watch color", "7 put color = blue"],
    ["muster kv watch --prefix jobs/ --json", "for a program"],
    ["muster kv watch color --from 5", "include earlier changes"],
  ],
  arguments: [0, 1],
  async run(args, context) {
    const { output } = context;
    const ports = context.ports();
    const isJson = args.isOn("json");
    const paint = paletteFor(output.isTerminal, output.columns);
    using end = shutdownSignal(context, timeoutOf(args));
    const { signal } = end;
    await using client = await FailoverClient.connect(ports, membersOf(args), { signal });
    const selector = selectorOf(args) ?? { prefix: "" };
    const fromRevision = integerOf(args, "from", 1);
    const changes = kvClientOf(new PatientEngine(ports.clock, client)).watch(
      "key" in selector ? selector.key : selector,
      { signal, ...(fromRevision === undefined ? {} : { fromRevision }) },
    );
    for await (const { events } of changes) {
      for (const event of events) output.out(isJson ? jsonLine(event) : eventLine(event, paint));
      await outputRoom(context, signal);
    }
    return EXIT.done;
  },
};

/** Once the watch has started, it waits indefinitely for a quorum. */
class PatientEngine extends ClientEngine {
  constructor(clock: Clock, client: FailoverClient) {
    super(clock, client, () => ({ timeoutMs: PATIENCE_MS, tryMs: TRY_MS }));
  }

  override watch(request: WatchRequest, options: AskOptions = {}): Promise<WatchOutcome> {
    const { fromRevision, waitMs = POLL_MS } = request;
    const once = () => super.watch({ ...request, waitMs: Math.min(waitMs, POLL_MS) }, options);
    const isWithoutMajority = (error: unknown) =>
      error instanceof ClusterError && error.code === "NO_QUORUM";
    return retry(this.clock, once, {
      pauseMs: REDIAL_MS,
      signals: [options.signal],
      shouldRetry: (error) => fromRevision !== undefined && isWithoutMajority(error),
    });
  }
}

function eventLine(event: KeyEvent, paint: Paint): string {
  const revision = paint("gone", String(event.revision));
  const key = sanitize(event.key);
  return event.type === "put"
    ? `${revision} put ${paint("name", key)} = ${showValue(event.value)}`
    : `${revision} ${paint("bad", "delete")} ${paint("name", key)}`;
}
