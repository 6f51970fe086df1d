import {
  type Address,
  ClusterError,
  type ClusterId,
  DIAL_MS,
  formatAddress,
  isId,
  isNonEmptyString,
  type Message,
  type NodeId,
  sleep,
} from "../../base/core/mod.ts";
import { GATHER_LOOK_MS } from "./limits.ts";
import { askAddress } from "./ask_address.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import { hasNames, resolveAll } from "../../base/transport/mod.ts";
import type { Seekers } from "./seekers.ts";

/** The type of the requests and replies between nodes started with `--expect`. */
export const GATHER = "gather";

/** The reply from one address. */
interface Seen {
  address: string;
  node: NodeId;
  name: string;
  /** The cluster that it already belongs to. */
  cluster: ClusterId | undefined;
  /** Its `--expect` count, if it is waiting. */
  expected: number | undefined;
  /** Whether it has promised itself, and so is about to create the cluster. */
  isFounding: boolean;
}

/** This node's promise to let one node create the cluster. */
interface Promised {
  to: NodeId;
  /** The listed address at which that node answered. */
  address: string;
  /** A sequence number. */
  number: number;
}

/**
 * Lets N nodes that start with the same flags create exactly one cluster (`--expect N`).
 *
 * Every node polls all the addresses. If one belongs to a cluster, or a cluster's members dial this
 * node, it joins that cluster. Once all N are waiting, the node with the smallest id promises
 * itself and asks the others for their promises. With all N it creates the cluster.
 *
 * There are never two clusters, because a founder needs the promises of the processes at *all* N
 * addresses, and each process has one. A promise is withdrawn only when:
 * - a different node answers at the holder's address, so the holder has exited. Had it created a
 *   cluster with a data directory, it would have returned under its own id. Without one, its
 *   cluster ended with it unless others had joined; or
 * - the holder itself says, after the promise was given, that it is not about to create a cluster.
 *
 * So a second founding needs all N processes to be waiting, which means that no process or data
 * directory of a first cluster is left. If a would-be founder dies, its promises hold until
 * something answers at its address. To proceed without it, restart the others with a new list.
 */
export class ExpectBootstrap {
  readonly #node: Pick<NodeContext, "ports" | "events" | "self">;
  readonly #addresses: readonly Address[];
  readonly #expected: number;
  readonly #seekers: Pick<Seekers, "areThere"> | undefined;
  #promised: Promised | undefined;
  #promises = 0;
  #seen: readonly Seen[] = [];
  #shown = "";

  /**
   * Creates the protocol's state.
   *
   * @param addresses the listed addresses, possibly including this node's.
   * @param seekers former fellow members that dial this node; `undefined` to ignore them.
   */
  constructor(
    node: Pick<NodeContext, "ports" | "events" | "self">,
    addresses: readonly Address[],
    expected: number,
    seekers: Pick<Seekers, "areThere"> | undefined,
  ) {
    this.#node = node;
    this.#addresses = addresses;
    this.#expected = expected;
    this.#seekers = seekers;
  }

  /**
   * Waits until this node should create the cluster (`found`), or can join one at a listed address
   * (`join`) or through members that dialled it (`sought`).
   *
   * @throws {ClusterError} `BAD_REQUEST` if the addresses are not those of N nodes, `NOT_PERMITTED`
   * if one may not be dialled.
   */
  async run(signal: AbortSignal): Promise<"found" | "join" | "sought" | "over"> {
    while (!signal.aborted) {
      const others = await this.#look();
      if (this.#seen.some(({ cluster }) => cluster !== undefined)) return "join";
      if (this.#seekers?.areThere === true) return "sought";
      const { id } = this.#node.self;
      const waiting = new Set(this.#waiting().map(({ node }) => node));
      const isComplete = waiting.size === others.length && others.length === this.#expected - 1;
      if (isComplete && [...waiting].every((other) => id < other)) {
        if (await this.#collect(others)) return "found";
      }
      await sleep(this.#node.ports.clock, GATHER_LOOK_MS, signal);
    }
    return "over";
  }

  /** Answers another node's `gather` request. */
  answer(message: Message): Message {
    const { from, expected, ask } = message;
    const isGranted = ask === "promise" && isId(from) && expected === this.#expected &&
      this.#grant(from);
    return {
      type: GATHER,
      expected: this.#expected,
      founding: this.#promised?.to === this.#node.self.id,
      granted: isGranted,
    };
  }

  #grant(to: NodeId): boolean {
    if (this.#promised !== undefined && this.#promised.to !== to) return false;
    // Promise only to a node that this one has seen too: founders must list each other.
    const seen = this.#waiting().find(({ node }) => node === to);
    if (seen === undefined) return false;
    this.#promised = { to, address: seen.address, number: ++this.#promises };
    return true;
  }

  /** Polls every address, and returns those of the other nodes. */
  async #look(): Promise<Address[]> {
    const { self } = this.#node;
    const promisesBefore = this.#promises;
    const isByName = hasNames(this.#node.ports, this.#addresses);
    const addresses = isByName ? await this.#resolve() : this.#addresses;
    const named = new Map(addresses.map((address) => [formatAddress(address), address]));
    named.delete(self.address);
    const asked = [...named.values()];
    const answers = await Promise.all(asked.map((address) => this.#ask(address, "look")));
    const others = asked.filter((_, at) => answers[at]?.node !== self.id);
    // DNS records change while nodes start, so with names a wrong count means waiting.
    if (!isByName && others.length !== this.#expected - 1) {
      throw new ClusterError(
        "BAD_REQUEST",
        `Cannot wait for ${this.#expected} nodes: --clusterip lists ${others.length} besides ` +
          "this one; list every expected node, with the same flags on each",
      );
    }
    this.#seen = answers.filter((seen) => seen !== undefined && seen.node !== self.id) as Seen[];
    this.#takeBack(promisesBefore);
    if (this.#seen.every(({ cluster }) => cluster === undefined)) this.#show(others.length + 1);
    return others;
  }

  /** Resolves to one address per node, preferring this node's IP version. */
  async #resolve(): Promise<Address[]> {
    const { ports, self } = this.#node;
    const lists = await Promise.all(this.#addresses.map((each) => resolveAll(ports, [each])));
    return lists.flatMap((all) => {
      const alike = all.filter(({ host }) => host.includes(":") === self.address.startsWith("["));
      return alike.length > 0 ? alike : all;
    });
  }

  #takeBack(promisesBefore: number): void {
    const promised = this.#promised;
    // The replies say nothing about a promise made after the poll began.
    if (promised === undefined || promised.number > promisesBefore) return;
    const there = this.#seen.find(({ address }) => address === promised.address);
    if (there === undefined) return;
    if (there.node !== promised.to || !there.isFounding) this.#promised = undefined;
  }

  /** Requests all promises, and returns whether every one was granted. */
  async #collect(others: readonly Address[]): Promise<boolean> {
    const { id, address } = this.#node.self;
    if (this.#promised !== undefined) return false;
    this.#promised = { to: id, address, number: ++this.#promises };
    const given = await Promise.all(others.map((other) => this.#ask(other, "promise")));
    const ids = new Set(given.filter((each) => each?.isGranted).map((each) => each?.node));
    if (ids.size === others.length) return true;
    this.#promised = undefined;
    return false;
  }

  async #ask(
    address: Address,
    ask: "look" | "promise",
  ): Promise<(Seen & { isGranted: boolean }) | undefined> {
    const { ports, self: { id } } = this.#node;
    const expected = this.#expected;
    const asked = await askAddress(ports, address, {
      timeoutMs: DIAL_MS,
      question: ({ node }) =>
        node.id === id ? undefined : { type: GATHER, ask, from: id, expected },
    });
    if (!("welcome" in asked)) {
      // Every address must answer, so a forbidden one would mean waiting forever.
      if (asked.failure.kind !== "unpermitted") return undefined;
      const which = `${formatAddress(address)} (${asked.failure.message})`;
      throw new ClusterError("NOT_PERMITTED", `Cannot connect to ${which}`);
    }
    const { welcome: { node }, answer } = asked;
    const there = { address: formatAddress(address), node: node.id, name: node.name };
    if (node.id === id) return { ...there, ...NOBODY };
    if (answer === undefined) return undefined;
    const { cluster, founding, granted } = answer;
    return {
      ...there,
      cluster: isNonEmptyString(cluster, 64) ? cluster : undefined,
      expected: typeof answer["expected"] === "number" ? answer["expected"] : undefined,
      isFounding: founding === true,
      isGranted: granted === true,
    };
  }

  /** The other nodes with the same `--expect` count. */
  #waiting(): Seen[] {
    return this.#seen.filter(({ expected }) => expected === this.#expected);
  }

  #show(listed: number): void {
    const expected = this.#expected;
    const { self, events } = this.#node;
    const waiting = this.#waiting();
    const present = [self.name, ...waiting.map(({ name }) => name)];
    const strange = this.#seen.filter((seen) =>
      !waiting.includes(seen) && seen.cluster === undefined
    )
      .map(({ name, expected }) => `; ${name} expects ${expected ?? "nobody"}`);
    const promised = this.#promised;
    const isGone = promised !== undefined && promised.to !== self.id &&
      !waiting.some(({ node }) => node === promised.to);
    const message = `${present.length} of ${expected} nodes are here: ${present.join(", ")}` +
      (listed === expected ? "" : `; --clusterip resolves to ${listed}, not ${expected}`) +
      strange.join("") + (isGone ? `; waiting for ${promised.address} to create the cluster` : "");
    if (message === this.#shown) return;
    this.#shown = message;
    events.emit({ event: "gathering", expected, present, message });
  }
}

const NOBODY = { cluster: undefined, expected: undefined, isFounding: false, isGranted: false };
