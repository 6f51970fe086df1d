import type { Command } from "../command.ts";
import { EXIT } from "../exit_code.ts";
import { CLIENT_FLAGS } from "../arguments/flag_values.ts";
import { parseBody } from "../arguments/json_body.ts";
import { formatTable, jsonLine, jsonLines, paletteFor, sanitize } from "../terminal/mod.ts";
import { askThroughElection } from "../access/through_election.ts";
import {
  type ClusterAccess,
  type ClusterTarget,
  targetOf,
  withClient,
} from "../access/with_client.ts";
import { policyOf } from "../../messaging/client/surveys/mod.ts";
import type { Json } from "../../base/core/mod.ts";
import { Doubt, type KeyValue } from "../../cluster/state/access/mod.ts";
import { askState } from "../../messaging/client/mod.ts";

/** What differs between `muster policy` and `muster route`. */
export type SettingWords = Record<
  "noun" | "plural" | "setDetails" | "setExample" | "getExample",
  string
>;

/** The subcommands that manage policies or routes. */
export function settingCommands(words: SettingWords): NonNullable<Command["subcommands"]> {
  return {
    set: () => Promise.resolve(setCommand(words)),
    get: () => Promise.resolve(getCommand(words)),
    list: () => Promise.resolve(listCommand(words)),
    del: () => Promise.resolve(delCommand(words)),
  };
}

function setCommand({ noun, setDetails, setExample }: SettingWords): Command {
  return {
    name: `${noun} set`,
    summary: `set or replace a service's ${noun}`,
    usage: [`${noun} set SERVICE JSON`],
    flags: CLIENT_FLAGS,
    details: setDetails,
    examples: [[`muster ${noun} set greet '${setExample}'`, ""]],
    arguments: [2, 2],
    async run(args, context) {
      const [service = "", text = ""] = args.positionals;
      const policy = parseBody(text, noun);
      await changePolicy(targetOf(args, context), noun, { op: "set", service, [noun]: policy });
      const { output } = context;
      output.out(
        args.isOn("json") ? jsonLine({ service, [noun]: policy }) : `Set for ${sanitize(service)}`,
      );
      return EXIT.done;
    },
  };
}

function getCommand({ noun, getExample }: SettingWords): Command {
  return {
    name: `${noun} get`,
    summary: `show a service's ${noun}`,
    usage: [`${noun} get SERVICE`],
    flags: CLIENT_FLAGS,
    details:
      `A service without a ${noun} exits with 1; with --json it prints null and exits with 0.`,
    examples: [[`muster ${noun} get greet`, getExample]],
    arguments: [1, 1],
    async run(args, context) {
      const [service = ""] = args.positionals;
      const policy = await withClient(
        args,
        context,
        (access) => policyOf(access, service, `$${noun}/`),
      );
      const { output } = context;
      if (args.isOn("json")) output.out(jsonLine(policy));
      else if (policy !== null) output.out(jsonLines(policy, output.isTerminal));
      else {
        output.err(`muster: "${sanitize(service)}" has no ${noun}`);
        return EXIT.failed;
      }
      return EXIT.done;
    },
  };
}

function listCommand({ noun, plural }: SettingWords): Command {
  return {
    name: `${noun} list`,
    summary: `list all ${plural}`,
    usage: [`${noun} list`],
    flags: CLIENT_FLAGS,
    examples: [[`muster ${noun} list`, "sorted by service"]],
    arguments: [0, 0],
    async run(args, context) {
      const policies = await withClient(
        args,
        context,
        (access) => allPolicies(access, `$${noun}/`),
      );
      const { output } = context;
      if (args.isOn("json")) {
        output.out(
          jsonLine({
            [plural]: policies.map(({ service, policy }) => ({ service, [noun]: policy })),
          }),
        );
      } else if (policies.length === 0) output.out(`No service has a ${noun}`);
      else {
        const paint = paletteFor(output.isTerminal, output.columns);
        const header = ["SERVICE", noun.toUpperCase()].map((title) => paint("heading", title));
        const rows = policies.map(({ service, policy }) => [
          sanitize(service),
          sanitize(JSON.stringify(policy)),
        ]);
        output.out(formatTable([header, ...rows], [], { columns: paint.columns, wrap: 1 }));
      }
      return EXIT.done;
    },
  };
}

function delCommand({ noun }: SettingWords): Command {
  return {
    name: `${noun} del`,
    summary: `delete a service's ${noun}`,
    usage: [`${noun} del SERVICE`],
    flags: CLIENT_FLAGS,
    examples: [[`muster ${noun} del greet`, ""]],
    arguments: [1, 1],
    async run(args, context) {
      const [service = ""] = args.positionals;
      const deleted = await changePolicy(targetOf(args, context), noun, { op: "del", service });
      const { output } = context;
      const name = sanitize(service);
      if (args.isOn("json")) output.out(jsonLine({ service, deleted }));
      else output.out(deleted ? `Deleted the ${noun} for ${name}` : `${name} had no ${noun}`);
      return EXIT.done;
    },
  };
}

interface PolicyOfService {
  readonly service: string;
  readonly policy: Json;
}

/** All policies, sorted by service name. */
async function allPolicies(access: ClusterAccess, prefix: string): Promise<PolicyOfService[]> {
  const policies: PolicyOfService[] = [];
  for (let after = prefix, isMore = true; isMore;) {
    const { result } = await askState<{ entries: KeyValue[]; more: boolean }>(access, {
      op: "list",
      prefix,
      stale: true,
      after,
    });
    for (const { key, value } of result.entries) {
      policies.push({ service: key.slice(prefix.length), policy: value });
    }
    after = result.entries.at(-1)?.key ?? after;
    isMore = result.more;
  }
  return policies;
}

/** Changes a policy, and returns whether anything changed, or may have in an earlier attempt. */
async function changePolicy(target: ClusterTarget, noun: string, body: Json): Promise<boolean> {
  const doubt = new Doubt();
  const answer = await askThroughElection(
    target,
    { isRepeatable: true, wholeMs: target.timeoutMs },
    doubt,
    ({ client, timeoutMs }) => client.call({ service: `muster.${noun}`, body, timeoutMs }),
  ) as { changed?: Json };
  return answer.changed === true || doubt.isUnknown;
}
