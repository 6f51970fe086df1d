import { type Address, defaultProxyPort } from "../../../base/core/mod.ts";
import { about } from "./checks.ts";
import { flagOf, type Host, localAddress } from "./host.ts";
import { PROBE_CONNECT_MS, PROBE_SECONDS } from "./limits.ts";
import type { Machine } from "./plan.ts";
import { inParallel, type Session } from "./session.ts";
import type { Report } from "./step_protocol.ts";

/** The ports of HTTP, which certificates need too, and HTTPS. */
const WEB_PORTS = [80, 443];

/**
 * Connects each new machine with every other, in both directions. Ports that are not open yet get
 * a temporary listener, because a firewall may refuse a connection just as a closed port does.
 */
export async function portProblems(session: Session, all: readonly Machine[]): Promise<string[]> {
  if (!all.some(isNew)) return [];
  const problems: string[] = [];
  const open = new Map<Machine, Address[]>();
  try {
    await inParallel(all, async (machine) => {
      const { host, address } = machine;
      const hasOwnPort = (flagOf(host, "proxy-listen") ?? flagOf(host, "proxy-advertise")) !==
        undefined;
      // A member's node must always find its own port free.
      const ports = [
        ...isNew(machine) ? [address.port] : [],
        ...hasOwnPort ? [] : [defaultProxyPort(address.port)],
      ];
      const report = await session.step(host, "listen", [PROBE_SECONDS, address.host, ...ports]);
      const listening = ports.filter((port) => !report("closed").includes(String(port)));
      if (!isNew(machine) && host.isActive) listening.unshift(address.port);
      open.set(machine, listening.map((port) => ({ ...address, port })));
      // The node of an interrupted run may still be trying to join.
      if (!isNew(machine) || (host.isActive && localAddress(host).host === address.host)) return;
      problems.push(...about(
        host,
        ...report("busy").map((port) => `port ${port} is in use: stop what ss -ltnp shows there`),
        ...report("closed").map((port) =>
          `cannot listen on port ${port} of ${address.host}: check its firewall, and --address`
        ),
      ));
    });
    const blocked = await inParallel(all, (from) => {
      const others = [...open].filter(([to]) => to !== from && (isNew(from) || isNew(to)));
      return blockedFrom(session, from, others);
    });
    return [...problems, ...blocked.flat()];
  } finally {
    await inParallel([...open.keys()], ({ host }) => session.step(host, "unlisten"));
  }
}

async function blockedFrom(
  session: Session,
  from: Machine,
  others: readonly [Machine, Address[]][],
): Promise<string[]> {
  const args = others.flatMap(([, open]) => open.flatMap(({ host, port }) => [host, port]));
  const report = await session.step(from.host, "probe", args);
  const blocked = report("blocked");
  return others.flatMap(([to, open]) => {
    const ports = open.filter(({ host, port }) => blocked.includes(`${host} ${port}`))
      .map(({ port }) => port);
    return about(
      to.host,
      ports.length > 0 &&
        `${from.name} cannot reach TCP port ${ports.join(" or ")} of ${to.address.host}: ` +
          `${firewallFix(to.host, ports, from.address.host)}, or choose another network with ` +
          "--address",
    );
  });
}

/**
 * Connects from this computer to the web ports of each new host, and so through the provider's
 * firewall too. A cluster need not serve a site, so a problem only warns.
 */
export async function warnOfWebPorts(session: Session, hosts: readonly Host[]): Promise<void> {
  await inParallel(hosts.filter(({ cluster }) => cluster === ""), async (host) => {
    const hostname = await session.ssh.directHostname(host.destination);
    if (hostname === undefined) return;
    const report = await session.step(host, "listen", [PROBE_SECONDS, "0.0.0.0", ...WEB_PORTS]);
    const reached = await Promise.all(WEB_PORTS.map((port) => accepts(hostname, port)));
    await session.step(host, "unlisten");
    const blocked = WEB_PORTS.filter((_, at) => !reached[at]);
    for (const warning of webPortWarnings(host, report, hostname, blocked)) session.warn(warning);
  });
}

/** @internal Explains the report of `listen`, and the ports of `hostname` that we did not reach. */
export function webPortWarnings(
  host: Host,
  report: Report,
  hostname: string,
  blocked: readonly number[],
): string[] {
  return about(
    host,
    ...report("busy").map((port) =>
      `port ${port} is in use: to serve a site, stop what ss -ltnp shows there`
    ),
    ...report("closed").map((port) =>
      `cannot listen on port ${port}: to serve a site, stop any server that has it`
    ),
    blocked.length > 0 &&
      `this computer cannot reach TCP port ${blocked.join(" or ")} of ${hostname}: to serve a ` +
        `site, ${firewallFix(host, blocked)}`,
  );
}

/** How to open a host's ports to the address `source`, or else to everybody. */
export function firewallFix({ firewall }: Host, ports: readonly number[], source?: string): string {
  if (firewall === "ufw") {
    const rule = `proto tcp from ${source ?? "any"} to any port ${ports.join(",")}`;
    return `run ufw allow ${rule} there and check the provider's firewall`;
  }
  return `allow ${source ?? "everybody"} in ${firewall || "its firewall"} and the provider's`;
}

async function accepts(hostname: string, port: number): Promise<boolean> {
  try {
    const signal = AbortSignal.timeout(PROBE_CONNECT_MS);
    (await Deno.connect({ hostname, port, signal })).close();
    return true;
  } catch {
    return false;
  }
}

function isNew({ host }: Machine): boolean {
  return host.cluster === "";
}
