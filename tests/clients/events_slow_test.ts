/** The cases of `event_cases.ts` for the clients that have no driver. */
import { systemPorts } from "../../lib/base/io/mod.ts";
import { parseAddress } from "../../lib/base/core/mod.ts";
import { ClusterError, type Json } from "../../lib/mod.ts";
import { startNode } from "../../lib/node/mod.ts";
import { startProgram } from "../support/cli_harness.ts";
import { httpOfNode } from "../support/http_node.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { EVENT_CASES, type Publisher } from "./event_cases.ts";

type Publish = (topic: string, body: Json) => Promise<unknown>;

function driverOf(publish: Publish, close = () => Promise.resolve()): Publisher {
  return {
    async do(what, [topic, value = null]) {
      if (what === "publish") return await publish(String(topic), value);
      for (let number = 0; number < Number(value); number++) await publish(String(topic), number);
      throw new Error("The program has ended");
    },
    [Symbol.asyncDispose]: close,
  };
}

/** A member that does not vote, to publish through. */
function joinTo(address: string, http = httpOfNode()) {
  const options = { port: 0, join: [parseAddress(address)], voter: false };
  return startNode(systemPorts(), options, undefined, undefined, http);
}

const CLIENTS: Record<string, (address: string) => Publisher> = {
  "the command": (address) =>
    driverOf(async (topic, body) => {
      const args = ["publish", topic, JSON.stringify(body), "--clusterip", address, "--json"];
      const { code, err } = await startProgram(args).done;
      if (code !== 0) throw ClusterError.from(JSON.parse(err));
    }),

  HTTP(address) {
    const http = httpOfNode();
    const joined = joinTo(address, http);
    const headers = { "content-type": "application/json" };
    return driverOf(async (topic, body) => {
      await joined;
      const request = { method: "POST", headers, body: JSON.stringify(body) };
      const response = await fetch(`${http.url}/api/v1/publish/${topic}`, request);
      const reply = await response.json();
      if (!response.ok) throw ClusterError.from(reply);
    }, async () => await (await joined).leave("done", { isForced: true }));
  },

  "a handler's context"(address) {
    const joined = joinTo(address).then((node) => {
      node.handle<[string, Json]>(
        "relay",
        ([topic, body], context) => context.publish(topic, body),
      );
      return node;
    });
    return driverOf(async (topic, body) => {
      const node = await joined;
      await node.call("relay", [topic, body], { node: node.id });
    }, async () => await (await joined).leave("done", { isForced: true }));
  },
};

for (const [name, driver] of Object.entries(CLIENTS)) {
  Deno.test(`${name} publishes like every client`, async (test) => {
    await using cluster = new LocalCluster();
    const node = await cluster.found();
    const start = ([address = ""]: string[]) => driver(address);
    await using client = start([node.address]);
    for (const [what, check] of Object.entries(EVENT_CASES)) {
      await test.step(what, () => check({ node, client, start }));
    }
  });
}
