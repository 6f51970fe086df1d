/**
 * Runs Directus twice, with `failover: true`: on replicated PostgreSQL with Redis, and on SQLite.
 * Under writes, each host gets the volumes of both, and loses power twice: once it boots at once,
 * and once it stays away until the failover is done. Then the host of a standby loses power.
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals, assertMatch } from "@std/assert";
import type { VolumeView } from "../../../lib/hosting/apps/protocol/mod.ts";
import { Webhook } from "../../support/alerts/webhook.ts";
import type { Fleet } from "../images/fleet.ts";
import type { Machine } from "../machines/machine.ts";
import { settledPrimary } from "../machines/observe.ts";
import { until } from "../machines/shell.ts";
import { awaitRounds, holderOf, listVolumes } from "../machines/volumes.ts";
import { CLIENT_HOST } from "../support/network_lab.ts";
import { Editors, type Loss, type Write } from "./directus_editors.ts";
import { installStack, setUpServers } from "./projects.ts";
import { DIRECTUS, DIRECTUS_SQLITE, PORTS } from "./stacks.ts";

const SERVER = "pg-directus-db";
const CACHE = "directus-redis";
const UPLOADS = "dir-files";

/** How long the site may take to return. On a busy machine, Directus starts slowly. */
export const RETURN_MS = 300_000;
/** How long a standby's host stays away, which is more than a lease lasts. */
const AWAY_MS = 20_000;
/** How long the latency is measured before the first cut. */
const QUIET_MS = 30_000;

/** One installation of Directus, and its users. */
interface Installation {
  readonly label: string;
  readonly app: string;
  readonly editors: Editors;
}

/** Proves that both sites return by themselves, with every acknowledged row and upload. */
export async function provePowerCuts(fleet: Fleet): Promise<void> {
  const { lab, laptop } = fleet;
  const servers = await setUpServers(fleet, "--install postgresql,patroni,python3-etcd");
  await using webhook = new Webhook(CLIENT_HOST);
  await using onPostgres = new Editors(servers, { port: PORTS.directus, hosts: [] });
  await using onSqlite = new Editors(servers, { port: PORTS.directusSqlite, hosts: [] });
  const sites: Installation[] = [
    { label: "PostgreSQL", app: "directus-app", editors: onPostgres },
    { label: "SQLite", app: "lite-app", editors: onSqlite },
  ];
  const apps = sites.map(({ app }) => app);
  /** The files of earlier writes have been read since the last cut. */
  let checkedAt = 0;

  try {
    await install();
    for (const server of servers) {
      await moveVolumesTo(server);
      await bootAtOnce(server);
      await failOver(server);
    }
    await loseStandby();
    checkedAt = 0;
    await checkWrites(servers[0]);
    report("every file is read again", ({ writes }) => `${writes.length} writes are intact`);
  } catch (error) {
    const logs = ["directus", "lite"].map((project) => `logs --project ${project} --lines 60`);
    for (const command of ["volume list", "ps", ...logs]) {
      console.error((await laptop.attempt(`muster ${command}`)).text);
    }
    throw error;
  }

  async function install(): Promise<void> {
    await laptop.run(`echo ${webhook.url("team")} | muster alerts add team`);
    for (const stack of [DIRECTUS, DIRECTUS_SQLITE]) await installStack(fleet, stack);
    for (const { editors } of sites) await editors.start(servers[0]);
    await awaitWrites(servers);
    await awaitProtection();
    const from = performance.now();
    await delay(QUIET_MS);
    report("each server accepts rows and uploads", ({ writes }) => latencySince(writes, from));
  }

  async function moveVolumesTo(server: Machine): Promise<void> {
    const volumes = await listVolumes(laptop);
    const elsewhere = apps.filter((app) => holderOf(servers, volumes, app) !== server);
    if (elsewhere.length === 0) return;
    const from = performance.now();
    for (const app of elsewhere) {
      await laptop.run(`muster volume move ${app}/${UPLOADS} ${server.name}`);
    }
    await checkWrites(server);
    report(`a move of ${elsewhere.join(" and ")} to ${server.name}`, pauseSince(from));
  }

  async function bootAtOnce(lost: Machine): Promise<void> {
    const { cutAt, what } = await losePower(lost, () => Promise.resolve());
    report(`${what}, and boots at once`, pauseSince(cutAt));
  }

  async function failOver(lost: Machine): Promise<void> {
    const earlierAlerts = webhook.messages("team").length;
    let unprotectedMs = 0;
    const { cutAt, what } = await losePower(lost, async () => {
      await awaitWrites(servers.filter((each) => each !== lost));
      const resumedAt = performance.now();
      await awaitInSync();
      unprotectedMs = performance.now() - resumedAt;
    });
    const items = webhook.messages("team").slice(earlierAlerts).flatMap(({ items }) => items);
    for (const site of sites) {
      assertMatch(
        items.map(({ message }) => message).join("\n"),
        new RegExp(
          `${site.app} has failed over from ${lost.name} .*no acknowledged write was lost`,
        ),
      );
      await compareOldFiles(site, lost);
    }
    const sync = `New standbys were in sync ${secondsOf(unprotectedMs)} s after writes resumed`;
    report(`${what}, and stays away. ${sync}`, pauseSince(cutAt));
  }

  /** The old holder may have uploads that got no response, but no others. */
  async function compareOldFiles({ app, editors }: Installation, holder: Machine): Promise<void> {
    const command = `muster volume compare ${app}/${UPLOADS} --node ${holder.name}`;
    const differences = await laptop.run(command);
    assertEquals(
      editors.writes.filter(({ id }) => differences.includes(id)).map(({ id }) => id),
      [],
    );
  }

  async function loseStandby(): Promise<void> {
    const volumes = await awaitInSync();
    const name = volumes.find(({ app }) => app === "lite-app")?.standby?.member?.name;
    const lost = servers.find((server) => server.name === name) as Machine;
    const { cutAt, what } = await losePower(lost, async () => {
      await delay(AWAY_MS);
      await awaitWrites(servers.filter((each) => each !== lost));
    });
    report(`${what}, which is the standby of lite-app`, pauseSince(cutAt));
  }

  /** Cuts the power until `whileAway` has ended, and then checks that no write is lost. */
  async function losePower(
    lost: Machine,
    whileAway: () => Promise<void>,
  ): Promise<{ cutAt: number; what: string }> {
    const primary = await awaitProtection();
    for (const { editors } of sites) editors.servers = servers.filter((each) => each !== lost);
    // Cut the network first, or the kernel would send TCP resets, unlike in a real power failure.
    const heal = lab.network.cut(lost.address);
    const cutAt = performance.now();
    await lost.powerOff();
    await whileAway();
    heal();
    await lost.boot();
    await lost.reachable();
    await laptop.run("muster health --wait --may-fail 1 --timeout 2m");
    await checkWrites(lost);
    return {
      cutAt,
      what: `${lost.name} loses power${lost === primary ? " with the primary" : ""}`,
    };
  }

  /** Waits until any host may fail. Returns that of PostgreSQL's primary. */
  async function awaitProtection(): Promise<Machine> {
    const primary = await settledPrimary(laptop, servers, SERVER);
    await awaitRounds(laptop, [CACHE]);
    await awaitInSync();
    return primary;
  }

  function awaitInSync(): Promise<VolumeView[]> {
    return until(async () => {
      const volumes = await listVolumes(laptop);
      for (const app of apps) {
        const standby = volumes.find((volume) => volume.app === app)?.standby;
        const isInSync = standby?.state === "ready" && standby.isInSync;
        assert(isInSync, `The standby of ${app} is ${JSON.stringify(standby)}`);
      }
      return volumes;
    }, RETURN_MS);
  }

  async function awaitWrites(entries: readonly Machine[]): Promise<void> {
    for (const { editors } of sites) editors.servers = entries;
    await Promise.all(sites.map(({ editors }) => editors.awaitWrites(RETURN_MS)));
  }

  async function checkWrites(entry: Machine): Promise<void> {
    await awaitWrites(servers);
    const startedAt = performance.now();
    await Promise.all(sites.map(async ({ label, editors }) => {
      const losses = await editors.takeLosses(entry, checkedAt);
      assertEquals(describe(losses, startedAt), "nothing", `Writes on ${label} are lost`);
    }));
    checkedAt = startedAt;
  }

  function report(event: string, outcomeOf: (editors: Editors) => string): void {
    const outcomes = sites.map(({ label, editors }) => `On ${label}, ${outcomeOf(editors)}`);
    lab.passed([event, ...outcomes].join(". "));
  }
}

function pauseSince(from: number): (editors: Editors) => string {
  return ({ writes }) => `writes stopped for ${secondsOf(longestGapMs(writes, from))} s`;
}

function latencySince(writes: readonly Write[], from: number): string {
  const times = writes.filter(({ kind, sentAt }) => kind === "upload" && sentAt > from)
    .map(({ sentAt, acknowledgedAt }) => Math.round(acknowledgedAt - sentAt))
    .sort((a, b) => a - b);
  const median = times[Math.floor(times.length / 2)];
  return `${times.length} uploads took ${median} ms at the median, and ${times.at(-1)} ms at most`;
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
  return parts.join(", ") || "nothing";
}

export function secondsOf(ms: number): string {
  return (ms / 1_000).toFixed(1);
}
