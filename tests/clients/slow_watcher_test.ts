import { assertEquals, assertRejects } from "@std/assert";
import { Client, ClusterError } from "../../scripts/clients/muster.mjs";
import { eventually } from "../support/eventually.ts";
import { WatchedMember } from "./watched_member.ts";

Deno.test("a JavaScript program that does not read its watch gets an error", async () => {
  await using member = new WatchedMember(1_100);
  const events = new Client(member.address).watch();
  assertEquals((await events.next()).value?.type, "watch");
  await eventually("it keeps no more events", () => member.isLeft);
  const error = await assertRejects(() => events.next(), ClusterError);
  assertEquals((error as unknown as { code: string }).code, "OVERLOADED");
});
