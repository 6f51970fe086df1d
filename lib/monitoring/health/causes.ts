/**
 * Root cause analysis. Each symptom (a finding of one health check) names its possible causes, and
 * is linked to the first one that is actually present. That way a dead host is shown as one problem
 * with many effects.
 */
import { appWideCauseIds } from "./app_rules.ts";
import { FULL_DISK_BYTES } from "./limits.ts";
import { gaugeOf, type Snapshot } from "./snapshot.ts";
import { problemId, type Symptom } from "./symptom.ts";

/** Maps each symptom's id to the id of its root cause, or to itself if nothing explains it. */
export function rootsOf(
  symptoms: ReadonlyMap<string, Symptom>,
  snapshot: Snapshot,
): Map<string, string> {
  const appWideCauses = new Map(
    snapshot.apps.value?.apps.map((app) => [app.name, appWideCauseIds(app)]),
  );
  const membersWithFullDisk = snapshot.members.filter((member) =>
    gaugeOf(member, "muster_disk_free_bytes") < FULL_DISK_BYTES ||
    gaugeOf(member, "muster_disk_free_inodes") / gaugeOf(member, "muster_disk_inodes") === 0
  );
  const possibleCausesOf = (
    { subject: { kind, app = "" }, members, possibleCauses = [] }: Symptom,
  ): string[] => [
    ...kind === "program" ? appWideCauses.get(app) ?? [] : [],
    ...possibleCauses,
    ...membersWithFullDisk.filter(({ name }) => members?.includes(name)).map(({ name }) =>
      problemId("DISK_LOW", name)
    ),
  ];

  const causes = new Map<string, string>();
  const rootOf = (id: string): string => {
    const cause = causes.get(id);
    return cause === undefined ? id : rootOf(cause);
  };
  for (const [id, symptom] of symptoms) {
    // Applications may depend on each other, so a cause that would close a cycle is skipped.
    const cause = possibleCausesOf(symptom).find((each) =>
      symptoms.has(each) && rootOf(each) !== id
    );
    if (cause !== undefined) causes.set(id, cause);
  }
  return new Map(symptoms.keys().map((id) => [id, rootOf(id)]));
}
