import type { Command } from "../command.ts";
import { EXIT } from "../exit_code.ts";
import { CLIENT_FLAGS } from "../arguments/flag_values.ts";
import { parseBody } from "../arguments/json_body.ts";
import { formatTable, jsonLine, jsonLines, paletteFor, sanitize } from "../terminal/mod.ts";
import { type ClusterAccess, withClient } from "../access/with_client.ts";
import { POLICY_KEYS, policyOf } from "../../client/surveys/mod.ts";
import type { Json, JsonObject } from "../../core/mod.ts";
import type { KeyValue } from "../../state/access/mod.ts";
import { askState } from "../../client/mod.ts";

/** `muster policy …`: how services are called, cluster-wide. */
export const policyCommand: Command = {
  name: "policy",
  summary: "how a service is called, cluster-wide: set, get, list and del",
  usage: ["policy set|get|list|del [ARGUMENTS] [FLAGS]"],
  flags: [],
  details:
    "What a call itself says counts more than its service's policy, and that more than the defaults:\n" +
    "  timeoutMs   when a call is given up (5000)\n" +
    "  balance     least: the less loaded of two, this member first; round-robin; random (least)\n" +
    "  idempotent  whether calls are harmless when done twice: then they are tried again (false)\n" +
    "  retries     how often, when it is unknown whether they were done: 0 to 8 (2)\n" +
    "  breaker     null: members at which calls fail get further calls all the same",
  examples: [
    [`muster policy set report '{"timeoutMs":60000}'`, "its calls have a minute"],
    [`muster policy set price '{"idempotent":true}'`, "lost ones are made again"],
    ["muster policy del report", "as without"],
  ],
  arguments: [0, 0],
  subcommands: {
    set: () => Promise.resolve(policySetCommand),
    get: () => Promise.resolve(policyGetCommand),
    list: () => Promise.resolve(policyListCommand),
    del: () => Promise.resolve(policyDelCommand),
  },
  run: () => Promise.resolve(EXIT.usage),
};

/** `muster policy set SERVICE JSON`. */
const policySetCommand: Command = {
  name: "policy set",
  summary: "set how a service is called, in the place of what was set",
  usage: ["policy set SERVICE JSON"],
  flags: CLIENT_FLAGS,
  details:
    "The fields are those of muster policy --help; those that are left out have their defaults.",
  examples: [[`muster policy set greet '{"timeoutMs":2000,"balance":"round-robin"}'`, ""]],
  arguments: [2, 2],
  async run(args, context) {
    const [service = "", text = ""] = args.positionals;
    const policy = parseBody(text, "policy");
    await withClient(
      args,
      context,
      (access) => changePolicy(access, { op: "set", service, policy }),
    );
    const { output } = context;
    output.out(args.isOn("json") ? jsonLine({ service, policy }) : `Set for ${sanitize(service)}`);
    return EXIT.done;
  },
};

/** `muster policy get SERVICE`. */
const policyGetCommand: Command = {
  name: "policy get",
  summary: "how a service is called",
  usage: ["policy get SERVICE"],
  flags: CLIENT_FLAGS,
  details:
    "A service without a policy is a failure (exit code 1); with --json it is null, and no failure.",
  examples: [["muster policy get greet", '{"timeoutMs":2000}']],
  arguments: [1, 1],
  async run(args, context) {
    const [service = ""] = args.positionals;
    const policy = await withClient(args, context, (access) => policyOf(access, service));
    const { output } = context;
    if (args.isOn("json")) output.out(jsonLine(policy));
    else if (policy !== null) output.out(jsonLines(policy, output.isTerminal));
    else {
      output.err(`muster: "${sanitize(service)}" has no policy`);
      return EXIT.failed;
    }
    return EXIT.done;
  },
};

/** `muster policy list`. */
const policyListCommand: Command = {
  name: "policy list",
  summary: "all policies",
  usage: ["policy list"],
  flags: CLIENT_FLAGS,
  examples: [["muster policy list", "by the names of the services"]],
  arguments: [0, 0],
  async run(args, context) {
    const policies = await withClient(args, context, allPolicies);
    const { output } = context;
    if (args.isOn("json")) output.out(jsonLine({ policies: policies as unknown as Json }));
    else if (policies.length === 0) output.out("No service has a policy");
    else {
      const paint = paletteFor(output.isTerminal, output.columns);
      const header = ["SERVICE", "POLICY"].map((title) => paint("heading", title));
      const rows = policies.map(({ service, policy }) => [
        sanitize(service),
        sanitize(JSON.stringify(policy)),
      ]);
      output.out(formatTable([header, ...rows], [], { columns: paint.columns, wrap: 1 }));
    }
    return EXIT.done;
  },
};

/** `muster policy del SERVICE`. */
const policyDelCommand: Command = {
  name: "policy del",
  summary: "take a service's policy away: it is called as any other then",
  usage: ["policy del SERVICE"],
  flags: CLIENT_FLAGS,
  examples: [["muster policy del greet", ""]],
  arguments: [1, 1],
  async run(args, context) {
    const [service = ""] = args.positionals;
    const deleted = await withClient(
      args,
      context,
      (access) => changePolicy(access, { op: "del", service }),
    );
    const { output } = context;
    const name = sanitize(service);
    if (args.isOn("json")) output.out(jsonLine({ service, deleted }));
    else output.out(deleted ? `Deleted that of ${name}` : `${name} had no policy`);
    return EXIT.done;
  },
};

/** A policy with the service that it is of. */
interface PolicyOfService {
  readonly service: string;
  readonly policy: Json;
}

/** All policies, by the names of their services. */
async function allPolicies(access: ClusterAccess): Promise<PolicyOfService[]> {
  const policies: PolicyOfService[] = [];
  for (let after = POLICY_KEYS, isMore = true; isMore;) {
    const { result } = await askState<{ entries: KeyValue[]; more: boolean }>(access, {
      op: "list",
      prefix: POLICY_KEYS,
      stale: true,
      after,
    });
    for (const { key, value } of result.entries) {
      policies.push({ service: key.slice(POLICY_KEYS.length), policy: value });
    }
    after = result.entries.at(-1)?.key ?? after;
    isMore = result.more;
  }
  return policies;
}

/** Changes a policy; whether anything changed. */
async function changePolicy(
  { client, timeoutMs }: ClusterAccess,
  body: JsonObject,
): Promise<boolean> {
  const request = { service: "muster.policy", body: body as Json, timeoutMs };
  const answer = await client.call(request) as { changed?: Json };
  return answer.changed === true;
}
