import { assertEquals, assertThrows } from "@std/assert";
import { ClusterError, type Json, type JsonObject } from "../../../lib/base/core/mod.ts";
import { stateService } from "../../../lib/cluster/state/mod.ts";

const { parse } = stateService("muster.state", "member");

Deno.test("a state request needs a known op and its required fields", () => {
  const command = { type: "put", key: "a", value: 1 };
  const requests: Json[] = [{ op: "apply", command }, { op: "get" }, { op: "list" }, {
    op: "watch",
  }, { op: "apply-all", commands: [{ ...command, session: 1 }] }];
  for (const request of requests) {
    assertEquals<unknown>(parse(request), request);
  }
  const refused: [body: Json, reason: string][] = [
    [null, 'Expected an object in "muster.state"'],
    ["get", 'Expected an object in "muster.state"'],
    [[{ op: "get" }], 'Expected an object in "muster.state"'],
    [{}, '"op" must be one of apply, apply-all, get, list, watch'],
    [{ op: "put" }, '"op" must be one of apply, apply-all, get, list, watch'],
    [{ op: "apply" }, '"command" is missing in "apply"'],
    [{ op: "apply", command: "put" }, '"command" must be an object'],
    ...[
      ...[[], {}, [1], [command], Array(129).fill({ ...command, session: 1 })],
      ...["cas", "transaction"].map((type) => [{ type, session: 1 }]),
    ]
      .map((commands): [Json, string] => [
        { op: "apply-all", commands },
        '"commands" must be 1 to 128 commands, each with a "session", and no "cas" or "transaction"',
      ]),
  ];
  for (const [body, reason] of refused) {
    const read = () => parse(body);
    const { code, message } = assertThrows(read, ClusterError);
    assertEquals([code, message], ["BAD_REQUEST", reason]);
  }
});

Deno.test("a state request with an unknown field is refused", () => {
  const command = { type: "put", key: "a", value: 1, session: 1 };
  const read = { revision: 1, stale: true };
  const cases: [request: JsonObject, unknown: string, hint?: string][] = [
    [{ op: "get", key: "a", ...read }, "rev", "revision"],
    [{ op: "list", prefix: "", limit: 1, after: "a", ...read }, "reverse"],
    [{ op: "watch", key: "a", fromRevision: 1, skip: 0 }, "fromRevison", "fromRevision"],
    [{ op: "watch", prefix: "", waitMs: 0, stale: true }, "revision"],
    [{ op: "apply", command }, "lease"],
    [{ op: "apply-all", commands: [command] }, "if"],
  ];
  for (const [request, unknown, hint] of cases) {
    parse(request);
    const start = `Unknown field "${unknown}" in "${request["op"]}"`;
    const message = hint === undefined ? start : `${start}; did you mean "${hint}"?`;
    assertThrows(() => parse({ ...request, [unknown]: 1 }), ClusterError, message);
  }
});
