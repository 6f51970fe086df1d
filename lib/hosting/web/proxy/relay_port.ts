import { type Address, formatAddress, messageOf } from "../../../base/core/mod.ts";
import { isPortRoute, programOfRoute } from "../../routes/mod.ts";
import { RELAY_CONNECTIONS, RELAY_OUTAGE_MS, RELAY_WAIT_MS } from "../limits.ts";
import type { Relay } from "../relay_types.ts";
import type { Move } from "../types.ts";
import { PublicClient, type PublicClients } from "./public_clients.ts";
import { LocalEnd, splice } from "./splice.ts";
import type { TcpInstances } from "./tcp_instances.ts";

const REASONS: Readonly<Record<string, string>> = {
  EADDRINUSE: "the port is in use; stop that process, change tcp.port, or if it is another " +
    "node's, start this one with --tcp-host",
  EADDRNOTAVAIL: "this machine does not have that address; check --tcp-host",
  EACCES: "permission denied; ports below 1024 need root or CAP_NET_BIND_SERVICE",
};
const PUBLISHED_REASONS: Readonly<Record<string, string>> = {
  EADDRINUSE: "the port is in use; stop that process, or publish another port",
  EAFNOSUPPORT: 'this machine has no IPv6; use "bind": "0.0.0.0"',
  EACCES: "permission denied; publish a port from 1024, or give the node CAP_NET_BIND_SERVICE",
};
const SSH_PORT = 22;

/**
 * A TCP port whose clients are relayed to a program's workers, on any member. A *private* port
 * listens on loopback for other programs. A *published* one also accepts outside clients.
 */
export class RelayPort {
  /** The routes to the program that it leads to. There are two while a deploy renames that. */
  #programs: readonly string[] = [];
  /** Those of them that outside clients may reach. */
  #published: readonly string[] = [];
  /** The wildcard address at which it listens, if it is published. */
  #wildcard: string | undefined;
  /** Why it is not bound. */
  failure: string | undefined;
  readonly #address: Address;
  readonly #instances: TcpInstances;
  readonly #publicClients: PublicClients;
  readonly #clients = new Set<LocalEnd>();
  /** The clients for which no instance was ready, with the time at which each connected. */
  readonly #waiting = new Map<LocalEnd, number>();
  /** Since when its programs have had no ready worker, on hosts that are up. */
  #unreadySince: number | undefined;
  #isWorkerExpected = true;
  #listener: Deno.TcpListener | undefined;
  #accepting: Promise<void> | undefined;

  constructor(address: Address, instances: TcpInstances, publicClients: PublicClients) {
    this.#address = address;
    this.#instances = instances;
    this.#publicClients = publicClients;
  }

  /** Where private clients connect. */
  get address(): Address {
    return this.#address;
  }

  /** Whether it leads to a route: a program's name, or a `portRoute` (a port inside its image). */
  leadsTo(route: string): boolean {
    return this.#programs.includes(route);
  }

  /**
   * Applies the configured relays for this address. One with `bind` publishes the port. Private
   * clients stay connected when that changes.
   */
  async follow(relays: readonly Relay[]): Promise<void> {
    const published = relays.filter(({ bind }) => bind !== undefined);
    this.#programs = [...new Set(relays.map(({ program }) => program))];
    this.#published = [...new Set(published.map(({ program }) => program))];
    const wildcard = published.at(-1)?.bind;
    if (wildcard === this.#wildcard) return;
    this.#listener?.close();
    // A last client of the old socket must still be recognized as an outside one.
    await this.#accepting;
    this.#listener = undefined;
    this.#wildcard = wildcard;
    if (wildcard === undefined) this.#dropOutsiders(() => true);
  }

  /** Binds it if necessary, retries waiting clients, and drops late ones. `moves` extend a wait. */
  retry(now: number, moves: readonly Move[]): void {
    this.#listener ??= this.#bind();
    if (this.#listener !== undefined) {
      this.#accepting ??= this.#accept(this.#listener).finally(() => this.#accepting = undefined);
    }
    if (this.#wildcard !== undefined) this.#dropOutsiders((client) => client.isOverdue(now));
    const owners = this.#programs.map(programOfRoute);
    const move = moves.find(({ programs }) => owners.some((owner) => programs.includes(owner)));
    const waitMs = Math.max(RELAY_WAIT_MS, move?.holdMs ?? 0);
    const isReplacing = this.#programs.some((route) => this.#instances.isExpected(route));
    this.#reviewOutage(now, isReplacing || move !== undefined);
    for (const [client, since] of [...this.#waiting]) {
      this.#waiting.delete(client);
      // While a program is being replaced, its clients wait, and `waitMs` only starts afterwards.
      if (isReplacing) void this.#relay(client, now);
      else if (now >= since + waitMs) this.#drop(client);
      else void this.#relay(client, since);
    }
  }

  /** Resolves when the address is free: a pending accept keeps it for another turn. */
  async close(): Promise<void> {
    this.#listener?.close();
    for (const client of this.#clients) this.#drop(client);
    await this.#accepting;
  }

  /** Clients stop waiting if the program's hosts are down, or it has been unready for too long. */
  #reviewOutage(now: number, isMoving: boolean): void {
    const outages = this.#programs.map((program) => this.#instances.outageOf(program));
    const isUnready = !isMoving && outages.every((outage) => outage === "unready");
    this.#unreadySince = isUnready ? this.#unreadySince ?? now : undefined;
    const hasLasted = now - (this.#unreadySince ?? now) >= RELAY_OUTAGE_MS;
    this.#isWorkerExpected = !hasLasted && outages.some((outage) => outage !== "down");
  }

  /** Without `SO_REUSEPORT`, so no other process can share it. */
  #bind(): Deno.TcpListener | undefined {
    const { port } = this.#address;
    const hostname = this.#wildcard ?? this.#address.host;
    try {
      this.failure = undefined;
      return Deno.listen({ hostname, port, tcpBacklog: RELAY_CONNECTIONS });
    } catch (error) {
      const why = this.#adviceOn((error as { code?: string }).code ?? "") ?? messageOf(error);
      const place = formatAddress({ host: hostname, port });
      const owners = [...new Set(this.#programs.map(programOfRoute))].join(" and ");
      this.failure = `Cannot listen on ${place} for ${owners}: ${why}`;
      return undefined;
    }
  }

  #adviceOn(code: string): string | undefined {
    if (this.#address.port === SSH_PORT && (code === "EADDRINUSE" || code === "EACCES")) {
      return "that is the port of the host's own SSH server; use another, such as 2222";
    }
    if (this.#wildcard !== undefined) return PUBLISHED_REASONS[code];
    const hasTcp = !this.#programs.every(isPortRoute);
    return code === "EADDRINUSE" && !hasTcp ? "another process has the port" : REASONS[code];
  }

  /** After a failure, such as a lack of file descriptors, `retry` resumes it. */
  async #accept(listener: Deno.TcpListener): Promise<void> {
    while (true) {
      try {
        this.#admit(await listener.accept());
      } catch (error) {
        // A client that left the backlog is no reason to pause.
        if (!(error instanceof Deno.errors.NotConnected)) return;
      }
    }
  }

  #admit(connection: Deno.TcpConn): void {
    const client = this.#clients.size < RELAY_CONNECTIONS && this.#clientOf(connection);
    if (!client) return connection.close();
    this.#clients.add(client);
    void this.#relay(client, performance.now());
  }

  /** Returns `undefined` for an outside client for which there is no room. */
  #clientOf(connection: Deno.TcpConn): LocalEnd | undefined {
    const { host, port } = this.#address;
    const isPrivate = this.#wildcard === undefined ||
      connection.localAddr.hostname.replace(/^::ffff:/, "") === host;
    if (isPrivate) return new LocalEnd(connection);
    const admission = this.#publicClients.admit(port, connection.remoteAddr.hostname);
    return admission && new PublicClient(connection, admission);
  }

  #dropOutsiders(shouldDrop: (client: PublicClient) => boolean): void {
    for (const client of this.#clients) {
      if (client instanceof PublicClient && shouldDrop(client)) this.#drop(client);
    }
  }

  #drop(client: LocalEnd): void {
    this.#waiting.delete(client);
    this.#clients.delete(client);
    client.close();
  }

  async #relay(client: LocalEnd, since: number): Promise<void> {
    // While this member catches up with deploys, an old and a new application may both have this
    // port. A client could then reach the wrong one, so it is relayed to neither.
    const owners = new Set(this.#programs.map((program) => program.split("/")[0]));
    const outsiders = client instanceof PublicClient ? this.#publicClients : undefined;
    const programs = outsiders ? this.#published : this.#programs;
    for (const program of owners.size === 1 ? programs : []) {
      const server = await this.#instances.connect(program, outsiders);
      if (server === undefined) continue;
      await splice(client, server);
      this.#instances.primaries.release(server);
      return this.#drop(client);
    }
    // A route may lead to one specific copy (replica) of a replicated program. Its clients do not
    // wait: a failover queries each copy, and must skip dead ones.
    const isForOneCopy = this.#programs.some((each) =>
      each !== programOfRoute(each) && !isPortRoute(each)
    );
    if (isForOneCopy || !this.#isWorkerExpected) this.#drop(client);
    else this.#waiting.set(client, since);
  }
}
