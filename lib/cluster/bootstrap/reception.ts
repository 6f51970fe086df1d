import {
  ClusterError,
  formatAddress,
  type Link,
  type LinkFailure,
  type Millis,
  type NodeId,
  setNewest,
} from "../../base/core/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import type {
  Connection,
  Gatekeeper,
  Hello,
  RateLimitedWarnings,
} from "../../base/transport/mod.ts";
import type { Bootstrap } from "./bootstrap.ts";
import { REFUSED_KNOWN, REFUSED_TOLD_MS } from "./limits.ts";
import type { OtherClusters } from "./other_clusters.ts";

/** Decides whether members may connect in the node's current phase, and logs refusals. */
export class Reception implements Omit<Gatekeeper, "authenticate"> {
  /** The part's name. */
  readonly name = "reception";
  readonly #context: NodeContext;
  readonly #founds: boolean;
  readonly #bootstrap: Bootstrap;
  readonly #others: OtherClusters;
  readonly #warnings: RateLimitedWarnings;
  /** When each permanent refusal was last logged, by peer and code. */
  readonly #toldAt = new Map<string, Millis>();

  /**
   * Creates the gatekeeper.
   *
   * @param founds whether this node will create a cluster if it finds none. Refusals report this.
   */
  constructor(
    context: NodeContext,
    founds: boolean,
    bootstrap: Bootstrap,
    others: OtherClusters,
    warnings: RateLimitedWarnings,
  ) {
    this.#context = context;
    this.#founds = founds;
    this.#bootstrap = bootstrap;
    this.#others = others;
    this.#warnings = warnings;
  }

  /** Whether an operator removed that node. */
  isRemoved(node: NodeId): boolean {
    return this.#bootstrap.former.isRemoved(node);
  }

  /**
   * Checks that members may connect now. A joining node remembers the members that it refuses.
   *
   * @throws {ClusterError} `NOT_A_MEMBER` while joining, `SHUTTING_DOWN` once it has left, or
   * `NEWER_CLUSTER`.
   */
  checkOpen(hello: Hello): void {
    const { phase, self, isClosing } = this.#context;
    if (phase === "joining") {
      this.#bootstrap.seekers.receive(hello);
      const reason = `${self.name} is still joining a cluster itself`;
      throw new ClusterError("NOT_A_MEMBER", reason, { details: { founds: this.#founds } });
    }
    // A draining node is still a member, and others may need to reach it.
    if (isClosing) {
      throw new ClusterError("SHUTTING_DOWN", `${self.name} is leaving the cluster`);
    }
    this.#bootstrap.checkVersion(hello);
  }

  /** Handles a refused connection. `hello` is set if it could be parsed. */
  rejected(
    link: Link,
    { code, message, retryable }: ClusterError,
    hello: Hello | undefined,
  ): void {
    const { phase } = this.#context;
    if (code === "SELF") this.#bootstrap.metItself(hello);
    if (code === "SELF" || phase === "stopped") return;
    // No warning for members of a cluster that dial a joining node: it may join through them.
    if (phase === "joining" && hello?.cluster !== undefined) return;
    // Bad tokens can be frequent, so the security part reports them at its own rate.
    const isGuess = code === "TOKEN_INVALID" || code === "OVERLOADED";
    if (isGuess && hello?.token !== undefined) return;
    if (code === "OTHER_CLUSTER" && hello?.role === "member") return this.#others.dialled(hello);
    // A forgotten machine may keep dialling for months, and a client whose cluster is gone retries
    // ten times a second.
    const isLost = code === "OTHER_CLUSTER" && hello?.cluster !== undefined;
    const who = isLost ? `${link.remote.host} of ${hello.cluster}` : hello?.node?.id;
    if (!retryable && who !== undefined && this.#isTold(`${who} ${code}`)) return;
    this.#warnings.warn(code, `Rejected ${formatAddress(link.remote)}: ${message}`);
  }

  /** Whether this refusal was logged recently. If not, records it as logged now. */
  #isTold(what: string): boolean {
    const now = this.#context.ports.clock.now();
    const toldAt = this.#toldAt.get(what);
    if (toldAt !== undefined && now - toldAt < REFUSED_TOLD_MS) return true;
    setNewest(this.#toldAt, what, now, REFUSED_KNOWN);
    return false;
  }

  /** Warns if a connection was closed for a protocol violation. */
  disconnected(connection: Connection, failure: LinkFailure): void {
    if (failure.kind !== "rejected") return;
    const who = formatAddress(connection.link.remote);
    this.#warnings.warn("BAD_MESSAGE", `Closed the connection to ${who}: ${failure.message}`);
  }
}
