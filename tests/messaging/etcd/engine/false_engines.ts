import { type Clock, SeededRandom } from "../../../../lib/base/core/mod.ts";
import { ETCD_CODES, EtcdError } from "../../../../lib/base/etcd_protocol/mod.ts";
import { EtcdEngine } from "../../../../lib/messaging/etcd/engine/mod.ts";
import {
  type EngineLimits,
  type EnginesUnderTest,
  ETCD_LIMITS,
} from "../../../cluster/state/engines_under_test.ts";
import { FalseEtcd, type FalseEtcdOptions } from "./false_etcd.ts";

/** Two engines of two nodes on one false etcd. */
export class FalseEngines implements EnginesUnderTest, Disposable {
  readonly etcd: FalseEtcd;
  readonly clock: Clock;
  readonly first: EtcdEngine;
  readonly second: EtcdEngine;
  readonly limits: EngineLimits = ETCD_LIMITS;
  /** Why an engine ended, if one did. */
  readonly failures: string[] = [];

  constructor(options: FalseEtcdOptions, prefix = "") {
    this.clock = options.clock;
    this.etcd = new FalseEtcd(options);
    // Only what is sent again comes twice, and no grant is: each try has an id of its own.
    const granted = new Set<unknown>();
    this.etcd.refuse = (name, request) => {
      const { id } = request as { id?: unknown };
      if (name !== "leaseGrant") return undefined;
      if (!granted.has(id)) return void granted.add(id);
      return new EtcdError(ETCD_CODES.FAILED_PRECONDITION, "etcdserver: lease already exists");
    };
    this.first = this.another(1, prefix);
    this.second = this.another(2, prefix);
  }

  /** A further engine. */
  another(seed: number, prefix = ""): EtcdEngine {
    return new EtcdEngine({
      client: this.etcd.client(),
      clock: this.clock,
      random: new SeededRandom(seed),
      prefix,
      onFailed: ({ code }) => this.failures.push(code),
    });
  }

  [Symbol.dispose](): void {
    for (const engine of [this.first, this.second]) engine.stop();
    this.etcd[Symbol.dispose]();
  }

  [Symbol.asyncDispose](): Promise<void> {
    this[Symbol.dispose]();
    return Promise.resolve();
  }
}
