import { type Address, type Clock, ClusterError, type Network, retry } from "../core/mod.ts";
import type { Acceptor } from "./acceptor.ts";
import type { LocalIdentity } from "./local_identity.ts";
import { LISTEN_AGAIN_MS, PORT_FREED_MS } from "./limits.ts";
import type { OutOfFiles } from "./link_warnings.ts";

/**
 * Listens, and passes links to the acceptor. It is a separate part because a stopping node stops
 * listening long before it closes its connections.
 */
export class Listening {
  /** The part's name. */
  readonly name = "listening";
  readonly #local: LocalIdentity;
  readonly #acceptor: Acceptor;
  readonly #outOfFiles: OutOfFiles;

  /** Listens only after `start`. */
  constructor(local: LocalIdentity, acceptor: Acceptor, outOfFiles: OutOfFiles) {
    this.#local = local;
    this.#acceptor = acceptor;
    this.#outOfFiles = outOfFiles;
  }

  /** Listens and sets the node's address. Throws `NOT_PERMITTED` or `ADDRESS_TAKEN`. */
  start(): void {
    const { ownAddress } = this.#local;
    ownAddress.listen((link) => this.#acceptor.receive(link), () => this.#outOfFiles.report());
    this.#local.setAddress(ownAddress.initial);
  }

  /** Stops listening; open connections stay open. */
  stop(): void {
    this.#local.ownAddress.close();
  }
}

/** Test-binds an address. Throws `ADDRESS_TAKEN` or `NOT_PERMITTED`. */
export function checkListens(network: Network, { host, port }: Address): void {
  network.listen({ host, port }, (link) => link.close()).close();
}

/**
 * Runs `listen`, retrying `ADDRESS_TAKEN` for half a second. An exited process's port stays bound
 * while a child that it was spawning still holds copies of its sockets. If the first attempt
 * succeeds, the result is returned synchronously.
 *
 * @param listen must have no effect when it throws `ADDRESS_TAKEN`.
 */
export function onceFree<T>(
  clock: Pick<Clock, "now" | "setTimer">,
  listen: () => T | Promise<T>,
): T | Promise<T> {
  try {
    return listen();
  } catch (error) {
    if (!isTaken(error)) throw error;
  }
  return retry(clock, async () => await listen(), {
    pauseMs: LISTEN_AGAIN_MS,
    giveUpAt: clock.now() + PORT_FREED_MS,
    shouldRetry: isTaken,
  });
}

function isTaken(error: unknown): boolean {
  return error instanceof ClusterError && error.code === "ADDRESS_TAKEN";
}
