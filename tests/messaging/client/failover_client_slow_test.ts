import { assertEquals } from "@std/assert";
import { JOINING_RETRY_MS } from "../../../lib/messaging/client/limits.ts";
import {
  ClusterError,
  type Link,
  type Message,
  type Network,
  parseAddress,
} from "../../../lib/base/core/mod.ts";
import { systemPorts } from "../../../lib/base/io/mod.ts";
import { FailoverClient } from "../../../lib/messaging/client/mod.ts";
import type { Node } from "../../../lib/mod.ts";
import { eventually } from "../../support/eventually.ts";
import { FakeLink } from "../../support/fake_link.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";
import { welcomeMessage } from "../../../lib/base/transport/handshake.ts";

Deno.test("onLost fires when the connection breaks, until it is unsubscribed", async () => {
  await using cluster = new LocalCluster();
  const [founder] = await cluster.start("founder") as [Node];
  const doomed = await cluster.joinKillable(founder, { name: "doomed" });
  await cluster.settled();
  await using client = await FailoverClient.connect(systemPorts(), [parseAddress(doomed.address)]);
  let [told, ended] = [0, 0];
  const stop = client.onLost(() => told++);
  client.onLost(() => ended++)();
  assertEquals([client.member, client.cluster], ["doomed", founder.cluster]);
  cluster.breakLinks(doomed);
  await eventually("the break is told", () => told === 1);
  assertEquals([client.member, ended], [undefined, 0]);
  // It goes on through another member: the last that it was told of.
  const answer = await client.request({ type: "members" }, { timeoutMs: 10_000 });
  assertEquals([(answer["members"] as unknown[]).length, client.member], [2, "founder"]);
  assertEquals("type" in answer || "id" in answer, false);
  stop();
  await founder.leave();
  await eventually("it has noticed", () => client.member === undefined);
  assertEquals([told, ended], [1, 0]);
});

Deno.test("a node founding a cluster at a former member's address is polled, so a lock is lost at once", async () => {
  const [ours, theirs] = ["1", "2"].map((digit) => `01900000-0000-7000-8000-00000000000${digit}`);
  const ports = systemPorts();
  const pauses: number[] = [];
  const setTimer = (delay: number, callback: () => void) => {
    pauses.push(delay);
    return ports.clock.setTimer(delay, callback);
  };
  const clock = { now: () => ports.clock.now(), wallTime: () => 0, setTimer };
  const links: Link[] = [];
  let closed = 0;
  // A member, then for a while a node that belongs to no cluster, then one of another.
  const clusters = [ours, ...Array(5).fill(undefined), theirs];
  const listener = ports.network.listen({ host: "127.0.0.1", port: 0 }, (link) => {
    links.push(link);
    const answer = ({ type }: Message) => {
      const node = { id: ours as string, name: "n", address: "127.0.0.1:1" };
      if (type === "hello") link.send(welcomeMessage(1, clusters.shift(), node, node.id));
    };
    link.attach({ closed: () => closed++, message: answer });
  });
  await using client = await FailoverClient.connect({ ...ports, clock }, [listener.address]);
  links[0]?.close();
  await eventually("the link is gone", () => client.member === undefined);
  pauses.length = 0;
  const error = await failureOf(client.ask({ op: "get", key: "a" }, { timeoutMs: 10_000 }));
  assertEquals([error.code, clusters.length], ["OTHER_CLUSTER", 0]);
  assertEquals(pauses.filter((delay) => delay <= JOINING_RETRY_MS).length, 5);
  assertEquals(pauses.filter((delay) => delay > JOINING_RETRY_MS && delay < 500), []);
  listener.close();
  await eventually("every link has closed", () => closed === links.length);
});

/** How a command fails that a member refuses with that code at first, and then never answers. */
async function refusedOnce(code: "NO_QUORUM" | "OVERLOADED") {
  const id = "01900000-0000-7000-8000-000000000001";
  let calls = 0;
  const { network } = systemPorts();
  const listener = network.listen({ host: "127.0.0.1", port: 0 }, (link) => {
    link.attach({
      closed: () => {},
      message: ({ type, id: number }) => {
        if (type === "hello") {
          link.send(welcomeMessage(1, id, { id, name: "cut off", address: "127.0.0.1:1" }, id));
        }
        if (type !== "call" || ++calls > 1) return;
        const details = { missing: ["ada"] };
        const error = new ClusterError(code, "It said so", { details });
        link.send({ ...error.toJSON(), type: "error", id: number });
      },
    });
  });
  await using client = await FailoverClient.connect(systemPorts(), [listener.address]);
  const command = { type: "put", key: "a", value: 1 } as const;
  const error = await failureOf(client.ask({ op: "apply", command }, { timeoutMs: 400 }));
  listener.close();
  assertEquals(calls, 2);
  return error;
}

Deno.test("a last try without an answer does not hide that there is no majority", async () => {
  const { code, message, details } = await refusedOnce("NO_QUORUM");
  assertEquals([code, message], ["NO_QUORUM", "It said so"]);
  assertEquals(details, { missing: ["ada"], outcome: "unknown" });
  // Of anything else the last word counts.
  assertEquals((await refusedOnce("OVERLOADED")).code, "TIMEOUT");
});

Deno.test("a switch of member that cancels the last attempt does not hide an outage", async () => {
  await using cluster = new LocalCluster();
  const [founder] = await cluster.start("founder") as [Node];
  const address = parseAddress(founder.address);
  await using client = await FailoverClient.connect(systemPorts(), [address]);
  const errors = [
    new ClusterError("UNAVAILABLE", "db1 is down", { details: { endpoint: "db1" } }),
    new ClusterError("UNREACHABLE", "Switched", { details: { outcome: "unknown" } }),
  ];
  const end = new AbortController();
  const { code, message, details } = await failureOf(
    client.askTogether({ timeoutMs: 60_000, signal: end.signal }, () => {
      if (errors.length === 1) end.abort();
      return Promise.reject(errors.shift());
    }),
  );
  assertEquals(message, "Switched. Before that: db1 is down");
  assertEquals([code, details], ["UNREACHABLE", { outcome: "unknown" }]);
});

Deno.test("a request that another's switch of member cancels learns of the outage", async () => {
  await using cluster = new LocalCluster();
  const [founder] = await cluster.start("founder") as [Node];
  await using client = await FailoverClient.connect(systemPorts(), [parseAddress(founder.address)]);
  const end = new AbortController();
  const patience = { timeoutMs: 60_000, signal: end.signal };
  const { message } = await failureOf(client.askTogether(patience, async () => {
    const errors = [
      new ClusterError("UNAVAILABLE", "db1 is down", { details: { endpoint: "db1" } }),
    ];
    const failOnce = () => errors.length > 0 ? Promise.reject(errors.pop()) : Promise.resolve();
    await client.askTogether(patience, failOnce);
    end.abort();
    throw new ClusterError("UNREACHABLE", "Switched");
  }));
  assertEquals(message, "Switched. Before that: db1 is down");
});

Deno.test("closing a client does not fire onLost", async () => {
  await using cluster = new LocalCluster();
  const [founder] = await cluster.start("founder") as [Node];
  let told = 0;
  {
    await using client = await FailoverClient.connect(systemPorts(), [
      parseAddress(founder.address),
    ]);
    client.onLost(() => told++);
  }
  assertEquals(told, 0);
});

Deno.test("a client that watches no more keeps no link open that its member wants to close", async () => {
  const id = "01900000-0000-7000-8000-000000000001";
  const link = new FakeLink();
  const dial: Network["dial"] = (_, __, handler) => {
    queueMicrotask(() => {
      handler.connected(link);
      link.receive(welcomeMessage(1, id, { id, name: "ada", address: "127.0.0.1:1" }, id));
    });
    return { cancel: () => {} };
  };
  link.send = (message) => {
    const { type, id: number } = message;
    if (type !== "members" && type !== "watch") return true;
    queueMicrotask(() => link.receive({ type, id: number as number, members: [] }));
    return true;
  };
  const ports = { ...systemPorts(), network: { dial } as Network };
  await using client = await FailoverClient.connect(ports, [{ host: "127.0.0.1", port: 1 }]);
  for await (const { type } of client.watch({ timeoutMs: 1_000 })) {
    assertEquals(type, "watch");
    break;
  }
  await Promise.resolve();
  link.receive({ type: "bye" });
  assertEquals(link.isClosed, true);
});
