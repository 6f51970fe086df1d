/**
 * Traffic between secured hosts, through a private port, forwarded HTTP and `muster tunnel`. Data
 * passes unchanged to a slow reader, in bounded memory and without an election. Connections work
 * after idling, also half-closed, and are closed when their host goes silent. It needs root.
 *
 *     deno run -A tests/prove/host_traffic.ts [--megabytes 1024] [--idle-minutes 2]
 *
 * @module
 */
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { request } from "node:http";
import { connect, type Socket } from "node:net";
import { Readable, Writable } from "node:stream";
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { DeployedShop } from "./support/deployed_shop.ts";
import { MEMBER_HOSTS, NetworkLab } from "./support/network_lab.ts";
import { childrenOf, useOf } from "../support/process_use.ts";
import { flagNumber } from "./support/table.ts";

const MIB = 2 ** 20;
/** The most that a node, a proxy or the tunnel may grow. */
const GROWTH_BYTES = 160 * MIB;
/** How long the reader stalls: longer than proxies allow a silent peer. */
const STALL_MS = 25_000;
/** Then it pauses for this long after each MiB. */
const PAUSE_MS = 10;
const [TCP_PORT, HTTP_PORT, TUNNEL_PORT] = [15_432, 8_080, 15_433];

/** Echoes. It holds back "wait" until some connection has sent "wake". */
const TCP_SERVER = `const woken = Promise.withResolvers();
  for await (const client of Deno.listen({ hostname: "127.0.0.1", port: +process.env.PORT })) {
    (async () => {
      using _ = client;
      const [buffer, writer] = [new Uint8Array(65536), client.writable.getWriter()];
      for (let size; size = await client.read(buffer);) {
        const word = size === 4 && String.fromCharCode(...buffer.subarray(0, 4));
        if (word === "wake") woken.resolve();
        if (word === "wait") await woken.promise;
        await writer.write(buffer.subarray(0, size));
      }
    })().catch(() => {});
  }`;
/** Echoes bodies, and upgraded connections. */
const HTTP_SERVER = `import { createServer } from "node:http";
  createServer({ requestTimeout: 0 }, (request, response) => request.pipe(response))
    .on("upgrade", (_, socket) => {
      socket.write("HTTP/1.1 101 OK\\r\\nconnection: upgrade\\r\\nupgrade: websocket\\r\\n\\r\\n");
      socket.on("error", () => {}).pipe(socket);
    }).listen(process.env.PORT, "127.0.0.1");`;
/** Joins its standard streams to the private port of its host. */
const CLIENT = `const connection = await Deno.connect({ port: ${TCP_PORT} });
  Deno.stdin.readable.pipeTo(connection.writable, { preventClose: true })
    .then(() => connection.closeWrite());
  await connection.readable.pipeTo(Deno.stdout.writable);
  Deno.exit();`;

/** A way to an echo server. */
interface Echo {
  readonly input: Writable;
  readonly output: Readable | Promise<Readable>;
}

const [megabytes, idleMinutes] = [flagNumber("megabytes", 1_024), flagNumber("idle-minutes", 2)];
const script = (code: string) => [Deno.execPath(), "eval", "--no-config", code];
const lab = await NetworkLab.enter();
await using shop = await DeployedShop.prepare(lab);
await using clients = new AsyncDisposableStack();
const { voters } = shop;
const placed = { replicas: 1, minHealthyMs: 0 };
await shop.deploy({
  tcp: { ...placed, command: script(TCP_SERVER), tcp: { port: TCP_PORT } },
  web: {
    ...placed,
    after: ["tcp"],
    command: script(HTTP_SERVER),
    http: { port: HTTP_PORT, forward: true },
  },
});
const childrenWith = (pid: number, word: string) =>
  childrenOf(pid).filter((child) => Deno.readTextFileSync(`/proc/${child}/cmdline`).includes(word));
const home = voters.nodes.findIndex(({ pid }) => childrenWith(pid, "woken").length > 0);
assert(home >= 0);
const entry = (home + 1) % MEMBER_HOSTS.length;
const host = MEMBER_HOSTS[entry] as string;
const tunnel = clients.use(
  shop.command(["tunnel", "shop/tcp", `${TUNNEL_PORT}`], { stdout: "piped" }, entry).spawn(),
);
await tunnel.stdout.getReader().read();

function privatePort(): Echo & { readonly output: Readable; readonly client: Deno.ChildProcess } {
  const [program = "", ...args] = [...lab.on(host), ...script(CLIENT)];
  const streams = { stdin: "piped", stdout: "piped" } as const;
  const client = clients.use(new Deno.Command(program, { args, ...streams }).spawn());
  return { client, input: Writable.fromWeb(client.stdin), output: Readable.from(client.stdout) };
}

function forwarded(): Echo {
  const input = request({ host, port: HTTP_PORT, method: "POST", agent: false });
  return { input, output: once(input, "response").then(([response]) => response) };
}

function tunneled(): Echo {
  const socket = connect(TUNNEL_PORT, "127.0.0.1");
  return { input: socket, output: socket };
}

async function upgraded(): Promise<Socket> {
  const socket = connect(HTTP_PORT, host);
  socket.write("GET / HTTP/1.1\r\nhost: shop\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n");
  assertStringIncludes(String(await once(socket, "data")), " 101 ");
  return socket.pause();
}

async function carry(name: string, { input, output }: Echo): Promise<void> {
  const { term } = await voters.admin.members();
  const nodes = [entry, home].map((index) => voters.nodes[index]!.pid);
  const pids = [...nodes, ...nodes.map((pid) => childrenWith(pid, "-http-proxy")[0]!), tunnel.pid];
  const uses = pids.map((pid) => ({ pid, before: useOf(pid).memory, grown: 0 }));
  const sampling = setInterval(() => {
    for (const use of uses) use.grown = Math.max(use.grown, useOf(use.pid).memory - use.before);
  }, 50);
  const [sent, received] = [createHash("sha256"), createHash("sha256")];
  const send = async () => {
    for (let count = 0; count < megabytes; count++) {
      const bytes = randomBytes(MIB);
      sent.update(bytes);
      if (!input.write(bytes)) await once(input, "drain");
    }
    input.end();
  };
  const receive = async () => {
    await delay(STALL_MS);
    let unpaused = 0;
    for await (const bytes of await output) {
      received.update(bytes);
      for (unpaused += bytes.length; unpaused >= MIB; unpaused -= MIB) await delay(PAUSE_MS);
    }
  };
  await Promise.all([send(), receive()]).finally(() => clearInterval(sampling));
  assertEquals(received.digest("hex"), sent.digest("hex"));
  const grown = uses.map(({ grown }) => Math.round(grown / MIB)).join(", ");
  console.log(`${name}: ${megabytes} MiB each way unchanged`);
  console.log(`  The two nodes, their proxies and the tunnel grew by ${grown} MiB`);
  assert(uses.every(({ grown }) => grown <= GROWTH_BYTES));
  assertEquals((await voters.admin.members()).term, term, "There was an election");
}

async function idle(): Promise<void> {
  const open = [privatePort(), tunneled()];
  const halfClosed = [privatePort(), tunneled()];
  const webSocket = await upgraded();
  for (const { input } of halfClosed) input.end("wait");
  await delay(idleMinutes * 60_000);
  for (const { input } of open) input.end("wake");
  const read = async ({ output }: Echo) => await new Blob(await (await output).toArray()).text();
  const replies = await Promise.all([...open, ...halfClosed].map(read));
  assertEquals(replies, ["wake", "wake", "wait", "wait"]);
  assertEquals(await read({ input: webSocket.end("wake"), output: webSocket }), "wake");
  console.log(`Open, half-closed and upgraded connections work after ${idleMinutes} idle minutes`);
}

async function silence(): Promise<void> {
  const { input, output, client } = privatePort();
  input.write("hello");
  await once(output, "data");
  await lab.cut(MEMBER_HOSTS[home] as string);
  const cutAt = performance.now();
  const late = delay(STALL_MS, "still open", { ref: false });
  assertEquals(await Promise.race([client.status.then(() => "closed"), late]), "closed");
  const seconds = ((performance.now() - cutAt) / 1_000).toFixed(1);
  console.log(`A connection to a silent host was closed after ${seconds} s`);
}

await carry("Private port", privatePort());
await carry("Forwarded HTTP", forwarded());
await carry("Tunnel", tunneled());
console.log("No election");
await idle();
await silence();
