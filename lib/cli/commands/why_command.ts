import type { Command } from "../command.ts";
import { MemberNames } from "../../messaging/client/events/mod.ts";
import { EXIT } from "../exit_code.ts";
import { CLIENT_FLAGS } from "../arguments/flag_values.ts";
import { readMembersView } from "../output/members_table.ts";
import { jsonLine, paletteFor } from "../terminal/mod.ts";
import { adviceText, historyText, leaderText } from "../output/why_text.ts";
import { explainProgram, explanationText } from "../programs/why_program.ts";
import { withClient } from "../access/with_client.ts";

/** `muster why`: explains a member's state, the last election or a placement. */
export const whyCommand: Command = {
  name: "why",
  summary: "explain a member's state, an election or a placement",
  usage: ["why NODE|master|APP/PROGRAM"],
  flags: CLIENT_FLAGS,
  details: "NODE is a name, an address or an id. Shows the history that the contacted node " +
    "recorded, by its own clock: suspicions, confirmations and refutations. For the master, " +
    "shows who elected it, why, and what happened to its predecessor, as reported by the master " +
    "itself if possible.\n" +
    "For a deployed program, shows why each member runs it or does not, and whose failure would " +
    "interrupt it.",
  examples: [
    ["muster why node3", "as the node on port 8001 saw it"],
    ["muster why master", "explain the last election"],
    ["muster why shop/web", "where that program runs, and why"],
  ],
  arguments: [1, 1],
  async run(args, context) {
    const { output } = context;
    const subject = args.positionals[0] as string;
    const paint = paletteFor(output.isTerminal, output.columns);
    const text = await withClient(args, context, async (access) => {
      const { members } = readMembersView(await access.ask({ type: "members" }));
      if (/[/#]/.test(subject) && !members.some(({ name }) => name === subject)) {
        const explanation = await explainProgram(access, subject);
        return args.isOn("json") ? jsonLine(explanation) : explanationText(explanation, paint);
      }
      const names = new MemberNames();
      for (const member of members) names.learn(member);
      const answer = await access.ask({ type: "why", node: subject });
      if (args.isOn("json")) return jsonLine(answer);
      if (subject === "master") return leaderText(answer, names, paint);
      return historyText(answer, names, paint) + adviceText(answer, members);
    });
    output.out(text);
    return EXIT.done;
  },
};
