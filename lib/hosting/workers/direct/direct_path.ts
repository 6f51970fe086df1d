import {
  ClusterError,
  isJsonObject,
  isLoopback,
  type Json,
  parseAddress,
  sleep,
} from "../../../base/core/mod.ts";
import type { HostNode } from "../../../base/part/mod.ts";
import type { ServedCall, ServiceRegistry } from "../../../base/rpc/mod.ts";
import { accessFault, type Connection } from "../../../base/transport/mod.ts";
import type { RunningProgram, Worker } from "../programs/mod.ts";
import type { CallingPart } from "../calling_part.ts";
import { ORDERED_MS, TICKETS, TICKETS_END_MS, TICKETS_PER_CLIENT } from "./limits.ts";
import { outcomeLost, type Terms, Ticket } from "./ticket.ts";
import { WorkerTickets } from "./worker_tickets.ts";

/** A client must not be able to point a worker at another program's socket. */
const SOCKET = /^muster-[\da-f]{32}$/;

/** Serves `muster.direct`, and decides who gets and keeps a ticket. */
export class DirectPath {
  readonly #node: HostNode;
  readonly #registry: ServiceRegistry;
  readonly #calls: CallingPart;
  readonly #programOf: (service: string) => RunningProgram | undefined;
  /** By key. */
  readonly #tickets = new Map<unknown, Ticket>();
  #drained: AbortController | undefined;

  /** `programOf` finds the version of a program that offers a service now. */
  constructor(
    node: HostNode,
    registry: ServiceRegistry,
    calls: CallingPart,
    programOf: (service: string) => RunningProgram | undefined,
  ) {
    this.#node = node;
    this.#registry = registry;
    this.#calls = calls;
    this.#programOf = programOf;
  }

  /** Throws `BAD_REQUEST` for an invalid request. A refused ticket is the reply `null`. */
  answer(request: Json, context: ServedCall): Promise<Json> {
    const { op, service, socket, key, resends } = isJsonObject(request)
      ? request
      : {} as Record<string, Json>;
    if (op === "collect") {
      const ticket = this.#tickets.get(key);
      const isOwn = ticket?.terms.principal === context.principal &&
        ticket?.terms.service === service;
      if (ticket === undefined || !isOwn) throw outcomeLost();
      return ticket.collect(context);
    }
    if (
      op === "ticket" && typeof service === "string" && typeof socket === "string" &&
      SOCKET.test(socket)
    ) {
      return this.#grant(service, socket, resends === true, context);
    }
    const expected = '"ticket" with a "socket", or "collect" with a "key"';
    throw new ClusterError(
      "BAD_REQUEST",
      `"muster.direct" needs a "service", and the "op" ${expected}`,
    );
  }

  /** Waits for a leaving node's tickets to end, while their clients can still collect here. */
  async drain(limitMs: number): Promise<void> {
    if (this.#tickets.size === 0) return;
    this.#drained = new AbortController();
    await sleep(this.#node.ports.clock, Math.min(limitMs, TICKETS_END_MS), this.#drained.signal);
  }

  #forget({ key }: Ticket): void {
    this.#tickets.delete(key);
    if (this.#tickets.size === 0) this.#drained?.abort();
  }

  /** Drops the outcomes that were not collected. */
  stop(): void {
    for (const ticket of this.#tickets.values()) ticket.abandon();
  }

  async #grant(
    service: string,
    socket: string,
    resends: boolean,
    context: ServedCall,
  ): Promise<Json> {
    const { connection, principal, client: inbox } = context;
    const program = this.#programOf(service);
    const counts = program && this.#registry.counted().find(([name]) => name === service)?.[1];
    if (!connection || !program || !counts || !this.#admits(connection)) return null;
    const terms = { service, connection, principal, inbox, counts, resends };
    const [worker] = workersFor(program, terms);
    if (worker === undefined || this.#roomFor(terms, program) < 1) return null;
    const { clock } = this.#node.ports;
    const ticket: Ticket = new Ticket(
      terms,
      clock,
      this.#calls,
      () => this.#forget(ticket),
    );
    const { key, proof } = ticket;
    this.#tickets.set(key, ticket);
    const tickets = worker.tickets instanceof WorkerTickets
      ? worker.tickets
      : new WorkerTickets(clock, program, worker, ({ terms }) =>
        this.#keeps(terms, program, worker));
    worker.tickets = tickets;
    return await tickets.issue(ticket, socket) ? { key, proof, node: this.#node.id } : null;
  }

  #admits(connection: Connection): boolean {
    const { host } = connection.link.remote;
    const held = [...this.#tickets.values()].filter(({ terms }) => terms.connection === connection);
    return (isLoopback(host) || host === parseAddress(this.#node.self.address).host) &&
      connection.peer.role === "client" && held.length < TICKETS_PER_CLIENT &&
      this.#tickets.size < TICKETS;
  }

  /** A ticket also ends if another worker has two fewer, which gives a new worker its share. */
  #keeps(terms: Terms, program: RunningProgram, worker: Worker): boolean {
    const [least = worker] = workersFor(program, terms);
    return serves(program, worker, terms) && this.#roomFor(terms, program) >= 0 &&
      ticketsAt(worker) <= ticketsAt(least) + 1;
  }

  /** How many more tickets the program may have on these terms; negative if it has too many. */
  #roomFor({ service, connection }: Terms, program: RunningProgram): number {
    const registry = this.#registry;
    // A service with a schema, a cache or middleware is not `isCopying`.
    const isPlain = this.#node.phase === "member" && registry.isCopying(service) &&
      registry.tracer === undefined && program.group === undefined && program.offers(service) &&
      this.#node.ports.clock.now() >= program.calls.orderedAt + ORDERED_MS;
    const isAllowed = !connection.isOver &&
      accessFault(connection, "anyone", registry.needsOf(service, null)) === undefined;
    if (!isPlain || !isAllowed) return -1;
    const most = this.#calls.localCallsOf(service, program.supervision.slots);
    const held = program.workers.all.values().reduce((sum, each) => sum + ticketsAt(each), 0);
    return Math.min(most, program.plan.supervision.queue) - held;
  }
}

function ticketsAt({ tickets }: Worker): number {
  return tickets?.size ?? 0;
}

function serves(
  { supervision, plan }: RunningProgram,
  { direct, canPause, worker }: Worker,
  { service, resends }: Terms,
): boolean {
  // A ticket's abstract socket cannot be reached from another network namespace.
  if (plan.isolation?.image?.network) return false;
  // With an older library at either end, a crash also fails the calls that wait at the worker.
  const mayWait = (canPause && resends) || plan.supervision.sendsAhead === true;
  return (direct === "always" || (direct === true && mayWait && supervision.isShort(service))) &&
    supervision.isResponsive(worker, service);
}

/** The workers that take another ticket, from the one with the fewest. */
function workersFor(program: RunningProgram, terms: Terms): Worker[] {
  return [...program.workers.all.values()]
    .filter((each) => serves(program, each, terms) && each.tickets?.isAccepting !== false)
    .sort((a, b) => ticketsAt(a) - ticketsAt(b));
}
