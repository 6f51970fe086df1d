import { assertEquals, assertThrows } from "@std/assert";
import { ClusterError } from "../../../lib/base/core/mod.ts";
import {
  integer,
  nonEmptyString,
  number,
  object,
  openObject,
  record,
  refined,
  reply,
  singleService,
  tableService,
  unchecked,
} from "../../../lib/base/core/shapes/mod.ts";
import type { SystemServices } from "../../../lib/base/rpc/mod.ts";

const SHELF = tableService("muster.shelf", { from: "anyone", token: "direct" }, {
  count: { request: object({}), reply: reply<number>(), rights: ["see"] },
  label: {
    request: openObject({ name: nonEmptyString(3) }, { sizes: record(number) }),
    reply: reply<string>(),
    rights: ["operate"],
  },
});

Deno.test("a table gives the validation, the rights and a typed client", async () => {
  const offered = SHELF.offer((request, from: string) =>
    request.op === "count" ? 2 : `${request.name} for ${from}`
  )[SHELF.name]!;
  const send = (service: string, body: unknown) =>
    Promise.resolve(offered.serve(JSON.parse(JSON.stringify(body)), service));
  const count: number = await SHELF.call({ op: "count" }, send);
  const label: string = await SHELF.call({ op: "label", name: "jam" }, send);
  assertEquals([count, label], [2, "jam for muster.shelf"]);
  assertEquals([offered.from, offered.token], ["anyone", "direct"]);
  assertEquals(offered.needs?.({ op: "count" }), [{ action: "see" }]);
  assertEquals(offered.needs?.({ op: "label", name: "jam", more: 1 }), [{ action: "operate" }]);

  const refusals = [
    { body: null, reason: 'Expected an object in "muster.shelf"' },
    { body: { op: "toString" }, reason: '"op" must be one of count, label' },
    { body: { op: "count", name: "jam" }, reason: 'Unknown field "name"' },
    { body: { op: "label" }, reason: '"name" is missing' },
    { body: { op: "label", name: "" }, reason: "a string of 1 to 3 characters" },
    { body: { op: "label", name: "milk" }, reason: "a string of 1 to 3 characters" },
    { body: { op: "label", name: "jam", sizes: [] }, reason: 'Expected an object in "sizes"' },
    { body: { op: "label", name: "jam", sizes: { a: "1" } }, reason: '"sizes" must be a number' },
  ];
  for (const { body, reason } of refusals) {
    assertThrows(() => offered.serve(JSON.parse(JSON.stringify(body)), ""), ClusterError, reason);
    assertThrows(() => offered.needs?.(JSON.parse(JSON.stringify(body))), ClusterError, reason);
  }
});

Deno.test("only a service for members may do without rights", () => {
  const row = { request: object({ page: integer(1) }), reply: reply<boolean>() };
  const services: SystemServices = singleService("muster.page", { from: "member" }, row)
    .offer(({ page }, { from }) => page > 1 && from !== undefined);
  assertEquals(services["muster.page"]?.needs, undefined);
  const single = singleService("muster.page", { from: "anyone" }, row);
  assertThrows(() => single.offer(() => true), TypeError, "rights");
  const guarded = { ...row, rights: ["operate" as const] };
  const mixed = tableService("muster.x", { from: "member" }, { row, guarded }).offer(() => true);
  const needs = ["row", "guarded"].map((op) => mixed["muster.x"]?.needs?.({ op, page: 1 }));
  assertEquals(needs, [[], [{ action: "operate" }]]);
  assertThrows(() => mixed["muster.x"]?.needs?.({ op: "row", page: 0 }), ClusterError, '"page"');
  const open = { request: unchecked(), reply: reply<null>(), rights: [] };
  const table = tableService("muster.x", { from: "anyone" }, { row, open });
  assertThrows(() => table.offer(() => null), TypeError);
});

Deno.test("a further rule sees only values of its shape", () => {
  const even = refined(integer(0), (value) => {
    if (value % 2 !== 0) throw new RangeError("It is odd");
  });
  even(2, "n");
  assertThrows(() => even(1, "n"), RangeError);
  assertThrows(() => even(1.5, "n"), ClusterError, '"n" must be an integer');
  assertEquals(even.schema, integer(0).schema);
});
