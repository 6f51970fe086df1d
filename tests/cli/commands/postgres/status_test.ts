import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { ClusterError, type Json } from "../../../../lib/base/core/mod.ts";
import type { Database } from "../../../../lib/hosting/procedures/mod.ts";
import { gatherStatus } from "../../../../lib/cli/commands/postgres/status_report.ts";
import { statusText } from "../../../../lib/cli/commands/postgres/status_text.ts";
import { paletteFor } from "../../../../lib/cli/terminal/mod.ts";

const PRIMARY = { number: 1, member: { id: "a", name: "ada" }, role: "primary", isReady: true };
const SERVER = {
  view: { name: "db", members: [], notes: [], placement: [], risks: [] },
  port: 15_432,
  replication: { copies: [PRIMARY] },
};

/** The status, given the replies of the primary's member and of the backups. */
async function textOf(usage: Json | ClusterError, backups: Json | ClusterError): Promise<string> {
  const reply = (value: Json | ClusterError) => () =>
    value instanceof ClusterError ? Promise.reject(value) : Promise.resolve(value);
  const client = { call: reply(usage), askMaster: reply(backups) };
  const [status] = await gatherStatus(client, [SERVER as unknown as Database], 1);
  assert(status);
  return statusText(status, paletteFor(false), " --context test");
}

Deno.test("a database's status escapes names and queries, and rounds periods inwards", async () => {
  const replaced = { kind: "replaced", owner: "shop", apps: [], bytes: 2 ** 30, connections: 0 };
  const text = await textOf({
    connections: 4,
    maxConnections: 92,
    databases: [{ ...replaced, name: "old" }, { ...replaced, name: "$(a)\n", bytes: null }, {
      ...replaced,
      name: "shop",
      kind: "linked",
    }, { ...replaced, name: "only", owner: "blog" }],
    queries: [{ database: "shop", calls: 4, totalMs: 2_000, maxMs: 900, text: "SELECT\n \x1b[2J" }],
    notes: [],
  }, {
    archives: [{ app: "db", periods: [{ from: 1, to: 9_999 }, { from: 20_100, to: 20_900 }] }],
  });
  assertEquals(text.split("\n").slice(4), [
    "DATABASE  KIND      APPLICATIONS  SIZE  CONNECTIONS",
    "old       replaced  -             1.0G            0",
    "$(a)\\x0a  replaced  -                -            0",
    "shop      linked    -             1.0G            0",
    "only      replaced  -             1.0G            0",
    "4 of 92 connections are in use",
    "To free 1.0G: muster postgres drop db old --context test",
    "To free its space: muster postgres drop db NAME --context test",
    "",
    "Slowest queries, by total time:",
    "DATABASE  CALLS   TOTAL    MEAN     MAX  QUERY",
    "shop          4  2.00 s  500 ms  900 ms  SELECT \\x1b[2J",
    "",
    "Restorable from 1970-01-01T00:00:01Z to 1970-01-01T00:00:09Z",
    "Restorable from 1970-01-01T00:00:20.900Z to 1970-01-01T00:00:20.900Z",
  ]);
});

Deno.test("a database's status shows its copies when nothing else answers", async () => {
  const cases = [
    { code: "TIMEOUT", note: "ada did not answer in time" },
    { code: "FAILED", note: "the reason" },
  ] as const;
  for (const { code, note } of cases) {
    const error = new ClusterError(code, "the reason");
    const text = await textOf(error, error);
    assertStringIncludes(text, "ada     primary");
    assertStringIncludes(text, `Cannot list its databases: ${note}`);
    assertStringIncludes(text, "Cannot tell which times can be restored: the reason");
  }
});
