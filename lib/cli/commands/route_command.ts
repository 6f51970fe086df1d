import type { Command } from "../command.ts";
import { EXIT } from "../exit_code.ts";
import { settingCommands } from "./setting_commands.ts";

/** `muster route …`. */
export const routeCommand: Command = {
  name: "route",
  summary: "send a service's calls to its variants, by content or percentage",
  usage: ["route set|get|list|del [ARGUMENTS] [FLAGS]"],
  flags: [],
  details: "A variant is a service named NAME@VARIANT. A route has these fields:\n" +
    '  by     a JSON pointer into the request, like "/region"\n' +
    '  rules  each has "to" and one of "equals", "range": [FROM, BELOW] and "percent"\n' +
    "  else   the variant if no rule matches; without it the call fails with NO_ROUTE\n" +
    'The first matching rule wins. The variant "" is the plain service. A percentage keeps each ' +
    'value of "by", or else each --key, on the same variant.',
  examples: [
    [`muster route set greet '{"else":"v2"}'`, "all calls go to greet@v2"],
    ["muster route del greet", "back to the plain service"],
  ],
  arguments: [0, 0],
  subcommands: settingCommands({
    noun: "route",
    plural: "routes",
    setDetails: "See muster route --help for the fields. All members must support routes.",
    setExample: '{"rules":[{"percent":5,"to":"v2"}],"else":""}',
    getExample: '{"else":"v2"}',
  }),
  run: () => Promise.resolve(EXIT.usage),
};
