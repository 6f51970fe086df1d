/** How `muster serve` gets into a cluster when it has no identity on disk. */
import { Client } from "../../messaging/client/mod.ts";
import {
  type Address,
  ClusterError,
  DEFAULT_PORT,
  DIAL_MS,
  formatAddress,
  isLoopback,
  type JsonObject,
  type LinkFailure,
  parseTypedAddress,
  type Ports,
  REDIAL_MS,
  sleep,
} from "../../base/core/mod.ts";
import { SECURITY_SERVICE, type Token } from "../../cluster/security/rules/mod.ts";
import type { NodeEvent } from "../../base/wire/mod.ts";
import { findLogin, type Login } from "../access/find_login.ts";
import { withToken } from "../access/with_token.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import type { CommandContext } from "../context.ts";
import { readToken, type SecurityChoice } from "./security_flags.ts";
import type { NodeRun } from "./until_stopped.ts";

/** How long the join token that `serve` creates for itself is valid: it is used at once. */
const OWN_TOKEN_MS = 300_000;

/** The login that supplies what the flags leave out: the addresses, a join token, or both. */
export async function loginToServeWith(
  args: ParsedArguments,
  context: CommandContext,
  security: SecurityChoice | undefined,
): Promise<Login | undefined> {
  const token = security?.token;
  const isComplete = token !== undefined && args.texts("clusterip").length > 0;
  const login = isComplete || args.isOn("insecure") ? undefined : await findLogin(args, context);
  if (login === undefined || token === undefined || args.text("context") !== undefined) {
    return login;
  }
  return (await readToken(login.saved.token, context)).pin === token.pin ? login : undefined;
}

/**
 * Waits for the cluster, and returns what the node joins with. Without `--host` it binds the
 * address by which it reached a member, since other machines cannot dial its loopback.
 */
export async function firstJoin(
  context: CommandContext,
  { options, security, folder }: Pick<NodeRun, "options" | "security" | "folder">,
  login: Login | undefined,
  tell: (event: NodeEvent) => void,
  signal: AbortSignal,
): Promise<Pick<NodeRun, "options" | "security">> {
  const join = options.join ?? login?.saved.addresses.map((text) => parseTypedAddress(text)) ??
    [{ host: "127.0.0.1", port: DEFAULT_PORT }];
  if (security !== undefined || login !== undefined) await loadSecurity(context);
  const host = await waitForMember(context.ports(), join, tell, signal);
  const reached = { ...host !== undefined && !isLoopback(host) && { host }, ...options, join };
  if (security?.token !== undefined && folder === undefined) {
    const message = "Without --data, every start needs a join token that is still valid";
    tell({ event: "warning", code: "NOT_DURABLE", message });
  }
  if (login === undefined || security !== undefined || signal.aborted) {
    return { options: reached, security };
  }
  const token = await createJoinToken(context, login, join);
  return { options: reached, security: { founds: false, token } };
}

/** Loads what a secured join needs: an upgrade may replace the files during the wait. */
async function loadSecurity(context: CommandContext): Promise<void> {
  await Promise.all([
    import("./secured_start.ts"),
    import("../../cluster/security/rules/mod.ts"),
    context.securedPorts(),
  ]);
}

async function createJoinToken(
  context: CommandContext,
  { name, saved }: Login,
  members: readonly Address[],
): Promise<Token> {
  const { ports } = await withToken(context, saved.token);
  await using client = await Client.connect(ports(), members);
  const body = {
    op: "token-create",
    kind: "join",
    uses: 1,
    lifeMs: OWN_TOKEN_MS,
    note: "muster serve",
  };
  const made = await client.call({ service: SECURITY_SERVICE, body }).catch((error) => {
    if (ClusterError.from(error).code !== "FORBIDDEN") throw error;
    throw new ClusterError(
      "FORBIDDEN",
      `The login "${name}" cannot add a machine: pass --token with a token from ` +
        "muster token create --join",
    );
  });
  return await readToken(String((made as JsonObject)["token"]), context);
}

/** Returns this machine's address towards the first member that accepts a connection. */
async function waitForMember(
  ports: Ports,
  addresses: readonly Address[],
  tell: (event: NodeEvent) => void,
  signal: AbortSignal,
): Promise<string | undefined> {
  while (!signal.aborted) {
    for (const address of addresses) {
      const own = await hostTowards(ports, address);
      if (typeof own === "string") return own;
      // Without permission to dial, the join itself gives the better error.
      if (own.kind === "unpermitted") return undefined;
      const message = `${own.message}; still waiting`;
      tell({ event: "join-attempt", address: formatAddress(address), ok: false, message });
    }
    await sleep(ports.clock, REDIAL_MS, signal);
  }
  return undefined;
}

/** The local address of a connection to `address`, or why connecting failed. */
function hostTowards({ network }: Ports, address: Address): Promise<string | LinkFailure> {
  return new Promise((resolve) =>
    network.dial(address, DIAL_MS, {
      connected(link) {
        link.attach({ message: () => {}, closed: () => {} });
        resolve(link.local.host.replace(/^::ffff:/i, ""));
        link.close();
      },
      failed: resolve,
    })
  );
}
