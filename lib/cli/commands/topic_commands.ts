import { FailoverClient } from "../../messaging/client/mod.ts";
import {
  ClusterError,
  FRAME_BYTES,
  isInDoubt,
  messageOf,
  OUTCOME_UNKNOWN,
} from "../../base/core/mod.ts";
import { EventClient, lossText, remoteEvents } from "../../messaging/pubsub/client/mod.ts";
import { checkName, EVENT_BATCH_BYTES } from "../../messaging/pubsub/fanout/mod.ts";
import { membersOf, withClient } from "../access/with_client.ts";
import {
  CLUSTER_FLAG,
  integerOf,
  JSON_FLAG,
  TIMEOUT_FLAG,
  timeoutOf,
} from "../arguments/flag_values.ts";
import { ARRAY_ADVICE, jsonLines } from "../arguments/input_lines.ts";
import { parseBody } from "../arguments/json_body.ts";
import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import { EXIT, UsageError } from "../exit_code.ts";
import { outputRoom } from "../output/output_room.ts";
import { shutdownSignal } from "../programs/shutdown_signal.ts";
import { jsonLine, sanitize } from "../terminal/mod.ts";

/** `muster publish`. */
export const publishCommand: Command = {
  name: "publish",
  summary: "publish an event on a topic",
  usage: ["publish TOPIC [JSON]", "publish TOPIC --lines"],
  flags: [
    { name: "wait", summary: "also wait until subscribers have room" },
    { name: "lines", summary: "publish each JSON line of stdin" },
    CLUSTER_FLAG,
    { ...JSON_FLAG, summary: "print the number of events, deliveries and jobs" },
    { ...TIMEOUT_FLAG, summary: "how long to wait for each event, like 500ms or 1m (5s)" },
  ],
  details: "A topic is up to 16 tokens separated by dots. The default body is null, and a dash " +
    "reads it from stdin. Only current subscribers get an event, at most once. To keep events, " +
    "bind a queue to the topic: the command succeeds only if every such queue has its job.",
  examples: [
    [`muster publish orders.new '{"id":17}'`, "to all current subscribers"],
    ["muster publish orders.new --lines --wait < orders.jsonl", "no faster than they read"],
  ],
  arguments: [1, 2],
  async run(args, context) {
    const [topic = "", text] = args.positionals;
    checkName("topic", topic);
    if (args.isOn("lines") && text !== undefined) {
      throw new UsageError("--lines reads the events from stdin: give no body");
    }
    const body = parseBody(text === "-" ? await context.readInput(FRAME_BYTES) : text ?? "null");
    const options = { timeoutMs: timeoutOf(args) };
    const totals = { events: 0, deliveries: 0, jobs: 0 };
    await withClient(args, context, async ({ client }) => {
      const remote = remoteEvents(context.ports(), client);
      const events = new EventClient({
        ...remote,
        async send(publication) {
          const { deliveries = 0, jobs = 0 } = await remote.send(publication) as Partial<
            typeof totals
          >;
          totals.events += publication.events.length;
          totals.deliveries += deliveries;
          totals.jobs += jobs;
        },
      }, () => events.stop());
      const isWaiting = args.isOn("wait");
      const publish = (value: unknown): Promise<void> =>
        events[isWaiting ? "publishAndWait" : "publish"](topic, value, options);
      if (!args.isOn("lines")) return await publish(body).catch(explainRepeat);
      let count = 0;
      const publishLine = (value: unknown): Promise<void> | undefined => {
        const published = publish(value);
        count++;
        return isWaiting ? published : undefined;
      };
      const flush = () => events.flush().catch((error) => explainLoss(error, count));
      await publishLines(context, flush, publishLine).finally(flush);
    }, {});
    const { jobs: _, ...unstored } = totals;
    if (args.isOn("json")) context.output.out(jsonLine(args.isOn("wait") ? totals : unstored));
    return EXIT.done;
  },
};

/** Says so if the queues have certainly refused an event. */
function explainRepeat(thrown: unknown): never {
  const deliveries = thrown instanceof ClusterError ? thrown.details?.["deliveries"] : undefined;
  if (deliveries === undefined || isInDoubt(thrown)) throw thrown;
  const error = thrown as ClusterError;
  const twice = deliveries === 0 ? "" : ", though subscribers will get it twice";
  const message = `${error.message}. No queue has the event: it is safe to publish again${twice}`;
  throw ClusterError.from({ ...error.toJSON(), message });
}

/** Says how many of `count` events have failed. Repeating all is safe only if all have. */
function explainLoss(error: ClusterError, count: number): never {
  const lost = error.details?.["lost"];
  const details = { ...error.details, ...lost !== count && OUTCOME_UNKNOWN.details };
  const message = `${lost} of the first ${count} events failed: ${error.message}`;
  throw ClusterError.from({ ...error.toJSON(), message, details });
}

async function publishLines(
  context: CommandContext,
  flush: () => Promise<void>,
  publish: (body: unknown) => Promise<void> | void,
): Promise<void> {
  const { bytes } = await context.openInput("-");
  let unflushed = 0;
  const lines = jsonLines(bytes, "the standard input", (message) => context.output.err(message));
  for await (const { number, text } of lines) {
    try {
      await publish(parseBody(text, "event"));
    } catch (error) {
      const data = error instanceof ClusterError ? error.toJSON() : { code: "BAD_REQUEST" };
      const isArray = number === 1 && data.code === "TOO_LARGE" && /^\s*\[/.test(text);
      const message = `Stopped at input line ${number}: ${messageOf(error).split("\n")[0]}` +
        (isArray ? `. It is a JSON array; ${ARRAY_ADVICE}` : "");
      throw ClusterError.from({ ...data, message });
    }
    if ((unflushed += text.length) < EVENT_BATCH_BYTES) continue;
    unflushed = 0;
    await flush();
  }
}

/** `muster subscribe`. */
export const subscribeCommand: Command = {
  name: "subscribe",
  summary: "print the events that match a pattern",
  usage: ["subscribe PATTERN"],
  flags: [
    { name: "group", value: "NAME", summary: "share the events with this group's subscribers" },
    { name: "count", value: "N", summary: "exit after this many events; fewer is an error" },
    CLUSTER_FLAG,
    { ...JSON_FLAG, summary: 'print one {"topic","body"} or {"lost"} per line' },
    { ...TIMEOUT_FLAG, summary: "stop after this time, like 30s or 5m (never)" },
  ],
  details: "In a pattern, * matches one token and a final > matches one or more. Quote it for " +
    'the shell. The command writes "ready" to stderr once it is subscribed. It reports the ' +
    "number of events that it missed, and continues through another member if the contacted " +
    "member is lost.",
  examples: [
    ["muster subscribe 'orders.>'", "orders.new, orders.eu.paid and so on"],
    ["muster subscribe orders.new --group billing --json", "a share of the events"],
  ],
  arguments: [1, 1],
  async run(args, context) {
    const { output } = context;
    const [pattern = ""] = args.positionals;
    checkName("pattern", pattern);
    const count = integerOf(args, "count", 1);
    const isJson = args.isOn("json");
    const ports = context.ports();
    using end = shutdownSignal(context, timeoutOf(args));
    const { signal } = end;
    await using client = await FailoverClient.connect(ports, membersOf(args), { signal });
    const events = await new EventClient(remoteEvents(ports, client), () => {}).subscribe(pattern, {
      signal,
      group: args.text("group"),
      onLost: (lost) =>
        isJson ? output.out(jsonLine({ lost })) : output.err(`muster: ${lossText(lost)}`),
    });
    output.err(`ready for events on ${sanitize(pattern)}`);
    let received = 0;
    for await (const event of events) {
      output.out(isJson ? jsonLine(event) : `${sanitize(event.topic)} ${jsonLine(event.body)}`);
      if (++received === count) return EXIT.done;
      await outputRoom(context, signal);
    }
    if (count === undefined || output.isClosed) return EXIT.done;
    output.err(`muster: stopped after ${received} of ${count} events`);
    return EXIT.failed;
  },
};
