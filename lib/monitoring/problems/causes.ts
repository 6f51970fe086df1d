/** Which problem explains which. */
import { foundationsOf } from "./app_rules.ts";
import { FULL_DISK_BYTES } from "./limits.ts";
import { gaugeOf, type Reports } from "./reports.ts";
import { problemId, type Symptom } from "./symptom.ts";

/** For each symptom's id, that of its root cause: its own, if nothing explains it. */
export function rootsOf(
  symptoms: ReadonlyMap<string, Symptom>,
  reports: Reports,
): Map<string, string> {
  const foundations = new Map(
    reports.apps.value?.apps.map((app) => [app.name, foundationsOf(app)]),
  );
  const full = reports.members.filter((member) =>
    gaugeOf(member, "muster_disk_free_bytes") < FULL_DISK_BYTES ||
    gaugeOf(member, "muster_disk_free_inodes") / gaugeOf(member, "muster_disk_inodes") === 0
  );
  const suspectsOf = (
    { subject: { kind, app = "" }, members, suspects = [] }: Symptom,
  ): string[] => [
    ...kind === "program" ? foundations.get(app) ?? [] : [],
    ...suspects,
    ...full.filter(({ name }) => members?.includes(name)).map(({ name }) =>
      problemId("DISK_LOW", name)
    ),
  ];

  const causes = new Map<string, string>();
  const rootOf = (id: string): string => {
    const cause = causes.get(id);
    return cause === undefined ? id : rootOf(cause);
  };
  for (const [id, symptom] of symptoms) {
    // Applications may use each other, so a suspect that would close a cycle is passed over.
    const cause = suspectsOf(symptom).find((each) => symptoms.has(each) && rootOf(each) !== id);
    if (cause !== undefined) causes.set(id, cause);
  }
  return new Map(symptoms.keys().map((id) => [id, rootOf(id)]));
}
