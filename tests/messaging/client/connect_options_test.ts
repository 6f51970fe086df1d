import { assertEquals, assertRejects } from "@std/assert";
import { type ConnectOptions, connectTarget } from "../../../lib/messaging/client/mod.ts";
import { formatAddress } from "../../../lib/base/core/mod.ts";

const logins = { current: "prod", contexts: { prod: { token: "saved", addresses: ["p:1"] } } };
const FILES = new Map([["file", "read"], ["/c/muster.contexts.json", JSON.stringify(logins)]]);

async function resolved(options: string | ConnectOptions, variables: Record<string, string> = {}) {
  const { addresses, token } = await connectTarget(options, {
    environment: (name) => name === "XDG_CONFIG_HOME" ? "/c" : variables[name],
    readFile: (path) => Promise.resolve(FILES.get(path) ?? ""),
  });
  return `${addresses.map(formatAddress)} ${token}`;
}

Deno.test("options win over variables, and variables over a named login", async () => {
  const variables = { MUSTER_CLUSTERIP: "a, [::1]:2,", MUSTER_TOKEN: "@file" };
  assertEquals(await resolved({}, { MUSTER_TOKEN: "" }), "127.0.0.1:8001 undefined");
  assertEquals(await resolved({}, variables), "a:8001,[::1]:2 read");
  assertEquals(await resolved({ clusterip: ["b"], token: "own" }, variables), "b:8001 own");
  assertEquals(await resolved({ clusterip: "b", context: "none" }, variables), "b:8001 undefined");
  assertEquals(await resolved({}, { MUSTER_CONTEXT: "prod" }), "p:1 saved");
  assertEquals(await resolved("b", { MUSTER_CONTEXT: "prod" }), "b:8001 saved");
  assertEquals(await resolved({ token: "own", context: "prod" }), "p:1 own");
  assertEquals(await resolved({ token: "own", context: "test" }), "127.0.0.1:8001 own");
  await assertRejects(() => resolved({ context: "test" }), TypeError, 'no login "test"');
  await assertRejects(() => resolved(" , "), TypeError, "clusterip");
});

Deno.test("an invalid MUSTER_TIMEOUT is refused by name", async () => {
  await assertRejects(() => resolved({}, { MUSTER_TIMEOUT: "5" }), TypeError, "MUSTER_TIMEOUT");
});
