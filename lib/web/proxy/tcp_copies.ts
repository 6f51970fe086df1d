import type { JsonObject } from "../../core/mod.ts";
import { RELAY_CONNECT_MS, RELAY_CONNECTIONS } from "../limits.ts";
import type { IncomingStream, Peers, StreamService } from "../peers/mod.ts";
import type { TcpWorker } from "../relay_types.ts";
import { FramedStream } from "./framed_stream.ts";
import { LocalEnd, type RelayEnd, splice } from "./splice.ts";

/** Connects to the ready copies of programs with `tcp`, for this member's relays and its peers. */
export class TcpCopies implements StreamService {
  /** The ready workers on this member. */
  workers: readonly TcpWorker[] = [];
  readonly #peers: Peers;
  /** The peers' streams, by program. */
  readonly #incoming = new Map<string, number>();

  constructor(peers: Peers) {
    this.#peers = peers;
    peers.serve("tcp", this);
  }

  ready(): Iterable<readonly [string, JsonObject]> {
    return new Map(this.workers.map(({ program }) => [program, {}]));
  }

  async receive(incoming: IncomingStream): Promise<void> {
    const { program } = incoming;
    const isFull = this.#count(program, 1) > RELAY_CONNECTIONS;
    const worker = isFull ? undefined : await this.#connectHere(program);
    const stream = worker && incoming.accept();
    if (worker === undefined) {
      incoming.refuse(`${program} ${isFull ? "has too many connections" : "is not ready"}`);
    } else if (stream === undefined) worker.close();
    else await splice(new FramedStream(stream), worker);
    this.#count(program, -1);
  }

  /** Tries each copy once, this member's first. No data has been sent, so that is safe. */
  async connect(program: string): Promise<RelayEnd | undefined> {
    return await this.#connectHere(program) ?? await firstOf(
      this.#peers.copiesOf("tcp", program),
      async ({ id }) => new FramedStream(await this.#peers.connect(id, "tcp", program)),
    );
  }

  #connectHere(program: string): Promise<RelayEnd | undefined> {
    return firstOf(this.workers.filter((each) => each.program === program), connectWorker);
  }

  #count(program: string, change: number): number {
    const count = (this.#incoming.get(program) ?? 0) + change;
    if (count === 0) this.#incoming.delete(program);
    else this.#incoming.set(program, count);
    return count;
  }
}

/** Begins at a random copy, which spreads the connections. */
async function firstOf<Copy>(
  copies: readonly Copy[],
  open: (copy: Copy) => Promise<RelayEnd>,
): Promise<RelayEnd | undefined> {
  const first = Math.floor(Math.random() * copies.length);
  for (const copy of [...copies.slice(first), ...copies.slice(0, first)]) {
    const end = await open(copy).catch(() => undefined);
    if (end !== undefined) return end;
  }
  return undefined;
}

async function connectWorker({ port }: TcpWorker): Promise<RelayEnd> {
  const late = new AbortController();
  const timer = setTimeout(() => late.abort(), RELAY_CONNECT_MS);
  const connected = Deno.connect({ hostname: "127.0.0.1", port, signal: late.signal });
  return new LocalEnd(await connected.finally(() => clearTimeout(timer)));
}
