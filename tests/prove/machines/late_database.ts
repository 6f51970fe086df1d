import type { Lab } from "./lab.ts";
import { packageFor } from "./packages.ts";

const INSTALL = "muster machine upgrade --install postgresql,patroni,python3-etcd";

/**
 * Proves that a database can be added to servers that were set up without PostgreSQL's packages:
 * `muster postgres create` must name the command that installs them, and succeed after it.
 */
export async function proveLateDatabase(lab: Lab): Promise<void> {
  const [laptop] = await Promise.all([lab.laptop(), lab.boot("ada", "grace", "alan")]);
  await laptop.skipNpx();
  const flag = await packageFor(laptop);
  await laptop.run(`muster machine init ada grace alan ${flag}`);
  await laptop.refused("muster postgres create db", new RegExp(INSTALL));
  await laptop.run(`${INSTALL} ${flag}`);
  await laptop.run("muster postgres create db");
  lab.passed("postgres create names the command that installs its packages, and then succeeds");
}
