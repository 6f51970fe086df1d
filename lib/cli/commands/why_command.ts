import type { Command } from "../command.ts";
import { MemberNames } from "../../client/events/mod.ts";
import { EXIT } from "../exit_code.ts";
import { CLIENT_FLAGS } from "../arguments/flag_values.ts";
import { readMembersView } from "../output/members_table.ts";
import { jsonLine, paletteFor } from "../terminal/mod.ts";
import { historyText, leaderText } from "../output/why_text.ts";
import { withClient } from "../access/with_client.ts";

/** `muster why NODE|master`: what led to a member's present state, or to the present master. */
export const whyCommand: Command = {
  name: "why",
  summary: "what led to a member's present state, or to the present master",
  usage: ["why NODE|master"],
  flags: CLIENT_FLAGS,
  details: "NODE is a name, an address or an id. The events are those that the node you ask " +
    "recorded, by its own clock: who suspected the member, who confirmed it, what refuted " +
    "it. For the master, the master itself answers if it can: who elected it and why, and " +
    "what became of the one before.",
  examples: [
    ["muster why node3", "as the node on port 8001 saw it"],
    ["muster why master", "why this one, and where the last one went"],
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
