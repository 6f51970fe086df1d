import { Client } from "../../messaging/client/mod.ts";
import {
  ACCESS_CODES,
  CALL_TIMEOUT_MS,
  ClusterError,
  DEFAULT_PORT,
  FIRST_DIAL_MS,
  formatAddress,
  isAddress,
  isWildcard,
  type Json,
  type JsonObject,
  parseTypedAddress,
} from "../../base/core/mod.ts";
import { parseToken, SECURITY_SERVICE } from "../../cluster/security/rules/mod.ts";
import { readContexts, writeContexts } from "../access/contexts.ts";
import { voterAddresses } from "../access/voter_addresses.ts";
import { withToken } from "../access/with_token.ts";
import type { CommandContext } from "../context.ts";
import { readMembersView } from "../output/members_table.ts";
import { isDestination } from "./destination.ts";
import { throughSsh } from "./route.ts";
import type { Ssh } from "./ssh.ts";

const ADMIN_TOKEN = "/var/lib/muster/admin.token";

/** Prints `NAME=VALUE` lines. Any file may be missing, and the node's user controls the token's. */
const READ_HOST = `exec 2>/dev/null; echo
echo "user=\${SUDO_USER:-$(id -un)}"
echo "machines=$(tr -d '\\n' < /etc/muster/machines.json)"
grep -E '^MUSTER_(HOST|ADVERTISE|MYPORT)=' /etc/muster/muster.env | tr -d "\\"'"
[ -z "$1" ] || echo "token=$(dd if="$1" iflag=nofollow,nonblock count=1 | tr -cd '[:alnum:]-')"`
  .replaceAll("\n", "; ");

/** What the user chose for a login through SSH. */
export interface SshLoginOptions {
  /** Default: that of the existing login, or else the start of the cluster's ID. */
  readonly name?: string | undefined;
  /** An access token. Without one, the host's admin token creates one, which needs root. */
  readonly token?: string | undefined;
  /** The address of the host's node. Default: the one in its `muster.env`. */
  readonly address?: string | undefined;
}

/** A new login, without its token. */
export interface SshLogin {
  /** Its name. */
  readonly name: string;
  /** The cluster's ID. */
  readonly cluster: string;
  /** The voters' addresses. */
  readonly addresses: string[];
  /** Each member's destination, by its address. */
  readonly ssh: Record<string, string>;
}

/** Logs in to the cluster of a host, and makes that the default login. */
export async function loginThroughSsh(
  context: CommandContext,
  ssh: Ssh,
  destination: string,
  options: SshLoginOptions = {},
): Promise<SshLogin> {
  const { contexts } = await readContexts(context);
  const host = await readHost(ssh, destination, options.token === undefined);
  const recorded = recordedDestinations(host["machines"]);
  const first = options.token ?? host["token"] ?? "";
  const pin = parseToken(first)?.pin;
  if (pin === undefined) {
    throw new ClusterError(
      "BAD_REQUEST",
      `${destination} has no ${ADMIN_TOKEN}: name a host that may vote, or pass --token @FILE`,
    );
  }
  const address = options.address ?? addressOf(host) ??
    Object.keys(recorded).find((each) => hostOf(recorded[each] ?? "") === hostOf(destination)) ??
    `127.0.0.1:${host["MUSTER_MYPORT"] ?? DEFAULT_PORT}`;
  const known = [...new Set([address, ...Object.keys(recorded)])];
  const route = await throughSsh(context, ssh, {
    addresses: known,
    token: first,
    ssh: { [address]: destination },
  });
  const connect = async (token: string) => {
    const { ports } = await withToken(route.context, token);
    const addresses = known.map((each) => parseTypedAddress(each));
    return await Client.connect(ports(), addresses, FIRST_DIAL_MS);
  };
  await using client = await connect(first).catch((error: ClusterError) => {
    if (options.token !== undefined || !ACCESS_CODES.has(error.code)) throw error;
    const advice = "pass --token @FILE, or have an admin run muster machine upgrade, which " +
      `renews ${ADMIN_TOKEN}`;
    throw ClusterError.from({ ...error.toJSON(), message: `${error.message}; ${advice}` });
  });
  const view = readMembersView(await client.request({ type: "members" }, CALL_TIMEOUT_MS));
  const cluster = String(view.cluster);
  // After a CA rotation, tokens of one cluster have different pins.
  const [name = cluster.slice(0, 8), earlier] =
    Object.entries(contexts).find(([name, { token }]) =>
      (parseToken(token)?.pin === pin || name === cluster.slice(0, 8)) &&
      name === (options.name ?? name)
    ) ?? [options.name];
  const ask = async (own: Client, body: Json) =>
    await own.call({ service: SECURITY_SERVICE, body, node: own.node.id }) as JsonObject;
  const ifAdmin = async (token: string) => {
    await using own = await connect(token);
    await ask(own, { op: "token-list" });
    return token;
  };
  const note = `muster login by ${host["user"]}`;
  const wish = { op: "token-create", kind: "admin", roles: ["admin"], note };
  // Repeating the login must not leave a trail of valid tokens.
  const token = options.token ?? await (earlier && ifAdmin(earlier.token).catch(() => undefined)) ??
    String((await ask(client, wish))["token"]);
  const members = new Set(view.members.map((member) => member.address));
  const isRecorded = Object.values(recorded).includes(destination);
  const destinations = Object.fromEntries([
    ...Object.entries(recorded).map((
      [at, each],
    ) => [at, isRecorded ? each : asUserOf(destination, each)] as const)
      .concat(Object.entries(earlier?.ssh ?? {})).filter(([at]) => members.has(at)),
    [address, destination] as const,
  ]);
  const saved = { addresses: voterAddresses(view, [client.node.address]), ssh: destinations };
  const login = { ...saved, token, gateway: route.gateway };
  await writeContexts(context, {
    current: name,
    contexts: { ...(await readContexts(context)).contexts, [name]: login },
  });
  return { name, cluster, ...saved };
}

type HostFacts = Readonly<Record<string, string>>;

async function readHost(ssh: Ssh, destination: string, asRoot: boolean): Promise<HostFacts> {
  const command = ["sh", "-c", READ_HOST, "sh", asRoot ? ADMIN_TOKEN : ""];
  const { code, stdout, stderr } = await ssh.run(destination, command, { asRoot });
  if (code !== 0 && asRoot) {
    // A forced command or nologin gives its reason on standard output.
    const reason = stderr.trim() || stdout.trim();
    throw new ClusterError(
      "NOT_PERMITTED",
      `Cannot become root on ${destination} (${reason}): allow sudo without a password, ` +
        "or pass --token @FILE with a token from muster token create",
    );
  }
  return Object.fromEntries([...stdout.matchAll(/^(\w+)=(.+)$/gm)].map((line) => line.slice(1)));
}

function addressOf(facts: HostFacts): string | undefined {
  const { MUSTER_ADVERTISE, MUSTER_HOST, MUSTER_MYPORT = DEFAULT_PORT } = facts;
  const host: string | undefined = MUSTER_ADVERTISE ?? MUSTER_HOST;
  if (host === undefined || isWildcard(host)) return undefined;
  const completed = formatAddress({ host: host.replace(/[[\]]/g, ""), port: +MUSTER_MYPORT });
  return [host, completed].find(isAddress);
}

/** The valid entries of `/etc/muster/machines.json`. */
export function recordedDestinations(json = ""): Record<string, string> {
  try {
    const entries = Object.entries<string>(JSON.parse(json));
    return Object.fromEntries(entries.filter(([at, each]) => isAddress(at) && isDestination(each)));
  } catch {
    return {};
  }
}

const SCHEME_AND_USER = /^(ssh:\/\/)?(.*@)?/;

function hostOf(destination: string): string {
  return destination.replace(SCHEME_AND_USER, "");
}

/** The recorded destinations have the user name of whoever set up the hosts. */
export function asUserOf(own: string, recorded: string): string {
  const user = SCHEME_AND_USER.exec(own)?.[2] ?? "";
  return recorded.replace(SCHEME_AND_USER, (_, scheme = "") => scheme + user);
}
