import { type Millis, onAbort } from "../core/mod.ts";
import { READ_SLICE_MS } from "./limits.ts";

/** Milliseconds to pause when out of file descriptors, so that a connection may close. */
const OUT_OF_FILES_PAUSE_MS = 100;

/** Milliseconds after which an accept counts as having waited, so that other work has run. */
const WAITED_MS = 0.5;
/** The pause after a slice of accepting, as a multiple of it: new connections need time too. */
const GAP = 3;
/** The cap on that pause, in case the slice was long only because the machine stalled. */
const GAP_MAX_MS = 20;

const OUT_OF_FILES: ReadonlySet<unknown> = new Set(["EMFILE", "ENFILE", "ENOBUFS", "ENOMEM"]);

/** What the loop needs of a listener. */
export interface Accepting<Conn> {
  accept(): Promise<Conn>;
}

/** The callbacks and options of `acceptAll`. */
export interface AcceptLoop<Conn> {
  /** Takes over a new connection. */
  accepted(conn: Conn): void;
  /** Out of file descriptors; the next attempt follows after a pause. */
  outOfFiles(): void;
  /** The pause after an error. Default: none, unless out of file descriptors. */
  pauseMs?(error: unknown): Millis;
  /** Ends a pause when the listener closes. */
  readonly closed?: AbortSignal;
}

/** Whether the process or machine lacks the descriptors or memory for another connection. */
export function isOutOfFiles(error: unknown): boolean {
  return error instanceof Error && OUT_OF_FILES.has((error as { code?: unknown }).code);
}

/**
 * Accepts connections until the listener is closed.
 *
 * `accept` fails for a connection that was reset in the backlog. A peer that resets many must not
 * delay others, so only running out of file descriptors causes a pause.
 *
 * With a full backlog `accept` never yields, so the loop works in time slices. One event loop turn
 * between slices is not enough: the runtime polls about 100 sockets per turn, and thousands of new
 * ones would come before those that carry replies.
 */
export async function acceptAll<Conn>(
  listener: Accepting<Conn>,
  loop: AcceptLoop<Conn>,
): Promise<void> {
  const { pauseMs = pauseFor, closed } = loop;
  let sliceSince = performance.now();
  while (true) {
    let conn: Conn;
    const askedAt = performance.now();
    try {
      conn = await listener.accept();
    } catch (error) {
      if (error instanceof Deno.errors.BadResource) return;
      if (error instanceof Deno.errors.Interrupted) return;
      if (isOutOfFiles(error)) loop.outOfFiles();
      await pause(pauseMs(error), closed);
      continue;
    }
    const cameAt = performance.now();
    if (cameAt - askedAt > WAITED_MS) sliceSince = cameAt;
    loop.accepted(conn);
    const tookMs = performance.now() - sliceSince;
    if (tookMs <= READ_SLICE_MS) continue;
    await pause(Math.min(GAP * tookMs, GAP_MAX_MS), closed);
    sliceSince = performance.now();
  }
}

function pauseFor(error: unknown): Millis {
  return isOutOfFiles(error) ? OUT_OF_FILES_PAUSE_MS : 0;
}

/** A pause of 0 yields one event loop turn, so that a backlog of dead connections cannot block. */
function pause(pauseMs: Millis, closed: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve) => {
    if (pauseMs <= 0 || closed?.aborted === true) return void setImmediate(resolve);
    const end = () => {
      clearTimeout(timer);
      stopListening();
      resolve();
    };
    const timer = setTimeout(end, pauseMs);
    const stopListening = onAbort(closed, end);
  });
}
