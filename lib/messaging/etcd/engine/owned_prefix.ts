import type { EtcdCalls } from "../../../base/etcd_protocol/mod.ts";
import { ClusterError } from "../../../base/core/mod.ts";
import { type CallerDeadline, errorOf } from "../../../cluster/state/access/mod.ts";
import { refusalOf } from "./errors.ts";
import { KeyNames } from "./key_names.ts";
import type { EtcdRequests } from "./requests.ts";

const ENCODER = new TextEncoder();
const DECODER = new TextDecoder();

/** A cluster's key prefix, which it owns exclusively. */
export class OwnedPrefix {
  readonly #names: KeyNames;
  readonly #requests: EtcdRequests;

  constructor(names: KeyNames, requests: EtcdRequests) {
    this.#names = names;
    this.#requests = requests;
  }

  /** The owning cluster, if any. */
  async owner(caller: CallerDeadline): Promise<string | undefined> {
    const { kvs: [owner] } = await this.#ask("range", { key: this.#names.cluster }, caller);
    return owner === undefined ? undefined : DECODER.decode(owner.value);
  }

  /** See `EtcdEngine.claim`. */
  async claim(cluster: string, caller: CallerDeadline): Promise<void> {
    const key = this.#names.cluster;
    await this.#ask("txn", {
      compare: [{ key, result: "EQUAL", target: "VERSION", version: 0 }],
      success: [{ requestPut: { key, value: ENCODER.encode(cluster) } }],
    }, caller);
    const owner = await this.owner(caller);
    if (owner === cluster) return;
    const { prefix } = this.#names;
    throw new ClusterError(
      "OTHER_CLUSTER",
      `The prefix "${prefix}" in etcd belongs to cluster ${owner}, but this is ${cluster}: use ` +
        "a different prefix (--state etcd://HOST:PORT/PREFIX/)",
      { details: { cluster: owner ?? null } },
    );
  }

  /** The names of the stored extension tables. */
  async tables(caller: CallerDeadline): Promise<string[]> {
    const names = new KeyNames(this.#names.prefix, "t/");
    const { kvs } = await this.#ask("range", { ...names.under(""), keysOnly: true }, caller);
    return kvs.map(({ key }) => names.nameOf(key));
  }

  /** The latest revision; with `isStale`, that of whichever etcd member responds. */
  async revision(caller: CallerDeadline, isStale?: boolean): Promise<number> {
    const about = { key: this.#names.cluster, countOnly: true, serializable: isStale };
    return (await this.#ask("range", about, caller)).header.revision;
  }

  /** Sends a request that etcd refuses only for lack of rights or space. */
  async #ask<Name extends keyof EtcdCalls>(
    name: Name,
    request: EtcdCalls[Name]["request"],
    caller: CallerDeadline,
  ): Promise<EtcdCalls[Name]["response"]> {
    try {
      return await this.#requests.ask(name, request, caller);
    } catch (error) {
      throw errorOf(refusalOf(error, this.#names.prefix).error);
    }
  }
}
