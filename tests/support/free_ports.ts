import { tmpdir } from "node:os";

/** Above 10080, the highest port that `fetch` and browsers refuse. */
const LOWEST = 10_100;
/** They end below the ephemeral ranges of Linux and the IANA, so port 0 never takes one. */
const COUNT = 21_900;

/** A listening socket in `/proc/net/tcp`, with its port. */
const LISTENER = /:([\dA-F]{4}) 0+:0000 0A /g;
/**
 * Milliseconds for which `freePorts` reuses the list of listeners, which takes the kernel over 10
 * ms to build. It only has to show other programs' servers: the counter keeps the tests apart.
 */
const LISTING_MS = 5_000;

let listing: { readonly at: number; readonly ports: readonly number[] } | undefined;

/**
 * Ports where nothing listens, for servers that must know theirs before they start. No other test
 * gets the same ones, even in another process.
 */
export function freePorts(count: number): number[] {
  const ports: number[] = [];
  while (ports.length < count) {
    const port = nextPort();
    if (wasRecentlyFree(port)) ports.push(port);
  }
  return ports;
}

/** One of those: for a node that comes back to its port, which nobody is to take meanwhile. */
export function freePort(): number {
  return freePorts(1)[0] as number;
}

/** The first of `count` such ports in a row. */
export function freeRange(count: number): number {
  const ports = freePorts(count);
  return ports.at(-1) === ports[0]! + count - 1 ? ports[0]! : freeRange(count);
}

/** Takes the ports in turn. The counter is the length of a file, since appending is atomic. */
function nextPort(): number {
  const path = `${tmpdir()}/muster-test-ports-${Deno.uid()}`;
  using counter = Deno.openSync(path, { append: true, create: true });
  counter.writeSync(new Uint8Array(1));
  return LOWEST + counter.seekSync(0, Deno.SeekMode.Current) % COUNT;
}

/**
 * Whether nothing listens on a port. Avoids listening where it can: if another test's thread forks
 * meanwhile, the child keeps the socket open until its `exec`.
 */
export function isFree(port: number): boolean {
  if (Deno.build.os === "linux") return !allListeningPorts().includes(port);
  try {
    Deno.listen({ hostname: "127.0.0.1", port }).close();
    return true;
  } catch (error) {
    if (error instanceof Deno.errors.AddrInUse) return false;
    throw error;
  }
}

function wasRecentlyFree(port: number): boolean {
  if (Deno.build.os !== "linux") return isFree(port);
  if (listing === undefined || Date.now() - listing.at > LISTING_MS) {
    listing = { at: Date.now(), ports: allListeningPorts() };
  }
  return !listing.ports.includes(port);
}

function allListeningPorts(): number[] {
  return ["tcp", "tcp6"].flatMap(listeningPorts);
}

function listeningPorts(protocol: string): number[] {
  try {
    const listeners = Deno.readTextFileSync(`/proc/net/${protocol}`).matchAll(LISTENER);
    return [...listeners].map(([, port = ""]) => parseInt(port, 16));
  } catch (error) {
    // The kernel has no IPv6.
    if (error instanceof Deno.errors.NotFound) return [];
    throw error;
  }
}
