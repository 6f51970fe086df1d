import { assert, assertEquals } from "@std/assert";
import type { Json } from "../../lib/mod.ts";
import { inFolder } from "../support/in_folder.ts";
import { SecuredNode } from "../support/secured_node.ts";

/** The tables that version 0.1.0 refuses to open. */
const NEWER_TABLES = /"(routes|queues|transactions|epoch|role-actions)"/g;
const TX = "00000000-00000000-000000000000";

Deno.test("requests that store nothing do not end rollback", async () => {
  await inFolder(async (folder) => {
    await using node = await SecuredNode.start(`${folder}/data`);
    const newerTables = async (): Promise<string[]> => {
      await node.out(`backup ${folder}/backup`);
      return (await Deno.readTextFile(`${folder}/backup`)).match(NEWER_TABLES) ?? [];
    };
    const call = (service: string, body: Json) => `call muster.${service} ${JSON.stringify(body)}`;
    const rules = Array.from({ length: 60 }, (_, n) => `read:${String(n).repeat(120)}`).join(" ");
    for (let n = 0; (await node.run(`role filler-${n} ${rules}`)).code === 0; n++);
    const requests = [
      "route del nothing",
      "route set greet {}",
      `route set greet {"by":"/a","rules":[{"equals":"${"x".repeat(5_000)}","to":"v2"}]}`,
      call("route", { op: "del", service: "\ud800" }),
      "queue create q --transactional",
      ...["list", "migrate", "put q 1", "alter q --attempts 2"].map((each) => `queue ${each}`),
      ...["show", "pause", "resume", "delete", "retry", "peek"].map((each) => `queue ${each} q`),
      call("queue", { op: "close", queue: "q", consumer: "c-1" }),
      "publish orders.new --wait",
      "schedule list",
      "schedule set s --queue q --every 1h",
      ...["show", "run", "pause", "resume", "remove"].map((each) => `schedule ${each} s`),
      "tx list",
      ...["show", "abort", "forget"].map((each) => `tx ${each} ${TX}`),
      `tx resolve ${TX} commit`,
      call("tx", { op: "commit", id: TX, effects: { jobs: [{ queue: "q", body: 1 }] } }),
      "role nothing --delete",
      "role client enqueue:q",
      "role odd enqueue:q fly",
      `role too-large enqueue:q ${rules}`,
    ];
    for (const typed of requests) {
      await node.run(typed);
      assertEquals(await newerTables(), [], typed.slice(0, 80));
    }
    const stores = ['route set greet {"else":"v2"}', "queue create q", "role filler-0 enqueue:q"];
    for (const typed of stores) {
      const before = new Set(await newerTables());
      await node.out(typed);
      assert(new Set(await newerTables()).size > before.size, typed);
    }
  });
});
