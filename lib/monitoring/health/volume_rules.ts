/**
 * Finds the problems of an application's volume. A replicated volume has copies on several members:
 * one is the primary, and the others are standbys that can take over from it.
 */
import {
  type AppView,
  expectedCopies,
  isPostgresRelease,
  type VolumeView,
} from "../../hosting/apps/protocol/mod.ts";
import type { Subject } from "./problem.ts";
import { command, downIds, type Fault, namesText, problemId } from "./symptom.ts";

/** The members that are down, by name. */
export interface DownMembers {
  readonly down: readonly string[];
  /** The members that went down so recently that a failover may still be in progress. */
  readonly justDown: readonly string[];
}

/** The subject for a volume. */
export function volumeSubject({ app, name }: VolumeView): Subject {
  return { kind: "volume", name: `${app}/${name}`, app };
}

/** The id that the problem has if this volume is unavailable. */
export function unavailableId(volume: VolumeView): string {
  const code = isStopped(volume) ? "VOLUME_STOPPED" : "VOLUME_UNAVAILABLE";
  return problemId(code, volumeSubject(volume).name);
}

/** Whether an operator has stopped the program that replicates a volume. */
function isStopped({ replication }: VolumeView): boolean {
  return replication?.phase === "stopped";
}

/** The members that lack the live release. Until it has that, a new host gets no copy. */
export function membersBehind({ members }: AppView): string[] {
  return members.filter(({ state }) => state === "behind").map(({ name }) => name);
}

/** Reports the copies that still run software which an update of their hosts has replaced. */
export function* restartAdvice(app: AppView): Iterable<Fault> {
  for (const volume of app.volumes ?? []) {
    const members = (volume.replication?.copies ?? []).filter(({ needsRestart }) => needsRestart)
      .map(({ member }) => member.name);
    if (members.length === 0) continue;
    const live = app.releases.find(({ number }) => number === app.live);
    const program = app.placement.find(({ mode }) => mode === "copies")?.program;
    yield {
      code: "COPY_RESTART_REQUIRED",
      subject: volumeSubject(volume),
      message: `${app.name} needs a restart on ${namesText(members)} to finish an update`,
      next: live && isPostgresRelease(live)
        ? command("postgres", "update", app.name)
        : command("restart", `${app.name}/${program}`),
    };
  }
}

/** Reports a volume that is unavailable, has a failing primary, or has lost redundancy. */
export function* volumeFaults(
  app: AppView,
  volume: VolumeView,
  { down, justDown }: DownMembers,
): Iterable<Fault> {
  const { replication, problem } = volume;
  const subject = volumeSubject(volume);
  const unready = replication?.copies.filter(({ isReady }) => !isReady) ??
    volume.copies.filter(({ state }) => state === "away" || state === "missing");
  const members = unready.map(({ member }) => member.name);
  const servers = app.placement.filter(({ mode }) => mode === "copies")
    .map(({ program }) => `${app.name}/${program}`);
  const [server] = servers;
  if (isStopped(volume)) {
    const next = command("start", server ?? app.name);
    const message = `The volume ${subject.name} is stopped`;
    return yield { code: "VOLUME_STOPPED", subject, message, next };
  }
  const programFailureIds = servers.map((program) => problemId("PROGRAM_FAILING", program));
  const lost = down.filter((name) => members.includes(name));
  const possibleCauses = [...downIds(lost), ...programFailureIds];
  const about = { subject, members, possibleCauses, next: command("volume", "list", app.name) };
  if (problem !== undefined) {
    const lacksPrimary = replication?.copies.every(({ role }) => role !== "primary");
    // If a majority of the copies is left, it should elect a new primary. A dead member then
    // explains the outage only for as long as a failover takes.
    const hasMajority = 2 * lost.length < (replication?.copies.length ?? 0);
    const blamed = hasMajority ? lost.filter((name) => justDown.includes(name)) : lost;
    yield {
      ...about,
      code: "VOLUME_UNAVAILABLE",
      message: `The volume ${subject.name} ${lacksPrimary ? "has no primary" : "is unavailable"}`,
      possibleCauses: [
        ...downIds(blamed),
        ...programFailureIds,
        problemId("STANDBY_NOT_PROMOTED", app.name),
      ],
      detail: problem,
      stops: lacksPrimary ? server : undefined,
      mayBeStarting: replication?.phase === "beginning",
    };
  }

  const isInLiveRelease = volume.path !== null;
  // A held application was restored from a backup, and does not run until `muster resume`.
  if (replication === undefined || !isInLiveRelease || app.isHeld) return;
  const { copies, warnings } = replication;
  const wanted = expectedCopies(replication);
  const ready = copies.length - unready.length;
  const primary = copies.find(({ role }) => role === "primary");
  if (problem === undefined && primary?.isFailing) {
    const message = `The primary of the volume ${subject.name} is failing`;
    const detail = primary.note;
    // The primary's member is up, so the members that are down cannot be the cause.
    yield {
      ...about,
      code: "VOLUME_UNAVAILABLE",
      message,
      detail,
      possibleCauses: programFailureIds,
    };
  }

  const lacksSuccessor = ready > 1 && !copies.some(({ canTakeOver }) => canTakeOver);
  const isDegraded = ready < wanted || lacksSuccessor;
  if (!isDegraded && warnings.length === 0) return;
  const count = `The volume ${subject.name} has ${ready} of its ${wanted} copies ready`;
  yield {
    ...about,
    code: isDegraded ? "COPY_MISSING" : "APP_NOTE",
    message: lacksSuccessor ? `${count}, but none can take over` : count,
    detail: warnings.join("; ") || undefined,
    members: copies.length < wanted ? [...members, ...membersBehind(app)] : members,
    // When a dead member expires from the member list, its copy is no longer listed either. So if
    // too few copies are listed, any member that is down may be the cause.
    possibleCauses: [
      ...possibleCauses,
      unavailableId(volume),
      ...copies.length < wanted ? downIds(down) : [],
    ],
  };
}
