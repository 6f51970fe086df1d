import { assertEquals, assertStringIncludes } from "@std/assert";
import { ClusterError } from "../../../lib/base/core/mod.ts";
import { distantLeader, noQuorum, unheardLeader } from "../../../lib/cluster/state/state_errors.ts";

const ADA = { id: "id of ada", name: "ada", address: "a:1" };

Deno.test("a no-master error names the missing voters, the remedy and the newest data directory", () => {
  const none = noQuorum({ silent: [], left: [] }, undefined);
  assertStringIncludes(none.message, "none is elected yet");
  assertEquals([none.code, none.details?.["missing"]], ["NO_QUORUM", []]);
  const missing = noQuorum({ silent: [ADA], left: [] }, undefined, "this folder has it");
  assertStringIncludes(
    missing.message,
    "no answer from ada (a:1); start them again, or fix the network",
  );
  assertEquals(missing.message.endsWith("; this folder has it"), true, missing.message);
  assertEquals(missing.details?.["missing"], ["ada"]);
  assertEquals(none.message, "No majority of the voters agrees on a master: none is elected yet");
});

Deno.test("a node that alone cannot reach the master reports that, not a missing master", () => {
  const cause = new ClusterError("UNREACHABLE", "Cannot reach 172.17.0.2:8001: no route");
  const { code, message } = noQuorum({ silent: [], left: [] }, cause);
  assertEquals(code, "NO_QUORUM");
  assertEquals(
    message,
    "This node cannot reach the master: Cannot reach 172.17.0.2:8001: no route",
  );
  assertStringIncludes(noQuorum({ silent: [ADA], left: [] }, cause).message, "no answer from ada");
});

Deno.test("if the voters are unknown, all absent members are named", () => {
  const { message, details } = noQuorum({ silent: [], left: [], away: [ADA] }, undefined);
  assertStringIncludes(message, "knows the voters; start the missing members: ada (a:1)");
  assertEquals(details?.["missing"], ["ada"]);
});

Deno.test("a node too distant for its timing gets that advice, and not to remove the others", () => {
  const pace = { text: "use --profile wan on every node", roundTripMs: 412.6 };
  const { message, details } = noQuorum({ silent: [ADA], left: [] }, undefined, "", pace);
  assertStringIncludes(message, "no answer from ada (a:1); use --profile wan on every node");
  assertEquals([message.includes("--force-new-cluster"), details], [false, {
    missing: ["ada"],
    roundTripMs: 413,
  }]);
  const all = noQuorum({ silent: [], left: [] }, undefined, undefined, pace);
  assertStringIncludes(all.message, ": none is elected yet; use --profile wan on every node");
});

Deno.test("a master that no majority answers names who is silent", () => {
  const cause = new Error("late");
  const { code, message, details, cause: why } = unheardLeader([ADA], cause);
  assertEquals([code, details, why], ["NO_QUORUM", { missing: ["ada"] }, cause]);
  const said = "No majority of the voters has answered the master since the request came: " +
    "no answer from ada (a:1)";
  assertEquals(message, said);
});

Deno.test("a distant master is reported, with or without a majority", () => {
  const pace = { text: "use --profile wan on every node", roundTripMs: 412.6 };
  const unheard = unheardLeader([ADA], undefined, pace);
  assertStringIncludes(unheard.message, "no answer from ada (a:1); use --profile wan");
  assertEquals(unheard.details, { missing: ["ada"], roundTripMs: 413 });
  const { code, message, details } = distantLeader(pace, undefined);
  assertEquals([code, details], ["TIMEOUT", { roundTripMs: 413 }]);
  assertStringIncludes(message, "in time; use --profile wan on every node");
});
