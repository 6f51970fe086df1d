import type { Command } from "../command.ts";
import { MemberNames } from "../../client/events/mod.ts";
import { EXIT } from "../exit_code.ts";
import { CLIENT_FLAGS } from "../arguments/flag_values.ts";
import { readMembersView } from "../output/members_table.ts";
import { jsonLine, paletteFor } from "../terminal/mod.ts";
import { historyText, leaderText } from "../output/why_text.ts";
import { withClient } from "../access/with_client.ts";

/** `muster why NODE|master`: explains a member's state or the last election. */
export const whyCommand: Command = {
  name: "why",
  summary: "explain a member's state or the last election",
  usage: ["why NODE|master"],
  flags: CLIENT_FLAGS,
  details: "NODE is a name, an address or an id. Shows the history that the contacted node " +
    "recorded, by its own clock: suspicions, confirmations and refutations. For the master, " +
    "shows who elected it, why, and what happened to its predecessor, as reported by the master " +
    "itself if possible.",
  examples: [
    ["muster why node3", "as the node on port 8001 saw it"],
    ["muster why master", "explain the last election"],
  ],
  arguments: [1, 1],
  async run(args, context) {
    const { output } = context;
    const [node] = args.positionals;
    const { answer, names } = await withClient(args, context, async ({ ask }) => {
      const names = new MemberNames();
      const view = readMembersView(await ask({ type: "members" }));
      for (const member of view.members) names.learn(member);
      return { answer: await ask({ type: "why", node }), names };
    });
    const textOf = node === "master" ? leaderText : historyText;
    output.out(
      args.isOn("json")
        ? jsonLine(answer)
        : textOf(answer, names, paletteFor(output.isTerminal, output.columns)),
    );
    return EXIT.done;
  },
};
