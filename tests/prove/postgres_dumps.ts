/**
 * Moves real applications to `muster postgres`. Each fills a database on a server of its own. Its
 * dump is imported, and the deployed application must then read the old rows and write new ones.
 *
 * - `django`: a project with PostGIS and earthdistance, which then migrates and gets a staging
 * copy.
 * - `redmine`: Redmine, from PostgreSQL 13.
 * - `rails`: Debian's Rails with the four databases that Rails 8 has by default, and a worker that
 *   shares them. Both are then unlinked.
 *
 * The arguments select among those:
 *
 *     deno run -A tests/prove/postgres_dumps.ts [django] [redmine] [rails]
 *
 * It needs root on Debian 12, current package lists, micromamba, and Patroni 4.0.7 or later under
 * `/usr`. It installs Debian's packages on this machine and leaves them there. The applications
 * cannot reach any outside network.
 *
 * @module
 */
import { assert } from "@std/assert";
import { MAIN } from "../support/main_module.ts";
import { moveDjango } from "./postgres_dumps/django.ts";
import { moveRails } from "./postgres_dumps/rails.ts";
import { moveRedmine } from "./postgres_dumps/redmine.ts";
import { installDumpPackages, PACKAGES_PATH } from "./real_apps/packages.ts";
import { HostNodes, typeOn } from "./support/host_nodes.ts";
import { IsolatedHost } from "./support/isolated_host.ts";
import { isInLab, MEMBER_HOSTS, NetworkLab } from "./support/network_lab.ts";

const SCENARIOS: Record<string, (laptop: IsolatedHost, host: IsolatedHost) => Promise<void>> = {
  django: moveDjango,
  redmine: moveRedmine,
  rails: moveRails,
};
const names = Deno.args.length > 0 ? Deno.args : Object.keys(SCENARIOS);
for (const name of names) assert(name in SCENARIOS, `No scenario ${name}`);

if (!isInLab()) await installDumpPackages();
const lab = await NetworkLab.enter();
Deno.env.set("PATH", `${PACKAGES_PATH}:${Deno.env.get("PATH")}`);
await using stack = new AsyncDisposableStack();
const directory = await Deno.makeTempDir({ prefix: "muster-dumps-" });
stack.defer(() => Deno.remove(directory, { recursive: true }));
const host = new IsolatedHost(lab, directory, "ada", MEMBER_HOSTS[0] as string);
const laptop = new IsolatedHost(lab, directory, "laptop", MEMBER_HOSTS[1] as string);
const nodes = stack.use(new HostNodes());

await nodes.scenario(create);
for (const name of names) await nodes.scenario(() => SCENARIOS[name]!(laptop, host), name);
console.log("Passed");

async function create(): Promise<void> {
  host.install(MAIN);
  laptop.install(MAIN);
  await nodes.found(laptop, [host], (node) => IsolatedHost.unprivileged(`${node} --isolate`));
  await typeOn(laptop, "muster postgres create db --copies 1");
}
