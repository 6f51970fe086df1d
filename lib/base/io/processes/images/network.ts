/** The scripts that give a sandbox its own network. They run in its scratch directory. */
import type { OwnNetwork } from "../../../core/mod.ts";
import { shellLine } from "../shell_words.ts";

/**
 * Every sandbox has this address. It is a private one, since frameworks trust only a proxy on such
 * an address. With the host's own, which is pasta's default, it could not reach the host.
 */
export const OWN_ADDRESS = "10.254.253.2";
const GATEWAY = "10.254.253.1";
/** Stands for a resolver on the host's loopback, such as systemd-resolved. */
const RESOLVER = "10.254.253.3";
/** Polls of 10 ms for pasta's start, which takes about ten on an idle machine. */
const START_POLLS = 2_000;

/** Writes `hosts` and `resolv.conf` from the host's, whose loopback and IPv6 are out of reach. */
export const RESOLVER_FILES = `name=$MUSTER_HOSTNAME
printf '127.0.0.1 localhost\\n::1 localhost\\n${OWN_ADDRESS} %s\\n' "$name" >upper/etc/hosts
grep -sEv '^[[:space:]]*(127\\.|[0-9a-f]*:)' /etc/hosts >>upper/etc/hosts || :
sed -E '/^nameserver.*:/d; s/^(nameserver[[:space:]]+)127\\..*/\\1${RESOLVER}/' /etc/resolv.conf \\
  >upper/etc/resolv.conf 2>/dev/null || :`;

/** For each port of a sandbox's 127.0.0.1, the port of the host's that it leads to. */
export type Forwards = ReadonlyMap<number, number>;

/** Runs pasta for the process group `$1`, and kills that group if pasta ends. */
export function pastaScript(
  { listen, published }: OwnNetwork,
  forwards: Forwards,
  isRoot: boolean,
): string {
  const outbound = [...forwards].flatMap(([inside, outside]) => ["-T", `${inside}:${outside}`]);
  const options = [
    ...["--foreground", "--quiet", "--config-net", "--ipv4-only", "--no-map-gw"],
    // With all of these given, the host needs no default route.
    ...["-i", "lo", "-I", "eth0", "-M", "02:00:00:00:00:01"],
    ...["-a", OWN_ADDRESS, "-n", "29", "-g", GATEWAY, "--dns-forward", RESOLVER],
    ...["-t", published === undefined ? "none" : `127.0.0.1/${published}:${listen}`],
    ...outbound.length > 0 ? outbound : ["-T", "none"],
    ...["-u", "none", "-U", "none"],
    // It would become `nobody`, who may not enter root's namespaces.
    ...isRoot ? ["--runas", "0:0"] : [],
  ];
  return `said=$(pasta ${shellLine(options)} "$1" 2>&1 | tail -n 6)
trap '' PIPE
said=$(printf %s "$said" | grep -v -e syslog -e nameserver)
echo "muster: pasta, which provides this network, has ended\${said:+: $said}" >&2
kill -KILL "-$1"`;
}

/** Configures the new network namespace, before pasta lets any connection in. */
export function configureScript({ listen }: OwnNetwork): string {
  const lowPorts = "echo 0 >/proc/sys/net/ipv4/ip_unprivileged_port_start";
  if (listen === undefined) return lowPorts;
  // Older versions of pasta connect from 127.0.0.1, which images trust: PostgreSQL's asks for no
  // password. This route gives those connections another source address.
  const commands = [
    "link set lo up",
    `address add ${OWN_ADDRESS}/32 dev lo`,
    `route add local 127.0.0.0/8 dev lo src ${OWN_ADDRESS} table 1`,
    `rule add pref 1 from 127.0.0.0/8 ipproto 6 dport ${listen} prohibit`,
    `rule add pref 2 ipproto 6 dport ${listen} table 1`,
    "rule add pref 3 table local",
    "rule delete pref 0",
  ];
  return `${lowPorts}\nprintf '%s\\n' ${shellLine(commands)} | ip -batch -`;
}

/** Waits for pasta's route and ports. Its AppArmor profile would forbid a pid file here. */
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
