/**
 * Finds the problems and events of an application's *standby*: the second copy of its volumes.
 * The *holder*, the member that has the volumes in use, sends it the files in *rounds*.
 */
import {
  type AppView,
  failoverText,
  hasCurrentCopy,
  keptCauseOf,
  leftCopyOf,
  missedWritesText,
  returnedCopyOf,
  standbyText,
  type StandbyView,
  timeOfCopyId,
  type VolumeView,
} from "../../hosting/apps/protocol/mod.ts";
import { STALE_STANDBY_MS } from "./limits.ts";
import type { ProblemEvent, Subject } from "./problem.ts";
import { command, downIds, eventOf, type Fault } from "./symptom.ts";
import { unavailableId, volumeSubject } from "./volume_rules.ts";

/** Reports a standby that waits for a command, or that would not take over. */
export function* standbyFaults(app: AppView, subject: Subject): Iterable<Fault> {
  // All the volumes share one standby.
  const volume = app.volumes?.find(({ standby }) => standby);
  if (volume?.standby === undefined) return;
  const { standby, standby: { member, state, problem, isPromotable } } = volume;
  if (isPromotable || state === "undecided") {
    const node = isPromotable && member ? member.name : "NODE";
    // This symptom lists no `possibleCauses`, on purpose. An alert shows the suggested command
    // (`next`) only for a root cause, and the operator needs this one.
    yield {
      code: "STANDBY_NOT_PROMOTED",
      subject,
      message: isPromotable
        ? `${app.name} is down, and ${standbyText(standby)}. Promoting it loses the later writes`
        : `${app.name} is down until you choose between its volumes and their standby`,
      next: command("volume", "adopt", volumeSubject(volume).name, node),
      members: volume.copies.filter(({ state }) => state === "away").map(({ member }) =>
        member.name
      ),
    };
  } else if (isFailing(standby)) {
    const members = member ? [member.name] : app.members.map(({ name }) => name);
    const hasFailedRounds = (state === "ready" || state === "filling") && !volume.problem &&
      !standby.staysBehind;
    const text = hasFailedRounds
      ? `rounds to the standby${member ? ` on ${member.name}` : ""} are failing`
      : standbyText(standby);
    yield {
      code: "STANDBY_FAILING",
      subject,
      severity: "warning",
      message: `${app.name}: ${text}`,
      detail: problem,
      next: command("volume", "list", app.name),
      members,
      possibleCauses: [...downIds(members), unavailableId(volume)],
    };
  }
}

/**
 * Whether a standby needs attention. A first copy that takes long does not, and neither does one
 * failed transfer or a short time out of sync, while the standby's files are still recent.
 */
function isFailing(standby: StandbyView): boolean {
  const { state, problem, ageMs, awaitsHosts, isInSync, staysBehind } = standby;
  if (awaitsHosts || state === "taking-over") return false;
  if (staysBehind) return true;
  const isCatchingUp = state === "behind" && isInSync === false;
  if (state === "ready" || isCatchingUp) {
    return problem !== undefined && (ageMs ?? 0) >= STALE_STANDBY_MS;
  }
  return state !== "filling" || problem !== undefined;
}

/** Points to the files that former holders set aside after a failover, until they are deleted. */
export function* returnedCopyAdvice({ volumes = [] }: AppView): Iterable<Fault> {
  for (const volume of volumes) {
    const sentences = keptFilesSentences(volume);
    if (sentences.length === 0) continue;
    yield {
      code: "OLD_FILES_KEPT",
      subject: volumeSubject(volume),
      message: sentences.join(". "),
      next: command("volume", "list", volume.app),
    };
  }
}

function keptFilesSentences(volume: VolumeView): string[] {
  const { name } = volumeSubject(volume);
  const { standby, pastFailover, previousCopies = [] } = volume;
  const failover = standby?.failover ?? pastFailover;
  const mayDelete = hasCurrentCopy(volume);
  const returned = returnedCopyOf(volume);
  const sentences = [returned, leftCopyOf(volume)]
    .flatMap((copy) => copy ? missedWritesText(volume, copy) : []);
  if (returned && mayDelete) {
    const flags = ["--node", returned.member.name, "--copy", returned.id];
    sentences.push(`Then run ${command("volume", "delete", name, ...flags)} to free the space`);
  }
  // Other directories that were set aside before the last failover, the only one on record. Their
  // ids give no cause, unlike those of rounds that the standby kept, which another rule reports.
  const earlier = previousCopies.filter(({ id, member }) =>
    keptCauseOf(id) === undefined && timeOfCopyId(id) < (failover?.at ?? 0) &&
    !(id === returned?.id && member.id === returned.member.id)
  ).map(({ member, directory }) => `${directory} on ${member.name}`);
  if (earlier.length > 0) {
    const origin = "from earlier failovers, moves or restores";
    sentences.push(`Files of ${name} are kept ${origin}: ${earlier.join(", ")}`);
  }
  if (sentences.length > 0 && !mayDelete) {
    sentences.push("Delete nothing while the current copy is missing or away");
  }
  return sentences;
}

/** The last failover and, as a separate alert, the old holder's return with missed writes. */
export function* standbyEvents(app: AppView, subject: Subject): Iterable<ProblemEvent> {
  const { name, volumes = [] } = app;
  const failover = volumes.find(({ standby }) => standby)?.standby?.failover;
  if (failover === undefined) return;
  const next = command("volume", "list", name);
  const { at } = failover;
  yield eventOf("STANDBY_PROMOTED", at, {
    subject,
    at,
    message: failoverText(name, failover),
    next,
  });
  for (const volume of volumes) {
    const copy = returnedCopyOf(volume);
    if (!copy) continue;
    const fields = { subject: volumeSubject(volume), at: copy.at, message: copy.text, next };
    yield eventOf("HOLDER_RETURNED", at, fields);
  }
}
