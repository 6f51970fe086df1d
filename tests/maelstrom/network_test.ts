import { MaelstromNetwork } from "../../scripts/dev/maelstrom/network.ts";
import { type NetworkUnderTest, testNetworkCompliance } from "../base/io/network_compliance.ts";
import { NodeWorld } from "../sim/node_world.ts";

/** Simulated milliseconds after which a condition that does not come is a failure. */
const PATIENCE_MS = 10_000;
const HERE = "n1";

/** What a false Maelstrom does to messages between nodes. */
const CARRIERS = {
  "Maelstrom": { latencyMs: 5 },
  "a Maelstrom that loses, delays, doubles and reorders": {
    latencyMs: 5,
    spreadMs: 40,
    loss: 0.1,
    duplication: 0.2,
  },
} as const;

for (const [name, conditions] of Object.entries(CARRIERS)) {
  testNetworkCompliance(name, () => over(conditions));
}

function over(conditions: { latencyMs: number; duplication?: number }): NetworkUnderTest {
  const world = new NodeWorld(7, { transport: "datagrams", ...conditions });
  const process = world.boot(1);
  const { clock } = process;
  const { duplication = 0 } = conditions;
  const network = new MaelstromNetwork(clock, { next: () => world.nextId() }, {
    name: HERE,
    knows: (name) => name === HERE,
    send(_to, body) {
      for (let copies = world.random.next() < duplication ? 2 : 1; copies > 0; copies--) {
        world.signal(1, 1, () => process.perform(() => network.receive(HERE, JSON.parse(body))));
      }
    },
  });
  return {
    network,
    here: { host: HERE, port: 0 },
    nowhere: { host: "n9", port: 1 },
    async connectAndReset(address, times) {
      const nobody = { connected: () => {}, failed: () => {} };
      for (let time = 0; time < times; time++) {
        const dialling = network.dial(address, PATIENCE_MS, nobody);
        await world.run(1);
        dialling.cancel();
      }
    },
    now: () => world.now,
    async until(condition, what) {
      const tookMs = await world.runUntil(condition, PATIENCE_MS);
      if (tookMs === undefined) throw new Error(`Waited ${PATIENCE_MS} ms for: ${what}`);
    },
  };
}
