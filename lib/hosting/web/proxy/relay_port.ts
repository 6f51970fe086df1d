import { type Address, formatAddress, messageOf, programOfRoute } from "../../../base/core/mod.ts";
import { RELAY_CONNECTIONS, RELAY_OUTAGE_MS, RELAY_WAIT_MS } from "../limits.ts";
import type { Move } from "../types.ts";
import { LocalEnd, splice } from "./splice.ts";
import type { TcpCopies } from "./tcp_copies.ts";

const REASONS: Readonly<Record<string, string>> = {
  EADDRINUSE: "the port is in use; stop that process, change tcp.port, or if it is another " +
    "node's, start this one with --tcp-host",
  EADDRNOTAVAIL: "this machine does not have that address; check --tcp-host",
  EACCES: "permission denied; ports below 1024 need root or CAP_NET_BIND_SERVICE",
};

/** One private port: its listening socket, and its clients. */
export class RelayPort {
  /** Where it leads. There are two while a deploy renames the program. */
  programs: readonly string[] = [];
  /** Why it is not bound. */
  failure: string | undefined;
  readonly #address: Address;
  readonly #copies: TcpCopies;
  readonly #clients = new Set<LocalEnd>();
  /** The clients for which no copy was ready, with the time at which each connected. */
  readonly #waiting = new Map<LocalEnd, number>();
  /** Since when its programs have had no ready worker, on hosts that are up. */
  #unreadySince: number | undefined;
  #isWorkerExpected = true;
  #listener: Deno.TcpListener | undefined;
  #accepting: Promise<void> | undefined;

  constructor(address: Address, copies: TcpCopies) {
    this.#address = address;
    this.#copies = copies;
  }

  /** Binds it if necessary, tries again for the clients that wait, and closes the late ones. */
  retry(now: number, moves: readonly Move[]): void {
    this.#listener ??= this.#bind();
    if (this.#listener !== undefined) {
      this.#accepting ??= this.#accept(this.#listener).finally(() => this.#accepting = undefined);
    }
    const move = moves.find(({ app }) => this.programs[0]?.startsWith(`${app}/`));
    const waitMs = Math.max(RELAY_WAIT_MS, move?.holdMs ?? 0);
    this.#reviewOutage(now, move !== undefined);
    for (const [client, since] of [...this.#waiting]) {
      this.#waiting.delete(client);
      if (now >= since + waitMs) this.#drop(client);
      else void this.#relay(client, since);
    }
  }

  /** Resolves when the address is free: a pending accept keeps it for another turn. */
  async close(): Promise<void> {
    this.#listener?.close();
    for (const client of this.#clients) this.#drop(client);
    await this.#accepting;
  }

  #reviewOutage(now: number, isMoving: boolean): void {
    const outages = this.programs.map((program) => this.#copies.outageOf(program));
    const isUnready = !isMoving && outages.every((outage) => outage === "unready");
    this.#unreadySince = isUnready ? this.#unreadySince ?? now : undefined;
    const hasLasted = now - (this.#unreadySince ?? now) >= RELAY_OUTAGE_MS;
    this.#isWorkerExpected = !hasLasted && outages.some((outage) => outage !== "down");
  }

  /** Without `SO_REUSEPORT`, so no other process can share it. */
  #bind(): Deno.TcpListener | undefined {
    const { host: hostname, port } = this.#address;
    try {
      this.failure = undefined;
      return Deno.listen({ hostname, port, tcpBacklog: RELAY_CONNECTIONS });
    } catch (error) {
      const why = REASONS[(error as { code?: string }).code ?? ""] ?? messageOf(error);
      const place = formatAddress(this.#address);
      this.failure = `Cannot listen on ${place} for ${this.programs.join(" and ")}: ${why}`;
      return undefined;
    }
  }

  /** After a failure, such as a lack of file descriptors, `retry` resumes it. */
  async #accept(listener: Deno.TcpListener): Promise<void> {
    while (true) {
      try {
        const client = new LocalEnd(await listener.accept());
        this.#clients.add(client);
        if (this.#clients.size > RELAY_CONNECTIONS) this.#drop(client);
        else void this.#relay(client, performance.now());
      } catch (error) {
        // A client that left the backlog is no reason to pause.
        if (!(error instanceof Deno.errors.NotConnected)) return;
      }
    }
  }

  #drop(client: LocalEnd): void {
    this.#clients.delete(client);
    client.close();
  }

  async #relay(client: LocalEnd, since: number): Promise<void> {
    // A member that is catching up may still have the port's previous owner too. It must not guess.
    const owners = new Set(this.programs.map((program) => program.split("/")[0]));
    for (const program of owners.size === 1 ? this.programs : []) {
      const server = await this.#copies.connect(program);
      if (server === undefined) continue;
      await splice(client, server);
      this.#copies.primaries.release(server);
      return this.#drop(client);
    }
    // A failover asks the other copies how far they are, and must not wait for a dead one.
    const isForOneCopy = this.programs.some((each) => each !== programOfRoute(each));
    if (isForOneCopy || !this.#isWorkerExpected) this.#drop(client);
    else this.#waiting.set(client, since);
  }
}
