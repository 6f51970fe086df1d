/** Turns the master's backup status into problems, such as a failed or overdue backup. */
import type { BackupFault } from "../../hosting/backups/protocol/mod.ts";
import type { ProblemCode } from "./codes.ts";
import { hasLiveApps, type Snapshot } from "./snapshot.ts";
import { downIds, namesText, problemId, type Symptom } from "./symptom.ts";

/** The message for a cluster that has applications, but is unsecured and so cannot back them up. */
export const UNSECURED_BACKUPS =
  "The applications have no backups: muster backups needs a secured cluster";

const COMMON_FIELDS = {
  subject: { kind: "backups", name: "backups" },
  sources: ["backups"],
} as const;
const BACKUP_FAILED_ID = problemId("BACKUP_FAILED", COMMON_FIELDS.subject.name);
const SET_UP = "muster backups setup --help";

/**
 * The problem code and the suggested command for each kind of fault. `unset`: backups are not set
 * up. `none`: no backup is complete yet. `exposed`: their key was stolen. `note`: only advice.
 */
const KINDS: Readonly<Record<BackupFault["kind"], { code: ProblemCode; next: string }>> = {
  unset: { code: "NO_BACKUPS", next: SET_UP },
  none: { code: "NO_BACKUPS", next: "muster backups run" },
  exposed: { code: "BACKUP_FAILED", next: SET_UP },
  failed: { code: "BACKUP_FAILED", next: "muster backups run" },
  overdue: { code: "BACKUP_OVERDUE", next: "muster backups run" },
  prune: { code: "BACKUP_PRUNE_FAILING", next: "muster backups run" },
  damaged: { code: "BACKUP_DAMAGED", next: "muster backups verify" },
  "archive-stale": { code: "ARCHIVE_STALE", next: "muster backups run" },
  "archive-gap": { code: "ARCHIVE_GAP", next: "muster volume list" },
  note: { code: "BACKUP_NOTE", next: "muster backups list" },
};

/** Yields one symptom for each note. Other faults are merged into one symptom for each kind. */
export function* backupSymptoms(snapshot: Snapshot): Iterable<Symptom> {
  if (!snapshot.status["security"] && hasLiveApps(snapshot)) {
    yield { ...COMMON_FIELDS, code: "NO_BACKUPS", message: UNSECURED_BACKUPS, next: SET_UP };
  }
  const status = snapshot.backups.value;
  if (status === undefined) return;
  const { faults } = status;
  // A newer master may add kinds, which become notes.
  const isNote = ({ kind }: BackupFault): boolean => kind === "note" || !(kind in KINDS);
  for (const [index, { text, reason }] of faults.filter(isNote).entries()) {
    yield { ...COMMON_FIELDS, ...KINDS.note, key: String(index), message: text, detail: reason };
  }
  const failures = faults.filter((fault) => !isNote(fault));
  for (const [kind, group] of Map.groupBy(failures, ({ kind }) => kind)) {
    const reasons = new Set(group.flatMap(({ reason }) => reason ?? []));
    const symptom: Symptom = {
      ...COMMON_FIELDS,
      ...KINDS[kind],
      ...kind.startsWith("archive-") && { sources: ["backups", "archives"] },
      message: [...new Set(group.map(({ text }) => text))].join(". "),
      detail: [...reasons].join("; ") || undefined,
      possibleCauses: possibleCausesOfKind(kind, snapshot),
    };
    if (kind !== "failed") {
      yield symptom;
      continue;
    }
    const missed = status.last?.state === "partial" ? status.last.missed : [];
    // Alerts omit `detail`. The reason for a torn volume names a file, but quotes no program.
    const lacking = missed.map(({ part, isTorn, reason }) =>
      isTorn ? `one moment of ${part}${reason && ` (${reason})`}` : part
    );
    yield {
      ...symptom,
      ...missed.length > 0 && { message: `The last backup lacks ${namesText(lacking)}` },
      since: status.last?.endedAt,
      possibleCauses: missed.flatMap(({ part }) => possibleCausesOf(part, snapshot)),
    };
  }
}

function possibleCausesOfKind(kind: BackupFault["kind"], snapshot: Snapshot): string[] {
  if (kind === "none" || kind === "overdue") return [BACKUP_FAILED_ID];
  if (kind !== "archive-stale") return [];
  const archives = snapshot.backups.value?.archives?.filter(({ problem }) => problem) ?? [];
  return archives.flatMap(({ app, volume }) =>
    possibleCausesOf(`volume:${app}/${volume}`, snapshot)
  );
}

/**
 * The ids of the problems that would explain why a backup lacks `part`, which is `volume:APP/NAME`
 * or `release:APP`.
 */
function possibleCausesOf(part: string, { apps }: Snapshot): string[] {
  const [kind, name = ""] = part.split(":");
  if (kind === "volume") {
    return (["VOLUME_UNAVAILABLE", "VOLUME_STOPPED", "COPY_MISSING"] as const)
      .map((code) => problemId(code, name));
  }
  const app = apps.value?.apps.find((each) => each.name === name);
  return app?.lacksFiles ? downIds(app.members.map((member) => member.name)) : [];
}
