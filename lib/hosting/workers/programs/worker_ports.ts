/**
 * Chooses the ports of workers, from a fixed range. Linux gives no other socket a port of that
 * range unasked, so a worker cannot lose it before it starts. And one firewall rule can close the
 * range to other machines: see `muster-worker-ports.service`.
 */
import { createServer, type Server } from "node:net";
import { FIRST_WORKER_PORT, LAST_WORKER_PORT } from "../limits.ts";

const HOST = "127.0.0.1";
/** The ports to hand out. `LAST_WORKER_PORT` is not one, since `lockPort` listens on it. */
const COUNT = LAST_WORKER_PORT - FIRST_WORKER_PORT;

/** The ports that a node's workers were given. Each looks free until its worker has bound it. */
export class WorkerPorts {
  /** The reserved ports, with the lock of each that is in the range. */
  readonly #locks = new Map<number, Server | undefined>();
  /** Ports are taken in turn, since TIME_WAIT keeps some servers from one that was just used. */
  #turn = Math.floor(Math.random() * COUNT);

  /** Reserves a free loopback port until `release`. */
  async reserve(): Promise<number> {
    for (let tried = 0; tried < COUNT && canLock(); tried++) {
      const port = FIRST_WORKER_PORT + this.#turn++ % COUNT;
      const lock = await lockPort(port);
      if (lock !== undefined && isFree(port)) {
        this.#locks.set(port, lock);
        return port;
      }
      lock?.close();
    }
    let port = anyPort();
    while (this.#locks.has(port)) port = anyPort();
    this.#locks.set(port, undefined);
    return port;
  }

  release(port: number): void {
    this.#locks.get(port)?.close();
    this.#locks.delete(port);
  }
}

/** Whether it may listen on any loopback address. Only Linux has more than one. */
function canLock(): boolean {
  return Deno.build.os === "linux" &&
    Deno.permissions.querySync({ name: "net" }).state === "granted";
}

/**
 * Keeps the machine's other nodes from choosing a port, by listening on a loopback address that is
 * made of its number. Resolves with `undefined` if one of them does so already.
 */
function lockPort(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const lock = createServer((socket) => socket.destroy()).unref();
    lock.on("error", () => resolve(undefined));
    lock.listen(LAST_WORKER_PORT, `127.62.${port >> 8}.${port & 255}`, () => resolve(lock));
  });
}

function isFree(port: number): boolean {
  try {
    Deno.listen({ hostname: HOST, port }).close();
    return true;
  } catch {
    return false;
  }
}

function anyPort(): number {
  using listener = Deno.listen({ hostname: HOST, port: 0 });
  return listener.addr.port;
}
