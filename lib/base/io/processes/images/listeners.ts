/** The readiness check for a program that runs in a container image with a private network. */
import type { OwnNetwork } from "../../../core/mod.ts";
import { hostShell } from "./host_tools.ts";
import { forwardedPorts } from "./network.ts";

/**
 * Prints up to 1,000 listening sockets (state 0A) of each IP version in the network of process
 * `$1`, or `host` if that process is still in the host's network.
 */
const LISTENING = `[ "/proc/$1/ns/net" -ef /proc/self/ns/net ] && echo host && exit
exec grep -hs -m 1000 ':0000 0A ' "/proc/$1/net/tcp" "/proc/$1/net/tcp6"`;
/** Matches 127.0.0.0/8, its IPv6-mapped form and ::1, in the hexadecimal format of proc_net(5). */
const LOOPBACK = /^(?:(?:0{16}FFFF0000)?\w{6}7F|0{24}01000000)$/;
/** The most ports that a message lists, so that it stays one line. */
const NAMED_PORTS = 5;

interface ListeningSocket {
  readonly port: number;
  readonly isLoopback: boolean;
}

/**
 * Says why the program cannot be reached at its `listen` port; `undefined` if it can. A test
 * connection would prove nothing, since pasta, which forwards the port, always accepts.
 */
export async function checkListening(
  pid: number,
  network: OwnNetwork,
): Promise<string | undefined> {
  const { listen } = network;
  const sockets = await socketsOf(pid, network);
  if (sockets === undefined) return "its network is not set up yet";
  const open = openPorts(sockets);
  if (listen === undefined || open.has(listen)) return undefined;
  if (sockets.some(({ port }) => port === listen)) {
    return `it listens on port ${listen} only at localhost: in an image, listen on 0.0.0.0`;
  }
  const others = [...open].slice(0, NAMED_PORTS).join(", ");
  const advice = others && `, but on ${others}: set "listen"`;
  return `it does not listen on port ${listen}${advice}`;
}

/** The ports that the program listens on, except those that it binds only to localhost. */
export async function listeningPorts(pid: number, network: OwnNetwork): Promise<Set<number>> {
  return openPorts(await socketsOf(pid, network) ?? []);
}

function openPorts(sockets: readonly ListeningSocket[]): Set<number> {
  return new Set(sockets.filter((each) => !each.isLoopback).map(({ port }) => port));
}

/** The program's listening sockets, without pasta's; `undefined` if it has no network yet. */
async function socketsOf(pid: number, network: OwnNetwork): Promise<ListeningSocket[] | undefined> {
  const table = await hostShell(LISTENING, [String(pid)]);
  if (table === "host\n") return undefined;
  const forwarded = new Set(forwardedPorts(network).map(({ port, inside = port }) => inside));
  return [...table.matchAll(/^ *\d+: (\w+):(\w+)/gm)]
    .map(([, host = "", port = ""]) => (
      { port: parseInt(port, 16), isLoopback: LOOPBACK.test(host) }
    ))
    .filter(({ port }) => !forwarded.has(port));
}
