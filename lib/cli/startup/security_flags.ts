import type { Token } from "../../cluster/security/rules/mod.ts";
import type { CommandContext } from "../context.ts";
import type { Flag, ParsedArguments } from "../arguments/flags.ts";
import { UsageError } from "../exit_code.ts";

/** The node flags for creating or joining a secured cluster. */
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

/** The parsed security flags. */
export interface SecurityChoice {
  /** Whether to create a secured cluster. */
  readonly founds: boolean;
  /** The join token. */
  readonly token?: Token;
  /** The file to write a new admin token to. */
  readonly newAdminToken?: string;
}

/**
 * Reads the security flags; `undefined` if none is given. Throws `UsageError` if they conflict or
 * the token is not a join token.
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
    // The data directory may already hold a cluster. An empty one needs --makeMasterOnError.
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

/** Characters to read from stdin for a token, which has 126. */
const TOKEN_INPUT_CHARACTERS = 1_024;

/**
 * Reads `--token`: a token, `@FILE`, or `-` for stdin. The last two hide it from other users, who
 * can see the command line.
 *
 * @throws {UsageError} that does not quote the invalid token, since it may still be a secret.
 */
export async function readToken(
  given: string,
  { readFile, readInput }: Pick<CommandContext, "readFile" | "readInput">,
): Promise<Token> {
  const { parseToken } = await import("../../cluster/security/rules/mod.ts");
  const text = given === "-"
    ? await readInput(TOKEN_INPUT_CHARACTERS)
    : given.startsWith("@")
    ? await readFile(given.slice(1))
    : given;
  const token = parseToken(text);
  if (token !== undefined) return token;
  const [where, advice] = given === "-" || given.startsWith("@")
    ? [`The content of ${given}`, ""]
    : ["That", "; to read a file, prefix it with @, like @join.token"];
  if (text.split(/[^\w-]+/).some((word) => parseToken(word) !== undefined)) {
    throw new UsageError(
      `${where} has more than a token: leave out quotes, "Bearer", a variable's name and other lines`,
    );
  }
  throw new UsageError(
    `${where} is not a token: tokens start with "muster-1-" and have 126 characters${advice}`,
  );
}
