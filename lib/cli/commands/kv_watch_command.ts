import { type Clock, ClusterError, type Millis, REDIAL_MS, retry } from "../../core/mod.ts";
import { ClientEngine, FailoverClient } from "../../client/mod.ts";
import {
  type AskOptions,
  type KeyEvent,
  kvClientOf,
  type WatchOutcome,
  type WatchRequest,
} from "../../state/access/mod.ts";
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

/** Milliseconds that one question waits for news; a member that died silently costs so long. */
const POLL_MS: Millis = 5_000;
/** Milliseconds that no member may answer at all before the watch fails. */
const PATIENCE_MS: Millis = 20_000;
/**
 * Milliseconds after which a member that should have said that there is no news is given up for
 * another.
 */
const TRY_MS: Millis = POLL_MS + 2_000;

/** `muster kv watch`: changes as they happen. */
export const kvWatchCommand: Command = {
  name: "kv watch",
  summary: "changes of keys, as they happen",
  usage: ["kv watch [KEY]", "kv watch --prefix P"],
  flags: [
    { name: "prefix", value: "P", summary: "all keys that start so" },
    { name: "from", value: "R", summary: "from that revision on (from now on)" },
    CLUSTER_FLAG,
    { ...JSON_FLAG, summary: "one JSON object a line, for programs" },
    { ...TIMEOUT_FLAG, summary: "when to end, like 30s or 5m (never)" },
  ],
  details: "Without KEY and --prefix it watches every key. Each line has the revision and the " +
    "change. It goes on, without a gap and without a repetition, when the master changes or " +
    "the member that it asks dies or falls silent, until Ctrl-C or --timeout. For a " +
    "revision that is already forgotten (COMPACTED) the error names the lowest one left. " +
    "When another cluster answers at the address, it ends with exit code 4.",
  examples: [
    ["muster kv watch color", "7 put color = blue"],
    ["muster kv watch --prefix jobs/ --json", "for a program"],
    ["muster kv watch color --from 5", "what came since, too"],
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

/** Once the watch has begun, it waits for a majority however long that takes. */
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
      mayPass: (error) => fromRevision !== undefined && isWithoutMajority(error),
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
