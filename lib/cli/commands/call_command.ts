import { ClusterError, FRAME_BYTES, type Json } from "../../base/core/mod.ts";
import { namingServices } from "../../messaging/client/surveys/mod.ts";
import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import { EXIT, UsageError } from "../exit_code.ts";
import { CLUSTER_FLAG, JSON_FLAG, TIMEOUT_FLAG } from "../arguments/flag_values.ts";
import { isMeantAsJson, parseBody } from "../arguments/json_body.ts";
import { jsonLine, jsonLines } from "../terminal/mod.ts";
import { withClient } from "../access/with_client.ts";
import { openStream, type Stream } from "../../base/streams/mod.ts";
import { idleOf, printStream } from "./call_stream.ts";

/** The positional arguments of `muster call`. */
export interface CallRequest {
  /** The member to call; `undefined` means any that offers the service. */
  readonly node: string | undefined;
  readonly service: string;
  /** The unparsed body, if given; `-` means stdin. */
  readonly body: string | undefined;
}

/** `muster call`: calls a service. */
export const callCommand: Command = {
  name: "call",
  summary: "call a service",
  usage: ["call [NODE] SERVICE [JSON]", "call --any SERVICE [JSON]"],
  flags: [
    { name: "any", summary: "call any member that offers the service; omit NODE" },
    { name: "key", value: "TEXT", summary: "calls with the same key go to the same member" },
    { name: "idempotent", summary: "the call is safe to repeat: retry it even if it may have run" },
    { name: "stream", summary: "print each chunk as a line of JSON, then the result unless null" },
    { name: "input", summary: "send each JSON line of stdin as a chunk; implies --stream" },
    {
      name: "idle",
      value: "DURATION",
      summary: "fail a stream that is idle this long; 0: never (30s)",
    },
    CLUSTER_FLAG,
    { ...JSON_FLAG, summary: "print only the reply body, on one line" },
    { ...TIMEOUT_FLAG, summary: "how long to wait for the reply, like 500ms or 1m (5s)" },
  ],
  details:
    "NODE is a name, an address or an id. With two arguments, the second is the body if it is " +
    "JSON, starts like an object, array or string, or is a dash; otherwise they are NODE and " +
    "SERVICE. The default body is null, and a dash reads it from stdin. Put a body like -5 " +
    "after --. Every node offers the services echo and info.\n" +
    "A call that never started is retried on other members. A call that may have run is " +
    "retried only with --idempotent or an idempotent policy. With NODE, no other member is " +
    "tried.\n" +
    'A stream has no timeout by default. With --json its lines are {"chunk":…} and ' +
    '{"result":…}.',
  examples: [
    [`muster call greet '{"name":"Ada"}'`, "any member that offers greet"],
    ["muster call 127.0.0.1:8002 info", "that member, without a body"],
    ["muster call node3 echo - < body.json", "the body from a file"],
    ["muster call cart --key ada", "route all of ada's calls to the same member"],
    ["muster call sum --input < numbers.jsonl", "stream a file to a service"],
  ],
  arguments: [1, 3],
  async run(args, context) {
    const { node, service, body } = readCallRequest(args.positionals, args.isOn("any"));
    const isStream = args.isOn("stream") || args.isOn("input");
    const idleMs = idleOf(args);
    if (idleMs !== undefined && !isStream) throw new UsageError("--idle needs --stream");
    if (body === "-" && args.isOn("input")) {
      throw new UsageError("--input reads chunks from stdin: pass the body as an argument");
    }
    const value = await bodyOf(body, context);
    const key = args.text("key");
    if (node !== undefined && key !== undefined) {
      throw new UsageError("--key chooses the member, so it cannot be combined with NODE");
    }
    const idempotent = args.isOn("idempotent") ? true : undefined;
    // Without --timeout, the service's policy may set the timeout.
    const isLimited = args.text("timeout") !== undefined;
    const reply = await withClient(args, context, async (access) => {
      const timeoutMs = isLimited ? access.timeoutMs : undefined;
      try {
        const request = { node, service, body: value, key, idempotent, timeoutMs };
        if (!isStream) return await access.client.call(request);
        const stream: Stream = openStream({ ...request, idleMs }, (all) => access.client.call(all));
        return await printStream(stream, args, context);
      } catch (error) {
        if (!(error instanceof ClusterError)) throw error;
        const { code } = error;
        if (code === "UNKNOWN_SERVICE" && node === undefined) {
          throw await namingServices(error, access, service);
        }
        const isOdd = code === "UNKNOWN_MEMBER" && node !== undefined && body === undefined;
        throw isOdd ? withoutMember(error, node, service) : error;
      }
    });
    if (reply === undefined) return EXIT.done;
    const { output } = context;
    output.out(args.isOn("json") ? jsonLine(reply) : jsonLines(reply, output.isTerminal));
    return EXIT.done;
  },
};

/** Assigns the positionals by the rule in the help. Throws `UsageError` for NODE with `--any`. */
export function readCallRequest(positionals: readonly string[], isAny: boolean): CallRequest {
  const [first, second, third] = positionals as [string, string?, string?];
  if (isAny && third !== undefined) {
    throw new UsageError(`Unexpected argument "${third}": --any takes no NODE`);
  }
  if (isAny || second === undefined) return { node: undefined, service: first, body: second };
  if (third !== undefined) return { node: first, service: second, body: third };
  return second === "-" || isMeantAsJson(second)
    ? { node: undefined, service: first, body: second }
    : { node: first, service: second, body: undefined };
}

/** The shell strips the quotes from `call greet "Ada"`, which then parses as NODE SERVICE. */
function withoutMember(
  { code, message, retryable }: ClusterError,
  node: string,
  service: string,
): ClusterError {
  const meant = `muster call ${node} '${JSON.stringify(service)}'`;
  return ClusterError.from({
    code,
    message: `${message}. To call the service ${node} with the string ${service}: ${meant}`,
    retryable,
  });
}

async function bodyOf(text: string | undefined, context: CommandContext): Promise<Json> {
  if (text === undefined) return null;
  return parseBody(text === "-" ? await context.readInput(FRAME_BYTES) : text);
}
