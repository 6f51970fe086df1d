import type { Command } from "../command.ts";
import { formatRoundTrip, jsonLine, sanitize } from "../terminal/mod.ts";
import { EXIT } from "../exit_code.ts";
import { CLIENT_FLAGS } from "../arguments/flag_values.ts";
import { withClient } from "../access/with_client.ts";

/** `muster rtt [FROM] TO`: the round-trip time between two members. */
export const rttCommand: Command = {
  name: "rtt",
  summary: "show the round-trip time between two members",
  usage: ["rtt [FROM] TO"],
  flags: CLIENT_FLAGS,
  details:
    "FROM and TO are names, addresses or ids. FROM defaults to the contacted node. The result " +
    "is the smoothed round-trip time of FROM's probes, which it sends every few hundred " +
    "milliseconds.",
  examples: [
    ["muster rtt node3", "from the node on port 8001"],
    ["muster rtt node2 node3", "between two others"],
  ],
  arguments: [1, 2],
  async run(args, context) {
    const { output } = context;
    const [first, second] = args.positionals;
    const request = second === undefined ? { to: first } : { from: first, to: second };
    const answer = await withClient(args, context, ({ ask }) => ask({ type: "rtt", ...request }));
    if (args.isOn("json")) output.out(jsonLine(answer));
    else {
      const { from, to, roundTripMs, state } = answer;
      const isThere = state === "alive" || state === undefined;
      const time = typeof roundTripMs === "number"
        ? formatRoundTrip(roundTripMs)
        : "not measured yet";
      // The last measurement may be stale if the member is not alive.
      const doubt = isThere ? "" : ` (it is ${sanitize(String(state))})`;
      output.out(`${sanitize(String(from))} to ${sanitize(String(to))}: ${time}${doubt}`);
    }
    return EXIT.done;
  },
};
