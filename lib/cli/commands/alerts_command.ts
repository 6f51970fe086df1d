import {
  type AlertOp,
  type AlertReply,
  type AlertRequest,
  ALERTS_REQUEST_MS,
  ALERTS_SERVICE,
  CHANNEL_KINDS,
  CHANNEL_NAME,
  CHANNEL_URL_CHARACTERS,
  type ChannelKind,
  type ChannelView,
  LONGEST_SILENCE_MS,
  type Silence,
} from "../../monitoring/alerts/protocol/mod.ts";
import { messageOf, type Millis, parsePeriod } from "../../base/core/mod.ts";
import { askSecured } from "../access/security_request.ts";
import { targetOf } from "../access/with_client.ts";
import { CLIENT_FLAGS, timeoutOf } from "../arguments/flag_values.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import { EXIT, UsageError } from "../exit_code.ts";
import { formatAge, formatTable, sanitize } from "../terminal/mod.ts";
import { printResult } from "../output/print_result.ts";

/** `muster alerts …`: manages the notification channels for the cluster's problems. */
export const alertsCommand: Command = {
  name: "alerts",
  summary: "send problems to a chat, ntfy, mail or a webhook",
  usage: ["alerts [list|add|test|remove|silence] [ARGUMENTS] [FLAGS]"],
  flags: [],
  details: "A secured cluster sends each problem that has lasted a minute to every channel. It " +
    "then sends a daily reminder, and a message when the problem is resolved.",
  examples: [
    ["muster alerts add team", "asks for a URL without showing it"],
    ["muster alerts", "the same as muster alerts list"],
  ],
  arguments: [0, 0],
  subcommands: {
    list: () => Promise.resolve(listCommand),
    add: () => Promise.resolve(addCommand),
    test: () => Promise.resolve(testCommand),
    remove: () => Promise.resolve(removeCommand),
    silence: () => Promise.resolve(silenceCommand),
  },
  defaultSubcommand: "list",
  run: () => Promise.resolve(EXIT.usage),
};

const addCommand: Command = {
  name: "alerts add",
  summary: "add a channel, with its URL from stdin or a hidden prompt",
  usage: ["alerts add NAME [FLAGS]"],
  flags: [
    { name: "heartbeat", summary: "request the URL every minute, and send it no messages" },
    { name: "kind", value: "KIND", summary: "the format, such as ntfy or webhook (from the URL)" },
    { name: "ca", value: "FILE", summary: "the certificate of the server's private CA" },
    { name: "replace", summary: "replace the channel of that name" },
    ...CLIENT_FLAGS,
  ],
  details: "Give a webhook of Slack, Discord, Teams, Mattermost, Rocket.Chat or Google Chat, a " +
    "Telegram bot's sendMessage URL, an ntfy topic, or " +
    "smtp://USER:PASSWORD@HOST?from=ADDRESS&to=ADDRESS. Any other URL gets JSON. The master " +
    "sends a test message, and stores the URL only if the message is accepted. It needs an admin " +
    "token.",
  examples: [
    ["muster alerts add team", "asks for the URL without showing it"],
    ["muster alerts add pulse --heartbeat < url.txt", "for a service that notices silence"],
  ],
  // `nameOf` rejects extra arguments. The parser's own error would print them, and one may be a
  // secret URL.
  arguments: [1, Infinity],
  async run(args, context) {
    const name = nameOf(args);
    const kind = kindOf(args);
    const caFile = args.text("ca");
    const ca = caFile === undefined ? undefined : await context.readFile(caFile);
    const url = await context.promptHidden?.(`URL of ${name}: `) ??
      await context.readInput(CHANNEL_URL_CHARACTERS);
    if (url.trim() === "") throw new UsageError("The URL is empty: type it, or pipe it in");
    const added = await ask(args, context, {
      op: "add",
      name,
      url,
      replace: args.isOn("replace"),
      ...kind && { kind },
      ...ca !== undefined && { ca },
    });
    const test = added.kind === "heartbeat" ? "a first request" : "a test message";
    printResult(args, context, added, [`added ${name} (${added.kind}), which accepted ${test}`]);
    if (added.warning) context.output.err(sanitize(added.warning));
    return EXIT.done;
  },
};

const listCommand: Command = {
  name: "alerts list",
  summary: "list the channels and silences, without URLs",
  usage: ["alerts list [FLAGS]"],
  flags: CLIENT_FLAGS,
  examples: [["muster alerts list", "shows why a channel is failing"]],
  arguments: [0, 0],
  async run(args, context) {
    const view = await ask(args, context, { op: "list" });
    const now = context.ports().clock.wallTime();
    const rows = view.channels.map((channel) => rowOf(channel, now).map(sanitize));
    const table = formatTable([["NAME", "KIND", "LAST SENT", "WAITING", "STATUS"], ...rows]);
    const lines = rows.length > 0
      ? table.split("\n")
      : ["There are no channels: see muster alerts add --help"];
    lines.push(...view.silences.map((silence) => silenceLine(silence, now)));
    // A held cluster was restored from a backup, and has not been resumed yet.
    if (view.isHeld) lines.push("The cluster is held, and sends nothing until muster resume");
    printResult(args, context, view, lines);
    return EXIT.done;
  },
};

const testCommand: Command = {
  name: "alerts test",
  summary: "send a test message to one channel, or to all",
  usage: ["alerts test [NAME] [FLAGS]"],
  flags: CLIENT_FLAGS,
  details: "It exits with 1 unless every channel accepts the message. Silences do not apply.",
  examples: [["muster alerts test team", "if it works, waiting messages follow"]],
  arguments: [0, Infinity],
  async run(args, context) {
    const which = args.positionals.length > 0 ? { name: nameOf(args) } : {};
    const reply = await ask(args, context, { op: "test", ...which });
    const lines = reply.results.map(({ name, error }) => `${name}: ${error ?? "accepted"}`);
    printResult(args, context, reply, lines);
    return reply.results.every(({ error }) => error === null) ? EXIT.done : EXIT.failed;
  },
};

const removeCommand: Command = {
  name: "alerts remove",
  summary: "delete a channel",
  usage: ["alerts remove NAME [FLAGS]"],
  flags: CLIENT_FLAGS,
  examples: [["muster alerts remove team", "also drops its waiting messages"]],
  arguments: [1, Infinity],
  async run(args, context) {
    const reply = await ask(args, context, { op: "remove", name: nameOf(args) });
    printResult(args, context, reply, [`removed ${reply.removed}`]);
    return EXIT.done;
  },
};

const silenceCommand: Command = {
  name: "alerts silence",
  summary: "send nothing for a while, about one subject or at all",
  usage: ["alerts silence DURATION [SUBJECT] [FLAGS]"],
  flags: CLIENT_FLAGS,
  details: "SUBJECT is a member, an application, APP/PROGRAM, or the subject of a current " +
    "problem. The effects of its problems are silenced too. Problems that are still open when " +
    "the silence ends are sent then. Heartbeats continue.",
  examples: [
    ["muster alerts silence 2h ada", "before work on that host"],
    ["muster alerts silence 0 ada", "ends that silence"],
  ],
  arguments: [1, 2],
  async run(args, context) {
    const [duration = "", subject] = args.positionals;
    const request = { durationMs: durationOf(duration), ...subject !== undefined && { subject } };
    const reply = await ask(args, context, { op: "silence", ...request });
    const now = context.ports().clock.wallTime();
    const lines = reply.silences.map((silence) => silenceLine(silence, now));
    printResult(args, context, reply, lines.length > 0 ? lines : ["Nothing is silenced"]);
    return EXIT.done;
  },
};

function nameOf({ positionals: [name = "", ...surplus] }: ParsedArguments): string {
  if (surplus.length === 0 && CHANNEL_NAME.test(name)) return name;
  throw new UsageError(
    "Expected one name of up to 32 lowercase letters, digits, - and _. A URL cannot be an " +
      "argument, which other users can see: muster alerts add NAME reads it from stdin",
  );
}

function kindOf(args: ParsedArguments): ChannelKind | undefined {
  const typed = args.text("kind");
  if (typed === undefined) return args.isOn("heartbeat") ? "heartbeat" : undefined;
  if (args.isOn("heartbeat")) throw new UsageError("Give either --kind or --heartbeat");
  const kind = CHANNEL_KINDS.find((each) => each === typed);
  if (kind !== undefined) return kind;
  throw new UsageError(`--kind must be one of ${CHANNEL_KINDS.join(", ")}`);
}

function durationOf(text: string): Millis {
  try {
    const durationMs = Math.ceil(parsePeriod(text));
    if (durationMs <= LONGEST_SILENCE_MS) return durationMs;
  } catch (error) {
    throw new UsageError(messageOf(error));
  }
  throw new UsageError(`A silence can last at most ${formatAge(LONGEST_SILENCE_MS)}`);
}

function rowOf(channel: ChannelView, now: number): string[] {
  const { name, kind, deliveredAt, failingSince, error, waiting, isExposed } = channel;
  const age = (at: number) => formatAge(Math.max(0, now - at));
  const status = failingSince === null ? "ok" : `failing for ${age(failingSince)}: ${error}`;
  return [
    name,
    kind ?? "-",
    deliveredAt === null ? "-" : `${age(deliveredAt)} ago`,
    String(waiting),
    isExposed ? `${status}; exposed by the stolen CA key: replace its URL` : status,
  ];
}

function silenceLine({ subject, until }: Silence, now: number): string {
  const leftMs = Math.max(0, Math.ceil((until - now) / 1_000) * 1_000);
  return `${subject ?? "Everything"} is silenced for ${formatAge(leftMs)}`;
}

/** Sends one operation to the cluster's alerts service. */
function ask<Op extends AlertOp>(
  args: ParsedArguments,
  context: CommandContext,
  request: AlertRequest & { op: Op },
): Promise<AlertReply<Op>> {
  return ALERTS_SERVICE.call<Op>(request, (service, body) =>
    askSecured(targetOf(args, context), {
      service,
      body,
      lack: "it cannot store the URLs for alerts",
      isRepeatable: request.op === "list" || request.op === "silence",
      wholeMs: timeoutOf(args) ?? ALERTS_REQUEST_MS,
    }));
}
