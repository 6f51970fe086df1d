import { type Clock, SeededRandom } from "../../../../lib/base/core/mod.ts";
import { type EtcdUser, HttpEtcdClient } from "../../../../lib/base/io/etcd/mod.ts";
import { systemPorts } from "../../../../lib/base/io/mod.ts";
import { EtcdEngine } from "../../../../lib/messaging/etcd/engine/mod.ts";
import { EtcdServer } from "../../../support/etcd_server.ts";
import {
  type EngineLimits,
  type EnginesUnderTest,
  ETCD_LIMITS,
} from "../../../cluster/state/engines_under_test.ts";

/** Two engines of two nodes on a real etcd, which goes with them. */
export class RealEngines implements EnginesUnderTest {
  readonly etcd: EtcdServer;
  readonly clock: Clock = systemPorts().clock;
  readonly limits: EngineLimits = ETCD_LIMITS;
  readonly first: EtcdEngine;
  readonly second: EtcdEngine;
  readonly #ends: (() => void)[] = [];

  private constructor(etcd: EtcdServer) {
    this.etcd = etcd;
    this.first = this.another(1);
    this.second = this.another(2);
  }

  /** Starts an etcd of so many members, with further flags. */
  static async start(
    members: number,
    flags: Readonly<Record<string, string>> = {},
  ): Promise<RealEngines> {
    return new RealEngines(await EtcdServer.start({ members, flags }));
  }

  /** A further engine. It asks another member of etcd first. */
  another(seed: number, prefix = "", user?: EtcdUser): EtcdEngine {
    const { addresses } = this.etcd;
    const first = seed % addresses.length;
    const endpoints = [...addresses.slice(first), ...addresses.slice(0, first)];
    const client = new HttpEtcdClient({ endpoints, user });
    const random = new SeededRandom(seed);
    const engine = new EtcdEngine({ client, clock: this.clock, random, prefix });
    this.#ends.push(() => {
      engine.stop();
      client.close();
    });
    return engine;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const end of this.#ends) end();
    await this.etcd[Symbol.asyncDispose]();
  }
}
