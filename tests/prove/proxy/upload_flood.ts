/** Thousands of uploads to a worker that reads none of them, against the bound on their memory. */
import { assert } from "@std/assert";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import { connect } from "node:net";
import type { Duplex } from "node:stream";
import { setTimeout as delay } from "node:timers/promises";
import { GARBAGE_BYTES, PROXY_UPLOADS_BYTES } from "../../../lib/hosting/web/limits.ts";
import { head } from "../../support/web/http_peers.ts";
import { connectTls, Http2Client } from "../../support/web/http2_peers.ts";
import { useOf } from "../../support/process_use.ts";
import { peakMemory } from "./floods.ts";
import { HTTPS, PORTS } from "./ports.ts";
import type { Check, Site } from "./site.ts";

const UPLOADS = 5_000;
const STREAMS = 100;
const PIECE = Buffer.alloc(65_536);
/** KiB for an upload's sockets and objects, which it needs even if no bytes wait. */
const OVERHEAD_KIB = 48;
/** Bytes of garbage: what starts a collection, what arrives until it, and gaps in the heap. */
const SLACK_BYTES = 3 * GARBAGE_BYTES;

/** Opens a hundred uploads. Each emits `data` if it gets a response. */
type Opener = (stack: DisposableStack) => Promise<Duplex[]>;

export function uploadFloods(): Check[] {
  const openers: Record<string, Opener> = {
    "HTTP/2": openStreams,
    "HTTP/1": openConnections(() => connect(PORTS.plain, "127.0.0.1")),
    "HTTP/1 over TLS": openConnections(() => connectTls(PORTS.secure, "http/1.1")),
  };
  return Object.entries(openers).map(([name, open]) => ({
    name: `${name}, waiting uploads`,
    run: (site) => site.withProxy((pid) => flood(site, pid, open)),
  }));
}

async function flood(site: Site, pid: number, open: Opener): Promise<string> {
  using stack = new DisposableStack();
  // Otherwise the kernel would take megabytes of each upload before the proxy had to.
  for (const name of ["tcp_rmem", "tcp_wmem"]) {
    const path = `/proc/sys/net/ipv4/${name}`;
    stack.adopt(Deno.readTextFileSync(path), (usual) => Deno.writeTextFileSync(path, usual));
    Deno.writeTextFileSync(path, "4096 65536 65536");
  }
  const before = useOf(pid).memory;
  const growthMib = () => Math.round((peakMemory(pid) - before) / 2 ** 20);
  const boundMib = (PROXY_UPLOADS_BYTES + SLACK_BYTES) / 2 ** 20 + UPLOADS * OVERHEAD_KIB / 1_024;
  let evicted = 0;
  let pieces = 0;
  let opened = 0;
  for (; opened < UPLOADS && growthMib() <= boundMib; opened += STREAMS) {
    for (const upload of await open(stack)) {
      upload.once("data", () => {
        upload.destroy();
        evicted++;
      });
      const write = (error?: Error | null) => {
        pieces++;
        if (!error && !upload.destroyed) upload.write(PIECE, write);
      };
      write();
    }
    await delay(100);
  }
  for (let last = -1; pieces !== last; await delay(1_000)) last = pieces;
  const figures = `${opened} uploads, ${evicted} evicted, grew ${growthMib()} MiB`;
  assert(growthMib() <= boundMib, figures);
  // Another visitor's upload still passes.
  const output = await site.shell(`curl -sSf --interface 127.0.0.2 -T blob ${HTTPS}/checksum`);
  assert(output === site.checksum, output);
  return figures;
}

async function openStreams(stack: DisposableStack): Promise<Duplex[]> {
  const client = stack.use(new Http2Client(PORTS.secure));
  await once(client.session, "remoteSettings");
  return Array.from(
    { length: STREAMS },
    () => client.send("POST /stall").stream,
  );
}

function openConnections(dial: () => ReturnType<typeof connect>): Opener {
  return (stack) =>
    Promise.all(Array.from({ length: STREAMS }, async () => {
      const socket = stack.adopt(dial(), (each) => each.destroy());
      socket.on("error", () => {});
      const start = head("PUT /stall", `Content-Length: ${2 ** 30}`);
      await new Promise((resolve) => socket.write(start, resolve));
      return socket;
    }));
}
