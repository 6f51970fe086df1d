import { assertEquals, assertRejects } from "@std/assert";
import { trustedCalls } from "../../../../lib/hosting/apps/agent/accept.ts";
import type { AppDependencies } from "../../../../lib/hosting/apps/mod.ts";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import type { HostNode } from "../../../../lib/base/part/mod.ts";

/** Returns a function with which the member `self` calls a master that answers "obey". */
function caller(
  membership: object,
  open: readonly object[] = [],
  log: string[] = [],
): (master: string) => Promise<unknown> {
  const node = { id: "self", events: { emit: () => log.push("warned") } } as unknown as HostNode;
  const call = () => {
    log.push("sent");
    return Promise.resolve("obey");
  };
  const below = { membership, connections: { open }, rpc: { client: { call } } };
  const calls = trustedCalls(node, below as unknown as AppDependencies);
  return (master) => calls.call(master, { service: "muster.apps-sync", body: null });
}

Deno.test("an agent obeys only a master whose certificate shows that it may vote", async () => {
  const connection = (node: string, role: string, kind: string) => ({
    peer: { node, role },
    link: { standing: { standing: "member", identity: { kind } } },
  });
  const call = caller({ isSecured: true }, [
    connection("voter", "member", "voter"),
    connection("joined", "member", "join"),
    connection("client", "client", "voter"),
  ]);
  assertEquals([await call("self"), await call("voter")], ["obey", "obey"]);
  for (const master of ["joined", "client", "unconnected"]) {
    await assertRejects(() => call(master), ClusterError, "no voter's certificate");
  }
});

Deno.test("an open node ignores deploys while a live member is beyond loopback", async () => {
  const remote = { state: "alive", address: "10.0.0.2:8001" };
  const members = () => [{ state: "alive", address: "127.0.0.1:8001" }, remote];
  const log: string[] = [];
  const call = caller({ isSecured: false, members }, [], log);
  for (const master of ["self", "other"]) {
    await assertRejects(() => call(master), ClusterError, "while 10.0.0.2:8001 is a member");
  }
  assertEquals(log, ["warned"]);
  remote.state = "left";
  assertEquals(await call("other"), "obey");

  // The member joins while the master holds the report.
  const pending = call("other");
  remote.state = "alive";
  await assertRejects(() => pending, ClusterError, "Ignoring deploys");
});
