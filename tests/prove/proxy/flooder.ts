/**
 * Sends one flood on a few connections until it is killed, and replaces those that the proxy
 * closes. Its arguments name the transport and the flood. It prints how much it has sent.
 */
import { Buffer } from "node:buffer";
import { setImmediate, setTimeout as delay } from "node:timers/promises";
import { type Flood, type Transport, TRANSPORTS } from "./flood_shapes.ts";

const CONNECTIONS = 4;
const WRITE_BYTES = 65_536;

const transport = TRANSPORTS.find(({ name }) => name === Deno.args[0]) as Transport;
const flood = transport.shapes.find(({ name }) => name === Deno.args[1]) as Flood;
const caCerts = [Deno.readTextFileSync("app.crt")];
let sentBytes = 0;
let connections = 0;

setInterval(() => {
  if (sentBytes > 0) {
    console.log(`${Math.ceil(sentBytes / 1_024)} KiB on ${connections} connections`);
  }
}, 50);
await Promise.all(Array.from({ length: CONNECTIONS }, async () => {
  while (true) await useConnection().catch(() => delay(10));
}));

/** These are Deno's sockets, because a paused socket of `node:tls` goes on reading. */
function connect({ port, protocol }: Transport): Promise<Deno.Conn> {
  const address = { hostname: "127.0.0.1", port };
  if (protocol === undefined) return Deno.connect(address);
  return Deno.connectTls({ ...address, caCerts, alpnProtocols: [protocol] });
}

async function useConnection(): Promise<void> {
  using connection = await connect(transport);
  connections++;
  const closed = flood.neverReads ? new Promise(() => {}) : discardInput(connection);
  await Promise.race([closed, sendFlood(connection).then(() => closed)]);
}

async function discardInput(connection: Deno.Conn): Promise<void> {
  const buffer = new Uint8Array(WRITE_BYTES);
  while (await connection.read(buffer) !== null) await setImmediate();
}

async function sendFlood(connection: Deno.Conn): Promise<void> {
  await write(connection, [transport.preface ?? "", ...flood.opening ?? []]);
  for (let stream = 1; flood.repeated !== undefined;) {
    const pieces: (Buffer | string)[] = [];
    for (let bytes = 0; bytes < WRITE_BYTES; stream += 2) {
      const piece = flood.repeated(stream);
      pieces.push(piece);
      bytes += piece.length;
    }
    await write(connection, pieces);
    await setImmediate();
  }
}

async function write(connection: Deno.Conn, pieces: readonly (Buffer | string)[]): Promise<void> {
  let rest = Buffer.concat(
    pieces.map((each) => typeof each === "string" ? Buffer.from(each) : each),
  );
  while (rest.length > 0) {
    const written = await connection.write(rest);
    sentBytes += written;
    rest = rest.subarray(written);
  }
}
