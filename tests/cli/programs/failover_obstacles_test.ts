/** The check before a rolling upgrade, when no member reports a running copy of a database. */
import { assertEquals, assertRejects } from "@std/assert";
import { ClusterError } from "../../../lib/base/core/mod.ts";
import { failoverObstacles } from "../../../lib/cli/programs/failover_obstacles.ts";

/** A cluster without living hosts, whose master answers with `list`. */
function obstaclesWith(list: () => Promise<object>): Promise<string[]> {
  const ask = () => Promise.resolve({ members: [] });
  return failoverObstacles({ ask, client: { call: list }, timeoutMs: 1_000 } as never);
}

function obstaclesOf(...roles: string[]): Promise<string[]> {
  const copies = roles.map((role, index) => (
    { number: index + 1, member: { id: `${index}`, name: `node${index}` }, role, isReady: false }
  ));
  const volumes = [{ app: "db", name: "data", replication: { copies } }];
  return obstaclesWith(() => Promise.resolve({ apps: [{ volumes }] }));
}

Deno.test("a database whose members are all silent cannot fail over", async () => {
  const obstacle = "db/data: copy 1 on node0 is down or silent";
  assertEquals(await obstaclesOf("away", "away", "away"), [obstacle]);
});

Deno.test("a stopped database is no obstacle", async () => {
  assertEquals(await obstaclesOf("stopped", "stopped", "away"), []);
});

Deno.test("a master that gives no list does not pass the check", async () => {
  for (const code of ["TIMEOUT", "NO_QUORUM", "NOT_READY"] as const) {
    const error = new ClusterError(code, "No list");
    await assertRejects(() => obstaclesWith(() => Promise.reject(error)), ClusterError, "No list");
  }
});
