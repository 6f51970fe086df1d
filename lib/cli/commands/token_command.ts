import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import { EXIT, UsageError } from "../exit_code.ts";
import { CLIENT_FLAGS, integerOf } from "../arguments/flag_values.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import { askSecurity } from "../access/security_request.ts";
import { targetOf } from "../access/with_client.ts";
import { formatTable, jsonLine, sanitize } from "../terminal/mod.ts";
import { messageOf, type Millis, parsePeriod } from "../../base/core/mod.ts";
import {
  createToken,
  listTokens,
  revokeToken,
  type TokenOptions,
  type TokenView,
} from "../access/tokens.ts";
import { JOIN_LIFE_MS } from "../limits.ts";
import { isPrivileged, scopeFault } from "../../cluster/security/rules/mod.ts";

/** `muster token …`: manages join tokens and access tokens. */
export const tokenCommand: Command = {
  name: "token",
  summary: "create, list or revoke join tokens and access tokens",
  usage: ["token create|list|revoke [ARGUMENTS] [FLAGS]"],
  flags: [],
  details: "A machine needs a join token only once. A client sends an access token on every " +
    "connection. Tokens cannot be recovered: revoke a lost one and create another. These " +
    "commands need an admin token and a member that may vote.",
  examples: [
    ["muster token create --voter", "a single-use join token, valid for an hour"],
    ["muster token create --role client --note 'the shop'", "for a program"],
    ["muster token revoke c0a1b2c3d4e", "disconnects its clients within a second"],
  ],
  arguments: [0, 0],
  subcommands: {
    create: () => Promise.resolve(tokenCreateCommand),
    list: () => Promise.resolve(tokenListCommand),
    revoke: () => Promise.resolve(tokenRevokeCommand),
  },
  run: () => Promise.resolve(EXIT.usage),
};

/** The longest `--expires` in milliseconds: enough for a yearly rotation. */
const LONGEST_LIFE_MS = 366 * 86_400_000;

/** `muster token create`: creates a token, which is printed only once. */
const tokenCreateCommand: Command = {
  name: "token create",
  summary: "create a join token (--voter, --join) or an access token (--role)",
  usage: ["token create --voter|--join|--role ROLE[,…] [FLAGS]"],
  flags: [
    { name: "voter", summary: "join token for a fully trusted machine, which may vote and lead" },
    { name: "join", summary: "join token for a machine that never votes" },
    {
      name: "role",
      value: "ROLE[,…]",
      isRepeatable: true,
      summary: "access token with these roles: admin, operator, client, read-only, or your own",
    },
    {
      name: "uses",
      value: "N",
      summary: "number of machines that can join with it (1); 0 for unlimited",
    },
    {
      name: "expires",
      value: "DURATION",
      summary: "lifetime (1h for join tokens, otherwise unlimited)",
    },
    { name: "note", value: "TEXT", summary: "description to show in muster token list" },
    ...CLIENT_FLAGS,
  ],
  details: "Prints only the token: redirect it to a file that only its user can read. Tokens " +
    "whose roles allow deploy, operate or admin are sent only to members that may vote.",
  examples: [
    [
      "muster token create --voter > join.token",
      "on the new machine: muster --token @join.token …",
    ],
    ["muster token create --role client --expires 30m", "for half an hour"],
  ],
  arguments: [0, 0],
  async run(args, context) {
    const options = await optionsOf(args, context);
    const made = await createToken(targetOf(args, context), options, args.text("note") ?? "");
    context.output.out(args.isOn("json") ? jsonLine(made) : made.token);
    return EXIT.done;
  },
};

function lifetimeOf(args: ParsedArguments): Millis | undefined {
  const text = args.text("expires");
  if (text === undefined) return undefined;
  let lifeMs: Millis;
  try {
    lifeMs = parsePeriod(text);
  } catch (error) {
    throw new UsageError(messageOf(error));
  }
  if (lifeMs > 0 && lifeMs <= LONGEST_LIFE_MS) return lifeMs;
  throw new UsageError(`Invalid ${args.sourceOf("expires")} "${text}": expected 1ms to 366d`);
}

async function optionsOf(args: ParsedArguments, context: CommandContext): Promise<TokenOptions> {
  const roles = args.texts("role");
  const wishes = [args.isOn("voter"), args.isOn("join"), roles.length > 0].filter((each) => each);
  if (wishes.length !== 1) {
    throw new UsageError("Specify exactly one of --voter, --join and --role ROLE");
  }
  const lifeMs = lifetimeOf(args);
  const uses = integerOf(args, "uses");
  if (roles.length === 0) {
    const kind = args.isOn("voter") ? "voter" : "join";
    return { kind, uses: uses === 0 ? null : uses ?? 1, lifeMs: lifeMs ?? JOIN_LIFE_MS };
  }
  if (uses !== undefined) throw new UsageError("--uses applies only to join tokens");
  const { roles: known } = await askSecurity(targetOf(args, context), { op: "role-list" });
  const privileged = roles.flatMap((role) => Object.hasOwn(known, role) ? known[role] ?? [] : [])
    .filter(isPrivileged);
  // `role` refuses such a rule, but a stored role may have one.
  const fault = scopeFault(privileged);
  if (fault !== undefined) throw new UsageError(`${sanitize(fault)}; define the role again`);
  const kind = privileged.length > 0 ? "admin" : "client";
  return { kind, roles, uses: null, lifeMs: lifeMs ?? null };
}

const tokenListCommand: Command = {
  name: "token list",
  summary: "list valid tokens with their purpose and expiry",
  usage: ["token list"],
  flags: CLIENT_FLAGS,
  examples: [["muster token list", "secrets are never shown"]],
  arguments: [0, 0],
  async run(args, context) {
    const { tokens } = await listTokens(targetOf(args, context));
    if (args.isOn("json")) context.output.out(jsonLine({ tokens }));
    else {
      const rows = tokens.map(rowOf);
      const fit = { columns: context.output.columns, leaveOut: [2, 3], wrap: 4 };
      context.output.out(formatTable([["ID", "FOR", "USES", "UNTIL", "NOTE"], ...rows], [], fit));
    }
    return EXIT.done;
  },
};

function rowOf({ id, kind, roles, usesLeft, expiresAt, note }: TokenView): string[] {
  const purpose = kind === "voter"
    ? "a machine that may vote"
    : kind === "join"
    ? "a machine"
    : roles.join(", ");
  return [
    id,
    sanitize(purpose),
    String(usesLeft ?? "any"),
    expiresAt !== null ? new Date(expiresAt).toISOString() : "-",
    note === "" ? "-" : sanitize(note),
  ];
}

const tokenRevokeCommand: Command = {
  name: "token revoke",
  summary: "revoke a token and disconnect its clients",
  usage: ["token revoke ID"],
  flags: CLIENT_FLAGS,
  details:
    "Machines that joined with the token remain members; use muster remove NODE. The last admin token cannot be revoked.",
  examples: [["muster token revoke c0a1b2c3d4e", "the ID is in muster token list"]],
  arguments: [1, 1],
  async run(args, context) {
    const [id = ""] = args.positionals;
    const answer = await revokeToken(targetOf(args, context), id);
    context.output.out(args.isOn("json") ? jsonLine(answer) : `${id} is revoked`);
    return EXIT.done;
  },
};
