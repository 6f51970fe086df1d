import { assertEquals, assertMatch } from "@std/assert";
import type { JsonObject } from "../../../../lib/base/core/mod.ts";
import type { Connection } from "../../../../lib/base/transport/mod.ts";
import {
  type ReadPlans,
  reloadConfig,
} from "../../../../lib/hosting/workers/programs/config_request.ts";

/** What a client from there is answered. */
async function ask(
  remote: string,
  read: ReadPlans | null = () => Promise.resolve([]),
): Promise<JsonObject> {
  const sent: JsonObject[] = [];
  const link = { remote: { host: remote, port: 5 }, local: { host: "10.0.0.1", port: 8001 } };
  const connection = { link, send: (message: JsonObject) => sent.push(message) };
  const changes = { added: [], replaced: [], scaled: [], removed: ["old"] };
  const programs = { become: () => Promise.resolve(changes) };
  const message = { type: "reload-config", id: 7 };
  const load = () => Promise.resolve(programs);
  await reloadConfig(connection as unknown as Connection, message, read ?? undefined, load);
  return sent[0] as JsonObject;
}

Deno.test("a node reloads its configuration only on a request from its own machine", async () => {
  const done = { type: "reload-config", id: 7, added: [], replaced: [], scaled: [] };
  for (const own of ["127.0.0.1", "::1", "10.0.0.1"]) {
    assertEquals(await ask(own), { ...done, removed: ["old"] });
  }
  let isRead = false;
  const read = () => {
    isRead = true;
    return Promise.resolve([]);
  };
  const { code, id } = await ask("10.0.0.2", read);
  assertEquals([code, id, isRead], ["NOT_PERMITTED", 7, false]);
});

Deno.test("reloading reports what is wrong with the file, or how to provide one", async () => {
  const wrong = await ask("127.0.0.1", () => Promise.reject(new TypeError("programs.a is 1")));
  assertEquals([wrong["code"], wrong["message"]], [
    "BAD_REQUEST",
    "Nothing has changed: programs.a is 1",
  ]);
  const sent = await ask("127.0.0.1", null);
  assertMatch(String(sent["message"]), /without a file/);
});
