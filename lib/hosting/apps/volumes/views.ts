import { type Application, hasDatabaseLayout, hasImageUsers, programsOf } from "../config/mod.ts";
import { copyText, copyViews, primaryOf } from "../copies/mod.ts";
import { hasOneCopyByChoice, hasOneCopyNote } from "../first_host.ts";
import { USER_POOL_TAG } from "../placement/mod.ts";
import {
  expectedCopies,
  type ReplicationView,
  type StandbyView,
  userPoolAdvice,
  type VolumeCopyView,
  type VolumeView,
} from "../protocol/mod.ts";
import {
  type AppRecord,
  type CopySet,
  holdersOf,
  releaseOf,
  type VolumeRecord,
} from "../records.ts";
import { strandedProgram } from "./home.ts";
import type { VolumePlace } from "../volume_inventory.ts";
import { convertCommand, otherUsersText, suitsUsers } from "./owners.ts";
import { isCopyOn, named, pathOf } from "./rules.ts";
import { copyOn, eligibleHosts, namesOf, previousOn, type VolumeHost } from "./survey.ts";

/** An application's volumes: those on record, and any other that a member has a directory for. */
export function volumeViews(
  record: AppRecord,
  hosts: readonly VolumeHost[],
  standby?: StandbyView,
): VolumeView[] {
  const { name: app, pastFailover } = record;
  const live = releaseOf(record, record.live)?.application;
  const holders = holdersOf(record, live).map(({ id }) => id);
  const found = hosts.flatMap(({ copies = [], previous = [] }) => [...copies, ...previous])
    .filter((copy) => copy.app === app);
  const names = new Set([...Object.keys(record.volumes ?? {}), ...found.map(({ name }) => name)]);
  return [...names].sort().map((name) => {
    const volume = named(record.volumes, name);
    const options = named(live?.volumes, name);
    const place = { app, name, source: options?.source };
    const eligible = live && options ? eligibleHosts(record, live, hosts) : [];
    const placed = eligible.filter(({ id }) => holders.length === 0 || holders.includes(id));
    const copies = copiesOf(place, volume, hosts, placed);
    const { kind = "single", holder, movingTo, moveFailure, restoredAt, replacement } = volume ??
      {};
    const hasCommands = copyOn(hosts.find(({ id }) => id === holder?.id), place)?.hasCommands;
    const home = movingTo ?? holder;
    const host = eligible.find(({ id }) => id === home?.id);
    const program = live && host && strandedProgram(live, host);
    const stranded = host === undefined ? "no program is" : program && `${program} is not`;
    const problem = options && !volume?.copies &&
      (problemOf(place, copies, hosts, kind === "single" ? standby : undefined) ??
        usersProblem(live, name, volume) ??
        poolProblem(live, hosts.find(({ id }) => id === home?.id)) ??
        (home && stranded && strandedText(stranded, home.name)));
    const previousCopies = hosts.flatMap((host) => {
      const member = { id: host.id, name: host.name };
      return previousOn(host, place).map(({ id, bytes, directory }) => ({
        member,
        id,
        bytes,
        directory,
      }));
    });
    return {
      app,
      name,
      kind,
      ...volume?.hasImageUsers && { hasImageUsers: true },
      path: options ? pathOf(options) : null,
      copies,
      ...previousCopies.length > 0 && { previousCopies },
      ...movingTo && { movingTo: movingTo.name },
      ...movingTo?.isPreparing && { moveAwaits: hasCommands ? "commands" : "copy" },
      ...moveFailure && { moveFailure },
      ...restoredAt && { restoredAt },
      ...volume?.moved && volume.moved.epoch === volume.epoch && { movedAt: volume.moved.at },
      ...problem && { problem },
      ...standby && options && kind === "single" && { standby, ...promotionOf(record) },
      ...!standby && kind === "single" && pastFailover && { pastFailover },
      ...volume?.copies && replicationOf(record, name, volume.copies, hosts, options !== undefined),
      ...replacement?.problem && { problem: `its restore is stuck: ${replacement.problem}` },
    };
  });
}

/** A promotion of the standby looks like a move, so that the same commands can follow it. */
function promotionOf({ standby }: AppRecord): Pick<VolumeView, "movingTo" | "moveFailure"> {
  const { member, handover, takeover, failure } = standby ?? {};
  if (member !== undefined && (handover || takeover)) return { movingTo: member.name };
  return failure === undefined ? {} : { moveFailure: failure };
}

/** A member that has restarted without its pool of user ids cannot use such a volume. */
function poolProblem(live?: Application, host?: VolumeHost): string | undefined {
  if (host === undefined || !hasImageUsers(live) || USER_POOL_TAG in host.tags) return undefined;
  return userPoolAdvice([host.name]);
}

/** A conversion, a restore or an adoption may leave files that the live release cannot use. */
function usersProblem(
  live: Application | undefined,
  name: string,
  volume?: VolumeRecord,
): string | undefined {
  if (!live || !volume?.holder || volume.movingTo || suitsUsers(volume, live)) return undefined;
  return `it is ${otherUsersText(live)}: deploy or roll back to a release that matches, or run ` +
    convertCommand(live, [name]);
}

function strandedText(subject: string, member: string): string {
  return `${subject} placed on ${member}: deploy with an "on" that matches it`;
}

/** The status of a replicated volume. `isUsed` says whether the live release declares it. */
function replicationOf(
  record: AppRecord,
  name: string,
  { wanted, needsAdoption, hasBegun, failover }: CopySet,
  hosts: readonly VolumeHost[],
  isUsed: boolean,
): Pick<VolumeView, "replication" | "problem"> {
  const copies = copyViews(record, (id) => hosts.find((host) => host.id === id));
  const title = `${record.name}/${name}`;
  const advice = `run muster volume adopt ${title} NODE, or muster volume restore ${title}`;
  const stopped = copies.map(({ note: _note, ...copy }) =>
    copy.role === "standby" ? { ...copy, role: "stopped" as const } : copy
  );
  if (!isUsed || needsAdoption) {
    const problem = `the cluster does not know which copy is the latest: ${advice}`;
    return { replication: { wanted, copies: stopped, warnings: [] }, ...isUsed && { problem } };
  }
  const isAlone = hasOneCopyByChoice(record, hosts, copies);
  const warnings = copies.filter((copy) => !isAlone || !hasOneCopyNote(copy))
    .flatMap((copy) => copyText(copy) ?? []);
  const replication: ReplicationView = {
    wanted,
    copies,
    warnings,
    ...failover && { failover },
    ...isAlone && { awaitsHosts: true },
  };
  const live = releaseOf(record, record.live)?.application;
  if (primaryOf(copies) === undefined) {
    const soleHost = copies.length === 1 && hosts.find(({ id }) => id === copies[0]?.member.id);
    const program = soleHost && soleHost.isPresent && live && strandedProgram(live, soleHost);
    if (program) {
      const problem = strandedText(`${program} is not`, soleHost.name);
      return { replication: { wanted, copies: stopped, warnings: [], phase: "stranded" }, problem };
    }
    const mayRecover = copies.some(({ role }) => role === "standby" || role === "primary");
    // A copy that has stopped for any reason other than `muster stop` has a note.
    const idle = copies.filter(({ role, note }) => role === "stopped" && note === undefined);
    if (live && idle.length > 0 && !mayRecover) {
      const server = programsOf(live).find(({ plan }) => plan.tcp?.primary !== undefined);
      const problem = `it is stopped: run muster start ${record.name}/${server?.plan.name}`;
      // If only some were stopped, the loss of the others is an outage.
      const isIntended = idle.length === copies.length;
      return { replication: { ...replication, ...isIntended && { phase: "stopped" } }, problem };
    }
    if (hasBegun || copies.length === 0) {
      const wait = mayRecover ? " Wait a minute: that is normal during a failover or restart." : "";
      const problem =
        `no copy accepts writes.${wait} Only if the latest copies are lost for good, ${advice}`;
      return { replication, problem };
    }
    const problem = "its first copy is not the primary yet";
    return { replication: { ...replication, phase: "beginning" }, problem };
  }
  if (copies.length < expectedCopies(replication)) {
    warnings.push(
      "each further copy needs another member that may vote and can run it. " +
        "If a host was removed, add one with muster machine add",
    );
    if (hosts.length === 1 && live && hasDatabaseLayout(live)) {
      warnings.push(
        `to stay on one host, run muster postgres set ${record.name} --accept-one-copy`,
      );
    }
  }
  return { replication };
}

/** The directories that exist, and those that should. */
export function copiesOf(
  place: VolumePlace,
  volume: VolumeRecord | undefined,
  hosts: readonly VolumeHost[],
  placed: readonly VolumeHost[],
): VolumeCopyView[] {
  const { kind, holder } = volume ?? {};
  const replicaHolders = volume?.copies?.placed.map(({ member }) => member);
  const mountHosts = kind === "source" ? placed : [];
  const expected = replicaHolders ?? (holder ? [holder] : mountHosts);
  const markers = hosts.flatMap((host) => copyOn(host, place)?.marker ?? []);
  // A moved copy is one epoch behind its record until a program has used it.
  if (volume) markers.push({ id: volume.id, epoch: volume.epoch - Number(!volume.moveFailure) });
  const members = new Map([...expected, ...hosts].map(({ id, name }) => [id, { id, name }]));
  return [...members.values()].flatMap((member): VolumeCopyView | [] => {
    const host = hosts.find(({ id }) => id === member.id);
    const copy = copyOn(host, place);
    const { marker, bytes = null, directory = null, previous } = copy ?? {};
    const view = (state: VolumeCopyView["state"]) => ({
      member,
      state,
      bytes,
      directory,
      ...previous && { previous },
    });
    const isValid = volume !== undefined && isCopyOn(volume, member.id, marker);
    if (expected.some(({ id }) => id === member.id)) {
      return view(host?.copies === undefined ? "away" : isValid ? "current" : "missing");
    }
    if (copy === undefined) return [];
    if (place.source !== undefined) return isValid ? view("current") : [];
    if (kind === "perMember") return view("current");
    const isOld = marker !== undefined && !volume?.copies?.needsAdoption &&
      markers.some((other) => other.id === marker.id && other.epoch > marker.epoch);
    return view(isOld ? "old" : "unclaimed");
  }).sort((a, b) => a.member.name < b.member.name ? -1 : 1);
}

/** Why a volume cannot be used where it is needed, and what to do. */
export function problemOf(
  { app, name, source }: VolumePlace,
  copies: readonly VolumeCopyView[],
  hosts: readonly VolumeHost[],
  standby?: StandbyView,
): string | undefined {
  const those = (wanted: VolumeCopyView["state"]) =>
    copies.filter(({ state }) => state === wanted).map(({ member }) => member);
  const missing = those("missing");
  const [away] = those("away");
  const [unclaimed] = those("unclaimed");
  if (source !== undefined) {
    return missing[0] && `${source} is not mounted on ${namesOf(missing)}, or lacks its marker`;
  }
  const isIntact = missing.length === 0 && away === undefined;
  if (standby?.isPromotable || (standby?.state === "undecided" && isIntact)) return standby.problem;
  // If a new holder really lacks its files, it reports that, and the standby then has a problem.
  const isJustPromoted = standby?.failover && standby.state === "filling" && !standby.problem;
  if (isJustPromoted && missing.length > 0) {
    return `${namesOf(missing)} is putting the standby's files in place`;
  }
  const adopt = `muster volume adopt ${app}/${name}`;
  const recovery = unclaimed === undefined
    ? `run muster volume restore ${app}/${name}, or put its files back, then run ${adopt} NODE`
    : `to use the copy on ${unclaimed.name}, run ${adopt} ${unclaimed.name}`;
  const takeover = standby && takeoverText(standby);
  const advice = takeover ??
    (standby?.member
      ? `its standby on ${standby.member.name} may be newer than any backup. ` +
        `If that cannot be promoted, ${recovery}`
      : recovery);
  if (missing.length > 0) return `it is missing on ${namesOf(missing)}; ${advice}`;
  if (away === undefined) return undefined;
  return hosts.some(({ id }) => id === away.id)
    ? `it is on ${away.name}, which is down or does not answer${takeover ? `; ${takeover}` : ""}`
    : `it was on ${away.name}, which has left the cluster or has a new id; ${advice}`;
}

/** Says so if a standby will replace a lost volume without a command. */
function takeoverText({ state, member, problem }: StandbyView): string | undefined {
  const takesOver = state === "taking-over" || (state === "ready" && problem === undefined);
  return takesOver ? `its standby on ${member?.name} takes over by itself` : undefined;
}
