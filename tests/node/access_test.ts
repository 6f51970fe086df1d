import { assertEquals } from "@std/assert";
import type { Need } from "../../lib/base/core/mod.ts";
import { systemPorts } from "../../lib/base/io/mod.ts";
import { securedPorts } from "../../lib/base/io/tls/mod.ts";
import { type FurtherPart, startSecuredNode } from "../../lib/node/mod.ts";
import type { Rpc } from "../../lib/base/rpc/mod.ts";
import { StandingNode } from "../support/standing_node.ts";

const CALL: Need = { action: "call", name: "mail" };
const ADMIN: Need = { action: "admin" };

/** The verdicts for an application and for an unknown token: may each call, and administer? */
function verdicts({ registry }: Rpc): boolean[] {
  return ["app:shop", "client:c0000000001"]
    .flatMap((who) => [CALL, ADMIN].map((need) => registry.allows(who, need)));
}

Deno.test("an unsecured node decides the same before it starts, as a member and after it stops", async () => {
  const node = new StandingNode({ join: [], makeMasterOnError: true });
  const seen = [verdicts(node.parts.rpc)];
  await node.run();
  seen.push(verdicts(node.parts.rpc));
  await node.end();
  seen.push(verdicts(node.parts.rpc));
  assertEquals(seen, Array(3).fill([true, false, true, true]));
});

Deno.test("a secured node decides the same in every phase, and before the other parts start", async () => {
  const seen: unknown[] = [];
  const probe: FurtherPart = ({ rpc, membership, consensus: { electorate }, acceptor }) => {
    const look = () =>
      void seen.push([...verdicts(rpc), membership.isSecured, electorate.isLeftBelieved]);
    look();
    // The acceptor is the first part to start.
    Object.assign(acceptor, { start: look });
    return { name: "probe", start: look, joined: look, stop: look };
  };
  const founded = Promise.withResolvers();
  const start = {
    secured: securedPorts(),
    founds: true,
    token: undefined,
    founded: founded.resolve,
  };
  const options = { port: 0, join: [], makeMasterOnError: true, profile: "local" } as const;
  const node = await startSecuredNode(start, systemPorts(), options, undefined, undefined, {
    more: [probe],
  });
  await founded.promise;
  await node.leave("done", { isForced: true });
  assertEquals(seen, Array(5).fill([true, false, false, false, true, false]));
});
