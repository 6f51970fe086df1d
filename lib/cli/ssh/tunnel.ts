import type { Address } from "../../base/core/mod.ts";
import type { RelayedConnection } from "../context.ts";
import type { SshProcess } from "./ssh_process.ts";

/** The pipes of `ssh -W` as a TCP connection. */
export class Tunnel implements RelayedConnection {
  readonly remoteAddr: Deno.NetAddr;
  readonly localAddr: Deno.NetAddr = { transport: "tcp", hostname: "0.0.0.0", port: 0 };
  readonly #child: SshProcess;
  readonly #reader: ReadableStreamDefaultReader<Uint8Array>;
  readonly #failure: () => Error;
  #unread: Uint8Array = new Uint8Array();
  #hasReceived = false;

  /** `ssh` does not report success, so the first read throws `failure()` if it cannot connect. */
  constructor(child: SshProcess, { host, port }: Address, failure: () => Error) {
    this.remoteAddr = { transport: "tcp", hostname: host, port };
    this.#child = child;
    this.#reader = child.stdout.getReader();
    this.#failure = failure;
  }

  async read(into: Uint8Array): Promise<number | null> {
    if (this.#unread.length === 0) {
      const { value } = await this.#reader.read();
      if (value === undefined) {
        if (this.#hasReceived) return null;
        void this.#child.endInput();
        if (await this.#child.exited === 0) return null;
        throw this.#failure();
      }
      this.#hasReceived = true;
      this.#unread = value;
    }
    const part = this.#unread.subarray(0, into.length);
    into.set(part);
    this.#unread = this.#unread.subarray(part.length);
    return part.length;
  }

  async write(chunk: Uint8Array): Promise<number> {
    await this.#child.stdin.write(chunk).catch((error) => {
      // Otherwise the first read has the better error.
      if (this.#hasReceived) throw error;
    });
    return chunk.length;
  }

  closeWrite(): Promise<void> {
    return this.#child.endInput();
  }

  close(): void {
    void this.#reader.cancel().catch(() => {});
    this.#child.kill();
  }

  setNoDelay(): void {}

  setKeepAlive(): void {}
}
