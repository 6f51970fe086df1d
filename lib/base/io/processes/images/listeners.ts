import type { OwnNetwork } from "../../../core/mod.ts";
import { hostShell } from "./host_tools.ts";

/** Prints the first listening sockets of the process `$1`, once it has its own network. */
const LISTENING = `[ "/proc/$1/ns/net" -ef /proc/self/ns/net ] && echo host && exit
exec grep -hs -m 1000 ':0000 0A ' "/proc/$1/net/tcp" "/proc/$1/net/tcp6"`;
/** 127.0.0.0/8, also mapped to IPv6, and ::1, as proc_net(5) has them. */
const LOOPBACK = /^(?:(?:0{16}FFFF0000)?\w{6}7F|0{24}01000000)$/;
/** Ports that a reason names, so that it stays one line. */
const NAMED_PORTS = 5;

/** See `Processes.checkListening`. Connecting proves nothing, since pasta always accepts. */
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
  for (const { port, inside = port } of network.reachable()) open.delete(inside);
  const others = [...open].slice(0, NAMED_PORTS).join(", ");
  const advice = others && `, but on ${others}: set "listen"`;
  return `it does not listen on port ${listen}${advice}`;
}
