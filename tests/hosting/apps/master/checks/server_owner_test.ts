/** A server without a project must not take the place of a project's, whichever CLI deploys it. */
import { assertEquals, assertNotMatch, assertThrows } from "@std/assert";
import { checkServerOfProject } from "../../../../../lib/hosting/apps/master/checks/mod.ts";
import { newRecord } from "../../../../../lib/hosting/apps/master/starts.ts";
import type { AppRecord } from "../../../../../lib/hosting/apps/records.ts";
import { applicationOf } from "../../../../../lib/hosting/postgres/mod.ts";

const OPTIONS = { name: "pg-shop-db", copies: 3, port: 15_432, on: {} };
const PURGED: AppRecord = { ...newRecord(OPTIONS.name), project: "shop" };
const RESTORED: AppRecord = {
  ...PURGED,
  volumes: { data: { kind: "single", path: "", id: "a", epoch: 1 } },
};

Deno.test("only a project's own server gets its data, even from a restored volume", () => {
  const plain = applicationOf(OPTIONS);
  const { message } = assertThrows(() => checkServerOfProject(RESTORED, plain), Error, "Compose");
  assertNotMatch(message, /purge/);
  const own = applicationOf({ ...OPTIONS, project: "shop" });
  assertEquals(checkServerOfProject(RESTORED, own), undefined);
  assertEquals(checkServerOfProject(PURGED, plain), undefined);
  assertEquals(checkServerOfProject({ ...RESTORED, project: null }, plain), undefined);
});
