import { assertEquals, assertThrows } from "@std/assert";
import { ClusterError, type Json } from "../../../../lib/base/core/mod.ts";
import { parseStateRequest } from "../../../../lib/cluster/state/access/engine.ts";

Deno.test("a state request needs a known op and its required fields", () => {
  const command = { type: "put", key: "a", value: 1 };
  const requests: Json[] = [{ op: "apply", command }, { op: "get" }, { op: "list" }, {
    op: "watch",
  }, { op: "apply-all", commands: [{ ...command, session: 1 }] }];
  for (const request of requests) {
    assertEquals<unknown>(parseStateRequest(request, "muster.state"), request);
  }
  const refused: [body: Json, reason: string][] = [
    [null, '"muster.state" takes {"op": …}'],
    ["get", '"muster.state" takes {"op": …}'],
    [[{ op: "get" }], '"muster.state" takes {"op": …}'],
    [{}, '"muster.state" has no op undefined'],
    [{ op: "put" }, '"muster.state" has no op "put"'],
    [{ op: "apply" }, '"apply" takes a "command"'],
    [{ op: "apply", command: "put" }, '"apply" takes a "command"'],
    ...[
      ...[undefined, [], {}, [1], [command], Array(129).fill({ ...command, session: 1 })],
      ...["cas", "transaction"].map((type) => [{ type, session: 1 }]),
    ]
      .map((commands): [Json, string] => [
        { op: "apply-all", ...(commands === undefined ? {} : { commands }) },
        '"apply-all" takes 1 to 128 "commands", each with a "session", and no "cas" or "transaction"',
      ]),
  ];
  for (const [body, reason] of refused) {
    const read = () => parseStateRequest(body, "muster.state");
    const { code, message } = assertThrows(read, ClusterError);
    assertEquals([code, message], ["BAD_REQUEST", reason]);
  }
});
