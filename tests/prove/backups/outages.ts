import { existsSync } from "node:fs";
import { assert, assertEquals, assertMatch } from "@std/assert";
import { outputOf } from "../../support/output_of.ts";
import { until } from "../support/host_nodes.ts";
import type { Heal } from "../support/network_lab.ts";
import { restoreDuring } from "./kills.ts";
import { serveRepository } from "./rest_server.ts";
import type { Site } from "./site.ts";
import { RESTORE_STEPS, RUN_STEPS } from "./steps.ts";

/** Suspends the node of the volume's member. */
export function freeze(site: Site): Promise<void> {
  const pids = site.grace.processes("^/.* --name grace");
  assert(pids.length > 0);
  return silence(site, () => {
    for (const pid of pids) Deno.kill(pid, "SIGSTOP");
    return () => pids.forEach((pid) => Deno.kill(pid, "SIGCONT"));
  });
}

/** Drops the packets between the master and the volume's member. */
export function cut(site: Site): Promise<void> {
  return silence(site, () => site.lab.cut(site.ada.address, [site.grace.address]));
}

async function silence(site: Site, begin: () => Heal): Promise<void> {
  let end: Heal | undefined;
  const heal = async () => {
    end?.();
    end = undefined;
    await site.ok("health --wait --may-fail 1 --timeout 2m");
    await site.checkNoElection();
    await site.settle();
  };
  try {
    site.addBulk();
    await site.backUpDuring("run", () => RUN_STEPS.volume().then(() => end = begin()));
    await heal();
    await site.backUp();
    await restoreDuring(
      site,
      "restore",
      () => RESTORE_STEPS.stop(site).then(() => end = begin()),
      heal,
    );
    await site.backUp();
  } finally {
    end?.();
  }
}

/** Fills the disk of the volume's member, before and during runs and restores. */
export async function fullMember(site: Site): Promise<void> {
  const filling = `${site.grace.disk}/filling`;
  const fillAt = async (step: Promise<number> | undefined) => {
    const pid = await step;
    if (pid) Deno.kill(pid, "SIGSTOP");
    await fill(filling);
    // The node may have noticed, and ended it.
    if (pid) await Promise.try(() => Deno.kill(pid, "SIGCONT")).catch(() => {});
  };
  const heal = async () => {
    Deno.removeSync(filling);
    await site.checkNoElection();
    await site.settle();
  };
  for (const name of ["state", "copies", "volume", "command"] as const) {
    site.addBulk();
    await site.backUpDuring(name, () => fillAt(RUN_STEPS[name](site)));
    await heal();
    await site.backUp();
  }
  for (const name of ["download", "merge", "stop"] as const) {
    const step = () => RESTORE_STEPS[name](site) as Promise<number>;
    await restoreDuring(site, `restore at ${name}`, () => fillAt(step()), heal);
  }
  await site.backUp();
}

/** Leaves the repository no space, and then too little for a volume. */
export async function fullRepository(site: Site): Promise<void> {
  const filling = `${site.repository}/../filling`;
  for (const [mebibytes, state] of [[0, "failed"], [20, "partial"]] as const) {
    site.addBulk(40);
    await fill(filling, mebibytes * 2 ** 20);
    const report = await site.backUpDuring(`${mebibytes} MiB free`, () => {});
    assertEquals(report.state, state);
    assertMatch(JSON.stringify(report), /no space left|disk is full/i);
    assert(await restoreDuring(site, "restore", () => {}, () => {}));
    Deno.removeSync(filling);
    await site.backUp();
  }
  await site.checkNoElection();
}

/** The repository accepts requests and answers none, amid a volume and then for a restore. */
export async function hang(site: Site): Promise<void> {
  using stack = new DisposableStack();
  const { signal } = stack.adopt(new AbortController(), (over) => over.abort());
  let isHung = false;
  await site.ok(`backups setup ${serveRepository(site.repository, () => isHung, signal)}`);
  site.addBulk();
  const report = await site.backUpDuring("run", async () => {
    await RUN_STEPS.volume();
    isHung = true;
    // Each further step would wait for another minute.
    await until("the volume is given up", () => !existsSync(`${site.volumes}/books/copies`));
    isHung = false;
  });
  assertMatch(String(report.missed[0]?.reason), /does not answer/);
  isHung = true;
  assert(!await restoreDuring(site, "restore", () => {}, () => void (isHung = false)));
  await site.backUp();
  await site.checkNoElection();
}

/** A `backup` command hangs, while the member's other volumes are stored and can be restored. */
export async function stuck(site: Site): Promise<void> {
  const backup = "until [ -e data/go ]; do sleep 1; done; date > $MUSTER_BACKUP_DIR/date";
  await site.deploy("archive", "cat", {}, {
    first: { path: "data", backup },
    second: { path: "other", backup: "date > $MUSTER_BACKUP_DIR/date" },
  });
  const running = site.backUp();
  await until("only the stuck volume is missing", async () => {
    return /partial, without volume:archive\/first$/.test(await site.ok("backups list"));
  });
  assertMatch(
    await site.ok("status --verbose"),
    /archive\/first: none; the next has been running for/,
  );
  Deno.writeTextFileSync(`${site.volumes}/../archive/first/data/go`, "");
  await running;
  assertEquals(JSON.parse(await site.restic("snapshots", "--json", "--tag", "interim=1")), []);
  await site.checkNoElection();
}

async function fill(path: string, leftBytes = 0): Promise<void> {
  await outputOf(["sh", "-c", '! cat /dev/zero > "$0"', path], "/");
  Deno.truncateSync(path, Deno.statSync(path).size - leftBytes);
}
