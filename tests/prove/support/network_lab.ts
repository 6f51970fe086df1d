/**
 * Hosts in network namespaces, joined by a router that can drop their packets silently.
 *
 * @module
 */
import { installedMain } from "../../../scripts/package/installed.ts";

/** The hosts of the three members. */
export const MEMBER_HOSTS = ["10.77.0.1", "10.77.0.2", "10.77.0.3"] as const;
/** The addresses of the databases. Both belong to the host of this process and its clients. */
export const DATABASE_HOSTS = { postgres: "10.77.0.101", mariadb: "10.77.0.102" } as const;

/** The host of this process and its clients. */
export const CLIENT_HOST = "10.77.0.100";
const GATEWAY = "10.77.0.254";
const ROUTER = "router";
const MARK = "MUSTER_PROVE_LAB";

/** Runs a command with its own network, mounts and process ids, so that nothing outlives it. */
const UNSHARE = ["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];

/** Restores the links that were cut. */
export type Heal = () => void;

/** Whether this is the copy of the script that has no network beyond its namespaces. */
export function isInLab(): boolean {
  return Deno.env.has(MARK);
}

/** Starts this script again in a network with only loopback. Only that copy returns. */
export async function enterLoopbackNetwork(): Promise<void> {
  if (!isInLab()) {
    // This caches the bundler and the program's packages, which the copy cannot download.
    await installedMain();
    const script = [Deno.execPath(), "run", "-A", Deno.mainModule, ...Deno.args];
    // The shell is process 1, and reaps orphans.
    const args = [...UNSHARE, "sh", "-c", '"$@"; exit', "sh", ...script];
    const copy = new Deno.Command("unshare", { args, env: { [MARK]: "1" } }).spawn();
    Deno.exit((await copy.status).code);
  }
  run("ip link set lo up");
}

/** The network. It needs root, and changes nothing outside its own namespaces. */
export class NetworkLab {
  #added = 0;

  private constructor() {}

  /** Starts this script again inside a new lab, and exits with it. Only that copy returns. */
  static async enter(): Promise<NetworkLab> {
    await enterLoopbackNetwork();
    run(`mount -t tmpfs lab /run && ip netns add ${ROUTER}
      ip netns exec ${ROUTER} sh -c 'echo 1 > /proc/sys/net/ipv4/ip_forward'`);
    const lab = new NetworkLab();
    for (const host of MEMBER_HOSTS) lab.add(host);
    connect("ip", "clients", [CLIENT_HOST, ...Object.values(DATABASE_HOSTS)]);
    return lab;
  }

  /** Adds a host. */
  add(host: string): void {
    run(`ip netns add ${host} && ip -n ${host} link set lo up`);
    connect(`ip -n ${host}`, `member${this.#added++}`, [host]);
  }

  /** The words that run a command on a host. */
  on(host: string): string[] {
    return ["ip", "netns", "exec", host];
  }

  /** Adds a host: the network namespace of a process. */
  attach(host: string, pid: number): void {
    run(`ip netns attach ${host} ${pid} && ip -n ${host} link set lo up`);
    connect(`ip -n ${host}`, `host${pid}`, [host]);
  }

  /** Drops the packets from a host, except those to some TCP ports. */
  allowOnly(host: string, ports: readonly number[]): void {
    // The rule that is added last is tried first.
    drop([`from ${host}`]);
    for (const port of ports) this.allow(host, port);
  }

  /** Adds a port to those of `allowOnly`. */
  allow(host: string, port: number): void {
    run(`ip -n ${ROUTER} rule add from ${host} ipproto tcp dport ${port} lookup main`);
  }

  /** Drops the packets to one TCP port of a host. */
  block(host: string, port: number): Heal {
    return drop([`to ${host} ipproto tcp dport ${port}`]);
  }

  /** Drops the packets between a host and others, in both directions. */
  cut(host: string, others: readonly string[] = ["all"]): Heal {
    const rules = others.flatMap((
      other,
    ) => [`from ${host} to ${other}`, `from ${other} to ${host}`]);
    return drop(rules);
  }
}

function drop(rules: readonly string[]): Heal {
  const change = (verb: string): void =>
    run(rules.map((rule) => `ip -n ${ROUTER} rule ${verb} ${rule} blackhole`).join("\n"));
  change("add");
  return () => change("delete");
}

function connect(ip: string, port: string, addresses: readonly string[]): void {
  run(`${ip} link add eth0 type veth peer name ${port} netns ${ROUTER}
    ip -n ${ROUTER} address add ${GATEWAY}/32 dev ${port}
    ip -n ${ROUTER} link set ${port} up
    ${ip} link set eth0 up`);
  for (const address of addresses) {
    run(
      `${ip} address add ${address}/32 dev eth0; ip -n ${ROUTER} route add ${address} dev ${port}`,
    );
  }
  run(`${ip} route add default via ${GATEWAY} dev eth0 onlink`);
}

function run(script: string): void {
  const { success, stderr } = new Deno.Command("sh", { args: ["-ec", script] }).outputSync();
  if (!success) throw new Error(`${script}\n${new TextDecoder().decode(stderr)}`);
}
