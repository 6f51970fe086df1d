import { type ErrorData, FRAME_BYTES, type Json } from "../../base/core/mod.ts";
import { openStream, type Stream } from "../../base/streams/mod.ts";
import { withClient } from "../access/with_client.ts";
import { CLUSTER_FLAG, JSON_FLAG, TIMEOUT_FLAG } from "../arguments/flag_values.ts";
import { parseBody } from "../arguments/json_body.ts";
import type { Command } from "../command.ts";
import { EXIT } from "../exit_code.ts";
import { jsonLine, sanitize } from "../terminal/mod.ts";

/** `muster query`. */
export const queryCommand: Command = {
  name: "query",
  summary: "call a service on every member that offers it",
  usage: ["query SERVICE [JSON]"],
  flags: [
    CLUSTER_FLAG,
    { ...JSON_FLAG, summary: 'print one object per member, with its "reply" or "error"' },
    { ...TIMEOUT_FLAG, summary: "how long to wait for the members, like 500ms or 1m (5s)" },
  ],
  details: "Prints each member's name and reply as they arrive. Members that fail or stay silent " +
    "are named too, and make the exit code 1. A dash reads the body from stdin.",
  examples: [["muster query info", "every member offers info"]],
  arguments: [1, 2],
  async run(args, context) {
    const { output } = context;
    const [service = "", text = "null"] = args.positionals;
    const body = parseBody(text === "-" ? await context.readInput(FRAME_BYTES) : text);
    return await withClient(args, context, async ({ client, timeoutMs }) => {
      const answers: Stream<{ name: string; reply: Json; error?: ErrorData }> = openStream(
        { service: "muster.query", body: { service, body, timeoutMs }, idleMs: 0 },
        (request) => client.call(request),
      );
      let hasFailed = false;
      for await (const answer of answers) {
        const { name, reply, error } = answer;
        hasFailed ||= error !== undefined;
        if (args.isOn("json")) output.out(jsonLine(answer));
        else if (error === undefined) output.out(`${sanitize(name)} ${jsonLine(reply)}`);
        else output.err(sanitize(`muster: ${name}: ${error.message} (${error.code})`));
      }
      return hasFailed ? EXIT.failed : EXIT.done;
    });
  },
};
