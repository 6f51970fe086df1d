import { assertEquals, assertRejects, assertThrows } from "@std/assert";
import * as z from "zod";
import * as mini from "zod/mini";
import { check, checkNow, parse } from "../../../lib/messaging/contracts/schema.ts";
import { ClusterError } from "../../../lib/base/core/mod.ts";

const SUBJECT = { code: "BAD_REQUEST", what: "request" } as const;

Deno.test("an async zod refinement that throws fails the validation, and not the process", async () => {
  let runs = 0;
  const lookUp = (name: unknown) => {
    runs++;
    return name === "down" ? Promise.reject(new Error("outage")) : Promise.resolve(name === "ada");
  };
  const schemas = [
    z.object({ name: z.string().refine(lookUp, "unknown") }),
    z.object({ name: z.string() }).refine(({ name }) => lookUp(name), "unknown"),
    z.object({ name: z.string().transform(async (name) => await lookUp(name) && name) })
      .refine(({ name }) => name !== false, "unknown"),
    mini.object({ name: mini.string().check(mini.refine(lookUp, "unknown")) }),
  ];
  for (const schema of schemas) {
    await assertRejects(
      async () => await parse(schema, { name: "down" }, SUBJECT),
      Error,
      "outage",
    );
    checkNow(schema, { name: "down" }, SUBJECT);
    const refused = async () => await check(schema, { name: "bob" }, SUBJECT);
    await assertRejects(refused, ClusterError, "unknown");
    runs = 0;
    assertEquals([await parse(schema, { name: "ada" }, SUBJECT), runs], [{ name: "ada" }, 1]);
  }
  // An unhandled rejection is reported once the event loop turns.
  await new Promise((resolve) => setTimeout(resolve));
});

Deno.test("a synchronous zod schema gives its verdict at once", async () => {
  const schema = z.string().transform(Number);
  assertEquals(parse(schema, "2", SUBJECT), 2);
  assertThrows(() => checkNow(schema, 2, SUBJECT), ClusterError, "expected string");
  const broken = z.string().refine((text) => JSON.parse(text));
  checkNow(broken, "{", SUBJECT);
  await assertRejects(async () => await parse(broken, "{", SUBJECT), SyntaxError);
});
