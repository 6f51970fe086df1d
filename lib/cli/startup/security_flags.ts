import type { Token } from "../../security/rules/mod.ts";
import type { CommandContext } from "../context.ts";
import type { Flag, ParsedArguments } from "../arguments/flags.ts";
import { UsageError } from "../exit_code.ts";

/** The flags by which a node comes into a secured cluster. */
export const SECURITY_FLAGS: readonly Flag[] = [
  { name: "secure", summary: "create a secured cluster, with mutual TLS and tokens" },
  {
    name: "token",
    value: "@FILE",
    summary: "join token for a secured cluster: the token, @FILE, or - for stdin",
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
      `--new-admin-token needs an existing member: start it with its --data, and without ${flag}`,
    );
  }
  if (args.isOn("insecure")) {
    throw new UsageError("--insecure cannot be combined with --secure or --token");
  }
  if (given === undefined) {
    // A data directory may hold a cluster already. An empty one still founds nothing by itself.
    if (args.isOn("makeMasterOnError") || args.text("data") !== undefined) return { founds };
    throw new UsageError("--secure creates a cluster: add --makeMasterOnError", {
      missing: "makeMasterOnError",
    });
  }
  if (founds) {
    throw new UsageError("--secure creates a cluster and --token joins one: use only one of them");
  }
  const token = await readToken(given, context);
  if (token.kind === "voter" || token.kind === "join") return { founds, token };
  throw new UsageError(
    "That is an access token: joining needs a join token (muster token create --voter or --join)",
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
    ? [`The content of ${given}`, ""]
    : ["That", "; to read a file, prefix it with @, like @join.token"];
  throw new UsageError(
    `${where} is not a token: tokens start with "muster-1-" and have 126 characters${advice}`,
  );
}
