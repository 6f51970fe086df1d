import type { Socket } from "node:net";
import { firstWords, isJsonObject, type JsonObject, type NodeId } from "../../../base/core/mod.ts";
import { programOfRoute } from "../../routes/mod.ts";
import type { PeerMember, PeerPlan, PeerStatus, SharedProgram } from "../peer_plan.ts";
import { PEER_HEARTBEAT_MS, PEER_REASON_CHARACTERS } from "./limits.ts";
import { lineOf } from "./lines.ts";
import { type LinkContext, PeerLink, type Purpose } from "./peer_link.ts";
import { PeerPort } from "./peer_port.ts";
import { PeerTls, pinOf } from "./peer_tls.ts";
import type { FindUser, Peers, RemoteInstance, StreamKind, StreamService } from "./types.ts";

/** A proxy's connections to the others. It is idle until it gets a plan. */
export class PeerNetwork implements Peers {
  readonly #findUser: FindUser | undefined;
  readonly #services = new Map<StreamKind, StreamService>();
  readonly #listeners: (() => void)[] = [];
  readonly #links = new Map<NodeId, PeerLink>();
  /** The results of `instancesOf` since the last change. */
  readonly #instances = {
    http: new Map<string, readonly RemoteInstance[]>(),
    tcp: new Map<string, readonly RemoteInstance[]>(),
  };
  #programs = new Map<string, SharedProgram>();
  /** The same by `keyOf`, since the web programs of an application share a scope. */
  #plans = new Map<string, SharedProgram>();
  #open: LinkContext & { readonly port: PeerPort } | undefined;
  #followed: Promise<void> = Promise.resolve();
  #sweptAt = 0;

  /** A plan with `checksUsers` needs `findUser`. */
  constructor(findUser?: FindUser) {
    this.#findUser = findUser;
  }

  /** See {@linkcode Peers.self}. */
  get self(): NodeId | undefined {
    return this.#open?.self;
  }

  /** See {@linkcode Peers.instancesOf}. */
  instancesOf(kind: StreamKind, program: string): readonly RemoteInstance[] {
    const known = this.#instances[kind].get(program);
    if (known !== undefined) return known;
    const current = this.#programs.get(scopeOf({ kind, program }))?.copies;
    const instances = [...this.#links.values()].flatMap(({ peer, peer: { id, name }, ready }) => {
      const details = ready?.[keyOf({ kind, program })];
      const isServed = isJsonObject(details) && details["copy"] === current?.[id] &&
        this.#may(peer, { kind, program, role: "servers" });
      return isServed ? [{ id, name, details: details as JsonObject }] : [];
    }).sort((a, b) => a.id < b.id ? -1 : 1);
    this.#instances[kind].set(program, instances);
    return instances;
  }

  /** See {@linkcode Peers.programs}. */
  programs(kind: StreamKind): Iterable<string> {
    const prefix = keyOf({ kind, program: "" });
    const keys = new Set(this.#links.values().flatMap(({ ready }) => Object.keys(ready ?? {})));
    return [...keys].filter((key) => key.startsWith(prefix)).map((key) => key.slice(prefix.length))
      .filter((program) => this.instancesOf(kind, program).length > 0);
  }

  /** See {@linkcode Peers.planOf}. */
  planOf(kind: StreamKind, program: string): SharedProgram | undefined {
    return this.#plans.get(keyOf({ kind, program }));
  }

  /** See {@linkcode Peers.onChange}. */
  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** See {@linkcode Peers.connect}. */
  async connect(
    peer: NodeId,
    kind: StreamKind,
    program: string,
    isWanted: () => boolean = () => true,
  ): Promise<Socket> {
    const link = this.#links.get(peer);
    const name = link?.peer.name ?? peer;
    const purpose: Purpose = { kind, program, role: "servers" };
    if (link?.ready === undefined) throw new Error(`${name} is unreachable`);
    if (!this.#may(link.peer, purpose)) throw new Error(`${name} may not serve ${program}`);
    if (link.isFull) throw new Error(`There are too many connections to ${name}`);
    return await link.connect(purpose, isWanted);
  }

  /** See {@linkcode Peers.serve}. */
  serve(kind: StreamKind, service: StreamService): void {
    this.#services.set(kind, service);
  }

  /**
   * Follows a plan, and closes the connections that it no longer allows. `null` closes the port.
   * Until then, only `peers` and `programs` may differ from the first plan.
   */
  follow(plan: PeerPlan | null): Promise<void> {
    // A proxy that is starting reads several plans at once, and only one may open the port.
    const followed = this.#followed.then(() => this.#follow(plan));
    this.#followed = followed.catch(() => {});
    return followed;
  }

  async #follow(plan: PeerPlan | null): Promise<void> {
    this.#programs = new Map(plan?.programs.map((each) => [scopeOf(each), each]));
    this.#plans = new Map(plan?.programs.map((each) => [keyOf(each), each]));
    for (const [id, link] of this.#links) {
      const peer = plan?.peers.find((each) => each.id === id);
      if (peer !== undefined && peer.pin === link.peer.pin) {
        link.peer = peer;
        link.reset("has lost the right to this connection", (each) => !this.#may(peer, each));
      } else {
        link.close("has restarted, or is no longer a peer");
        this.#links.delete(id);
      }
    }
    if (plan === null) {
      this.#open?.port.close();
      this.#open = undefined;
    } else {
      const context = this.#open ?? await this.#listen(plan);
      for (const peer of plan.peers) {
        if (!this.#links.has(peer.id)) this.#links.set(peer.id, new PeerLink(peer, context));
      }
    }
    this.#changed();
  }

  /** Tells each peer which of the programs that it may use are ready here, if that has changed. */
  announce(): void {
    if (this.#links.size === 0) return;
    const ready = [...this.#services].flatMap(([kind, service]) =>
      Array.from(service.ready(), ([program, details]) => ({ kind, program, details }))
    );
    for (const link of this.#links.values()) {
      const usable = ready.filter((each) => this.#may(link.peer, { ...each, role: "users" }));
      link.announce(Object.fromEntries(usable.map((each) => [keyOf(each), each.details])));
    }
  }

  /** Sends heartbeats and enforces all timeouts. The owner calls it several times a second. */
  sweep(now: number): void {
    // A stall of this process is not the peers' silence.
    const elapsedMs = Math.max(0, Math.min(now - this.#sweptAt, PEER_HEARTBEAT_MS));
    this.#sweptAt = now;
    this.#open?.port.sweep(elapsedMs);
    for (const link of this.#links.values()) link.sweep(elapsedMs);
    this.announce();
  }

  /** What the node needs to know, while there is a plan. */
  status(): PeerStatus | undefined {
    if (this.#open === undefined) return undefined;
    const { port, tls } = this.#open;
    const links = [...this.#links];
    return {
      port: port.number,
      pin: tls?.pin ?? null,
      bindFailure: port.failure,
      reached: links.flatMap(([id, { ready }]) => ready ? [id] : []),
      failures: Object.fromEntries(
        links.flatMap(([id, { failure }]) => failure === undefined ? [] : [[id, failure]]),
      ),
    };
  }

  async #listen({ self, listen, certificate, checksUsers }: PeerPlan): Promise<LinkContext> {
    const tls = certificate === null ? undefined : new PeerTls(certificate);
    const checkUser = checksUsers ? (socket: Socket) => this.#checkUser(socket) : undefined;
    const port = new PeerPort(listen, tls, (...opened) => this.#receive(...opened), checkUser);
    await port.listen();
    this.#open = { self, tls, port, checkUser, changed: () => this.#changed() };
    return this.#open;
  }

  async #checkUser(socket: Socket): Promise<void> {
    const local = { host: socket.localAddress ?? "", port: socket.localPort ?? 0 };
    const remote = { host: socket.remoteAddress ?? "", port: socket.remotePort ?? 0 };
    const user = await this.#findUser?.({ local, remote });
    if (user === "own") return;
    throw new Error(typeof user === "object" ? user.failure : "no process of this user answers");
  }

  #may({ id, mayVote }: PeerMember, purpose: Purpose): boolean {
    const shared = this.#programs.get(scopeOf(purpose));
    const needsCopy = purpose.role === "servers" || purpose.program !== shared?.program;
    if (shared?.copies !== undefined && needsCopy) return Object.hasOwn(shared.copies, id);
    return shared !== undefined && (mayVote || shared[purpose.role].includes(id));
  }

  #changed(): void {
    for (const known of Object.values(this.#instances)) known.clear();
    for (const listener of this.#listeners) listener();
  }

  #receive(socket: Socket, { from, to, kind, program }: JsonObject): void {
    const link = this.#links.get(from as NodeId);
    if (link === undefined || link.peer.pin !== pinOf(socket) || to !== this.self) {
      return void socket.destroy();
    }
    if (kind === "probe") {
      link.acceptProbe(socket);
      return this.announce();
    }
    const refuse = (reason: string): void => {
      const refused = firstWords(reason, PEER_REASON_CHARACTERS);
      if (!socket.destroyed) socket.end(lineOf({ refused }), () => socket.destroy());
    };
    const service = this.#services.get(kind as StreamKind);
    if (service === undefined || typeof program !== "string") return refuse("unknown request");
    const { peer } = link;
    const purpose: Purpose = { kind: kind as StreamKind, program, role: "users" };
    if (!this.#may(peer, purpose)) return refuse(`${peer.name} may not use ${program}`);
    if (link.isFull) return refuse(`${peer.name} has too many connections`);
    link.add(socket, purpose);
    const accept = (): Socket | undefined => {
      if (socket.destroyed) return undefined;
      socket.write(lineOf({}));
      return socket;
    };
    service.receive({ peer, program, accept, refuse });
  }
}

function keyOf({ kind, program }: Pick<Purpose, "kind" | "program">): string {
  return `${kind} ${program}`;
}

/** The rights for `http` cover an application, since members may differ in its programs' names. */
function scopeOf({ kind, program }: Pick<Purpose, "kind" | "program">): string {
  const scope = kind === "http" ? program.replace(/\/.*/s, "") : programOfRoute(program);
  return keyOf({ kind, program: scope });
}
