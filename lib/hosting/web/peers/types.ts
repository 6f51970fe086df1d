import type { Socket } from "node:net";
import type { ConnectionEnds, JsonObject, NodeId, PeerUser } from "../../../base/core/mod.ts";
import type { SharedProgram, StreamKind } from "../peer_plan.ts";

export type { StreamKind };

/** Another member's proxy. */
export interface Peer {
  /** The member's id. */
  readonly id: NodeId;
  /** The member's name. */
  readonly name: string;
}

/** A reachable peer that has a ready instance of a program. */
export interface RemoteInstance extends Peer {
  /** What its {@linkcode StreamService.ready} says about the program. Not validated. */
  readonly details: JsonObject;
}

/** An authorized peer's request for a stream. Call one of the two methods, now or soon. */
export interface IncomingStream {
  /** Who asks. For `http`, it is a member that may vote. */
  readonly peer: Peer;
  /** The program, as `APP/PROGRAM`. It may not be ready, or not exist. */
  readonly program: string;
  /** Returns the stream, as {@linkcode Peers.connect} does; `undefined` if the peer has gone. */
  accept(): Socket | undefined;
  /** Makes the peer's `connect` fail with a {@linkcode PeerRefusal}. */
  refuse(reason: string): void;
}

/** The receiving side of one kind of stream. */
export interface StreamService {
  /**
   * The programs that are ready here, each with a few details for the peers. It is called after
   * each of the node's commands and in each sweep, and changes are announced at once.
   */
  ready(): Iterable<readonly [program: string, details: JsonObject]>;
  /** Handles a request for a stream. */
  receive(incoming: IncomingStream): void;
}

/** A proxy's access to the other members' proxies. Programs are named `APP/PROGRAM`. */
export interface Peers {
  /** This member's id, while an application needs the proxy port. */
  readonly self: NodeId | undefined;
  /** The instances on other members, by id. It returns the same array until `onChange` fires. */
  instancesOf(kind: StreamKind, program: string): readonly RemoteInstance[];
  /** The programs that have such instances. It is computed for each call. */
  programs(kind: StreamKind): Iterable<string>;
  /** What the plan says about a program, if anything. */
  planOf(kind: StreamKind, program: string): SharedProgram | undefined;
  /** Calls `listener` whenever a result of `instancesOf` may have changed. */
  onChange(listener: () => void): void;
  /**
   * Opens a stream to a peer's program, which takes a TLS handshake. The socket is paused, allows
   * half-close, has an `error` listener and no idle timeout. For back-pressure use `pipe`, or
   * `pause` and `resume`. It is destroyed with an error if the peer goes silent or loses its right.
   * Finish with `end`: over TLS, `destroy` reaches the peer as a reset. Deno may fail a blocked
   * write once the peer has ended, so a protocol that must half-close marks its end in-band.
   *
   * Rejects within seconds: with a {@linkcode PeerRefusal} if the peer said no, otherwise with
   * another error. In both cases the program has received no data.
   *
   * Handshakes take turns. If `isWanted` returns false before this one's, it rejects instead.
   */
  connect(
    peer: NodeId,
    kind: StreamKind,
    program: string,
    isWanted?: () => boolean,
  ): Promise<Socket>;
  /** Sets the receiving side of a kind. */
  serve(kind: StreamKind, service: StreamService): void;
}

/** A peer's explicit refusal of a stream. */
export class PeerRefusal extends Error {}

/** Asks the system who has the other end of a connection. */
export type FindUser = (ends: ConnectionEnds) => Promise<PeerUser>;
