import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { build } from "../../scripts/bench/matrix/builds.ts";
import { INTERFACES, OPERATIONS, SIZES } from "../../scripts/bench/matrix/cells.ts";
import { measureMatrix } from "../../scripts/bench/matrix/mod.ts";
import { orderOf } from "../../scripts/bench/matrix/order.ts";
import { hasFailure, matrixTable, type Row } from "../../scripts/bench/matrix/report.ts";
import { startMuster } from "../../scripts/bench/matrix/servers.ts";
import { System } from "../../scripts/bench/matrix/system.ts";
import { isInstalled } from "../support/is_installed.ts";

const ignore = Deno.build.os !== "linux" || !isInstalled("node");

Deno.test("an order has exactly its size, and a large one has non-ASCII text", () => {
  for (const bytes of Object.values(SIZES)) {
    const text = JSON.stringify(orderOf(bytes));
    assertEquals(new TextEncoder().encode(text).length, bytes);
    assertEquals(text.length < bytes, bytes > 100);
  }
});

Deno.test("every driver does each of its operations", { ignore }, async () => {
  const matrix = {
    operations: OPERATIONS,
    interfaces: INTERFACES,
    sizes: ["100B" as const],
    nodes: [1],
    onlyTargets: false,
    hasPeers: false,
  };
  const rows = await measureMatrix({ matrix, seconds: 0.001, rounds: 1 });
  assert(!hasFailure(rows), matrixTable(rows));
  assertEquals(rows.length, OPERATIONS.length);
  for (const { cells: [nodejs] } of rows) {
    assert(nodejs && "serverUs" in nodejs && nodejs.serverUs > 0);
  }
});

Deno.test("a driver that only claims to have worked fails its batch", { ignore }, async () => {
  const tree = { root: new URL("../../", import.meta.url), label: "muster" };
  const { command, drivers } = await build(tree, []);
  const idle = ["sh", "-c", "echo {}; while read -r line; do echo {}; done"];
  await using stack = new AsyncDisposableStack();
  const servers = await startMuster(stack, command, 1);
  await using system = new System(
    servers,
    (name) => name === "idle" ? idle : drivers.nodejs as string[],
  );
  await assertRejects(
    () => system.run("idle", "write", orderOf(100), 16),
    Error,
    "No key was written",
  );
});

Deno.test("the table compares cells, and shows those that are skipped or have failed", () => {
  const figures = (perSecond: number, serverUs: number) => ({ perSecond, serverUs, clientUs: 7 });
  const row: Row = {
    nodes: 1,
    operation: "write",
    size: "5kB",
    cells: [
      { system: "etcd", client: "nodejs", ...figures(1_000, 50) },
      { system: "muster", client: "nodejs", ...figures(2_000, 100) },
      { system: "before", client: "nodejs", ...figures(500, 400) },
      { system: "muster", client: "http", ...figures(900, 150) },
      { system: "muster", client: "c", skipped: "not in this interface" },
      { system: "muster", client: "go", failed: "Lost 3 events" },
    ],
  };
  const table = matrixTable([row]).replaceAll(/ +/g, " ");
  assertStringIncludes(table, "nodejs 2,000 2.00 100 7 4.00 × before\n");
  assertStringIncludes(table, "http 900 0.90 150 7 1.50 × the server CPU of nodejs\n");
  assertStringIncludes(table, "c - - - - skipped: not in this interface\n");
  assertStringIncludes(table, "go - - - - FAILED: Lost 3 events");
  assert(hasFailure([row]));
});
