/** Slow and long lines on loopback, and what visitors get through them. */
import { assertEquals } from "@std/assert";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { until } from "../support/host_nodes.ts";
import { Firefox } from "./firefox.ts";
import { PEER_PORTS } from "./ports.ts";
import type { Site } from "./site.ts";

const ROUND_TRIP_MS = 100;

/** The slowest small request's milliseconds beside each kind of download. */
export interface Waits {
  readonly link: number;
  readonly urgentFetch: number;
  readonly threeFetches: number;
}

/** Starts Caddy with TLS on `PEER_PORTS.caddy`, in front of a URL. */
export async function startCaddy(site: Site, upstream: string): Promise<AsyncDisposable> {
  const trust = upstream.startsWith("https") ? "tls_trusted_ca_certs app.crt" : "";
  const { directory } = site;
  await Deno.writeTextFile(
    `${directory}/Caddyfile`,
    `{
      admin off
      auto_https off
    }
    https://:${PEER_PORTS.caddy} {
      tls app.crt app.key
      reverse_proxy ${upstream} {
        transport http {
          ${trust}
        }
      }
    }`,
  );
  await using stack = new AsyncDisposableStack();
  const env = { XDG_CONFIG_HOME: directory, XDG_DATA_HOME: directory };
  stack.use(
    new Deno.Command("caddy", { args: ["run"], cwd: directory, env, stderr: "null" }).spawn(),
  );
  const ask = () => site.shell(`curl -sf https://127.0.0.1:${PEER_PORTS.caddy}`).catch(String);
  await until("Caddy serves", async () => await ask() === "ok", 20);
  return stack.move();
}

/** Limits what a port sends to 16 Mbit/s, behind a router's queue of 100 ms. */
export async function throttle(site: Site, port: number): Promise<AsyncDisposable> {
  await site.shell(`ip link set lo mtu 1500
    tc qdisc add dev lo root handle 1: htb
    tc class add dev lo parent 1: classid 1:1 htb rate 1gbit quantum 1500
    tc qdisc add dev lo parent 1:1 tbf rate 16mbit burst 16k latency 100ms
    tc filter add dev lo parent 1: u32 match ip sport ${port} 0xffff flowid 1:1`);
  return {
    async [Symbol.asyncDispose](): Promise<void> {
      await site.shell("tc qdisc del dev lo root; ip link set lo mtu 65536");
    },
  };
}

/** Measures in Firefox, on a throttled line. */
export async function waitsBesideDownloads(site: Site, port: number): Promise<Waits> {
  await using _line = await throttle(site, port);
  await using firefox = await Firefox.start();
  return await firefox.run(`https://127.0.0.1:${port}/`, timeSmallRequests);
}

/** This runs in the page. The link comes last, because a page cannot cancel its download. */
async function timeSmallRequests(): Promise<Waits> {
  const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
  const slowestBeside = async (download: (signal: AbortSignal) => void) => {
    const controller = new AbortController();
    download(controller.signal);
    await pause(1_000);
    let slowestMs = 0;
    for (const endsAt = performance.now() + 3_000; performance.now() < endsAt; await pause(100)) {
      const startedAt = performance.now();
      await (await fetch("/", { cache: "no-store" })).text();
      slowestMs = Math.max(slowestMs, performance.now() - startedAt);
    }
    controller.abort();
    return Math.round(slowestMs);
  };
  const fetchBlob = (signal: AbortSignal, priority: RequestPriority) => {
    const options = { signal, priority, cache: "no-store" } as const;
    fetch(`/blob?${Math.random()}`, options).then((response) => response.blob()).catch(() => {});
  };
  const { document } = globalThis as unknown as {
    document: { createElement(name: string): { href: string; click(): void } };
  };
  const link = document.createElement("a");
  link.href = "/download";
  return {
    urgentFetch: await slowestBeside((signal) => fetchBlob(signal, "high")),
    threeFetches: await slowestBeside((signal) => {
      for (let count = 0; count < 3; count++) fetchBlob(signal, "auto");
    }),
    link: await slowestBeside(() => link.click()),
  };
}

/** Uploads `blob` with curl over HTTP/2 at a round trip of 100 ms. Returns the MB/s. */
export async function distantUploadRate(site: Site, port: number): Promise<number> {
  using stack = new DisposableStack();
  const relay = createServer((near) => {
    const far = connect(port, "127.0.0.1");
    for (const socket of [near, far]) stack.defer(() => socket.destroy());
    passLate(near, far);
    passLate(far, near);
  });
  stack.defer(() => relay.close());
  await once(relay.listen(0, "127.0.0.1"), "listening");
  const url = `https://127.0.0.1:${(relay.address() as AddressInfo).port}/checksum`;
  const output = await site.shell(`curl -sSf --http2 -T blob -w ' %{speed_upload}' ${url}`);
  const [checksum, bytesPerSecond] = output.split(" ");
  assertEquals(checksum, site.checksum);
  return Number(bytesPerSecond) / 1e6;
}

/** Not every kernel has netem. This delays HTTP/2's flow control, though not TCP's. */
function passLate(from: Socket, to: Socket): void {
  from.setNoDelay().on("error", () => to.destroy());
  from.on("data", (bytes) => setTimeout(() => to.write(bytes), ROUND_TRIP_MS / 2));
}
