// An application's volumes, the members that hold them, and their backups.
import { useQuery } from "../api.js";
import { badge, box, card, facts, hint, memberLink, table, when } from "../components.js";
import { bytes, cli, duration, latency, timestamp } from "../format.js";
import { h } from "../libraries.js";
import { isSecured } from "../store.js";

/** @import { Query } from "../api.js" */
/** @import { BackupStatus, VolumeBackup } from "../../../hosting/backups/protocol/mod.ts" */
/** @import { Problem } from "../../../monitoring/health/mod.ts" */
/** @import { CopyView, StandbyView, VolumeView } from "../../../hosting/apps/protocol/mod.ts" */

const KINDS = {
  single: "On one member",
  perMember: "One per member",
  copies: "Copies that its program replicates",
  source: "A mounted directory",
};

/** @param {{ volumes: readonly VolumeView[], problems: readonly Problem[] }} props */
export function Volumes({ volumes, problems }) {
  /** @type {Query<BackupStatus>} */
  const { data: status } = useQuery(isSecured() && "call/muster.backups", { op: "status" });
  const backupOf = (/** @type {VolumeView} */ { app, name }) =>
    status?.volumes.find((each) => each.app === app && each.name === name);
  const copied = volumes.find(({ standby }) => standby);
  return [
    problems.filter(({ subject }) => subject.kind === "backups").map(({ message }) =>
      box("notice doubtful", message)
    ),
    copied?.standby && standbyCard(copied.app, copied.standby),
    volumes.map((volume) => volumeCard(volume, backupOf(volume))),
  ];
}

const IN_SYNC = "Yes: it has every write that a response has acknowledged. That does not cover " +
  "jobs, WebSockets or data in memory";
const OUT_OF_SYNC = "No: responses do not wait, so it may lack acknowledged writes";

/**
 * @param {string} app
 * @param {StandbyView} standby
 */
function standbyCard(app, standby) {
  const { member, state, awaitsHosts, ageMs, pausedMs, isInSync, problem, failover } = standby;
  const lost = failover?.wasInSync ? "no acknowledged write was lost, but other writes" : "writes";
  return card(
    isInSync === undefined ? "Asynchronous standby" : "Standby",
    cli("volume", "list", app),
    problem && box("notice doubtful", problem),
    facts({
      "Member": member ? memberLink(member) : "None",
      "State": awaitsHosts ? "It follows when hosts join" : badge(state),
      "In sync": isInSync === undefined ? null : isInSync ? IN_SYNC : OUT_OF_SYNC,
      "Age": ageMs === null ? null : `${duration(ageMs)}; a failover loses the writes since then`,
      "Last pause": pausedMs === null ? null : latency(pausedMs),
      "Last failover": failover
        ? `From ${failover.from} to ${failover.to}; ${lost} since ` +
          `${timestamp(failover.lostSince)} may be missing`
        : null,
    }),
  );
}

/** @param {VolumeBackup} backup */
export function backupAge({ backedUpAt, leftOut }) {
  if (leftOut) return `Left out (${leftOut})`;
  return backedUpAt === null ? "None" : when(backedUpAt);
}

/**
 * @param {VolumeView} volume
 * @param {VolumeBackup | undefined} backup
 */
function volumeCard({ app, name, kind, path, copies, ...volume }, backup) {
  const { problem, movingTo, moveFailure, replication, previousCopies = [] } = volume;
  const previous = previousCopies.map((copy) => ({ ...copy, state: "previous" }));
  return card(
    name,
    cli("volume", "list", app),
    problem && box("notice bad", problem),
    movingTo && box("notice accent", `It is being moved to ${movingTo}`),
    moveFailure && box("notice doubtful", `The last move failed: ${moveFailure}`),
    facts({
      "Path": path === null ? "Not in the live release" : h("code", null, path),
      "Kept": KINDS[kind],
      "Last backup": backup ? backupAge(backup) : null,
    }),
    replication && copiesTable(replication.copies),
    table([...copies, ...previous], [
      ["Member", ({ member }) => memberLink(member)],
      ["State", ({ state }) => badge(state)],
      ["Size", (copy) => bytes(copy.bytes), "number"],
      ["Directory", ({ directory }) => directory && h("code", null, directory), "fill wide"],
    ], "No member holds it yet"),
    kind === "single" && previous.length > 0 &&
      hint("To see what a previous copy has:", cli("volume", "compare", `${app}/${name}`)),
  );
}

/** @param {readonly CopyView[]} copies Those of a volume that its program replicates. */
export function copiesTable(copies) {
  return table(copies, [
    ["Copy", ({ number }) => number, "number wide"],
    ["Member", ({ member }) => memberLink(member)],
    ["Role", ({ role }) => badge(role)],
    ["Ready", ({ isReady }) => isReady ? "Yes" : "No"],
    [
      "Can take over",
      ({ role, canTakeOver }) => role === "primary" ? null : canTakeOver ? "Yes" : "No",
    ],
    ["Lag", ({ lagBytes }) => bytes(lagBytes ?? null), "number wide"],
    ["Note", ({ note }) => note, "fill wide"],
  ], "No copy is left");
}
