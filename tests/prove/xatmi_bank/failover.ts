/**
 * `xatmi_bank.ts --failover`: XATMI servers transfer money through the XA switch (the two-phase
 * commit driver) for PostgreSQL, while a `muster postgres` database fails over. Afterwards the
 * ledger must match what the callers were told.
 */
import { connect } from "../../../lib/mod.ts";
import { LEDGER_SCHEMA, untilFinished } from "../../support/xatmi/clerks.ts";
import { until } from "../support/host_nodes.ts";
import type { NetworkLab } from "../support/network_lab.ts";
import { DatabaseLab } from "../postgres/database_lab.ts";
import { failOver, FAILOVERS } from "../postgres/failovers.ts";
import { audit, createQueues, programOf, SWITCH_BUILDS, Transfers } from "./transfers.ts";

/**
 * Deploys the XATMI test servers on all three hosts of the database, and inflicts each of
 * `FAILOVERS`. `cwd` has their executables, from `buildClerks`.
 */
export async function proveFailover(cwd: string, network: NetworkLab): Promise<void> {
  await using lab = new DatabaseLab(network, false);
  await lab.nodes.scenario(() => lab.create(), "create");
  await lab.sql(LEDGER_SCHEMA);
  await lab.startWriters();
  const token = Deno.readTextFileSync(`${lab.laptop.disk}/home/admin.token`).trim();
  await using admin = await connect({ clusterip: lab.hosts.map(({ address }) => address), token });
  await createQueues(admin);
  await deploy(cwd, lab);
  const load = new Transfers(admin, SWITCH_BUILDS);
  try {
    for (const name of Object.keys(FAILOVERS)) {
      const seconds = await failOver(lab, name, () => load.untilEachFormEnds());
      console.log(`${name}: work resumed within ${seconds} s. Transfers: ${load}`);
    }
  } finally {
    await load.stop();
  }
  await untilFinished(admin);
  await until("no branch is prepared", async () => await lab.sql("table pg_prepared_xacts") === "");
  await audit(admin, load, (await lab.sql("table ledger")).split("\n"));
  console.log(`Passed: ${load}`);
}

async function deploy(cwd: string, lab: DatabaseLab): Promise<void> {
  const programs: Record<string, unknown> = {};
  for (const build of SWITCH_BUILDS) {
    const file = `${build}-clerk`;
    Deno.copyFileSync(`${cwd}/${file}`, `${lab.laptop.disk}/home/shop/${file}`);
    for (const name of [`${build}-front`, `${build}-back`]) {
      const program = programOf(cwd, name, { XATMI_OPENINFO: '{"url": "${DATABASE_URL}"}' });
      programs[name] = { ...program, command: [`./${file}`, program.command[1]], minHealthyMs: 0 };
    }
  }
  const shop = { name: "shop", uses: ["db/postgres"], secrets: ["DATABASE_URL"], programs };
  lab.laptop.write("shop", { "services.json": JSON.stringify(shop) });
  await lab.run("muster deploy shop");
}
