import type { Command } from "../command.ts";
import { readContexts, writeContexts } from "../access/contexts.ts";
import { EXIT, UsageError } from "../exit_code.ts";
import { JSON_FLAG } from "../arguments/flag_values.ts";
import { formatTable, jsonLine, sanitize } from "../terminal/mod.ts";

/** `muster context [NAME]`: lists, selects or deletes saved logins. */
export const contextCommand: Command = {
  name: "context",
  summary: "list, select or delete saved logins",
  usage: ["context", "context CONTEXT [--delete]"],
  flags: [{ name: "delete", summary: "delete the login and its saved token" }, JSON_FLAG],
  examples: [
    ["muster context", "a star marks the default login"],
    ["muster context shop", "make it the default"],
    ["muster members --context none", "log out"],
  ],
  arguments: [0, 1],
  async run(args, context) {
    const { output } = context;
    const saved = await readContexts(context);
    const [name] = args.positionals;
    if (name === undefined) {
      const all = Object.entries(saved.contexts);
      const shown = all.map(([each, { addresses }]) => ({
        name: each,
        isCurrent: each === saved.current,
        addresses,
      }));
      if (args.isOn("json")) output.out(jsonLine({ contexts: shown }));
      else if (shown.length === 0) {
        output.out(
          "You are not logged in to any cluster: muster login --clusterip HOST --token @FILE",
        );
      } else {
        const rows = shown.map((each) => [
          `${each.isCurrent ? "*" : " "} ${sanitize(each.name)}`,
          sanitize(each.addresses.join(", ")),
        ]);
        output.out(
          formatTable([["  NAME", "MEMBERS"], ...rows], [], { columns: output.columns, wrap: 1 }),
        );
      }
      return EXIT.done;
    }
    if (!Object.hasOwn(saved.contexts, name)) {
      throw new UsageError(`You have not logged in to "${name}": muster context lists all`);
    }
    if (args.isOn("delete")) {
      const { [name]: _forgotten, ...contexts } = saved.contexts;
      const current = saved.current === name ? undefined : saved.current;
      await writeContexts(context, { contexts, current });
      output.out(args.isOn("json") ? jsonLine({ forgotten: name }) : `${name} is forgotten`);
      return EXIT.done;
    }
    await writeContexts(context, { ...saved, current: name });
    output.out(
      args.isOn("json") ? jsonLine({ current: name }) : `Commands now use ${name}`,
    );
    return EXIT.done;
  },
};
