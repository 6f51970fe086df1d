/** Clients and workers that control and record each byte on their side of the proxy. */
import { Buffer } from "node:buffer";
import { once } from "node:events";
import * as net from "node:net";
import { setImmediate } from "node:timers/promises";
import type { HttpOptions } from "../../../../lib/hosting/web/mod.ts";
import { eventually } from "../../eventually.ts";
import { inFolder } from "../../in_folder.ts";
import { RawClient, writeCertificate } from "../http_peers.ts";
import { connectTls, FRAME, PREFACE } from "../http2_peers.ts";
import type { Proxy } from "../local_proxy.ts";
import { type Message, readRequests } from "./canonical.ts";
import { endsStream, FrameSplitter } from "../http2/frame_splitter.ts";

/** Rounds that run at once, so that they share connections to the worker. */
const CONCURRENT_ROUNDS = 16;

/** One end of a connection. */
export class Wire extends RawClient {
  constructor(socket: net.Socket) {
    super(socket.setNoDelay(true));
  }

  /** Connects to a loopback port, over TLS if a protocol is given. */
  static async connect(port: number, protocol?: "h2" | "http/1.1"): Promise<Wire> {
    const wire = new Wire(protocol ? connectTls(port, protocol) : net.connect(port, "127.0.0.1"));
    await once(wire.socket, protocol ? "secureConnect" : "connect");
    if (protocol === "h2") wire.socket.write(PREFACE);
    return wire;
  }

  /** Writes each piece in its own turn of the event loop, so that the proxy reads it alone. */
  async send(pieces: readonly string[]): Promise<void> {
    for (const piece of pieces) {
      if (!this.socket.writable) return;
      this.write(piece);
      await setImmediate();
    }
  }

  /** Waits until an HTTP/2 stream or its connection has ended, and returns the stream's data. */
  async streamBody(stream: number): Promise<string> {
    const read = () => readStream(this.received, stream);
    await eventually(`stream ${stream} ends`, () => this.isClosed || read().hasEnded);
    return read().body;
  }
}

function readStream(bytes: string, stream: number): { body: string; hasEnded: boolean } {
  let body = "";
  for (const frame of new FrameSplitter().split(Buffer.from(bytes, "latin1"))) {
    if (frame.stream !== stream) continue;
    if (frame.type === FRAME.data) body += frame.payload.toString("latin1");
    if (endsStream(frame)) return { body, hasEnded: true };
  }
  return { body, hasEnded: false };
}

/** A worker in this process. Disposing of it throws if it got bytes that were not canonical. */
export interface RawWorker extends Disposable {
  readonly port: number;
  /** All requests so far, also incomplete ones. */
  requests(): Message[];
}

/** Starts a worker that calls `respond` for each complete request. */
export async function startRawWorker(
  respond: (request: Message, wire: Wire) => unknown,
): Promise<RawWorker> {
  const wires: Wire[] = [];
  const server = net.createServer((socket) => {
    const wire = new Wire(socket);
    wires.push(wire);
    let answered = 0;
    socket.on("data", () => {
      try {
        const complete = readRequests(wire.received).filter(({ isComplete }) => isComplete);
        for (const request of complete.slice(answered)) respond(request, wire);
        answered = complete.length;
      } catch (error) {
        // `requests` throws it again, but the test may fail for its consequences first.
        console.error(`${error}, in ${JSON.stringify(wire.received.slice(-500))}`);
        socket.destroy();
      }
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const requests = () => wires.flatMap(({ received }) => readRequests(received));
  return {
    port: (server.address() as net.AddressInfo).port,
    requests,
    [Symbol.dispose]() {
      server.close();
      for (const { socket } of wires) socket.destroy();
      requests();
    },
  };
}

/** A response that names its request, and lets the proxy reuse the connection for any method. */
export function responseTo(target: string): string {
  return "HTTP/1.1 200 OK\r\nConnection: keep-alive\r\nKeep-Alive: timeout=60\r\n" +
    `Content-Length: ${target.length}\r\n\r\n${target}`;
}

/** What gives a route TLS for `app.test`: a part of its options, and a part of its state. */
export async function makeTls(): Promise<
  { tls: { cert: string; key: string }; certificate: { cert: string; key: string } }
> {
  const certificate = { cert: "", key: "" };
  const tls = { cert: "app.crt", key: "app.key" };
  await inFolder(async (folder) => {
    await writeCertificate(folder, "app", "app.test");
    certificate.cert = await Deno.readTextFile(`${folder}/${tls.cert}`);
    certificate.key = await Deno.readTextFile(`${folder}/${tls.key}`);
  });
  return { tls, certificate };
}

/** Opens two routes to the worker, with access logs, and returns their ports. */
export async function openPorts(
  proxy: Proxy,
  { port }: { readonly port: number },
  options: Partial<HttpOptions> = {},
): Promise<{ plain: number; secure: number }> {
  const { tls, certificate } = await makeTls();
  return {
    plain: await proxy.open([port], { ...options, accessLog: true }, "plain"),
    secure: await proxy.open([port], { ...options, accessLog: true, tls }, "secure", {
      certificate,
    }),
  };
}

/**
 * Plays rounds in batches. Round `n` has the seed `seed + n`, so a failed one can be played alone.
 *
 * @param afterBatch runs while no round does.
 */
export async function playRounds(
  seed: number,
  rounds: number,
  play: (seed: number) => Promise<void>,
  afterBatch: () => Promise<unknown>,
): Promise<void> {
  const seeds = Array.from({ length: rounds }, (_, round) => seed + round);
  const playNamed = (seed: number) =>
    play(seed).catch((cause) => Promise.reject(new Error(`Seed ${seed} fails`, { cause })));
  while (seeds.length > 0) {
    await Promise.all(seeds.splice(0, CONCURRENT_ROUNDS).map(playNamed));
    await afterBatch();
  }
}
