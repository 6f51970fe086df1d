import type { Millis } from "../core/mod.ts";
import { missingNetFlag } from "./net_access.ts";
import { IS_DENO } from "./runtime.ts";

/**
 * Milliseconds of consecutive yields after which a socket poll is forced, which bounds the delay
 * for other links. Node.js polls in every turn.
 */
const LOOK_MS = IS_DENO ? 8 : Infinity;

/**
 * Yields to the event loop, and makes sure that sockets get polled.
 *
 * `setImmediate` alone is not enough: while one is pending, Deno polls sockets in only one turn of
 * 61, so 2 ms turns delay other messages by 120 ms. It always polls when idle, as when waiting for
 * a socket or timer. A timer takes about 2 ms, which would cost a flooding link a tenth of its
 * time.
 */
export class LoopYielder {
  readonly #pipe: SelfPipe | undefined;
  readonly #waiting = new Set<() => void>();
  /** Cancels the pending forced poll. */
  #cancelLook: (() => void) | undefined;
  #lookedAt: Millis = performance.now();
  /** Whether sockets were polled since the last yield. */
  #hasLooked = false;

  /** `pipe` forces a poll quickly. Without it, a timer does. */
  constructor(pipe?: SelfPipe) {
    this.#pipe = pipe;
  }

  /** Records a poll: a socket that was empty has just been read. */
  looked(): void {
    this.#hasLooked = true;
  }

  /** Calls back in a later turn. Returns a function that cancels. */
  next(goOn: () => void): () => void {
    const now = performance.now();
    if (this.#hasLooked) this.#lookedAt = now;
    this.#hasLooked = false;
    if (this.#cancelLook === undefined && now - this.#lookedAt < LOOK_MS) {
      const turn = setImmediate(goOn);
      return () => clearImmediate(turn);
    }
    // New callers wait too, since one that ran would keep the runtime from polling.
    this.#cancelLook ??= this.#look();
    const waiting = () => goOn();
    this.#waiting.add(waiting);
    return () => {
      if (!this.#waiting.delete(waiting) || this.#waiting.size > 0) return;
      this.#cancelLook?.();
      this.#cancelLook = undefined;
    };
  }

  /** Forces a poll, then resumes all waiters. Returns a function that cancels. */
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
 * A loopback connection of this process to itself (D. J. Bernstein's self-pipe trick). Waiting for
 * a byte on it forces the runtime to poll all sockets, in 0.07 ms.
 */
export class SelfPipe {
  #ends: readonly Deno.TcpConn[] = [];
  /** `impossible`: not permitted, or the machine has no loopback. */
  #state: "closed" | "opening" | "open" | "impossible" = "closed";

  get isOpen(): boolean {
    return this.#state === "open";
  }

  async open(): Promise<void> {
    if (this.#state !== "closed") return;
    const ends: Deno.TcpConn[] = this.#ends = [];
    this.#state = "opening";
    try {
      await connect(ends);
      // It may have been closed meanwhile, and even reopened.
      if (this.#ends === ends) this.#state = "open";
      else close(ends);
    } catch {
      close(ends);
      if (this.#ends === ends) this.#state = "impossible";
    }
  }

  /** Sends a byte, and waits until it arrives or the pipe closes. */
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

/** Connects a socket pair. Ends are added to `ends` as they open, for cleanup after a failure. */
async function connect(ends: Deno.TcpConn[]): Promise<void> {
  if (missingNetFlag({ host: HOST, port: 0 }) !== undefined) throw new Error("not permitted");
  using listener = Deno.listen({ hostname: HOST, port: 0 });
  // Permission to listen on any port does not imply permission to dial it, and Deno would prompt.
  const { port } = listener.addr;
  if (missingNetFlag({ host: HOST, port }) !== undefined) throw new Error("not permitted");
  const accepted = listener.accept().then((end) => ends.push(end));
  const one = await Deno.connect({ hostname: HOST, port });
  ends.push(one);
  await accepted;
  // Another local process could have connected first.
  const isOwn = ends.some(({ remoteAddr }) => remoteAddr.port === one.localAddr.port);
  if (!isOwn) throw new Error("somebody else connected");
  for (const end of ends) end.setNoDelay(true);
}

function close(ends: readonly Deno.TcpConn[]): void {
  for (const end of ends) end.close();
}
