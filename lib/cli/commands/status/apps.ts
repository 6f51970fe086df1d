/** The applications and databases in `muster status`, with their replicas and standbys. */
import { primaryOf } from "../../../hosting/apps/copies/mod.ts";
import {
  type AppView,
  expectedCopies,
  type ReplicationView,
  standbyStateText,
  standbyText,
} from "../../../hosting/apps/protocol/mod.ts";
import { databaseIn } from "../../../hosting/procedures/mod.ts";
import {
  type AppHealth,
  type Health,
  namesText,
  type Snapshot,
} from "../../../monitoring/health/mod.ts";
import { formatBytes } from "../../terminal/mod.ts";
import { type Listing, NOTHING, type Row } from "./listing.ts";

/** A table of the applications, and one of the servers of `muster postgres`. */
export function appListings(snapshot: Snapshot, found: Health): Listing[] {
  const apps: Row[] = [];
  const databases: Row[] = [];
  for (const [index, app] of (snapshot.apps.value?.apps ?? []).entries()) {
    const { name, state, running, essentialHosts: hosts } = found.apps[index] as AppHealth;
    const who = `${hosts.length > 1 ? "one of " : ""}${namesText(hosts)}`;
    const notes = [...hosts.length > 0 ? [`stops if ${who} fails`] : [], ...standbyNotes(app)];
    const replication = databaseIn(app)?.replication;
    if (replication) databases.push({ name, state, notes, cells: copyCells(replication) });
    else apps.push({ name, state, notes, cells: [running ?? NOTHING, `${app.live ?? NOTHING}`] });
  }
  return [
    {
      noun: "application",
      headings: ["RUNNING", "RELEASE"],
      rows: apps,
      command: "muster releases",
    },
    {
      noun: "database",
      headings: ["PRIMARY", "COPIES", "LAG"],
      rows: databases,
      command: "muster postgres status",
    },
  ];
}

/** A line for each replicated volume and each standby, not sanitized. */
export function redundancyLines({ name: app, volumes = [] }: AppView): string[] {
  const standby = volumes.find((volume) => volume.standby)?.standby;
  const replicated = volumes.flatMap(({ name, path, replication }) => {
    if (replication === undefined || path === null) return [];
    const [primary, ready, lag] = copyCells(replication);
    const where = primary === NOTHING ? "no primary" : `primary on ${primary}`;
    return `${app}/${name}: ${where}, ${ready} copies ready${
      lag === NOTHING ? "" : `, lag ${lag}`
    }`;
  });
  return [...replicated, ...standby ? [`${app}: ${standbyText(standby)}`] : []];
}

function copyCells(replication: ReplicationView): string[] {
  const { copies } = replication;
  const lags = copies.flatMap(({ lagBytes }) => lagBytes ?? []);
  return [
    primaryOf(copies)?.member.name ?? NOTHING,
    `${copies.filter(({ isReady }) => isReady).length} of ${expectedCopies(replication)}`,
    lags.length > 0 ? formatBytes(Math.max(...lags)) : NOTHING,
  ];
}

function standbyNotes({ volumes = [] }: AppView): string[] {
  const standby = volumes.find((volume) => volume.standby)?.standby;
  if (standby === undefined || standby.awaitsHosts) return [];
  const state = standbyStateText(standby);
  return [`standby ${state}${standby.member ? ` on ${standby.member.name}` : ""}`];
}
