import { isLoopback, type Json, parseAddress, sleep } from "../../../base/core/mod.ts";
import type { HostNode } from "../../../base/part/mod.ts";
import type { ServedCall, ServiceRegistry } from "../../../base/rpc/mod.ts";
import { accessFault, type Connection } from "../../../base/transport/mod.ts";
import type { RunningProgram, Worker } from "../programs/mod.ts";
import type { CallingPart } from "../calling_part.ts";
import type { DirectRequest } from "../system_services.ts";
import {
  CROWDED_CLIENT_TICKETS,
  CROWDED_NODE_TICKETS,
  CROWDED_WORKER_TICKETS,
  GRANTS_PER_CLIENT,
  MAILBOX_SEATS,
  ORDERED_MS,
  TICKETS,
  TICKETS_END_MS,
} from "./limits.ts";
import { type Grant, outcomeLost, type Terms, Ticket } from "./ticket.ts";
import { WorkerTickets } from "./worker_tickets.ts";

/** Serves `muster.direct`, and decides who gets and keeps a ticket. */
export class DirectPath {
  readonly #node: HostNode;
  readonly #registry: ServiceRegistry;
  readonly #calls: CallingPart;
  readonly #programOf: (service: string) => RunningProgram | undefined;
  /** By key. */
  readonly #tickets = new Map<unknown, Ticket>();
  readonly #grants = new WeakMap<RunningProgram, Grant[]>();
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

  /** @internal A refused ticket is the reply `null`. */
  answer(request: DirectRequest, context: ServedCall): Promise<Json> {
    if (request.op === "ticket") return this.#grant(request, context);
    const ticket = this.#tickets.get(request.key);
    const isOwn = ticket?.terms.principal === context.principal &&
      ticket?.terms.service === request.service;
    if (ticket === undefined || !isOwn) throw outcomeLost();
    return ticket.collect(context);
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

  async #grant(request: DirectRequest & { op: "ticket" }, context: ServedCall): Promise<Json> {
    const { service, socket } = request;
    const { connection, principal, client: inbox } = context;
    const program = this.#programOf(service);
    const counts = program && this.#registry.counted().find(([name]) => name === service)?.[1];
    if (!connection || !program || !counts || !this.#admits(connection)) return null;
    const terms = {
      service,
      connection,
      principal,
      inbox,
      counts,
      resends: request.resends === true,
    };
    const grant = this.#chooseWorkers(program, terms, request.mailbox === true);
    if (grant === undefined || this.#roomFor(terms, program) < 1) return null;
    this.#grantsOf(program).push(grant);
    const issued = await Promise.all(grant.workers.map(async (worker, seat) => {
      const ticket = this.#addTicket(terms, grant, seat);
      await this.#ticketsOf(program, worker).issue(ticket, socket);
      return { key: ticket.key, proof: ticket.proof };
    }));
    if (grant.isBroken) return null;
    return {
      ...grant.path === "mailbox" ? { seats: issued } : issued[0],
      ...grant.workers.every(({ takesFrames }) => takesFrames) && { frames: true },
      node: this.#node.id,
    };
  }

  /** A socket leads to one responsive worker, and a mailbox also to all others that take one. */
  #chooseWorkers(program: RunningProgram, terms: Terms, wantsMailbox: boolean): Grant | undefined {
    const candidates = workersFor(program, terms);
    const first = candidates.find((each) => isResponsive(program, each));
    if (first === undefined) return undefined;
    const fresh = { usedAt: this.#node.ports.clock.now(), isBroken: false };
    if (!wantsMailbox || !first.takesMailboxes) {
      return { path: "socket", workers: [first], seats: 1, ...fresh };
    }
    const isCrowded = ticketsAt(first) >= CROWDED_WORKER_TICKETS ||
      this.#heldBy(terms.connection).length >= CROWDED_CLIENT_TICKETS ||
      this.#tickets.size >= CROWDED_NODE_TICKETS;
    const seats = isCrowded ? 1 : MAILBOX_SEATS;
    const others = candidates.filter((each) => each !== first && each.takesMailboxes);
    return { path: "mailbox", workers: [first, ...others].slice(0, seats), seats, ...fresh };
  }

  #addTicket(terms: Terms, grant: Grant, seat: number): Ticket {
    const { clock } = this.#node.ports;
    const ticket: Ticket = new Ticket(
      { terms, grant, seat },
      clock,
      this.#calls,
      () => this.#forget(ticket),
    );
    this.#tickets.set(ticket.key, ticket);
    return ticket;
  }

  #ticketsOf(program: RunningProgram, worker: Worker): WorkerTickets {
    if (worker.tickets instanceof WorkerTickets) return worker.tickets;
    const isValid = (ticket: Ticket): boolean => this.#keeps(ticket, program, worker);
    return worker.tickets = new WorkerTickets(this.#node.ports.clock, program, worker, isValid);
  }

  /** The valid grants of a program. */
  #grantsOf(program: RunningProgram): Grant[] {
    const grants = this.#grants.get(program)?.filter(({ isBroken }) => !isBroken) ?? [];
    this.#grants.set(program, grants);
    return grants;
  }

  #heldBy(connection: Connection): Ticket[] {
    return [...this.#tickets.values()].filter(({ terms }) => terms.connection === connection);
  }

  #admits(connection: Connection): boolean {
    const { host } = connection.link.remote;
    const grants = new Set(this.#heldBy(connection).map(({ grant }) => grant));
    return (isLoopback(host) || host === parseAddress(this.#node.self.address).host) &&
      connection.peer.role === "client" && grants.size < GRANTS_PER_CLIENT &&
      this.#tickets.size < TICKETS;
  }

  /**
   * A ticket also ends if another worker could take a free seat of its mailbox, or has two tickets
   * fewer. That gives a new worker its share.
   */
  #keeps({ terms, grant }: Ticket, program: RunningProgram, worker: Worker): boolean {
    const others = workersFor(program, terms).filter((each) => !grant.workers.includes(each));
    const least = others.find((each) => isResponsive(program, each)) ?? worker;
    const hasFreeSeat = grant.workers.length < grant.seats;
    if (hasFreeSeat && others.some(({ takesMailboxes }) => takesMailboxes)) return false;
    return serves(program, worker, terms) && this.#roomFor(terms, program) >= 0 &&
      grant.workers.some((each) => isResponsive(program, each)) &&
      ticketsAt(worker) <= ticketsAt(least) + 1;
  }

  /** How many more grants the program may have on these terms; negative if it has too many. */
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
    return Math.min(most, program.plan.supervision.queue) - this.#grantsOf(program).length;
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
  // Unless both libraries take part, a crash also fails the calls that wait at the worker.
  const mayWait = (canPause && resends) || plan.supervision.sendsAhead === true;
  return (direct === "always" || (direct === true && mayWait && supervision.isShort(service))) &&
    supervision.isServing(worker, service);
}

function isResponsive({ supervision }: RunningProgram, { worker }: Worker): boolean {
  return supervision.isResponsive(worker);
}

/** The workers that take another ticket, from the one with the fewest. */
function workersFor(program: RunningProgram, terms: Terms): Worker[] {
  return [...program.workers.all.values()]
    .filter((each) => serves(program, each, terms) && each.tickets?.isAccepting !== false)
    .sort((a, b) => ticketsAt(a) - ticketsAt(b));
}
