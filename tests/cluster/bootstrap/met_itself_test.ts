import { assertEquals } from "@std/assert";
import { StandingNode } from "../../support/standing_node.ts";
import { idOf } from "../../support/street.ts";

Deno.test("a hello with the node's own id from another address of its cluster starts a twin check", async () => {
  const node = new StandingNode({ join: [], makeMasterOnError: true });
  await node.run();
  const { bootstrap, membership } = node.parts;
  const meet = async (hello: object | undefined) => {
    bootstrap.metItself(hello as never);
    for (let turn = 0; turn < 9; turn++) await Promise.resolve();
    return node.dialled.splice(0);
  };
  const { cluster } = membership;
  const [there, here] = ["10.0.0.9:7001", "127.0.0.1:7001"].map((address) => ({ address }));
  const table: [hello: object | undefined, dialled: string[]][] = [
    [{ cluster, node: there }, ["10.0.0.9:7001"]],
    [{ cluster, node: there }, ["10.0.0.9:7001"]],
    [{ cluster, node: here }, []],
    [{ cluster: idOf(1), node: there }, []],
    [{ node: there }, []],
    [undefined, []],
  ];
  for (const [hello, dialled] of table) assertEquals(await meet(hello), dialled);
  await node.end();
  assertEquals(await meet({ cluster, node: there }), []);
});
