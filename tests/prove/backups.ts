/**
 * Backs up and restores under faults, on three secured hosts that isolate their programs. Exits
 * with 1 unless earlier backups stay whole, every report is true, the next run is complete, and
 * only a killed master causes an election.
 *
 *     deno run -A tests/prove/backups.ts [--backups N] [--step NAME] [SCENARIO…]
 *
 * - `trees`: 50 random trees, or `--trees`, from `--seed` on, with each restic on the `PATH`.
 * - `sqlite`: 100 backups, or `--backups`, of databases under writes in both journal modes.
 * - `killTool`, `killMember`, `killMaster`: at each step of a run, or only at `--step`.
 * - `killRestore`: the same three victims, at each step of a volume's restore.
 * - `freeze`, `cut`: the volume's member stands still, or loses its connection to the master.
 * - `fullMember`, `fullRepository`, `hang`: a disk fills up, or the repository stops answering.
 * - `stuck`: a `backup` command hangs.
 * - `links`: a program links to files that it must not get.
 * - `removed`: a removed member returns with its old copy.
 * - `joined`: a volume is on a member that may not vote.
 *
 * All run by default, each on a new cluster. It needs root, restic, bubblewrap and
 * `/usr/bin/python3`.
 *
 * @module
 */
import { assert } from "@std/assert";
import { parseArgs } from "@std/cli/parse-args";
import { installedCommand, installedMain } from "../../scripts/package/installed.ts";
import { joined, links, removed } from "./backups/guards.ts";
import { killMaster, killMember, killRestore, killTool } from "./backups/kills.ts";
import { cut, freeze, fullMember, fullRepository, hang, stuck } from "./backups/outages.ts";
import { Site } from "./backups/site.ts";
import { sqlite } from "./backups/sqlite.ts";
import { trees } from "./backups/trees.ts";
import { NetworkLab } from "./support/network_lab.ts";

const SCENARIOS: ((site: Site, step?: string) => Promise<void>)[] = [
  ...[trees, sqlite, killTool, killMember, killMaster, killRestore],
  ...[freeze, cut, fullMember, fullRepository, hang, stuck, links, removed, joined],
];

const { _: names, ...flags } = parseArgs(Deno.args, { string: ["backups", "step"] });
const { step } = flags as { step?: string };
const chosen = names.map((name) => {
  const scenario = SCENARIOS.find((each) => each.name === name);
  assert(scenario, `Unknown scenario ${name}`);
  return scenario;
});
const lab = await NetworkLab.enter();
const command = installedCommand(await installedMain());
for (const scenario of chosen.length > 0 ? chosen : SCENARIOS) {
  const proof = scenario === trees
    ? trees()
    : Site.prove(lab, command, scenario.name, (site) => scenario(site, step));
  await proof.catch((error) => {
    console.error(error);
    Deno.exitCode = 1;
  });
}
console.log(Deno.exitCode === 0 ? "Passed" : "Failed");
