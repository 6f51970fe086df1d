/**
 * The shell scripts that give a sandbox a private network. They use pasta (https://passt.top),
 * which connects a network namespace to the host without privileges, and they run in the sandbox's
 * scratch directory.
 */
import type { ForwardedPort, OwnNetwork } from "../../../core/mod.ts";
import { shellLine } from "../shell_words.ts";
import { LOOPBACK } from "./bridges.ts";

/**
 * Every sandbox has this address. It is in a private range, since web frameworks trust a proxy only
 * there. By default pasta copies the host's address, which would make the host unreachable.
 */
export const OWN_ADDRESS = "10.254.253.2";
const GATEWAY = "10.254.253.1";
/** pasta forwards DNS queries for this address to the host's resolver, such as systemd-resolved. */
const RESOLVER = "10.254.253.3";
/** The most polls, 10 ms apart, for pasta's start. An idle machine needs about ten. */
const START_POLLS = 2_000;
/** The first of `entryPorts`: above the ephemeral range, where programs rarely listen. */
const FIRST_ENTRY_PORT = 61_100;

/**
 * Copies the host's `hosts` and `resolv.conf` into the writable layer. Loopback and IPv6 addresses
 * are dropped or replaced, because the sandbox cannot reach them.
 */
export const RESOLVER_FILES = `name=$MUSTER_HOSTNAME
printf '127.0.0.1 localhost\\n::1 localhost\\n${OWN_ADDRESS} %s\\n' "$name" >upper/etc/hosts
grep -sEv '^[[:space:]]*(127\\.|[0-9a-f]*:)' /etc/hosts >>upper/etc/hosts || :
sed -E '/^nameserver.*:/d; s/^(nameserver[[:space:]]+)127\\..*/\\1${RESOLVER}/' /etc/resolv.conf \\
  >upper/etc/resolv.conf 2>/dev/null || :`;

/** Maps each forwarded port of the sandbox's 127.0.0.1 to its target on the host's 127.0.0.1. */
export type Forwards = ReadonlyMap<number, number>;

/** The ports at which the program receives connections from the host. */
function ownPorts({ listen, inbound = [] }: OwnNetwork): number[] {
  return [...new Set([listen ?? [], inbound.map((each) => each.listen)].flat())];
}

/**
 * For each of the program's own ports, a spare port to which pasta connects instead. nftables can
 * then tell pasta's connections from the program's own: see `host_names.ts`. Only a sandbox with
 * host names has nftables, so the map is empty for any other.
 */
export function entryPorts(network: OwnNetwork): ReadonlyMap<number, number> {
  if ((network.hosts?.() ?? []).length === 0) return new Map();
  const own = ownPorts(network);
  const taken = [...own, ...forwardedPorts(network).map(({ port, inside = port }) => inside)];
  let next = FIRST_ENTRY_PORT;
  return new Map(own.map((port) => {
    while (taken.includes(next)) next++;
    return [port, next++];
  }));
}

/** The host's addresses that the sandbox reaches, except at ports that its program listens on. */
export function forwardedPorts(network: OwnNetwork): ForwardedPort[] {
  const own = ownPorts(network);
  const named = (network.hosts?.() ?? []).flatMap(({ ports }) => ports)
    .map(({ inside, relay }) => ({ host: LOOPBACK, port: relay, inside }));
  return [...network.reachable(), ...named].filter(({ port, inside = port }) =>
    !own.includes(inside)
  );
}

/**
 * A script that runs pasta for the network of process `$1`, and kills that process's group if pasta
 * ends. The host's port `published` is forwarded to the program's port `listen`.
 */
export function pastaScript(network: OwnNetwork, forwards: Forwards, isRoot: boolean): string {
  const { listen = 0, published, inbound = [] } = network;
  const entries = entryPorts(network);
  const outbound = [...forwards].flatMap(([inside, outside]) => ["-T", `${inside}:${outside}`]);
  const mode = ["--foreground", "--quiet", "--config-net", "--ipv4-only", "--no-map-gw"];
  // With explicit interfaces and addresses, pasta works on a host that has no default route.
  const interfaces = ["-i", "lo", "-I", "eth0", "-M", "02:00:00:00:00:01"];
  const addresses = ["-a", OWN_ADDRESS, "-n", "29", "-g", GATEWAY, "--dns-forward", RESOLVER];
  const incoming = [...published === undefined ? [] : [{ listen, published }], ...inbound]
    .map((each) => `127.0.0.1/${each.published}:${entries.get(each.listen) ?? each.listen}`)
    .flatMap((mapping) => ["-t", mapping]);
  const tcpIn = incoming.length > 0 ? incoming : ["-t", "none"];
  const tcpOut = outbound.length > 0 ? outbound : ["-T", "none"];
  const noUdp = ["-u", "none", "-U", "none"];
  // Started by root, pasta would switch to `nobody`, who may not enter root's namespaces.
  const user = isRoot ? ["--runas", "0:0"] : [];
  const options = [mode, interfaces, addresses, tcpIn, tcpOut, noUdp, user].flat();
  return `said=$(pasta ${shellLine(options)} "$1" 2>&1 | tail -n 6)
trap '' PIPE
said=$(printf %s "$said" | grep -v -e syslog -e nameserver)
echo "muster: pasta, which provides this network, has ended\${said:+: $said}" >&2
kill -KILL "-$1"`;
}

/** Configures the new network namespace, before pasta lets any connection in. */
export function configureScript(network: OwnNetwork): string {
  const lowPorts = "echo 0 >/proc/sys/net/ipv4/ip_unprivileged_port_start";
  const ports = ownPorts(network);
  if (ports.length === 0 || entryPorts(network).size > 0) return lowPorts;
  // Older versions of pasta connect from 127.0.0.1, which images trust: the PostgreSQL image then
  // asks for no password. A sandbox without `entryPorts` has no nftables to correct that, so this
  // route gives another source address to all connections to the program's ports, even its own.
  const commands = [
    "link set lo up",
    `address add ${OWN_ADDRESS}/32 dev lo`,
    `route add local 127.0.0.0/8 dev lo src ${OWN_ADDRESS} table 1`,
    ...ports.flatMap((port) => [
      `rule add pref 1 from 127.0.0.0/8 ipproto 6 dport ${port} prohibit`,
      `rule add pref 2 ipproto 6 dport ${port} table 1`,
    ]),
    "rule add pref 3 table local",
    "rule delete pref 0",
  ];
  return `${lowPorts}\nprintf '%s\\n' ${shellLine(commands)} | ip -batch -`;
}

/**
 * Polls until pasta has set up the default route and the forwarded ports. pasta could signal that
 * with a pid file, but its AppArmor profile forbids writing one in this directory.
 */
export function awaitScript(forwards: Forwards): string {
  const tests = ["grep -q '^eth0.00000000' /proc/net/route"];
  if (forwards.size > 0) {
    tests.push(`[ "$(grep -c ':0000 0A ' /proc/net/tcp)" -ge ${forwards.size} ]`);
  }
  return `polls=0
until ${tests.join(" && ")}; do
  polls=$((polls + 1))
  [ $polls -lt ${START_POLLS} ] || { echo 'muster: pasta did not set up the network' >&2; exit 1; }
  sleep 0.01
done`;
}
