import type { Token } from "../../security/rules/mod.ts";
import type { CommandContext } from "../context.ts";
import type { Flag, ParsedArguments } from "../arguments/flags.ts";
import { UsageError } from "../exit_code.ts";

/** The flags by which a node comes into a secured cluster. */
export const SECURITY_FLAGS: readonly Flag[] = [
  { name: "secure", summary: "found a secured cluster: only machines with a token come in" },
  {
    name: "token",
    value: "@FILE",
    summary: "join a secured cluster: the token, a file that holds it, or - for the input",
  },
  {
    name: "new-admin-token",
    value: "FILE",
    summary: "on a voter with --data: write a new admin token, when all others are lost",
  },
];

/** How a node is secured, as its flags say. */
export interface SecurityChoice {
  /** It founds a secured cluster. */
  readonly founds: boolean;
  /** It joins one. */
  readonly token?: Token;
  /** The file for another admin's token. */
  readonly newAdminToken?: string;
}

/**
 * Reads the flags of a secured node.
 *
 * @returns `undefined` when they say nothing of it.
 * @throws {UsageError} when they contradict each other, or the token is not for machines.
 */
export async function securityOf(
  args: ParsedArguments,
  context: Pick<CommandContext, "readFile" | "readInput">,
): Promise<SecurityChoice | undefined> {
  const founds = args.isOn("secure");
  const given = args.text("token");
  const newAdminToken = args.text("new-admin-token");
  if (!founds && given === undefined) {
    return newAdminToken === undefined ? undefined : { founds, newAdminToken };
  }
  if (newAdminToken !== undefined) {
    const flag = founds ? "--secure" : "--token";
    throw new UsageError(
      `--new-admin-token is for a node that was a member: start it with its --data, and without ${flag}`,
    );
  }
  if (args.isOn("insecure")) {
    throw new UsageError("--insecure opens a cluster that --secure and --token close: say one");
  }
  if (given === undefined) {
    if (args.isOn("makeMasterOnError")) return { founds };
    throw new UsageError("--secure founds a cluster: say --makeMasterOnError as well", {
      missing: "makeMasterOnError",
    });
  }
  if (founds) throw new UsageError("--secure founds a cluster, --token joins one: say one of them");
  const token = await readToken(given, context);
  if (token.kind === "voter" || token.kind === "join") return { founds, token };
  throw new UsageError(
    "That token is for using a cluster, not for joining it: ask for one to join",
  );
}

/** Characters of a file or input that holds a token: one has 126. */
const TOKEN_INPUT_CHARACTERS = 1_024;

/**
 * Reads the value of `--token`: a token, `@` and the path of a file that holds one, or `-` for the
 * standard input. What stands on a command line is seen by other users of the machine.
 *
 * @throws {UsageError} when that is not a token; it is not quoted, as it may be a secret all the
 * same.
 */
export async function readToken(
  given: string,
  { readFile, readInput }: Pick<CommandContext, "readFile" | "readInput">,
): Promise<Token> {
  const text = given === "-"
    ? await readInput(TOKEN_INPUT_CHARACTERS)
    : given.startsWith("@")
    ? await readFile(given.slice(1))
    : given;
  const { parseToken } = await import("../../security/rules/mod.ts");
  const token = parseToken(text);
  if (token !== undefined) return token;
  const [where, advice] = given === "-" || given.startsWith("@")
    ? [`What ${given} holds`, ""]
    : ["That", "; a file that holds one is said with @, as @join.token"];
  throw new UsageError(
    `${where} is not a token: one begins with "muster-1-" and has 126 characters${advice}`,
  );
}
