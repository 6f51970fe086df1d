import { assertEquals, assertThrows } from "@std/assert";
import { type Clock, ClusterError } from "../../../lib/base/core/mod.ts";
import { DENY_ALL } from "../../../lib/base/rpc/hooks.ts";
import { type MemberCalls, ServedCall, ServiceRegistry } from "../../../lib/base/rpc/mod.ts";
import { relayServices } from "../../../lib/base/rpc/relay.ts";

Deno.test("a service for voters refuses an observer that an older relay has let through", () => {
  const id = (digit: number) => `00000000-0000-7000-8000-00000000000${digit}`;
  const [self, relay, voter, observer] = [id(1), id(2), id(3), id(4)] as const;
  const clock = { now: () => 0 } as Clock;
  const access = { ...DENY_ALL, mayVote: (node: string) => node !== observer };
  const registry = new ServiceRegistry({ id: self, self: { name: "ada" } }, clock, access);
  registry.register({
    name: "new",
    services: {
      ...relayServices(self, clock, registry, {} as MemberCalls),
      "muster.voters": { from: "voter", serve: () => "served" },
      "muster.members": { from: "member", serve: () => "served" },
    },
  });
  const call = (node: string, service: string) => {
    const context = new ServedCall("muster.relayed", relay, Infinity, null);
    return registry.serve({ node, service }, context, { isUnstarted: true });
  };
  assertEquals(call(voter, "muster.voters"), "served");
  assertEquals(call(observer, "muster.members"), "served");
  assertThrows(() => call(observer, "muster.voters"), ClusterError, "may vote");
});
