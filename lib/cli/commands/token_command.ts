import type { Command } from "../command.ts";
import { EXIT, UsageError } from "../exit_code.ts";
import { CLIENT_FLAGS, durationOf, integerOf } from "../arguments/flag_values.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import { askSecurity } from "../access/security_request.ts";
import { formatTable, jsonLine, sanitize } from "../terminal/mod.ts";
import { isInteger, isJsonObject, type JsonObject } from "../../core/mod.ts";

/** `muster token …`: who may come into a secured cluster, and use it. */
export const tokenCommand: Command = {
  name: "token",
  summary: "secured clusters: tokens for machines that join, and for programs and people",
  usage: ["token create|list|revoke [ARGUMENTS] [FLAGS]"],
  flags: [],
  details:
    "A machine needs a join token once, and one token may serve several machines; a program " +
    "or a person shows a token at each use. The cluster stores only what it needs to " +
    "recognize a token: revoke a lost one, and make another. These commands take an admin " +
    "token, and a member that may vote.",
  examples: [
    ["muster token create --voter", "for the next machine, once, within the hour"],
    ["muster token create --role client --note 'the shop'", "for a program"],
    ["muster token revoke c0a1b2c3d4e", "programs that use it are out within a second"],
  ],
  arguments: [0, 0],
  subcommands: {
    create: () => Promise.resolve(tokenCreateCommand),
    list: () => Promise.resolve(tokenListCommand),
    revoke: () => Promise.resolve(tokenRevokeCommand),
  },
  run: () => Promise.resolve(EXIT.usage),
};

/** Milliseconds that a token for a machine lasts unless told otherwise: an hour, to start it. */
const JOIN_LIFE_MS = 3_600_000;

/** `muster token create`: a new token, which is printed this once. */
const tokenCreateCommand: Command = {
  name: "token create",
  summary: "make a token, for a machine (--voter, --join), or for a program or person (--role)",
  usage: ["token create --voter|--join|--role ROLE[,…] [FLAGS]"],
  flags: [
    { name: "voter", summary: "for a machine of the trusted core, which may vote and lead" },
    { name: "join", summary: "for a machine that never votes: it serves, calls and locks" },
    {
      name: "role",
      value: "ROLE[,…]",
      isRepeatable: true,
      summary: "for a program or person: admin, operator, client, read-only, or one of yours",
    },
    { name: "uses", value: "N", summary: "machines that it lets in (1); 0: any number" },
    {
      name: "expires",
      value: "DURATION",
      summary: "how long it lasts (1h to join, else for good)",
    },
    { name: "note", value: "TEXT", summary: "what it is for, as muster token list shows it" },
    ...CLIENT_FLAGS,
  ],
  details: "The token is all that is printed: send it into a file that only its user may read. " +
    "A token with the role admin or operator is sent only to members that may vote.",
  examples: [
    ["muster token create --voter > join.token", "then, there: muster --token @join.token …"],
    ["muster token create --role client --expires 30m", "for half an hour"],
  ],
  arguments: [0, 0],
  async run(args, context) {
    const body = { op: "token-create", ...wishOf(args), note: args.text("note") ?? "" };
    const made = await askSecurity(args, context, body);
    context.output.out(args.isOn("json") ? jsonLine(made) : String(made["token"]));
    return EXIT.done;
  },
};

function wishOf(args: ParsedArguments) {
  const roles = args.texts("role");
  const wishes = [args.isOn("voter"), args.isOn("join"), roles.length > 0].filter((each) => each);
  if (wishes.length !== 1) {
    throw new UsageError("Say what the token is for: one of --voter, --join and --role ROLE");
  }
  const lifeMs = durationOf(args, "expires");
  const uses = integerOf(args, "uses");
  if (roles.length === 0) {
    const kind = args.isOn("voter") ? "voter" : "join";
    return { kind, uses: uses === 0 ? null : uses ?? 1, lifeMs: lifeMs ?? JOIN_LIFE_MS };
  }
  if (uses !== undefined) throw new UsageError("--uses is of tokens that let machines in");
  // Only an admin's token is good for operating, and it is shown to voters alone.
  const isAdmin = roles.includes("admin") || roles.includes("operator");
  return { kind: isAdmin ? "admin" : "client", roles, uses: null, lifeMs: lifeMs ?? null };
}

/** `muster token list`: the tokens that count. */
const tokenListCommand: Command = {
  name: "token list",
  summary: "the tokens that count: what each is for, and until when",
  usage: ["token list"],
  flags: CLIENT_FLAGS,
  examples: [["muster token list", "never the tokens themselves"]],
  arguments: [0, 0],
  async run(args, context) {
    const answer = await askSecurity(args, context, { op: "token-list" });
    if (args.isOn("json")) context.output.out(jsonLine(answer));
    else {
      const tokens = Array.isArray(answer["tokens"]) ? answer["tokens"].filter(isJsonObject) : [];
      const rows = tokens.map(rowOf);
      const fit = { columns: context.output.columns, leaveOut: [2, 3], wrap: 4 };
      context.output.out(formatTable([["ID", "FOR", "USES", "UNTIL", "NOTE"], ...rows], [], fit));
    }
    return EXIT.done;
  },
};

function rowOf({ id, kind, roles, usesLeft, expiresAt, note }: JsonObject): string[] {
  const purpose = kind === "voter"
    ? "a machine that may vote"
    : kind === "join"
    ? "a machine"
    : (Array.isArray(roles) ? roles : []).join(", ");
  return [
    String(id),
    sanitize(purpose),
    isInteger(usesLeft) ? String(usesLeft) : "any",
    isInteger(expiresAt) ? new Date(expiresAt).toISOString() : "-",
    note === "" ? "-" : sanitize(String(note)),
  ];
}

/** `muster token revoke ID`: a token is no longer valid. */
const tokenRevokeCommand: Command = {
  name: "token revoke",
  summary: "make a token worth nothing: programs that use it are out within a second",
  usage: ["token revoke ID"],
  flags: CLIENT_FLAGS,
  details:
    "Machines that came in with it stay: muster remove NODE. The last admin token cannot be revoked.",
  examples: [["muster token revoke c0a1b2c3d4e", "the ID is in muster token list"]],
  arguments: [1, 1],
  async run(args, context) {
    const [id = ""] = args.positionals;
    const answer = await askSecurity(args, context, { op: "token-revoke", id });
    context.output.out(args.isOn("json") ? jsonLine(answer) : `${id} is revoked`);
    return EXIT.done;
  },
};
