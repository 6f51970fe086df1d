import { isPrivileged, lacksName } from "../../cluster/security/rules/mod.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import { EXIT, UsageError } from "../exit_code.ts";
import { CLIENT_FLAGS } from "../arguments/flag_values.ts";
import { askSecurity } from "../access/security_request.ts";
import { targetOf } from "../access/with_client.ts";
import { formatTable, jsonLine, sanitize } from "../terminal/mod.ts";
import { listTokens } from "../access/tokens.ts";

/** `muster role [NAME [RULE…]]`: lists, defines or deletes roles. */
export const roleCommand: Command = {
  name: "role",
  summary: "list, define or delete access control roles",
  usage: ["role [ROLE]", "role ROLE RULE…", "role ROLE --delete"],
  flags: [{ name: "delete", summary: "delete the role" }, ...CLIENT_FLAGS],
  details: "A rule allows an action: see, read, write, lock, call, offer, enqueue, consume, " +
    "publish, subscribe, transact, deploy, operate or admin. For keys, locks, services, queues, " +
    "topics and applications it also takes a name, or a prefix followed by *. Anything that no " +
    "rule allows is denied. Changes apply to existing tokens within a second, except that a " +
    "token created without deploy, operate or admin never gains them.",
  examples: [
    ["muster role", "all roles"],
    ["muster role shop see 'read:shop/*' 'write:shop/*' 'call:mail'", "create or replace a role"],
    ["muster token create --role shop", "create a token with that role"],
  ],
  arguments: [0, Infinity],
  async run(args, context) {
    const [name, ...rules] = args.positionals;
    const isDeleted = args.isOn("delete");
    if (name !== undefined && (rules.length > 0 || isDeleted)) {
      if (isDeleted && rules.length > 0) throw new UsageError("--delete takes a name and no rule");
      const body = { op: "role-put", name, rules: isDeleted ? null : rules } as const;
      const answer = await askSecurity(targetOf(args, context), body);
      const done = isDeleted ? "is gone" : `allows ${rules.join(", ")}`;
      context.output.out(args.isOn("json") ? jsonLine(answer) : `${name} ${done}`);
      for (const warning of await warningsOf(name, rules, args, context)) {
        if (!args.isOn("json")) context.output.err(`muster: ${sanitize(warning)}`);
      }
      return EXIT.done;
    }
    const { roles } = await askSecurity(targetOf(args, context), { op: "role-list" });
    const all = Object.entries(roles);
    const shown = name === undefined ? all : all.filter(([each]) => each === name);
    if (shown.length === 0) {
      throw new UsageError(`There is no role "${name}": muster role lists all`);
    }
    if (args.isOn("json")) context.output.out(jsonLine(Object.fromEntries(shown)));
    else {
      const rows = shown.map(([role, allowed]) => [sanitize(role), sanitize(allowed.join(" "))]);
      const { columns } = context.output;
      context.output.out(formatTable([["ROLE", "ALLOWS"], ...rows], [], { columns, wrap: 1 }));
    }
    return EXIT.done;
  },
};

/** Warns if a role that was just stored grants less than it appears to. */
async function warningsOf(
  role: string,
  rules: readonly string[],
  args: ParsedArguments,
  context: CommandContext,
): Promise<string[]> {
  const warnings = rules.filter(lacksName).map((rule) =>
    `"${rule}" matches no name; for all of them, write '${rule.replace(/:?$/, ":*")}'`
  );
  if (!rules.some(isPrivileged)) return warnings;
  // The change may have taken away the caller's own right to list tokens.
  const { tokens } = await listTokens(targetOf(args, context)).catch(() => ({ tokens: [] }));
  const ids = tokens.filter(({ kind, roles }) => kind === "client" && roles.includes(role))
    .map(({ id }) => id);
  return ids.length === 0 ? warnings : [
    ...warnings,
    `tokens created without deploy, operate or admin never gain them; ` +
    `replace ${ids.join(", ")} with: muster token create --role ${role}`,
  ];
}
