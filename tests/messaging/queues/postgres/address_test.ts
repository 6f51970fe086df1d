import { assert, assertEquals, assertThrows } from "@std/assert";
import fc from "fast-check";
import { parseDatabaseAddress } from "../../../../lib/messaging/queues/postgres/address.ts";

Deno.test("a database URL gives each host its own", () => {
  assertEquals(parseDatabaseAddress("postgresql://u:p%40@b,[::1]:6/jobs?sslmode=verify-full"), {
    endpoint: "[::1]:6,b:5432/jobs",
    servers: ["b:5432", "[::1]:6"].map((host) => (
      { host, url: `postgresql://u:p%40@${host}/jobs?sslmode=verify-full` }
    )),
  });
  for (const rest of ["a/db", "u@a", "u@a,/db", "u@a:x/db"]) {
    assertThrows(() => parseDatabaseAddress(`postgres://${rest}`), TypeError);
  }
});

Deno.test("no part of a password reaches an endpoint or error, even if it is not escaped", () => {
  const pieces = fc.array(fc.constantFrom("secret", ..."@/:,?#%1"));
  fc.assert(
    fc.property(pieces, (password) => {
      let shown;
      try {
        shown = parseDatabaseAddress(`postgres://u:${password.join("")}@host/db`).endpoint;
      } catch (error) {
        shown = String(error);
      }
      assert(!shown.includes("secret"));
    }),
    { seed: 1, numRuns: 1_000 },
  );
});
