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
  summary: "set or replace a service's policy",
  usage: ["policy set SERVICE JSON"],
  flags: CLIENT_FLAGS,
  details: "See muster policy --help for the fields. Omitted fields use their defaults.",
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
  summary: "show a service's policy",
  usage: ["policy get SERVICE"],
  flags: CLIENT_FLAGS,
  details: "A service without a policy exits with 1; with --json it prints null and exits with 0.",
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
  summary: "list all policies",
  usage: ["policy list"],
  flags: CLIENT_FLAGS,
  examples: [["muster policy list", "sorted by service"]],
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
  summary: "delete a service's policy",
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
    else output.out(deleted ? `Deleted the policy for ${name}` : `${name} had no policy`);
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
