import { type Address, ClusterError } from "../../base/core/mod.ts";
import type { Ssh } from "./ssh.ts";
import { SshError } from "./ssh_process.ts";
import { Tunnel } from "./tunnel.ts";

/**
 * The host that forwards a command's connections. Members reach each other, so one host, and one
 * prompt, serves for all of them. If it fails, the next takes over.
 */
export class Gateway {
  /** The hosts that refuse to forward, and their errors. */
  readonly prohibited: Map<string, SshError> = new Map();
  readonly #ssh: Ssh;
  /** In the order in which to try them. */
  #destinations: readonly string[];
  #current: string | undefined;
  #choosing: Promise<string> | undefined;

  constructor(ssh: Ssh, destinations: readonly string[]) {
    this.#ssh = ssh;
    this.#destinations = destinations;
  }

  /**
   * The destination in use, or else the next that can be reached.
   *
   * @throws {ClusterError} `NO_CLUSTER`, with each host's failure.
   */
  choose(): Promise<string> {
    return this.#choosing ??= this.#firstReachable().finally(() => this.#choosing = undefined);
  }

  /** Connects to a member. */
  async connect(address: Address): Promise<Tunnel> {
    const destination = await this.choose();
    const { child, log } = await this.#ssh.forward(destination, address);
    return new Tunnel(child, address, () => {
      const failure = new SshError(destination, log());
      if (/administratively prohibited/.test(log())) this.prohibited.set(destination, failure);
      const reason = /connect failed: ([\w ]+)(?![^]*connect failed)/.exec(log())?.[1];
      const message = reason ? `through ${destination}: ${reason.toLowerCase()}` : failure.message;
      const code = reason === "Connection refused" ? "ECONNREFUSED" : "EHOSTUNREACH";
      return Object.assign(new Error(message), { code });
    });
  }

  async #firstReachable(): Promise<string> {
    const last = this.#current;
    if (last !== undefined && !this.prohibited.has(last)) {
      if (this.#ssh.isConnected(last)) return last;
      this.#destinations = [...this.#destinations.filter((each) => each !== last), last];
    }
    const failures = [...this.prohibited.values()];
    for (const destination of this.#destinations.filter((each) => !this.prohibited.has(each))) {
      try {
        await this.#ssh.connect(destination);
        return this.#current = destination;
      } catch (error) {
        if (!(error instanceof SshError)) throw error;
        failures.push(error);
      }
    }
    throw new ClusterError("NO_CLUSTER", "Cannot reach the cluster directly or through SSH", {
      details: { log: failures.map(({ message }) => message) },
    });
  }
}
