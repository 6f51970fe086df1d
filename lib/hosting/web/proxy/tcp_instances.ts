import { type JsonObject, type NodeId, tally } from "../../../base/core/mod.ts";
import { isPortRoute, programOfRoute } from "../../routes/mod.ts";
import {
  ANNOUNCED_PORTS,
  PRIMARY_CLAIM_MS,
  RELAY_CONNECT_MS,
  RELAY_CONNECTIONS,
} from "../limits.ts";
import type { IncomingStream, Peers, StreamService } from "../peers/mod.ts";
import type { TcpWorker } from "../relay_types.ts";
import { FramedStream } from "./framed_stream.ts";
import { type Claim, PrimaryRoutes } from "./primary_routes.ts";
import type { PublicClients } from "./public_clients.ts";
import { LocalEnd, type RelayEnd, splice } from "./splice.ts";
import type { StandbyWaits } from "./standby_waits.ts";
import { WorkerConnections } from "./worker_connections.ts";

/**
 * Connects TCP clients to a ready *instance* of a program: a worker here, or on another member.
 *
 * Clients ask for a *route* (often named `program` here): a program's name, a *port route* (a port
 * inside its image), or a port of one *copy* (replica) of a replicated program. A copy that is
 * ready under the program's plain name thereby *claims* to be the primary.
 */
export class TcpInstances implements StreamService {
  /** The ready workers on this member. */
  workers: readonly TcpWorker[] = [];
  /** The programs that are being replaced on this member. */
  expected: readonly string[] = [];
  readonly connections: WorkerConnections;
  /** When the node last confirmed `workers`, by `performance.now()`. */
  confirmedAt = 0;
  readonly primaries: PrimaryRoutes = new PrimaryRoutes((program) => this.#claimsOf(program));
  readonly #peers: Peers;
  /** How many connections other members have open through this one, by program. */
  readonly #incoming = new Map<string, number>();

  constructor(peers: Peers, standbys: StandbyWaits) {
    this.connections = new WorkerConnections(standbys);
    this.#peers = peers;
    peers.serve("tcp", this);
  }

  /** The routes that this member announces to its peers. */
  ready(): Iterable<readonly [string, JsonObject]> {
    const isStale = this.#isStale;
    const ready = new Map<string, JsonObject>();
    for (const { program, copy } of this.workers) ready.set(program, copy ? { copy, isStale } : {});
    // An announcement has a size limit, so the port routes beyond `ANNOUNCED_PORTS` are left out.
    for (const route of [...ready.keys()].filter(isPortRoute).slice(ANNOUNCED_PORTS)) {
      ready.delete(route);
    }
    for (const program of this.expected) ready.set(expectationOf(program), {});
    return ready;
  }

  async receive(incoming: IncomingStream): Promise<void> {
    const { program } = incoming;
    const isFull = tally(this.#incoming, program, 1) > RELAY_CONNECTIONS;
    const worker = isFull ? undefined : await this.#connectHere(program);
    const stream = worker && incoming.accept();
    if (worker === undefined) {
      incoming.refuse(`${program} ${isFull ? "has too many connections" : "is not ready"}`);
    } else if (stream === undefined) worker.close();
    else await splice(new FramedStream(stream), worker);
    tally(this.#incoming, program, -1);
  }

  /**
   * Tries each instance once, this member's first. No data has been sent, so that is safe.
   *
   * @param outsiders given for an outside client, which waits for its turn to dial a peer.
   */
  async connect(program: string, outsiders?: PublicClients): Promise<RelayEnd | undefined> {
    // A replicated program's clients must reach its primary, and no other instance.
    if (this.#claimsOf(program).length > 0) return await this.primaries.connect(program);
    return await this.#connectHere(program) ?? await firstOf(
      this.#peers.instancesOf("tcp", program),
      ({ id }) => {
        const connect = () => this.#connectPeer(id, program);
        return outsiders?.dial(id, connect) ?? connect();
      },
    );
  }

  /**
   * Why a program's clients get no connection: its hosts are `down`, or it is `unready` on hosts
   * that are up. A replicated program is never `unready`, since a failover may end at any moment.
   */
  outageOf(program: string): "down" | "unready" | undefined {
    if (this.isReady(program)) return undefined;
    const { isDown, copies } = this.#peers.planOf("tcp", programOfRoute(program)) ?? {};
    if (isDown) return "down";
    return copies === undefined ? "unready" : undefined;
  }

  /** Whether a route has a ready worker on any member. */
  isReady(route: string): boolean {
    return this.workers.some(({ program }) => program === route) ||
      this.#peers.instancesOf("tcp", route).length > 0;
  }

  /** Whether any member is replacing the program of a `portRoute`. */
  isExpected(route: string): boolean {
    if (!isPortRoute(route)) return false;
    const program = programOfRoute(route);
    return this.expected.includes(program) ||
      this.#peers.instancesOf("tcp", expectationOf(program)).length > 0;
  }

  /** Whether the node may be hung, and so unable to withdraw a claim. Fresh claims then win. */
  get #isStale(): boolean {
    return performance.now() - this.confirmedAt > PRIMARY_CLAIM_MS;
  }

  #claimsOf(program: string): Claim[] {
    // A route to a specific port or copy does not follow the primary.
    if (program !== programOfRoute(program)) return [];
    const own = this.workers.flatMap((worker) => {
      if (worker.program !== program || worker.copy === undefined) return [];
      return { copy: worker.copy, isStale: this.#isStale, open: () => connectWorker(worker) };
    });
    const others = this.#peers.instancesOf("tcp", program).flatMap(({ id, details }) => {
      const { copy, isStale } = details;
      if (typeof copy !== "string") return [];
      return { copy, isStale: isStale === true, open: () => this.#connectPeer(id, program) };
    });
    return [...own, ...others];
  }

  async #connectPeer(id: NodeId, program: string): Promise<RelayEnd> {
    return new FramedStream(await this.#peers.connect(id, "tcp", program));
  }

  async #connectHere(program: string): Promise<RelayEnd | undefined> {
    const workers = this.workers.filter((each) => each.program === program);
    if (!isPortRoute(program)) return await firstOf(workers, connectWorker);
    // A standby belongs to a replaced version, and serves only if the new one cannot.
    const open = (worker: TcpWorker) => this.#connectWatched(worker);
    return await firstOf(workers.filter(({ isStandby }) => !isStandby), open) ??
      await firstOf(workers.filter(({ isStandby }) => isStandby), open);
  }

  async #connectWatched(worker: TcpWorker): Promise<RelayEnd> {
    const end = await connectWorker(worker);
    const isRouted = this.workers.some(({ port }) => port === worker.port);
    if (isRouted) return this.connections.watch(worker, end);
    // The worker began to drain while we connected, and the drain would not wait for this
    // connection.
    end.close();
    throw new Error("The worker is stopping");
  }
}

/** The route that a member announces while it replaces a program. Nothing connects to it. */
function expectationOf(program: string): string {
  return `${program} expected`;
}

/** Begins at a random instance, which spreads the connections. */
async function firstOf<Instance>(
  instances: readonly Instance[],
  open: (instance: Instance) => Promise<RelayEnd>,
): Promise<RelayEnd | undefined> {
  const first = Math.floor(Math.random() * instances.length);
  for (const instance of [...instances.slice(first), ...instances.slice(0, first)]) {
    const end = await open(instance).catch(() => undefined);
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
