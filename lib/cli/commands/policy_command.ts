import type { Command } from "../command.ts";
import { EXIT } from "../exit_code.ts";
import { settingCommands } from "./setting_commands.ts";

/** `muster policy …`: how services are called, cluster-wide. */
export const policyCommand: Command = {
  name: "policy",
  summary: "manage a service's timeout, retry and load-balancing policy",
  usage: ["policy set|get|list|del [ARGUMENTS] [FLAGS]"],
  flags: [],
  details: "A call's own options override the service's policy, which overrides the defaults:\n" +
    "  timeoutMs   call timeout (5000)\n" +
    "  balance     least (the less loaded of two, preferring this member), round-robin or " +
    "random (least)\n" +
    "  idempotent  whether calls are safe to repeat, and so to retry (false)\n" +
    "  retries     retries after an unknown outcome: 0 to 8 (2)\n" +
    "  breaker     null disables the circuit breaker",
  examples: [
    [`muster policy set report '{"timeoutMs":60000}'`, "a one-minute timeout"],
    [`muster policy set price '{"idempotent":true}'`, "retry lost calls"],
    ["muster policy del report", "return to the defaults"],
  ],
  arguments: [0, 0],
  subcommands: settingCommands({
    noun: "policy",
    plural: "policies",
    setDetails: "See muster policy --help for the fields. Omitted fields use their defaults.",
    setExample: '{"timeoutMs":2000,"balance":"round-robin"}',
    getExample: '{"timeoutMs":2000}',
  }),
  run: () => Promise.resolve(EXIT.usage),
};
