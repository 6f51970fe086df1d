/** Problems of the cluster as a whole, and of its alerts. */
import { hasLiveApps, notesOf, type Snapshot } from "./snapshot.ts";
import { CLUSTER, command, downIds, problemId, type Symptom } from "./symptom.ts";

const HELD = "The cluster is held after a restore";

/**
 * Whether the cluster is held: restored from a backup, and waiting for `muster resume`. If there is
 * no report on applications, only a note in the member's status shows this.
 */
export function isHeld(snapshot: Snapshot): boolean {
  return snapshot.apps.value?.isHeld ?? notesOf(snapshot).some((note) => note.startsWith(HELD));
}

/** Reports that the cluster is held, or that applications or backups could not be checked. */
export function* clusterSymptoms(snapshot: Snapshot): Iterable<Symptom> {
  const { view: { master, members }, apps, backups } = snapshot;
  const about = { subject: CLUSTER, sources: ["members"] } as const;
  if (isHeld(snapshot)) {
    yield { ...about, code: "CLUSTER_HELD", message: HELD, next: command("resume") };
  }
  const masterName = members.find(({ id }) => id === master)?.name ?? "";
  for (const [key, { error }] of Object.entries({ applications: apps, backups })) {
    if (error === undefined) continue;
    yield {
      ...about,
      code: "NOT_CHECKED",
      key,
      message: `Cannot check ${key}`,
      detail: error,
      next: command("status", "--cluster"),
      possibleCauses: [
        problemId("NO_MASTER", CLUSTER.name),
        problemId("MEMBER_DOWN", masterName),
        problemId("NO_QUORUM", masterName),
      ],
    };
  }
}

/**
 * Reports alert channels that fail, or whose URL was stored under a stolen CA key. It also reports
 * a cluster that runs applications but has no channel.
 */
export function* channelSymptoms(snapshot: Snapshot): Iterable<Symptom> {
  const { channels } = snapshot.channels.value ?? {};
  const isSecured = Boolean(snapshot.status["security"]);
  const lacksChannel = channels?.every(({ isHeartbeat }) => isHeartbeat) || !isSecured;
  if (lacksChannel && hasLiveApps(snapshot)) {
    yield {
      code: "NO_CHANNEL",
      subject: CLUSTER,
      message: isSecured
        ? "There is no alert channel, so nobody is told of problems"
        : "There is no alert channel: muster alerts needs a secured cluster",
      next: command("alerts", "add", "--help"),
      sources: ["channels", "apps"],
    };
  }
  for (const { name, error, failingSince, isExposed } of channels ?? []) {
    if (isExposed) {
      yield {
        code: "CHANNEL_EXPOSED",
        subject: { kind: "channel", name },
        message: `The thief of the CA key may have the URL of the channel ${name}`,
        next: command("alerts", "add", name, "--replace"),
        sources: ["channels"],
      };
    }
    if (error === undefined) continue;
    yield {
      code: "CHANNEL_FAILING",
      subject: { kind: "channel", name },
      message: `Alerts cannot be delivered to ${name}`,
      detail: error,
      since: failingSince,
      next: command("alerts", "test", name),
      sources: ["channels"],
    };
  }
}

/**
 * Turns the free-text notes in the contacted member's status into symptoms of severity `advice`. A
 * note is skipped as a duplicate if it matches the message of a `found` symptom up to the first
 * colon.
 */
export function noteSymptoms(snapshot: Snapshot, found: readonly Symptom[]): Symptom[] {
  const headOf = (text: string): string | undefined => text.split(": ")[0];
  const knownHeads = new Set(found.map(({ message }) => headOf(message)));
  return notesOf(snapshot).filter((note) => !knownHeads.has(headOf(note))).map((message) => ({
    code: "NODE_NOTE",
    subject: CLUSTER,
    key: message,
    message,
    next: command("status", "--cluster"),
    sources: ["members"],
    // Any word of the note may be the name of a member that is down.
    possibleCauses: downIds(message.split(/[,:;]? /)),
  }));
}
