import type { Command } from "../command.ts";
import { silentLines } from "../programs/silent_lines.ts";
import { EXIT } from "../exit_code.ts";
import { CLIENT_FLAGS } from "../arguments/flag_values.ts";
import { clusterStats, silentView } from "../../messaging/client/surveys/mod.ts";
import { statsTable } from "../output/services_table.ts";
import { jsonLine, paletteFor } from "../terminal/mod.ts";
import { withClient } from "../access/with_client.ts";
import { NODE_FLAG } from "./ps_command.ts";

/** `muster stats`: call counts and latency per member. */
export const statsCommand: Command = {
  name: "stats",
  summary: "show call counts and latency per member",
  usage: ["stats [--node NODE]"],
  flags: [
    { ...NODE_FLAG, summary: "only this member: a name, an address or an id (all)" },
    ...CLIENT_FLAGS,
  ],
  details: "REPLIES and FAILURES count from the member's start; muster services --help explains " +
    "the other columns. RETRIES counts repeated calls, which either never started or are " +
    "idempotent. Each member has a retry budget of 100 per service, refilled by one for every " +
    "ten successful calls. A last table shows the path of the replies of each service that has " +
    "had direct calls: through the node, over a Unix socket, or through a shared-memory mailbox.",
  examples: [
    ["muster stats", "all members"],
    ["muster stats --node node2 --json", "one member, as JSON"],
  ],
  arguments: [0, 0],
  async run(args, context) {
    const { output } = context;
    const found = await withClient(
      args,
      context,
      (access) => clusterStats(access, args.text("node")),
    );
    if (args.isOn("json")) {
      const members = found.answers.map(({ member, answer }) => ({ member, ...answer }));
      output.out(jsonLine({ members, silent: silentView(found) }));
      return EXIT.done;
    }
    const paint = paletteFor(output.isTerminal, output.columns);
    output.out([statsTable(found, paint), ...silentLines(found.silent, paint)].join("\n"));
    return EXIT.done;
  },
};
