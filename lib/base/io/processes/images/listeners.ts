/** The readiness check for a program that runs in a container image with a private network. */
import type { OwnNetwork } from "../../../core/mod.ts";
import { hostShell } from "./host_tools.ts";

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

/**
 * Says why the program cannot be reached at its `listen` port; `undefined` if it can. A test
 * connection would prove nothing, since pasta, which forwards the port, always accepts.
 */
export async function checkListening(
  pid: number,
  network: OwnNetwork,
): Promise<string | undefined> {
  const { listen } = network;
  const table = await hostShell(LISTENING, [String(pid)]);
  if (table === "host\n") return "its network is not set up yet";
  const sockets = [...table.matchAll(/^ *\d+: (\w+):(\w+)/gm)].map(([, host = "", port = ""]) => (
    { port: parseInt(port, 16), isLoopback: LOOPBACK.test(host) }
  ));
  const open = new Set(sockets.filter((each) => !each.isLoopback).map(({ port }) => port));
  if (listen === undefined || open.has(listen)) return undefined;
  if (sockets.some(({ port }) => port === listen)) {
    return `it listens on port ${listen} only at localhost: in an image, listen on 0.0.0.0`;
  }
  // Omit the ports that pasta forwards to the host: those sockets are not the program's.
  for (const { port, inside = port } of network.reachable()) open.delete(inside);
  const others = [...open].slice(0, NAMED_PORTS).join(", ");
  const advice = others && `, but on ${others}: set "listen"`;
  return `it does not listen on port ${listen}${advice}`;
}
