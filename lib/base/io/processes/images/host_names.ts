/**
 * The shell scripts that lead host names to other programs, inside a sandbox's network.
 *
 * pasta, which connects that network to the host, forwards by port alone, but two names may have
 * the same port. So each program gets an address, and nftables translates that address and a port
 * to one that pasta forwards to a *relay*, the node's TCP proxy for that program:
 *
 *     db:5432 ── /etc/hosts ── 10.254.252.1:5432 ── nftables ── 127.0.0.1:62001 ── pasta ── relay
 *
 * nftables also translates incoming connections. Older versions of pasta make them from 127.0.0.1,
 * which images such as PostgreSQL's let in without a password, and only the program's own
 * connections may come from there:
 *
 *     relay ── pasta ── 127.0.0.1:61100 ── nftables ── 10.254.253.2:5432, from that address
 */
import { type NamedHost, type OwnNetwork, shellQuoted } from "../../../core/mod.ts";
import { shellLine } from "../shell_words.ts";
import { LOOPBACK } from "./bridges.ts";
import { entryPorts, OWN_ADDRESS } from "./network.ts";

/** The first three bytes of the names' addresses. Programs would treat 127.0.0.0/8 as local. */
const PREFIX = "10.254.252";

/**
 * Seconds for which the kernel tracks a connection in each of these states. With the defaults, 70
 * short connections a second would fill the table of a small host, and a half-closed connection
 * would break after a silent minute.
 */
const TRACKING_SECONDS = { time_wait: 1, close: 1, close_wait: 3_600, fin_wait: 3_600 } as const;

function addressOf({ isOwn }: NamedHost, index: number): string {
  return isOwn ? OWN_ADDRESS : `${PREFIX}.${index + 1}`;
}

/** All that a closed sandbox may reach is on its loopback device, where pasta forwards it. */
const CLOSING_RULES = `table ip muster_closed {
  chain outbound {
    type filter hook output priority 0
    oifname != "lo" meta l4proto tcp reject with tcp reset
    oifname != "lo" drop
  }
}`;

/** Refuses outbound traffic in a new network namespace, if it `isClosed`. */
export function closingScript({ isClosed }: OwnNetwork): string {
  if (!isClosed) return "";
  return `printf '%s\\n' ${shellQuoted(CLOSING_RULES)} >rules.nft\nnft -f ./rules.nft`;
}

/** Sets up the addresses and their translation in a new network namespace. */
export function translationScript(network: OwnNetwork): string {
  const hosts = network.hosts?.() ?? [];
  const entries = entryPorts(network);
  if (entries.size === 0 && hosts.every(({ isOwn }) => isOwn)) return "";
  // With a local route, no packet for a name can leave the sandbox untranslated.
  const routes = [
    "link set lo up",
    `address replace ${OWN_ADDRESS}/32 dev lo`,
    `route add local ${PREFIX}.0/24 dev lo src ${OWN_ADDRESS}`,
  ];
  // Some kernels hide these settings in a user namespace. Names work without them.
  const timeouts = Object.entries(TRACKING_SECONDS).map(([state, seconds]) =>
    `echo ${seconds} 2>/dev/null >/proc/sys/net/netfilter/nf_conntrack_tcp_timeout_${state} || :`
  );
  return `printf '%s\\n' ${shellLine(routes)} | ip -batch -
printf '%s\\n' ${shellQuoted(rulesOf(hosts, entries))} >rules.nft
nft -f ./rules.nft
${timeouts.join("\n")}`;
}

/**
 * The source is translated too, because pasta forwards only connections from the loopback address.
 * Other ports are refused, or they would reach the sandbox's own listeners on 0.0.0.0.
 */
function rulesOf(hosts: readonly NamedHost[], entries: ReadonlyMap<number, number>): string {
  const targets = hosts.flatMap((host, index) =>
    host.ports.map(({ port, inside }) =>
      `${addressOf(host, index)} . ${port} : ${LOOPBACK} . ${inside}`
    )
  );
  const incoming = [...entries].map(([port, entry]) =>
    `ip daddr { ${LOOPBACK}, ${OWN_ADDRESS} } tcp dport ${entry} dnat to ${OWN_ADDRESS}:${port}`
  );
  return `table ip muster {
  chain destination {
    type nat hook output priority -100
    ${targets.length > 0 ? `dnat ip to ip daddr . tcp dport map { ${targets.join(", ")} }` : ""}
    ${incoming.join("\n")}
  }
  chain unlisted {
    type filter hook output priority 0
    ip daddr ${PREFIX}.0/24 ip protocol tcp reject with tcp reset
    ip daddr ${PREFIX}.0/24 ip protocol udp reject
  }
  chain source {
    type nat hook postrouting priority 100
    ct original ip daddr ${PREFIX}.0/24 snat to ${LOOPBACK}
    ct status dnat snat to ${OWN_ADDRESS}
  }
}`;
}

/** An awk program that prints its second hosts file without the names of its first. */
const WITHOUT_NAMES = `NR == FNR { named[tolower($2)]; next }
{
  sub(/#.*/, ""); kept = ""
  for (i = 2; i <= NF; i++) if (!(tolower($i) in named)) kept = kept " " $i
  if (kept != "") print $1 kept
}`;

/**
 * Adds the names to the sandbox's `/etc/hosts`. It removes the host's entries for them, since
 * resolvers return every match.
 */
export function hostsScript(hosts: readonly NamedHost[]): string {
  if (hosts.length === 0) return "";
  const lines = hosts.flatMap((host, index) =>
    host.names.map((name) => `${addressOf(host, index)} ${name}`)
  );
  return `printf '%s\\n' ${shellLine(lines)} >hosts.named
awk ${shellQuoted(WITHOUT_NAMES)} hosts.named upper/etc/hosts >hosts.other
cat hosts.other hosts.named >upper/etc/hosts`;
}
