import type { Millis } from "../core/mod.ts";
import { missingNetFlag } from "./net_access.ts";
import { IS_DENO } from "./runtime.ts";

/**
 * Milliseconds of turns one after the other past which all sockets are looked at: a message over
 * another link waits no longer. Node.js polls its sockets in every turn.
 */
const LOOK_MS = IS_DENO ? 8 : Infinity;

/**
 * Lets others have their turn of the event loop.
 *
 * `setImmediate` alone does not: while anybody waits for one, the runtime looks at its sockets in
 * one turn of 61, so that turns of 2 ms keep every message of others waiting for 120. It always
 * looks when it has nothing to do, as while all wait for a socket, or for a timer. The timer takes
 * far longer, some 2 ms: a flooding link would lose a tenth of its time.
 */
export class LoopTurns {
  readonly #pipe: SelfPipe | undefined;
  readonly #waiting = new Set<() => void>();
  /** Ends the wait for the runtime's look, while there is one. */
  #cancelLook: (() => void) | undefined;
  #lookedAt: Millis = performance.now();
  /** Whether it has looked since somebody took a turn. */
  #hasLooked = false;

  /** @param pipe that has the runtime look. Default: a timer has to do. */
  constructor(pipe?: SelfPipe) {
    this.#pipe = pipe;
  }

  /** The runtime has just looked at its sockets: one was read that had nothing before. */
  looked(): void {
    this.#hasLooked = true;
  }

  /**
   * Calls back in a later turn.
   *
   * @returns what ends the wait without that.
   */
  next(goOn: () => void): () => void {
    const now = performance.now();
    if (this.#hasLooked) this.#lookedAt = now;
    this.#hasLooked = false;
    if (this.#cancelLook === undefined && now - this.#lookedAt < LOOK_MS) {
      const turn = setImmediate(goOn);
      return () => clearImmediate(turn);
    }
    // Those that come now wait as well: one that went on would keep the runtime from looking.
    this.#cancelLook ??= this.#look();
    const waiting = () => goOn();
    this.#waiting.add(waiting);
    return () => {
      if (!this.#waiting.delete(waiting) || this.#waiting.size > 0) return;
      this.#cancelLook?.();
      this.#cancelLook = undefined;
    };
  }

  /** Has the runtime look, and then all go on; the returned function ends that. */
  #look(): () => void {
    if (this.#pipe?.isOpen) {
      let isCancelled = false;
      this.#pipe.pass().then(() => isCancelled || this.#goOn());
      return () => isCancelled = true;
    }
    this.#pipe?.open();
    const timer = setTimeout(() => this.#goOn(), 0);
    return () => clearTimeout(timer);
  }

  #goOn(): void {
    this.#cancelLook = undefined;
    this.#lookedAt = performance.now();
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const goOn of waiting) goOn();
  }
}

const HOST = "127.0.0.1";

/**
 * A connection of this process with itself. Waiting for a byte of it makes the runtime look at all
 * its sockets, for nothing else tells it that the byte has come ("the self-pipe trick" of D. J.
 * Bernstein). That takes 0.07 ms.
 */
export class SelfPipe {
  #ends: readonly Deno.TcpConn[] = [];
  /** `impossible`: not permitted, or the machine has no loopback. */
  #state: "closed" | "opening" | "open" | "impossible" = "closed";

  /** Whether it can be asked for a byte. */
  get isOpen(): boolean {
    return this.#state === "open";
  }

  /** Opens it, if it is closed and can be opened. */
  async open(): Promise<void> {
    if (this.#state !== "closed") return;
    const ends: Deno.TcpConn[] = this.#ends = [];
    this.#state = "opening";
    try {
      await connect(ends);
      // It may have been closed meanwhile, and even be opened anew.
      if (this.#ends === ends) this.#state = "open";
      else close(ends);
    } catch {
      close(ends);
      if (this.#ends === ends) this.#state = "impossible";
    }
  }

  /** Sends a byte through it, and waits until it has come, or the pipe is closed. */
  async pass(): Promise<void> {
    const [one, other] = this.#ends;
    if (one === undefined || other === undefined) return;
    const byte = new Uint8Array(1);
    await Promise.allSettled([other.read(byte), one.write(byte)]);
  }

  /** Closes it; it can be opened again. */
  close(): void {
    if (this.#state === "open") close(this.#ends);
    this.#ends = [];
    if (this.#state !== "impossible") this.#state = "closed";
  }
}

/** Makes the two ends of a connection; those that there are at a failure are in the list, too. */
async function connect(ends: Deno.TcpConn[]): Promise<void> {
  if (missingNetFlag({ host: HOST, port: 0 }) !== undefined) throw new Error("not permitted");
  using listener = Deno.listen({ hostname: HOST, port: 0 });
  // A program that may listen at any free port may not therefore dial it: that would ask on a
  // terminal.
  const { port } = listener.addr;
  if (missingNetFlag({ host: HOST, port }) !== undefined) throw new Error("not permitted");
  const accepted = listener.accept().then((end) => ends.push(end));
  const one = await Deno.connect({ hostname: HOST, port });
  ends.push(one);
  await accepted;
  // Any program of this machine could have been faster.
  const isOwn = ends.some(({ remoteAddr }) => remoteAddr.port === one.localAddr.port);
  if (!isOwn) throw new Error("somebody else connected");
  for (const end of ends) end.setNoDelay(true);
}

function close(ends: readonly Deno.TcpConn[]): void {
  for (const end of ends) end.close();
}
