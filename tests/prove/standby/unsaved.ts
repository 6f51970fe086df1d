/** The scenarios in which a disk, an operator or a program's memory could cost data. */
import { existsSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { outputOf } from "../../support/output_of.ts";
import type { IsolatedHost } from "../support/isolated_host.ts";
import { APP } from "./application.ts";
import { inject, LEASE_MS } from "./faults.ts";
import { type Scenario, type StandbyLab, volumesOf } from "./lab.ts";
import { NODE, processesOf } from "./processes.ts";

export const UNSAVED: Record<string, Scenario> = {
  /** The standby confirms a file that its program never synced. The holder boots at once. */
  async "unsynced-upload"(lab, { holder, standby }) {
    await exec(lab, "seq 20000 > notes/upload");
    const digest = await exec(lab, "md5sum < notes/upload");
    await lab.settled(Date.now());
    await lab.cutPower(holder);
    await lab.nodes.powerOn(holder);
    assertEquals((await lab.settled(Date.now())).holder.name, holder.name);
    assertEquals(await exec(lab, "md5sum < notes/upload; rm notes/upload"), digest);
    assert(existsSync(`${await keptNotes(lab, standby, "crash")}/upload`));
  },

  async "emptied-volume"(lab, { standby }) {
    await exec(lab, "for page in $(seq 30); do echo $page >notes/page-$page; done");
    await lab.settled(Date.now());
    await exec(lab, "rm notes/page-*");
    await lab.settled(Date.now());
    const kept = await keptNotes(lab, standby, "emptied");
    assertEquals(Deno.readTextFileSync(`${kept}/page-1`), "1\n");
    assertStringIncludes(await lab.run("muster status"), "has lost most or all of its files");
  },

  /** Only the volumes' mount turns read-only, so the node goes on running. */
  async "read-only-holder"(lab, { holder, third }) {
    const [{ pid } = { pid: 0 }] = processesOf(holder, NODE);
    const onHolder = (script: string): Promise<string> =>
      outputOf(
        ["nsenter", "-m", "-p", "-t", `${pid}`, "sh", "-ec", script, "/var/lib/muster/volumes"],
        "/",
      );
    await onHolder('mount --bind -o ro "$0" "$0"');
    await lab.untilWrite(holder);
    await lab.until("a standby is ready", () => lab.observer.standby?.state === "ready");
    assertEquals(lab.observer.standby?.member?.name, third.name);
    await onHolder('umount --lazy "$0"');
  },

  /** Redis with its defaults saves only when it is told to stop. */
  async "redis-defaults"(lab, { holder }) {
    await lab.deployBeside("cache", holder, {
      standby: { afterMs: 120_000 },
      volumes: { data: { path: "data" } },
      programs: {
        redis: {
          command: "exec redis-server --dir data --port 6380 --appendonly no",
          protocol: "none",
        },
      },
    });
    const redis = (words: string): string => `muster exec cache -- redis-cli -p 6380 ${words}`;
    const untilUp = () =>
      lab.until("Redis is up", async () => await lab.attempt(redis("ping")) === 0);
    // Otherwise the ledger would fail over while the holder is cut off.
    const others = lab.hosts.filter((host) => host !== holder);
    const faults = {
      async quorum() {
        const heals = await Promise.all(others.map((host) => inject(lab, "cut", host)));
        await delay(LEASE_MS);
        for (const heal of heals) await heal();
      },
      async crash() {
        await (await inject(lab, "crash", holder).finally(() => delay(3_000)))();
      },
    };
    await untilUp();
    for (const [name, fault] of Object.entries(faults)) {
      await lab.run(redis(`set ${name} kept`));
      await fault();
      await untilUp();
      assertEquals(await lab.run(redis(`get ${name}`)), "kept", name);
    }
    await lab.run("muster undeploy cache");
  },
};

function exec(lab: StandbyLab, script: string): Promise<string> {
  return lab.run(`muster exec ${APP} -- sh -c '${script}'`);
}

/** The directory of the volume `notes` in a round that a standby has kept. */
async function keptNotes(lab: StandbyLab, standby: IsolatedHost, cause: string): Promise<string> {
  const find = () =>
    lab.observer.volumes.find(({ name }) => name === "notes")?.previousCopies
      ?.find(({ member, id }) => member.name === standby.name && id.endsWith(cause));
  await lab.until(`${standby.name} keeps the round before`, () => find() !== undefined);
  return `${volumesOf(standby)}/notes.previous-${find()?.id}/data`;
}
