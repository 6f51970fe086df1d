/**
 * Upgrades three servers from the last release as the manual says, under HTTPS requests. That
 * release has set up everything: a replicated database with its WAL archive, images with volumes, a
 * Compose project with standbys, backups and alerts.
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals, assertMatch } from "@std/assert";
import { VERSION } from "../../../lib/base/core/mod.ts";
import { Webhook } from "../../support/alerts/webhook.ts";
import { httpsSite } from "../machines/https.ts";
import type { Machine } from "../machines/machine.ts";
import { ALERT_MS, settledPrimary } from "../machines/observe.ts";
import { installRelease, packageFor } from "../machines/packages.ts";
import { until } from "../machines/shell.ts";
import { CLIENT_HOST } from "../support/network_lab.ts";
import { notes } from "./catalog.ts";
import type { Fleet } from "./fleet.ts";
import { OldProject, ORDERS, PROJECT_HOLDER, UPLOADS } from "./old_project.ts";
import { HTTP_VERSIONS, REFUSED, type Visit, Visitors } from "./visitors.ts";

/** The application that stores its notes in PostgreSQL. */
const ROWS = "rows.example.org";
const SECRET = crypto.randomUUID();
/** The application's response when a stopping primary closes its session or rejects its login. */
const CLOSED_SESSION =
  /error: 500 .*(terminating connection|closed the connection|already closed|is shutting down)/s;
/** How long clients can still reach a stopping primary: its node polls it twice a second. */
const STALE_ROUTE_MS = 1_000;

/** When a node was told to stop, and when the next one started, in Unix milliseconds. */
interface Restart {
  readonly stoppedAt: number;
  readonly startedAt: number;
}

/** What the replicated database has at some time. */
interface Moment {
  readonly time: string;
  /** The number of its rows, and their checksum. */
  readonly rows: string;
}

/** Proves that the upgrade loses nothing, and that restores, rollbacks and failovers still work. */
export async function proveUpgrade(fleet: Fleet): Promise<void> {
  const { lab, laptop } = fleet;
  const [nas, ...servers] = await Promise.all(
    [lab.server("nas"), fleet.server("ada"), fleet.server("grace"), fleet.server("alan")],
  );
  const [ada, grace] = servers;
  // With volumes on two servers, any order of upgrades forwards from old to new, and new to old.
  const holders = [ada, grace];
  const hosts = [ROWS, UPLOADS, ORDERS, ...holders.map(domainOf)];
  const { site, certsSetup } = await httpsSite(laptop, ada, hosts);
  const visitors = new Visitors(site);
  const project = new OldProject(fleet, servers, site, visitors);
  const registryPort = Number(fleet.registry.address.split(":")[1]);
  await using webhook = new Webhook(CLIENT_HOST);
  const alerts = (): string => webhook.messages("team").map((each) => each.description).join("\n");

  await setUpCluster();
  await deployApplications();
  const reconnectRegistry = lab.network.block(CLIENT_HOST, registryPort);
  const backedUpNotes = await project.notes();
  await backUp();
  const before = await markMoment();
  await upgrade();
  const after = await markMoment();
  const alertsAreDue = delay(ALERT_MS);
  await restartAndRollBack();
  await restoreTo(before, "before");
  await restoreTo(after, "after");
  await alertsAreDue;
  assertEquals(alerts(), "");
  lab.passed("no alert was sent");
  await project.operate();
  reconnectRegistry();
  await project.redeploy();
  await project.failOver();
  await project.restore(before.time, backedUpNotes);
  await losePrimary();

  async function setUpCluster(): Promise<void> {
    // ~/bin comes first in the path, so `muster` is the last release until `upgrade` removes this.
    await laptop.run(`ln -s ${await installRelease(laptop)} ~/bin/muster`);
    await fleet.machine(
      "init ada grace alan --install postgresql,patroni,python3-etcd",
      "released",
    );
    await laptop.run(`muster ${certsSetup}
      muster postgres create db; muster postgres link db rows
      muster postgres shell db rows -- -c 'CREATE TABLE notes (note text)'
      echo ${webhook.url("team")} | muster alerts add team`);
  }

  async function deployApplications(): Promise<void> {
    const images = ["v1", "v2"].map((version) => fleet.push(`notes:${version}`, notes(version)));
    await fleet.deploy("rows", {
      image: images[0],
      uses: ["db/postgres"],
      secrets: ["DATABASE_URL"],
      programs: { web: { minHealthyMs: 0, replicas: 2, http: { domain: ROWS } } },
    });
    for (const holder of holders) {
      const name = `files-${holder.name}`;
      const web = { minHealthyMs: 0, http: { domain: domainOf(holder) } };
      const volumes = { notes: { path: "/storage" } };
      const fields = { secrets: ["MOTTO"], volumes, programs: { web } };
      await laptop.run(`echo ${SECRET} | muster secret set ${name} MOTTO`);
      for (const image of images) {
        await fleet.write(name, { image, ...fields });
        await laptop.run(`muster deploy /srv/${name} --volume-on ${holder.name}`);
      }
    }
    await project.install();
    await settledPrimary(laptop, servers);
    await visitors.verify(servers);
    lab.passed(`three servers store notes with ${await laptop.run("muster --version")}`);
  }

  async function backUp(): Promise<void> {
    await fleet.backUpTo(nas);
    await until(async () => {
      assertMatch(await laptop.run("muster postgres status db"), /Restorable from/);
    });
  }

  /** Writes further notes first, so that no earlier backup has all the rows. */
  async function markMoment(): Promise<Moment> {
    await visitors.verify(servers);
    return { rows: await summarizeRows("rows"), time: new Date().toISOString() };
  }

  async function restoreTo({ time, rows }: Moment, name: "before" | "after"): Promise<void> {
    await laptop.run(`muster postgres restore db rows --at ${time} --as ${name}_upgrade`);
    assertEquals(await summarizeRows(`${name}_upgrade`), rows);
    lab.passed(`a restore to a time ${name} the upgrade has exactly its rows: ${rows}`);
  }

  function summarizeRows(database: string): Promise<string> {
    const query = "SELECT count(*), md5(string_agg(note, chr(10) ORDER BY note)) FROM notes";
    return laptop.run(`muster postgres shell db ${database} -- -Atc '${query}'`);
  }

  async function upgrade(): Promise<void> {
    await laptop.run("rm ~/bin/muster");
    const flag = await packageFor(laptop);
    const visits = await visitors.during(servers, async () => {
      await laptop.run(`muster machine upgrade ${flag}`);
      await laptop.run("muster postgres update db");
      await settledPrimary(laptop, servers);
    });
    const { members } = JSON.parse(await laptop.run("muster status --cluster --json"));
    for (const { version } of members) assertEquals(version, VERSION);
    const restarts = new Map<Machine, Restart>();
    for (const server of servers) restarts.set(server, await lastRestart(server));
    lab.passed(`forwarded ${countMixedVisits(visits, restarts)}`);
    lab.passed(`${visits.length} visits during the upgrade: ${countOutcomes(visits, restarts)}`);
  }

  async function restartAndRollBack(): Promise<void> {
    await assertRuns("v2");
    await laptop.run("muster restart files-ada/web");
    await assertRuns("v2");
    await laptop.run("muster rollback files-ada");
    await assertRuns("v1");
    lab.passed("without the registry, an image restarts and rolls back with its volume and secret");
  }

  async function assertRuns(version: string): Promise<void> {
    await visitors.verify(servers);
    assertEquals(await visitors.page(domainOf(ada), grace), `${version} ${SECRET}`);
  }

  async function losePrimary(): Promise<void> {
    const primary = await settledPrimary(laptop, servers);
    visitors.hosts.delete(domainOf(primary));
    const survivors = servers.filter((each) => each !== primary);
    await visitors.during(survivors, () => {
      lab.network.cut(primary.address);
      return primary.powerOff();
    });
    lab.passed(`the database fails over, and none of ${visitors.writes} writes is lost`);
    await until(() => assertMatch(alerts(), new RegExp(`${primary.name} is down`)));
    lab.passed(`the channel delivers:\n${alerts()}`);
  }
}

/** The host name of the application whose volume is on `holder`. */
function domainOf(holder: Machine): string {
  return `files-${holder.name}.example.org`;
}

/** The server with the volume that a site needs, if it needs one. */
function holderFor(host: string, restarts: Map<Machine, Restart>): Machine | undefined {
  const isOfProject = host === UPLOADS || host === ORDERS;
  return restarts.keys().find((server) =>
    isOfProject ? server.name === PROJECT_HOLDER : domainOf(server) === host
  );
}

async function lastRestart(server: Machine): Promise<Restart> {
  const timeOf = async (property: string): Promise<number> => {
    const show = `systemctl show muster --timestamp=us+utc -P ${property}`;
    return Number(await server.run(`date +%s%3N -d "$(${show})"`));
  };
  return {
    stoppedAt: await timeOf("ActiveExitTimestamp"),
    startedAt: await timeOf("ExecMainStartTimestamp"),
  };
}

/** Counts the visits that one version forwarded to the other. Each direction must have some. */
function countMixedVisits(visits: Visit[], restarts: Map<Machine, Restart>): string {
  // The program of `ORDERS` need not run on the server of its database's volume.
  const labels = visits.filter(({ error, host }) => !error && host !== ORDERS).map((visit) => {
    const holder = holderFor(visit.host, restarts);
    const [from, to] = [visit.server, holder].map((server) => {
      const restart = server && restarts.get(server);
      if (restart && visit.endedAt < restart.startedAt) return "old";
      return restart && visit.startedAt > restart.startedAt ? "new" : "unknown";
    });
    return `${from} to ${to} with HTTP/${visit.httpVersion}`;
  });
  const wanted = HTTP_VERSIONS.flatMap((version) =>
    ["old to new", "new to old"].map((direction) => `${direction} with HTTP/${version}`)
  );
  for (const label of wanted) assert(labels.includes(label), `No visit went from ${label}`);
  return tally(labels.filter((label) => wanted.includes(label)));
}

/** Counts the visits by outcome. The only failures may be those that the manual announces. */
function countOutcomes(visits: Visit[], restarts: Map<Machine, Restart>): string {
  /** Whether a visit ended after `server` began to stop, and began before it served that site. */
  function meetsRestart(visit: Visit, server: Machine): boolean {
    const { stoppedAt, startedAt } = restarts.get(server) as Restart;
    const firstServed = visits.find((each) =>
      each.server === server && each.host === visit.host && each.startedAt > startedAt &&
      !each.error
    );
    return visit.endedAt >= stoppedAt && visit.startedAt <= (firstServed?.endedAt ?? 0);
  }

  function outcomeOf(visit: Visit): string | undefined {
    const { error, host, server } = visit;
    const holder = holderFor(host, restarts);
    if (error === undefined) return "served";
    if (error === REFUSED && meetsRestart(visit, server)) return "refused by a restarting server";
    if (holder && host !== ORDERS && error.includes("error: 503") && meetsRestart(visit, holder)) {
      return "got 503 while their volume's server restarted";
    }
    if (holder && host === ORDERS && error.includes("error: 500") && meetsRestart(visit, holder)) {
      return "got 500 while their database's container restarted";
    }
    // A planned stop may fail a client briefly. Later connections must wait for the new primary.
    const previous = visits.findLast((each) =>
      each.host === host && each.server === server && each.httpVersion === visit.httpVersion &&
      each.endedAt < visit.endedAt - STALE_ROUTE_MS
    );
    const isRepeated = CLOSED_SESSION.test(previous?.error ?? "");
    return CLOSED_SESSION.test(error) && !isRepeated ? "lost their database session" : undefined;
  }

  assertEquals(visits.filter((visit) => !outcomeOf(visit)).map(describe), []);
  return tally(visits.flatMap((visit) => outcomeOf(visit) ?? []));
}

function describe({ startedAt, endedAt, host, server, httpVersion, error }: Visit): string {
  const time = `${new Date(endedAt).toISOString()} after ${endedAt - startedAt} ms`;
  return `${time}, ${host} on ${server.name} with HTTP/${httpVersion}: ${error}`;
}

function tally(labels: readonly string[]): string {
  const groups = Map.groupBy(labels, (label) => label);
  return [...groups].map(([label, { length }]) => `${length} ${label}`).join(", ");
}
