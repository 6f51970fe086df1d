import {
  type Address,
  defaultProxyPort,
  firstWords,
  formatAddress,
  isLive,
  isLoopback,
  isWildcard,
  messageOf,
  type Millis,
  type NodeId,
  parseAddress,
  Signal,
  sleep,
} from "../../../base/core/mod.ts";
import type { HostNode } from "../../../base/part/mod.ts";
import type { PeerContact, PeerMember, PeerPlan, WebProxy } from "../../web/mod.ts";
import { type AppDependencies, nextEvent } from "../dependencies.ts";
import type { PeerDirectory } from "../sync.ts";
import { Contacts } from "./contacts.ts";
import {
  PEERS_TICK_MS,
  PORT_CHECK_MS,
  PORT_PROBLEM_CHARACTERS,
  PORT_PROBLEM_MS,
  PORT_PROBLEMS,
} from "./limits.ts";
import { withOutages } from "./outages.ts";

/** The address of a member's proxy port. What is left out follows from the node's address. */
export interface ProxyPortOptions {
  /** Where it listens. */
  readonly listen?: Partial<Address> | undefined;
  /** Where the others dial it. */
  readonly advertise?: Partial<Address> | undefined;
}

/** Keeps this member's proxy connected to those of the members in its directory. */
export class ProxyPeers {
  readonly #node: HostNode;
  readonly #below: AppDependencies;
  readonly #options: ProxyPortOptions;
  readonly #contacts: Contacts;
  readonly #startedAt: Millis;
  readonly #onInput = new Signal();
  readonly #over = new AbortController();
  /** Since when each member's port has had a problem, and whether that has been reported. */
  readonly #failing = new Map<NodeId, { readonly since: Millis; isReported: boolean }>();
  #directory: PeerDirectory | undefined;
  #proxy: WebProxy | undefined;
  #certificate: PeerPlan["certificate"] = null;
  /** The plan that the proxy has, as JSON. */
  #planned = "null";
  /** Why the proxy could not be given its plan. */
  #failure: string | undefined;
  #running: Promise<void> | undefined;

  /** Does nothing before it has a directory. */
  constructor(node: HostNode, below: AppDependencies, options: ProxyPortOptions) {
    this.#node = node;
    this.#below = below;
    this.#options = options;
    this.#startedAt = node.ports.clock.now();
    const trust = (): string | undefined => below.identity()?.trusted;
    this.#contacts = new Contacts(node.ports.clock, below.rpc.client, trust);
  }

  /** Follows a directory. Without one, the port closes. */
  follow(directory: PeerDirectory | undefined): void {
    this.#directory = directory;
    this.#onInput.emit();
    if (directory !== undefined && !this.#over.signal.aborted) this.#running ??= this.#run();
  }

  /** Tells a member how this proxy is reached; `null` if that is not for it, or not yet known. */
  contactFor(member: NodeId): PeerContact | null {
    const status = this.#proxy?.peerStatus;
    if (!status?.port || !this.#members().some(({ id }) => id === member)) return null;
    const { listen, advertise } = this.#options;
    const bound = listen?.host !== undefined && !isWildcard(listen.host) ? listen.host : undefined;
    const host = advertise?.host ?? bound ?? parseAddress(this.#node.self.address).host;
    const address = formatAddress({ host, port: advertise?.port ?? status.port });
    return { address, pin: status.pin };
  }

  /** The problems that have lasted, with this port and with those of live members. */
  problems(): string[] {
    return bounded([...this.#problems()].filter(([id]) => this.#failing.get(id)?.isReported));
  }

  /** The live members that the proxy has yet to reach. Once that is a problem, nobody waits. */
  awaited(): string[] {
    const isReported = (id: NodeId) => this.#failing.get(id)?.isReported === true;
    if (isReported(this.#node.id)) return [];
    const reached = this.#proxy?.peerStatus?.reached ?? [];
    return this.#liveMembers().filter(({ id }) => !reached.includes(id) && !isReported(id))
      .map(({ name }) => name);
  }

  /** Waits a few seconds for the proxy to reach all live peers, and returns what is wrong then. */
  async check(signal: AbortSignal): Promise<string[]> {
    const { clock } = this.#node.ports;
    const endAt = clock.now() + PORT_CHECK_MS;
    while (this.#problems().size > 0 && clock.now() < endAt) {
      if (signal.aborted || this.#over.signal.aborted) break;
      await sleep(clock, PEERS_TICK_MS, signal, this.#over.signal);
    }
    return bounded([...this.#problems()]);
  }

  /** Stops updating the plan. The port closes with the proxy, after the programs have ended. */
  async stop(): Promise<void> {
    this.#over.abort();
    await this.#running;
  }

  get #listen(): Address {
    const { host, port } = parseAddress(this.#node.local.ownAddress.bound);
    const isAnyPort = this.#node.options.port === 0;
    return { host, port: isAnyPort ? 0 : defaultProxyPort(port), ...this.#options.listen };
  }

  #members(): PeerMember[] {
    const { membership } = this.#below;
    return this.#directory?.members.filter(({ id }) => !membership.member(id)?.removed) ?? [];
  }

  #liveMembers(): PeerMember[] {
    const { membership } = this.#below;
    return this.#members().filter(({ id }) => isLive(membership.member(id)?.state ?? "dead"));
  }

  async #run(): Promise<void> {
    const { signal } = this.#over;
    do {
      this.#failure = await this.#step().then(() => undefined, messageOf);
      this.#warn();
      await nextEvent(this.#node.ports.clock, this.#onInput, PEERS_TICK_MS, signal);
    } while (!signal.aborted && (this.#directory !== undefined || this.#planned !== "null"));
    this.#running = undefined;
  }

  async #step(): Promise<void> {
    const proxy = this.#proxy ??= await this.#below.workers.proxy();
    this.#certificate ??= await this.#below.identity()?.newProxyCertificate() ?? null;
    const { signal } = this.#over;
    if (signal.aborted) return;
    this.#contacts.keepOnly(this.#members().map(({ id }) => id));
    for (const { id } of this.#liveMembers()) {
      const isReached = proxy.peerStatus?.reached.includes(id) === true;
      void this.#contacts.refresh(id, isReached, signal)
        .then((hasAnswered) => hasAnswered && this.#onInput.emit());
    }
    const plan = this.#plan();
    const planned = JSON.stringify(plan);
    if (planned !== this.#planned) proxy.setPeers(plan);
    this.#planned = planned;
  }

  #plan(): PeerPlan | null {
    if (this.#directory === undefined) return null;
    const certificate = this.#certificate;
    const programs = withOutages(this.#directory.programs, (id) => {
      const { state, since = this.#startedAt } = this.#below.membership.member(id) ?? {};
      return { state, forMs: this.#node.ports.clock.now() - since };
    });
    const peers = this.#members().flatMap((member) => {
      const contact = this.#contacts.of(member.id);
      if (contact === undefined) return [];
      // Without TLS, nothing leaves this machine.
      const isSafe = certificate !== null || isLoopback(parseAddress(contact.address).host);
      return isSafe ? [{ ...member, ...contact }] : [];
    });
    return { self: this.#node.id, listen: this.#listen, certificate, peers, programs };
  }

  /** What is wrong now, by the member whose port it concerns. */
  #problems(): Map<NodeId, string> {
    if (this.#directory === undefined) return new Map();
    const { id: self, self: { name: here } } = this.#node;
    const status = this.#proxy?.peerStatus;
    if (status === undefined || status.bindFailure !== undefined) {
      const what = `${here} cannot open its proxy port, ${formatAddress(this.#listen)}`;
      const why = status === undefined
        ? this.#failure ?? "its proxy is not running"
        : `${status.bindFailure}; --proxy-listen sets another`;
      return new Map([[self, `${what}: ${why}`]]);
    }
    const unreached = this.#liveMembers().filter(({ id }) => !status.reached.includes(id));
    return new Map(unreached.map(({ id, name }) => {
      const address = this.#contacts.of(id)?.address;
      const why = address === undefined
        ? ": that member has not opened it"
        : `, TCP ${address}: ${status.failures[id] ?? "it has not answered yet"}`;
      return [id, `${here} cannot reach the proxy port of ${name}${why}`];
    }));
  }

  #warn(): void {
    const problems = this.#problems();
    const now = this.#node.ports.clock.now();
    for (const id of this.#failing.keys()) if (!problems.has(id)) this.#failing.delete(id);
    for (const [id, message] of problems) {
      const failing = this.#failing.get(id) ?? { since: now, isReported: false };
      this.#failing.set(id, failing);
      if (failing.isReported || now - failing.since < PORT_PROBLEM_MS) continue;
      failing.isReported = true;
      this.#node.events.emit({ event: "warning", code: "UNREACHABLE", message });
    }
  }
}

function bounded(problems: readonly (readonly [NodeId, string])[]): string[] {
  return problems.slice(0, PORT_PROBLEMS)
    .map(([, message]) => firstWords(message, PORT_PROBLEM_CHARACTERS));
}
