import { assert, assertEquals } from "@std/assert";
import { askAdmission } from "../../../lib/cluster/security/ask_admission.ts";
import { LinkGuard, type Token } from "../../../lib/cluster/security/mod.ts";
import { ADMISSIONS_PER_SECOND } from "../../../lib/cluster/security/rules/mod.ts";
import { hostOf } from "../../support/simulation/mod.ts";
import { SecuredWorld } from "../../sim/secured_world.ts";

/** Machines that are started in one moment. */
const CROWD = 200;

/** Asks for the certificate of a machine that has just been started. */
async function admit(cluster: SecuredWorld, token: Token): Promise<string> {
  const process = cluster.outside();
  const { clock, world } = process;
  const guard = new LinkGuard(cluster.certificates, () => clock.wallTime(), token.pin);
  const { network } = cluster.securedPorts(process);
  const ports = { clock, network: network(guard) };
  const through = [{ host: hostOf(1), port: 8001 }, { host: hostOf(2), port: 8001 }];
  const certificates = cluster.certificates;
  const pair = await certificates.newKeyPair();
  const node = world.nextId();
  const { id } = await askAdmission(ports, certificates, through, token, node, 10_000, pair);
  return id;
}

Deno.test("many machines are admitted, no faster than the master's rate limit", async () => {
  const cluster = await SecuredWorld.of(1, 1, 3);
  const token = await cluster.token("join");
  const { world } = cluster;
  const startedAt = world.now;
  const coming = Promise.all(Array.from({ length: CROWD }, () => admit(cluster, token)));
  const ids = await world.complete(coming, 60_000, "the crowd");
  assertEquals(new Set(ids).size, CROWD);
  const tookMs = world.now - startedAt;
  // Its pace is that of the master, and hardly less.
  const paceMs = 1_000 * CROWD / ADMISSIONS_PER_SECOND;
  assert(tookMs > 0.9 * paceMs && tookMs < 1.5 * paceMs, `${tookMs} ms`);
});
