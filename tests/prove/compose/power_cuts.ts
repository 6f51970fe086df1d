/**
 * Runs Directus with PostgreSQL, Redis and uploads from its Compose file, under writes, while each
 * host loses power twice: once it boots at once, and once it stays away until the failover is done.
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals } from "@std/assert";
import type { VolumeView } from "../../../lib/hosting/apps/protocol/mod.ts";
import type { Fleet } from "../images/fleet.ts";
import type { Machine } from "../machines/machine.ts";
import { until } from "../machines/shell.ts";
import { awaitRounds, holderOf, listVolumes } from "../machines/volumes.ts";
import { Editors, type Loss, type Write } from "./directus_editors.ts";
import { installStack, setUpServers } from "./projects.ts";
import { DIRECTUS } from "./stacks.ts";

const DATABASE = "directus-db";
const UPLOADS = "directus-app";
const APPS = [DATABASE, "directus-redis", UPLOADS];

/** How long the site may take to return. On a busy machine, Directus starts slowly. */
export const RETURN_MS = 300_000;
/** The least time that a host stays away, which is more than a standby waits. */
const AWAY_MS = 45_000;
/** How long after a round each host loses power. A round starts every 10 s. */
const AFTER_ROUND_MS = [0, 3_000, 6_000];

type Absence = "boots at once" | "stays away";

/** Proves that the site returns, and loses only writes that `volume list` did not call safe. */
export async function provePowerCuts(fleet: Fleet): Promise<void> {
  const { lab, laptop } = fleet;
  const servers = await setUpServers(fleet);
  await using editors = new Editors(servers);
  try {
    await installStack(fleet, DIRECTUS);
    await editors.start(servers[0]);
    await editors.awaitWrites(RETURN_MS);
    lab.passed("each server accepts rows and uploads");
    await cutEachHost();
  } catch (error) {
    const commands = ["volume list", "ps", "logs --project directus --lines 60"];
    for (const each of commands) console.error((await laptop.attempt(`muster ${each}`)).text);
    throw error;
  }

  /** Takes holders first, so that as many cuts as possible hit a volume. */
  async function cutEachHost(): Promise<void> {
    let remaining: Machine[] = servers;
    for (const afterRoundMs of AFTER_ROUND_MS) {
      const volumes = await listVolumes(laptop);
      const lost = remaining.find((each) => heldBy(each, volumes).length > 0) ??
        remaining[0] as Machine;
      await cut(lost, "boots at once", afterRoundMs);
      await cut(lost, "stays away", afterRoundMs);
      remaining = remaining.filter((each) => each !== lost);
    }
  }

  async function cut(lost: Machine, absence: Absence, afterRoundMs: number): Promise<void> {
    await awaitRounds(laptop);
    await delay(afterRoundMs);
    const listedAt = performance.now();
    const before = await listVolumes(laptop);
    const held = heldBy(lost, before);
    const cutAt = await losePowerAndReturn(lost, absence);
    // A round after the boot would carry any damage on to the standby.
    const after = await awaitRounds(laptop);
    const downMs = longestGapMs(editors.writes, cutAt);
    const losses = await editors.takeLosses(lost);
    const moved = held.filter((app) => holderOf(servers, after, app) !== lost);
    lab.passed(
      `${lost.name} loses power and ${absence}. Held: ${listed(held)}. Failed over: ` +
        `${listed(moved)}. Writes stopped for ${secondsOf(downMs)} s. Lost: ` +
        `${describe(losses, cutAt)}. Intact: ${editors.writes.length} writes`,
    );

    // PostgreSQL syncs each commit, so only a failover loses rows. Directus syncs no upload.
    const mayLose = (app: string): boolean => (app === DATABASE ? moved : held).includes(app);
    const unexpected = losses.filter(({ write, damage }) => {
      const app = damage === "missing row" ? DATABASE : UPLOADS;
      const lastRoundAt = listedAt - roundAgeMs(before, app);
      return !mayLose(app) || write.acknowledgedAt < lastRoundAt || write.sentAt > cutAt;
    });
    assertEquals(describe(unexpected, cutAt), "nothing", "These writes should have been safe");
  }

  /** Waits until all servers accept writes again. Returns when the power was off. */
  async function losePowerAndReturn(lost: Machine, absence: Absence): Promise<number> {
    editors.servers = servers.filter((each) => each !== lost);
    // Cut the network first, or the kernel would send TCP resets, unlike in a real power failure.
    const heal = lab.network.cut(lost.address);
    const cutAt = performance.now();
    await lost.powerOff();
    if (absence === "stays away") {
      await delay(AWAY_MS);
      await until(async () => assertEquals(heldBy(lost, await listVolumes(laptop)), []));
      await editors.awaitWrites(RETURN_MS);
    }
    heal();
    await lost.boot();
    await lost.reachable();
    await editors.awaitWrites(RETURN_MS);
    editors.servers = servers;
    await editors.awaitWrites(RETURN_MS);
    await laptop.run("muster health --wait --may-fail 1 --timeout 2m");
    return cutAt;
  }

  function heldBy(server: Machine, volumes: readonly VolumeView[]): string[] {
    return APPS.filter((app) => holderOf(servers, volumes, app) === server);
  }
}

/** The age of the last round that an application's standby has confirmed. */
export function roundAgeMs(volumes: readonly VolumeView[], app: string): number {
  const standby = volumes.find((volume) => volume.app === app)?.standby;
  assert(standby?.state === "ready", `The standby of ${app} is ${JSON.stringify(standby)}`);
  assert(typeof standby.ageMs === "number");
  return standby.ageMs;
}

/** The longest time since `from` in which no write was acknowledged. */
export function longestGapMs(writes: readonly Write[], from: number): number {
  const times = writes.map(({ acknowledgedAt }) => acknowledgedAt).filter((time) => time > from);
  return Math.max(...times.map((time, index) => time - (times[index - 1] ?? from)));
}

export function describe(losses: readonly Loss[], cutAt: number): string {
  const groups = Map.groupBy(losses, ({ write, damage }) => `${write.kind}s (${damage})`);
  const parts = Array.from(groups, ([label, group]) => {
    const oldestAt = Math.min(...group.map(({ write }) => write.acknowledgedAt));
    return `${group.length} ${label} of the last ${secondsOf(cutAt - oldestAt)} s`;
  });
  return listed(parts);
}

function listed(items: readonly string[]): string {
  return items.join(", ") || "nothing";
}

export function secondsOf(ms: number): string {
  return (ms / 1_000).toFixed(1);
}
