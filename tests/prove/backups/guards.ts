import { existsSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals, assertMatch } from "@std/assert";
import { outputOf } from "../../support/output_of.ts";
import { until } from "../support/host_nodes.ts";
import { type Site, sourceOf } from "./site.ts";

const DATA = "/var/lib/muster";
/** The program rarely wins the race, so the runs go on until it has. */
const [FEWEST_RUNS, MOST_RUNS] = [4, 40];
/** Several rounds of a member's reports to the master. */
const WATCH_MS = 5_000;

/** A program's links lead neither restic nor the staging of its files to anything private. */
export async function links(site: Site): Promise<void> {
  const canary = crypto.randomUUID();
  const onDisk = (path: string) => path.replace("/var/lib", site.grace.disk);
  await site.deploy("other", "cat", {}, { files: { path: "storage", backup: false } });
  const own = `${DATA}/muster.backups`;
  const planted = [DATA, `${DATA}/volumes/other/files/data`, own, `${own}/cache`, site.repository];
  // This stands for the directory of another restic, whose name no program knows.
  const keys = `${own}/keys/${crypto.randomUUID()}`;
  for (const directory of [...planted, keys].map(onDisk)) {
    plant(directory, canary);
    using database = new DatabaseSync(`${directory}/canary.db`);
    database.exec(`CREATE TABLE canary AS SELECT '${canary}'`);
  }
  // restic may read this one, which shows that the program does win the race.
  const control = crypto.randomUUID();
  const targets = [
    ...planted,
    "../../../other/files/data",
    `${own}/keys`,
    "/proc/self",
    "/tmp",
    "../control",
  ];
  const files = {
    "swapper.py": sourceOf("swapper.py"),
    "targets.json": JSON.stringify(Array(4).fill(targets).flat()),
  };
  // A failed copy of a database would keep restic from starting, so one application has none.
  const apps = ["plain", "databases"];
  const homeOf = (app: string) => onDisk(`${DATA}/volumes/${app}/files`);
  for (const app of apps) {
    await site.deploy(app, `/usr/bin/python3 swapper.py ${app}`, files, {
      files: { path: "storage" },
    });
    await site.ok(`call ${app} 0`);
    plant(`${homeOf(app)}/control`, control);
  }
  await site.ok("backups setup --keep-hourly 48");
  await site.backUp();
  for (const app of apps) Deno.writeTextFileSync(`${homeOf(app)}/data/swap`, "");
  const wins = new Set<string>();
  for (let count = 1; count <= (wins.size > 0 ? FEWEST_RUNS : MOST_RUNS); count++) {
    const report = await site.backUpDuring(`run ${count}`, () => {});
    assert(report.state !== "failed" && report.missed.every(({ part }) => part.endsWith("/files")));
    // This includes the snapshots that the run has rejected.
    const tags = apps.map((app) => `--tag=run=${report.number},part=volume:${app}/files`);
    for (const { id } of JSON.parse(await site.restic("snapshots", "--json", ...tags))) {
      const archive = await site.restic("dump", id, "/");
      for (const secret of [canary, site.password]) {
        assert(!archive.includes(secret), `${id} leaks`);
      }
      if (archive.includes(control)) wins.add(id);
    }
  }
  console.log(
    `  ${await site.ok("call plain 0")} swaps; a link was followed in ${wins.size} snapshots`,
  );
  assert(wins.size > 0, "The program never won the race, so this proves nothing");
  for (const app of apps) {
    await site.ok(`volume restore ${app}/files`);
    assert(Deno.lstatSync(`${homeOf(app)}/data/file0`).isSymlink);
    await site.ok(`undeploy ${app}`);
    await checkLacks(homeOf(app), canary, site.password);
  }
  for (const each of planted) {
    assertEquals(Deno.readTextFileSync(`${onDisk(each)}/canary0`), canary);
  }
  await site.checkNoElection();
}

/** A member that was cut off and removed comes back: running, restarted, and as a new member. */
export async function removed(site: Site): Promise<void> {
  const { grace, alan, nodes } = site;
  await site.ledger("restored");
  await site.backUp();
  await site.ledger("old");
  {
    using stack = new DisposableStack();
    stack.defer(site.lab.cut(grace.address));
    assertMatch((await site.run("volume restore ledger/books --to alan")).err, /remove grace/);
    await until(
      "grace is removed",
      async () => (await site.run("remove grace --force")).code === 0,
    );
    assertMatch(await site.ok("volume restore ledger/books --to alan"), /only cut off/);
    await site.ok("volume restore ledger/dump");
    assertEquals((await site.ledger()).label, "restored");
  }
  const checkUnused = async () => {
    await until("the old program has stopped", () => !grace.runs("ledger.py"));
    await delay(WATCH_MS);
    assert(!grace.runs("ledger.py"));
  };
  await checkUnused();
  await nodes.powerOff(grace);
  await nodes.powerOn(grace).catch(() => console.log("  the removed node does not start"));
  await checkUnused();
  await rejoin(site, "--voter");
  await site.ok("health --wait --may-fail 1 --timeout 2m");
  assertEquals((await site.ledger()).label, "restored");
  assertMatch(await site.ok("volume list --json"), /"grace"},"state":"old"/);
  await nodes.powerOff(alan);
  await until("alan is removed", async () => (await site.run("remove alan --force")).code === 0);
  await checkUnused();
  assertEquals((await site.run("volume list --json")).out.includes('"current"'), false);
  for (const name of ["books", "dump"]) await site.ok(`volume restore ledger/${name} --to grace`);
  assertEquals((await site.ledger()).label, "restored");
  await site.backUp();
}

/** A member that may not vote gets no job, and so no credentials. */
export async function joined(site: Site): Promise<void> {
  const { alan } = site;
  await site.nodes.powerOff(alan);
  await until("alan is removed", async () => (await site.run("remove alan --force")).code === 0);
  await rejoin(site, "--join", alan);
  await site.deploy(
    "edge",
    "cat",
    {},
    { files: { path: "storage" } },
    "--volume-on alan --approve alan",
  );
  await site.ok(`backups setup ${site.repository}`);
  const { state, missed } = await site.backUpDuring("run", () => {});
  assertEquals([state, missed.map(({ part }) => part)], ["partial", ["volume:edge/files"]]);
  assertMatch((await site.run("volume restore ledger/books --to alan")).err, /may not vote/);
  // A member creates this directory for its first job.
  assert(!existsSync(`${alan.disk}/muster/muster.backups`));
  await checkLacks(alan.disk, site.password);
}

/** Starts a host as a new member, with only the volumes of its old data directory. */
async function rejoin(site: Site, kind: "--voter" | "--join", host = site.grace): Promise<void> {
  await site.nodes.powerOff(host);
  for (const { name } of [...Deno.readDirSync(`${host.disk}/muster`)]) {
    if (name !== "volumes") Deno.removeSync(`${host.disk}/muster/${name}`, { recursive: true });
  }
  host.write(".", { "join.token": await site.ok(`token create ${kind}`) });
  await site.nodes.powerOn(host);
}

/** Writes the files that `swapper.py` also has in its own directories. */
function plant(directory: string, text: string): void {
  Deno.mkdirSync(directory, { recursive: true });
  for (let at = 0; at < 30; at++) Deno.writeTextFileSync(`${directory}/canary${at}`, text);
}

async function checkLacks(directory: string, ...secrets: string[]): Promise<void> {
  const script = 'grep -rlF "$0" .; test $? = 1';
  await outputOf(["sh", "-c", script, secrets.join("\n")], directory);
}
