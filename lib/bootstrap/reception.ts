import {
  ClusterError,
  formatAddress,
  type Link,
  type LinkFailure,
  type Millis,
  type NodeId,
} from "../core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { NodeContext } from "../part/mod.ts";
import type { Connection, Gatekeeper, Hello, RateLimitedWarnings } from "../transport/mod.ts";
import type { Bootstrap } from "./bootstrap.ts";
import { REFUSED_KNOWN, REFUSED_TOLD_MS } from "./limits.ts";
import type { OtherClusters } from "./other_clusters.ts";

/**
 * Who may come in while the node joins, is a member and leaves; and what is said of those who may
 * not.
 */
export class Reception implements Gatekeeper {
  /** What it is called. */
  readonly name = "reception";
  readonly #context: NodeContext;
  readonly #founds: boolean;
  readonly #membership: MembershipService;
  readonly #bootstrap: Bootstrap;
  readonly #others: OtherClusters;
  readonly #warnings: RateLimitedWarnings;
  /** When a person was told of nodes that are refused for good, by id and reason. */
  readonly #toldAt = new Map<string, Millis>();

  /**
   * Lets nobody in before it is made the gatekeeper.
   *
   * @param founds whether the node founds a cluster when nobody lets it in: those that it refuses
   * until then hear so.
   */
  constructor(
    context: NodeContext,
    founds: boolean,
    membership: MembershipService,
    bootstrap: Bootstrap,
    others: OtherClusters,
    warnings: RateLimitedWarnings,
  ) {
    this.#context = context;
    this.#founds = founds;
    this.#membership = membership;
    this.#bootstrap = bootstrap;
    this.#others = others;
    this.#warnings = warnings;
  }

  /** Whether an operator removed that node. */
  isRemoved(node: NodeId): boolean {
    return this.#membership.member(node)?.removed === true;
  }

  /**
   * Checks that members may come in now.
   *
   * @throws {ClusterError} `NOT_A_MEMBER` while this node joins, which keeps in mind who dialled
   * it, `SHUTTING_DOWN` once it has left, or the refusal of a member that is too old for routes.
   */
  checkOpen(hello: Hello): void {
    const { phase, self, isClosing } = this.#context;
    if (phase === "joining") {
      this.#bootstrap.seekers.receive(hello);
      const reason = `${self.name} is still joining a cluster itself`;
      throw new ClusterError("NOT_A_MEMBER", reason, { details: { founds: this.#founds } });
    }
    // While it still drains it is a member, which the others may need.
    if (isClosing) {
      throw new ClusterError("SHUTTING_DOWN", `${self.name} is leaving the cluster`);
    }
    this.#bootstrap.checkRouteSupport(hello);
  }

  /** Somebody was sent away, with its hello if that was understood. */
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
    // There may be many wrong tokens: the part that knows the right ones reports them now and then.
    const isGuess = code === "TOKEN_INVALID" || code === "OVERLOADED";
    if (isGuess && hello?.token !== undefined) return;
    if (code === "OTHER_CLUSTER" && hello?.role === "member") return this.#others.dialled(hello);
    // A machine that was forgotten goes on dialling for months, and so does a program whose cluster
    // is gone: that tries ten times a second.
    const isLost = code === "OTHER_CLUSTER" && hello?.cluster !== undefined;
    const who = isLost ? `${link.remote.host} of ${hello.cluster}` : hello?.node?.id;
    if (!retryable && who !== undefined && this.#isTold(`${who} ${code}`)) return;
    this.#warnings.warn(code, `Rejected ${formatAddress(link.remote)}: ${message}`);
  }

  /** Whether a person was told that lately; it is taken for told now. */
  #isTold(what: string): boolean {
    const now = this.#context.ports.clock.now();
    const toldAt = this.#toldAt.get(what);
    if (toldAt !== undefined && now - toldAt < REFUSED_TOLD_MS) return true;
    this.#toldAt.delete(what);
    this.#toldAt.set(what, now);
    const [oldest] = this.#toldAt.keys();
    if (this.#toldAt.size > REFUSED_KNOWN) this.#toldAt.delete(oldest as string);
    return false;
  }

  /** A connection is over: people hear of the one that broke the protocol. */
  disconnected(connection: Connection, failure: LinkFailure): void {
    if (failure.kind !== "rejected") return;
    const who = formatAddress(connection.link.remote);
    this.#warnings.warn("BAD_MESSAGE", `Closed the connection to ${who}: ${failure.message}`);
  }
}
