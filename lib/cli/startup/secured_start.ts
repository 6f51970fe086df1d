import type { FoundedSecurity, Node, SecuredStart } from "../../node/mod.ts";
import type { CommandContext } from "../context.ts";
import type { SecurityChoice } from "./security_flags.ts";
import {
  isJsonObject,
  isLoopback,
  isWildcard,
  onAbort,
  parseAddress,
} from "../../base/core/mod.ts";
import { SECURITY_SERVICE, tokenText } from "../../cluster/security/rules/mod.ts";
import { UsageError } from "../exit_code.ts";

/** The first tokens of a new cluster. */
type Founded = Parameters<NonNullable<SecuredStart["founded"]>>[0];

/**
 * Starts a node of a secured cluster, and delivers its first tokens or a new admin token.
 *
 * @param folder the data directory, where token files go.
 * @param note logs where the tokens were written.
 * @param signal cancels the wait for the first tokens.
 */
export async function startSecured(
  context: CommandContext,
  { founds = false, token, newAdminToken }: Partial<SecurityChoice>,
  folder: string | undefined,
  note: (text: string) => void,
  start: (how: SecuredStart) => Promise<Node>,
  signal: AbortSignal,
): Promise<Node> {
  let place = founds ? tokenPlace(context, folder) : undefined;
  const founded = Promise.withResolvers<Founded>();
  const secured = await context.securedPorts();
  let isFounding = false;
  const founding = () => {
    isFounding = true;
    // An interrupted founder may be restarted without --secure.
    place ??= tokenPlace(context, folder);
  };
  const delivered = Promise.withResolvers<void>();
  const receive = (tokens: Founded) => {
    founded.resolve(tokens);
    return place === undefined ? undefined : delivered.promise;
  };
  const node = await start({ secured, founds, token, founding, founded: receive });
  if (place !== undefined) {
    // Scripts read the token files as soon as they see `ready`, which stays the first line.
    const noteLater = (text: string) => context.ports().clock.setTimer(0, () => note(text));
    const to = place;
    const given = founded.promise.then((tokens) =>
      giveFirstTokens(context, to, tokens, node, noteLater)
    ).then(delivered.resolve);
    if (isFounding && place !== "terminal") await untilWritten(given, node, signal);
  }
  if (newAdminToken !== undefined) await giveAdminToken(context, newAdminToken, node, note);
  return node;
}

/** Waits for the token files, unless the node ends first. It stops if they cannot be written. */
async function untilWritten(
  written: Promise<void>,
  node: Node,
  signal: AbortSignal,
): Promise<void> {
  const aborted = Promise.withResolvers<void>();
  const stopListening = onAbort(signal, aborted.resolve);
  try {
    if (!signal.aborted) await Promise.race([written, node.stopped, aborted.promise]);
  } catch (error) {
    await node.leave("its tokens could not be written", { isForced: true });
    throw error;
  } finally {
    stopListening();
  }
}

/** Where the first tokens of a secured cluster go. */
type TokenPlace = { readonly folder: string } | "terminal";

/**
 * Chooses where the first tokens go, before the cluster is created. They are printed only on a
 * terminal, since many users can read a service's journal. A data directory always gets them, in
 * owner-only files. Throws `UsageError` if there is neither.
 */
function tokenPlace({ output }: CommandContext, folder: string | undefined): TokenPlace {
  if (folder !== undefined) return { folder };
  if (output.isTerminal) return "terminal";
  throw new UsageError(
    "--secure needs a terminal to print the cluster's first tokens, or --data DIR to store them",
    { missing: "data" },
  );
}

/** Prints or writes the first admin token, and a join token for the next machine. */
async function giveFirstTokens(
  { output, replaceFile }: Pick<CommandContext, "output" | "replaceFile">,
  place: TokenPlace,
  { admin, voter }: Pick<FoundedSecurity, "admin" | "voter">,
  founder: Pick<Node, "address" | "listening">,
  note: (text: string) => void,
): Promise<void> {
  const { who, join } = nextMachine(founder);
  if (output.isTerminal) {
    output.out(
      `secured by CA ${admin.pin.slice(0, 12)}. Keep this admin token safe; it grants full access:`,
    );
    output.out(tokenText(admin));
    output.out(`${who} can join within an hour with ${join} @FILE, where FILE contains:`);
    output.out(tokenText(voter));
  }
  if (place === "terminal") return;
  const files = { "admin.token": admin, "join.token": voter };
  for (const [name, token] of Object.entries(files)) {
    await using file = await replaceFile(`${place.folder}/${name}`, true);
    await file.write(`${tokenText(token)}\n`);
    await file.finish();
  }
  note(
    `secured by CA ${admin.pin.slice(0, 12)}: ${place.folder}/admin.token grants full access; ` +
      `${who} can join within an hour with ${join} @join.token`,
  );
}

/** Who can join the founder, and how. Other machines cannot dial its loopback address. */
function nextMachine(
  { address, listening }: Pick<Node, "address" | "listening">,
): { who: string; join: string } {
  const { host, port } = parseAddress(address);
  const join = (at: string) => `muster --clusterip ${at} --token`;
  if (!isLoopback(host)) return { who: "the next machine", join: join(address) };
  return isWildcard(parseAddress(listening).host)
    ? { who: "the next machine", join: join(`ADDRESS-OF-THIS-MACHINE:${port}`) }
    : {
      who: "this node listens on loopback only (change that with --host): another local node",
      join: join(address),
    };
}

/**
 * Writes a new admin token. This grants nothing new: reading a voter's data directory already gives
 * full access. Throws `FORBIDDEN` on a non-voter, and `NO_QUORUM` without a master.
 */
async function giveAdminToken(
  { replaceFile }: Pick<CommandContext, "replaceFile">,
  path: string,
  node: Pick<Node, "call" | "id">,
  note: (text: string) => void,
): Promise<void> {
  await using file = await replaceFile(path, true);
  const wish = { op: "token-create", kind: "admin", roles: ["admin"], note: "--new-admin-token" };
  const made = await node.call(SECURITY_SERVICE, { ...wish, node: node.id }, { node: node.id });
  await file.write(`${isJsonObject(made) ? made["token"] : ""}\n`);
  await file.finish();
  note(`wrote an admin token to ${path}: revoke the lost ones`);
}
