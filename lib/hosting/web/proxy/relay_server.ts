import { type Address, formatAddress } from "../../../base/core/mod.ts";
import type { Peers } from "../peers/mod.ts";
import type { RelayFailures, RelayState } from "../relay_types.ts";
import type { Move } from "../types.ts";
import { PublicClients } from "./public_clients.ts";
import { RelayPort } from "./relay_port.ts";
import type { StandbyWaits } from "./standby_waits.ts";
import { TcpInstances } from "./tcp_instances.ts";

/** Relays TCP ports to programs. It keeps serving while the proxy stops, as programs need it. */
export class RelayServer {
  /** The applications that are moving between members, whose clients wait longer for a worker. */
  moves: readonly Move[] = [];
  readonly #instances: TcpInstances;
  readonly #publicClients = new PublicClients();
  /** By address. */
  readonly #ports = new Map<string, RelayPort>();

  constructor(peers: Peers, standbys: StandbyWaits) {
    this.#instances = new TcpInstances(peers, standbys);
    peers.onChange(() => this.retry());
  }

  get failures(): RelayFailures {
    return [...this.#ports].flatMap(([address, { failure }]) =>
      failure === undefined ? [] : [[address, failure] as const]
    );
  }

  /**
   * The local address of the relayed port with this number, or that leads to this route (a program,
   * or a port inside its image).
   *
   * @throws {Error} if it is not bound: another process on the port must not pass as the program.
   */
  addressOf(target: number | string): Address | undefined {
    const port = this.#ports.values().find((each) =>
      typeof target === "number" ? each.address.port === target : each.leadsTo(target)
    );
    if (port?.failure !== undefined) throw new Error(port.failure);
    return port && { host: port.address.host, port: port.address.port };
  }

  /** Opens and closes ports to match the node's state. Calls must not overlap. */
  async apply({ relays, workers, expected = [] }: RelayState): Promise<void> {
    this.#instances.workers = workers;
    this.#instances.expected = expected;
    this.#instances.confirmedAt = performance.now();
    const wanted = Map.groupBy(relays, (relay) => formatAddress(relay));
    for (const [address, port] of this.#ports) {
      if (wanted.has(address)) continue;
      this.#ports.delete(address);
      await port.close();
    }
    for (const [address, same] of wanted) {
      const port = this.#ports.get(address) ??
        new RelayPort(same[0]!, this.#instances, this.#publicClients);
      await port.follow(same);
      this.#ports.set(address, port);
    }
    this.retry();
  }

  /** Resolves when the workers on these ports have no relayed request in flight. */
  drain(ports: readonly number[]): Promise<void> {
    return this.#instances.connections.drain(ports);
  }

  /** Called periodically: closes outdated connections, binds ports and retries waiting clients. */
  retry(now: number = performance.now()): void {
    this.#instances.primaries.review();
    this.#instances.connections.sweep(now, (route) => this.#instances.isReady(route));
    for (const port of this.#ports.values()) port.retry(now, this.moves);
  }
}
