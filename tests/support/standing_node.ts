import { MemoryStore } from "../../lib/cluster/consensus/mod.ts";
import {
  type Address,
  type DialHandler,
  formatAddress,
  type Ports,
} from "../../lib/base/core/mod.ts";
import { systemPorts } from "../../lib/base/io/mod.ts";
import {
  compose,
  Lifecycle,
  type NodeOptions,
  type NodeParts,
  unsecured,
} from "../../lib/node/mod.ts";
import { ManualClock } from "./manual_clock.ts";

/** A node on a clock that stands. It listens at port 7001, and nobody is where it dials. */
export class StandingNode {
  readonly clock = new ManualClock();
  readonly life: Lifecycle;
  readonly parts: NodeParts;
  /** Where it dialled. */
  readonly dialled: string[] = [];

  constructor(options: NodeOptions) {
    const network = {
      listen: () => ({ address: { host: "127.0.0.1", port: 7001 }, close: () => {} }),
      dial: (address: Address, _: unknown, handler: DialHandler) => {
        this.dialled.push(formatAddress(address));
        queueMicrotask(() => handler.failed({ kind: "refused", message: "nobody" }));
        return { cancel: () => {} };
      },
    };
    const ports = { ...systemPorts(), clock: this.clock, network } as unknown as Ports;
    this.life = new Lifecycle(ports, { port: 7001, ...options }, new MemoryStore());
    this.parts = compose(this.life, { target: {} as never, security: unsecured });
  }

  /** Runs it as far as it comes while the clock stands. */
  async run(): Promise<void> {
    this.life.run(this.parts).catch(() => {});
    for (let turn = 0; turn < 9; turn++) await new Promise((resolve) => setTimeout(resolve, 0));
  }

  /** Ends it: the clock goes on for that. */
  async end(): Promise<void> {
    let isOver = false;
    void this.life.end("seen").then(() => isOver = true);
    while (!isOver) {
      this.clock.advance(this.clock.time + 1);
      await new Promise((resolve) => setTimeout(resolve, 0));
    }
  }
}
