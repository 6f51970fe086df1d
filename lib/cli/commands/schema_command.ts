import { servicesSchemaText } from "../../hosting/apps/config/mod.ts";
import type { Command } from "../command.ts";
import { EXIT } from "../exit_code.ts";

/** `muster schema`: prints the JSON Schema of `services.json`. */
export const schemaCommand: Command = {
  name: "schema",
  summary: "print the JSON Schema of services.json, for editors",
  usage: ["schema"],
  flags: [],
  details: 'Save it next to services.json, and add "$schema": "./services.schema.json" to that ' +
    "file. An editor then completes, explains and checks the fields, without a network. Save it " +
    "again after an upgrade.",
  examples: [["muster schema > services.schema.json", "save it in the current directory"]],
  arguments: [0, 0],
  run(_args, { output }) {
    output.out(servicesSchemaText().trimEnd());
    return Promise.resolve(EXIT.done);
  },
};
