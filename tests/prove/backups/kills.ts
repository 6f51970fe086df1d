import { assert, assertEquals } from "@std/assert";
import { checkDatabases, type Site } from "./site.ts";
import { RESTORE_STEPS, RUN_STEPS, type Step } from "./steps.ts";

/** A step's own process, or a host with all its processes. */
type Victim = "tool" | "grace" | "ada";

/** Kills restic, the staging of changed files, or the backup command. */
export function killTool(site: Site, only?: string): Promise<void> {
  return killInRuns(site, "tool", only);
}

/** Switches off the volume's member. */
export function killMember(site: Site, only?: string): Promise<void> {
  return killInRuns(site, "grace", only);
}

/** Switches off the master. */
export function killMaster(site: Site, only?: string): Promise<void> {
  return killInRuns(site, "ada", only);
}

async function killInRuns(site: Site, victim: Victim, only: string | undefined): Promise<void> {
  for (const [name, step] of chosen(RUN_STEPS, only)) {
    if (name === "release") await site.deploy("parrot", "cat", {});
    if (name === "volume") site.addBulk();
    const deletes = name === "forget" || name === "prune";
    // Its probes give the next run something to forget.
    if (deletes) await site.ok(`backups setup ${site.repository}`);
    // A run prunes once a day, and after a failure to delete.
    if (name === "prune") {
      await site.backUpDuring("before prune", () => kill(site, "tool", RUN_STEPS.forget));
    }
    await site.backUpDuring(name, () => kill(site, victim, step));
    site.addBulk(0);
    await revive(site, victim);
    await site.backUp();
    if (deletes) assertEquals(site.locks(), []);
  }
  await site.ok("backups verify");
  await site.checkNoElection();
}

/** Kills each victim at each step of a restore. */
export async function killRestore(site: Site, only?: string): Promise<void> {
  site.addBulk(40);
  await site.ledger("restored");
  await site.backUp();
  for (const [name, step] of chosen(RESTORE_STEPS, only)) {
    for (const victim of ["tool", "grace", "ada"] as const) {
      if (victim === "tool" && ["stop", "switch"].includes(name)) continue;
      const fault = () => kill(site, victim, step);
      await restoreDuring(site, `${victim} at ${name}`, fault, () => revive(site, victim));
    }
  }
  assert(await restoreDuring(site, "no fault", () => {}, () => site.checkNoElection()));
  await site.backUp();
}

/** Checks that the copy in use is the one that was reported. Returns whether it is the backup. */
export async function restoreDuring(
  site: Site,
  what: string,
  fault: () => Promise<unknown> | void,
  heal: () => Promise<unknown> | void,
): Promise<boolean> {
  const restoredAt = async () => /"restoredAt":\d+/.exec(await site.ok("volume list --json"))?.[0];
  const [current, before] = [await site.ledger(crypto.randomUUID()), await restoredAt()];
  const [, { code, err }] = await Promise.all([
    fault(),
    site.run("volume restore ledger/books --timeout 3m"),
  ]);
  await heal();
  const isRestored = (await site.ledger()).label !== current.label;
  console.log(`  ${what}: ${isRestored ? "restored" : "unchanged"}. ${err}`);
  if (!/outcome is unknown|restore goes on|does not run there/.test(err)) {
    assertEquals(isRestored, code === 0);
  }
  assertEquals(await restoredAt() !== before, isRestored);
  const previous = [...Deno.readDirSync(site.volumes)].map(({ name }) => name)
    .filter((name) => name.startsWith("books.previous-")).sort().at(-1);
  checkDatabases(`${site.volumes}/${isRestored ? previous : "books"}/data`, current);
  if (isRestored) await site.ok("volume delete ledger/books --previous --node grace");
  checkDatabases(`${site.volumes}/books/data`, await site.ledger());
  return isRestored;
}

function chosen(steps: Record<string, Step>, only: string | undefined): [string, Step][] {
  assert(only === undefined || only in steps, `Unknown step ${only}`);
  return Object.entries(steps).filter(([name]) => name === (only ?? name));
}

async function kill(site: Site, victim: Victim, step: Step): Promise<void> {
  const pid = await step(site);
  if (victim === "tool") Deno.kill(pid as number, "SIGKILL");
  else await site.nodes.powerOff(site[victim]);
}

async function revive(site: Site, victim: Victim): Promise<void> {
  if (victim !== "tool") await site.nodes.powerOn(site[victim]);
  if (victim !== "ada") await site.checkNoElection();
  await site.settle();
}
