import { assertEquals } from "@std/assert";
import { upgradeCredentials } from "../../../lib/base/migrations/security/mod.ts";
import { COMMAND_FAULTS } from "../../../lib/cluster/security/security_commands.ts";

Deno.test("a logged role with a later action is accepted only with the master's mark", () => {
  const isAccepted = (action: string, anyAction?: true) =>
    COMMAND_FAULTS["security-role"]({ name: "shop", rules: [action], anyAction }) === undefined;
  for (const action of ["see", "read", "write", "lock", "call", "offer", "operate", "admin"]) {
    assertEquals(isAccepted(action), true, action);
  }
  for (const action of ["enqueue:mail", "deploy:shop", "fly"]) {
    assertEquals([isAccepted(action), isAccepted(action, true)], [false, true], action);
  }
});

Deno.test("stored credentials get the lists that they lack", () => {
  assertEquals(upgradeCredentials({ sealKeys: [] }), {
    sealKeys: [],
    authorities: [],
    removed: [],
  });
  const whole = { authorities: [{ pin: "a" }], removed: ["eve"] };
  assertEquals(upgradeCredentials(whole), whole);
});

Deno.test("a founder's stored tokens are due only if they are marked as undelivered", () => {
  const foundingIn = (founding: object) => upgradeCredentials({ founding })["founding"];
  assertEquals(foundingIn({ admin: "a" }), { admin: "a", isUndelivered: false });
  assertEquals(foundingIn({ isUndelivered: true }), { isUndelivered: true });
});
