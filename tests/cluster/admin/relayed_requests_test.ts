import { assertEquals } from "@std/assert";
import { relayedRequests, type RequestTarget } from "../../../lib/cluster/admin/mod.ts";
import { OPERATE_NEEDS } from "../../../lib/base/core/mod.ts";

Deno.test("a relayed order needs an operator's token and a node that cannot take it directly", async () => {
  const node: Pick<RequestTarget, "leave"> = { leave: (_, how) => Promise.resolve(how?.leaves()) };
  const table = [
    ["node", "client:a1", "done"],
    ["node", undefined, "FORBIDDEN"],
    ["voter", "client:a1", "FORBIDDEN"],
    [undefined, "client:a1", "FORBIDDEN"],
  ] as const;
  for (const [kind, principal, expected] of table) {
    const part = relayedRequests(node as RequestTarget, kind, () => Promise.resolve({}));
    const { needs, serve } = part.services!["muster.node"]!;
    for (const type of ["leave", "reload-config"]) {
      assertEquals(needs?.({ type }), OPERATE_NEEDS);
      const answer = Promise.resolve(serve({ type }, { principal } as never));
      assertEquals(await answer.then(() => "done", ({ code }) => code), expected);
    }
    const remote = serve({ type: "reload-config", remote: true }, { principal } as never);
    assertEquals(
      await Promise.resolve(remote).then(() => "done", ({ code }) => code),
      principal === undefined ? "FORBIDDEN" : "done",
    );
  }
});
