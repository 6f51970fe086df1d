/**
 * The baseline for Muster's calls: a length-prefixed JSON echo over `Deno.listen` and
 * `Deno.connect`, with one promise per call and no validation, deadlines or routing. There are two
 * variants, since either may be faster: `single` sends a frame per call and writes once per event
 * loop turn; `packed` puts up to 16 calls in a frame, and writes as soon as 4 kB are buffered.
 *
 *     bare_framer.ts single|packed              serves, and prints `ready ADDRESS single|packed`
 *     bare_framer.ts client ADDRESS single|packed
 *                                       runs the measurements on stdin, one JSON object per line
 *
 * @module
 */
import { measureRequests } from "./measure.ts";

const LENGTH_BYTES = 4;
/**
 * What a system call moves at once: larger reads cost more than they save at 1,024 calls
 * outstanding.
 */
const CHUNK_BYTES = 65_536;

/** A call, or the answer to it. */
type Call = { id: number; body: unknown };

/** How calls are put into frames, and when they are written. */
interface Packing {
  /** Calls that share a frame, at the most. */
  readonly calls: number;
  /** Characters that are written at once, and not at the end of the turn. */
  readonly eagerCharacters: number;
}

const PACKINGS: Readonly<Record<string, Packing>> = {
  single: { calls: 1, eagerCharacters: Infinity },
  packed: { calls: 16, eagerCharacters: 4_096 },
};

/** Writes calls in frames, and reads them off the same connection. */
class BareConnection {
  readonly #connection: Deno.TcpConn;
  readonly #packing: Packing;
  readonly #onCall: (call: Call) => void;
  /** The calls that wait to be put into a frame, as JSON. */
  #texts: string[] = [];
  #characters = 0;
  readonly #encoder = new TextEncoder();
  readonly #decoder = new TextDecoder();
  #pending = new Uint8Array(CHUNK_BYTES);
  #pendingBytes = 0;
  /** Takes the place of `#pending` while that is written. */
  #spare = new Uint8Array(CHUNK_BYTES);
  #isScheduled = false;
  #isWriting = false;

  constructor(connection: Deno.TcpConn, packing: Packing, onCall: (call: Call) => void) {
    connection.setNoDelay(true);
    this.#connection = connection;
    this.#packing = packing;
    this.#onCall = onCall;
  }

  send(call: Call): void {
    const text = JSON.stringify(call);
    this.#characters += text.length;
    if (this.#texts.push(text) === this.#packing.calls) this.#pack();
    if (this.#isWriting) return;
    if (this.#characters >= this.#packing.eagerCharacters) return void this.#write();
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    queueMicrotask(() => {
      this.#isScheduled = false;
      if (!this.#isWriting) this.#write();
    });
  }

  /** Makes one frame of what waits. */
  #pack(): void {
    const texts = this.#texts;
    if (texts.length === 0) return;
    this.#texts = [];
    const text = texts.length === 1 ? texts[0] as string : `[${texts.join(",")}]`;
    // A UTF-16 unit is at most three bytes of UTF-8.
    this.#makeRoom(LENGTH_BYTES + text.length * 3);
    const start = this.#pendingBytes + LENGTH_BYTES;
    const { written } = this.#encoder.encodeInto(text, this.#pending.subarray(start));
    this.#pending[this.#pendingBytes] = written >>> 24;
    this.#pending[this.#pendingBytes + 1] = written >>> 16;
    this.#pending[this.#pendingBytes + 2] = written >>> 8;
    this.#pending[this.#pendingBytes + 3] = written;
    this.#pendingBytes = start + written;
  }

  /** Reads until the other side closes. */
  async read(): Promise<void> {
    let buffer = new Uint8Array(CHUNK_BYTES);
    let end = 0;
    while (true) {
      const count = await this.#connection.read(buffer.subarray(end)).catch(() => null);
      if (count === null) return;
      end += count;
      const rest = this.#takeFrames(buffer, end);
      buffer.copyWithin(0, rest, end);
      end -= rest;
      if (end === buffer.length) {
        const larger = new Uint8Array(buffer.length * 2);
        larger.set(buffer);
        buffer = larger;
      }
    }
  }

  close(): void {
    this.#connection.close();
  }

  #makeRoom(bytes: number): void {
    if (this.#pendingBytes + bytes <= this.#pending.length) return;
    const larger = new Uint8Array(Math.max(this.#pending.length * 2, this.#pendingBytes + bytes));
    larger.set(this.#pending.subarray(0, this.#pendingBytes));
    this.#pending = larger;
  }

  async #write(): Promise<void> {
    this.#isWriting = true;
    this.#pack();
    while (this.#pendingBytes > 0) {
      const buffer = this.#pending;
      const end = this.#pendingBytes;
      this.#pending = this.#spare;
      this.#pendingBytes = 0;
      this.#characters = 0;
      for (let sent = 0; sent < end;) {
        const written = await this.#connection.write(buffer.subarray(sent, end)).catch(() => null);
        // The other side is gone, and with it whoever waits.
        if (written === null) return;
        sent += written;
      }
      this.#spare = buffer;
      this.#pack();
    }
    this.#isWriting = false;
  }

  #takeFrames(buffer: Uint8Array, end: number): number {
    let start = 0;
    while (end - start >= LENGTH_BYTES) {
      const length = new DataView(buffer.buffer, buffer.byteOffset + start).getUint32(0);
      const frameEnd = start + LENGTH_BYTES + length;
      if (frameEnd > end) break;
      const text = this.#decoder.decode(buffer.subarray(start + LENGTH_BYTES, frameEnd));
      const calls = JSON.parse(text) as Call | Call[];
      if (Array.isArray(calls)) { for (const call of calls) this.#onCall(call); }
      else this.#onCall(calls);
      start = frameEnd;
    }
    return start;
  }
}

async function serve(how: string, packing: Packing): Promise<void> {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  console.log(`ready 127.0.0.1:${listener.addr.port} ${how}`);
  for await (const accepted of listener) {
    const connection: BareConnection = new BareConnection(
      accepted,
      packing,
      ({ id, body }) => connection.send({ id, body }),
    );
    connection.read();
  }
}

async function call(address: string, packing: Packing): Promise<void> {
  const { hostname, port } = new URL(`tcp://${address}`);
  const waiting = new Map<number, (body: unknown) => void>();
  const connection = new BareConnection(
    await Deno.connect({ hostname, port: Number(port) }),
    packing,
    ({ id, body }) => {
      waiting.get(id)?.(body);
      waiting.delete(id);
    },
  );
  connection.read();
  let lastId = 0;
  await measureRequests((body) =>
    new Promise((resolve) => {
      const id = ++lastId;
      waiting.set(id, resolve);
      connection.send({ id, body });
    })
  );
  connection.close();
}

if (import.meta.main) {
  const [role = "", address, how = role] = Deno.args;
  const packing = PACKINGS[how];
  if (packing !== undefined && address === undefined) await serve(how, packing);
  else if (packing !== undefined && role === "client" && address !== undefined) {
    await call(address, packing);
  } else {
    console.error("Usage: bare_framer.ts single | packed | client ADDRESS single|packed");
    Deno.exit(2);
  }
}
