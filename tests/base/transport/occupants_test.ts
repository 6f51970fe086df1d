import { assertEquals } from "@std/assert";
import { OCCUPANT_REDIAL_MS, RETURN_DIAL_MS } from "../../../lib/base/core/mod.ts";
import { OCCUPANT_REDIAL_SHORTEST_MS, OCCUPANTS } from "../../../lib/base/transport/limits.ts";
import { Occupants } from "../../../lib/base/transport/occupants.ts";

type Found = Parameters<Occupants["note"]>[0];

function found(
  address: string,
  kind: Found["kind"],
  failure: Found["failure"]["kind"] = "rejected",
): Found {
  return { address, kind, failure: { kind: failure, message: "" } };
}

Deno.test("an occupant is left alone for twice as long each time that it is found again", () => {
  const occupants = new Occupants();
  const waits: number[] = [];
  for (let now = 0, look = 0; look < 8; look++) {
    assertEquals(occupants.note(found("a:1", "other-cluster"), now), true);
    let waitMs = 0;
    while (occupants.occupantAt("a:1", now + waitMs) !== undefined) waitMs += 500;
    waits.push(waitMs);
    now += waitMs;
  }
  const doubled = waits.map((_, at) =>
    Math.min(OCCUPANT_REDIAL_SHORTEST_MS * 2 ** at, OCCUPANT_REDIAL_MS)
  );
  assertEquals(waits, doubled);
  occupants.forget("a:1");
  assertEquals(occupants.occupantAt("a:1", 0), undefined);
});

Deno.test("where an occupant is not certain only dials of members that are gone wait", () => {
  const occupants = new Occupants();
  assertEquals(occupants.note(found("a:1", "failed" as Found["kind"], "reset"), 0), false);
  assertEquals(occupants.occupantAt("a:1", 0), undefined);
  const may = [0, RETURN_DIAL_MS - 1, RETURN_DIAL_MS].map((now) =>
    occupants.mayDialGone("a:1", now)
  );
  assertEquals(may, [false, false, true]);
  // Nobody listens there: it may be the member again at any time.
  assertEquals(occupants.note(found("a:1", "failed" as Found["kind"], "refused"), 0), false);
  assertEquals(occupants.mayDialGone("a:1", 0), true);
});

Deno.test("so many occupants are remembered, the latest", () => {
  const occupants = new Occupants();
  for (let port = 1; port <= OCCUPANTS + 1; port++) {
    occupants.note(found(`a:${port}`, "not-muster"), 0);
  }
  const known = [1, 2, OCCUPANTS + 1].map((port) =>
    occupants.occupantAt(`a:${port}`, 0) !== undefined
  );
  assertEquals(known, [false, true, true]);
});
