import type { Command } from "../../../command.ts";
import { EXIT } from "../../../exit_code.ts";
import { jsonLine, paletteFor } from "../../../terminal/mod.ts";
import { AppSession } from "../app_session.ts";
import { volumesText } from "../app_text.ts";
import { FLAGS } from "./arguments.ts";
import { warnOfSilent } from "./outcome.ts";

/** `muster volume list`. */
export const listCommand: Command = {
  name: "volume list",
  summary: "list volumes, with their members and sizes",
  usage: ["volume list [APP] [FLAGS]"],
  flags: FLAGS,
  details: "Includes the volumes of undeployed applications, old and previous copies, and the " +
    "state and age of each standby.",
  examples: [["muster volume list shop", "the volumes of one application"]],
  arguments: [0, 1],
  async run(args, context) {
    const { output } = context;
    const [app] = args.positionals;
    await using session = await AppSession.open(args, context);
    const list = await session.ask({ op: "volumes", sizes: true, ...app && { app } });
    const text = volumesText(list.volumes, paletteFor(output.isTerminal, output.columns));
    const none = app === undefined ? "There are no volumes" : `${app} has no volumes`;
    output.out(args.isOn("json") ? jsonLine(list) : text || none);
    warnOfSilent(context, list);
    return EXIT.done;
  },
};
