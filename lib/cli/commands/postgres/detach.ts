import type { Command } from "../../command.ts";
import { EXIT } from "../../exit_code.ts";
import { jsonLine } from "../../terminal/mod.ts";
import { AppSession } from "../apps/mod.ts";
import { FLAGS } from "./flags.ts";

/** `muster postgres detach`: the way back from `replicated` in a Compose file. */
export const detachCommand: Command = {
  name: "postgres detach",
  summary: "let a Compose service run again that a server has replaced",
  usage: ["postgres detach DB [FLAGS]"],
  flags: FLAGS,
  details:
    "Undeploy the server first. A deploy with replicated: false then starts the service on " +
    "its old volume, which lacks everything written since the move. No data is deleted.",
  examples: [["muster postgres detach pg-shop-db", "after muster undeploy pg-shop-db"]],
  arguments: [1, 1],
  async run(args, context) {
    const [server = ""] = args.positionals;
    await using session = await AppSession.open(args, context);
    const { app } = await session.ask({ op: "end-redirect", server });
    session.say(`A deploy with replicated: false now runs ${app} again, without ${server}'s data`);
    if (args.isOn("json")) context.output.out(jsonLine({ server, app }));
    return EXIT.done;
  },
};
