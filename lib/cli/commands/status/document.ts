/** The fields that `muster status --json` has besides the counters. */
import {
  hasLiveApps,
  type Health,
  problemText,
  type Snapshot,
  UNSECURED_BACKUPS,
} from "../../../monitoring/health/mod.ts";

/** The names of the members with `--isolate`, unless the master has not said. */
export function isolatingMembers({ view, apps: { value: list } }: Snapshot): string[] | undefined {
  return list && view.members.filter(({ id }) => list.isolating?.includes(id))
    .map(({ name }) => name).sort();
}

/** The health as `attention`, and what the master has reported on applications and backups. */
export function healthFields(snapshot: Snapshot, attention: Health): object {
  const { value: list, error } = snapshot.apps;
  if (error !== undefined) {
    return { problems: [{ app: null, message: `Cannot check applications: ${error}` }], attention };
  }
  const backups = backupsField(snapshot);
  if (list === undefined) return { backups, attention };
  const { apps, drained } = list;
  // A volume's `path` is `null` if the live release does not declare it.
  const replicated = apps.flatMap(({ volumes = [] }) => volumes)
    .flatMap(({ app, name, path, replication }) =>
      replication && path !== null ? { volume: `${app}/${name}`, ...replication } : []
    );
  const standbys = apps.flatMap(({ name: app, volumes = [] }) => {
    const standby = volumes.find((each) => each.standby)?.standby;
    return standby ? { app, ...standby } : [];
  });
  return {
    problems: attention.problems.flatMap((problem) => {
      const { subject: { app }, code, severity } = problem;
      const isListed = app !== undefined && (severity !== "advice" || code === "APP_NOTE");
      return isListed ? { app, message: problemText(problem) } : [];
    }),
    isolating: isolatingMembers(snapshot),
    drained: drained?.map(({ name }) => name).sort(),
    risks: apps.flatMap(({ name: app, risks }) => risks.map((risk) => ({ app, ...risk }))),
    ...replicated.length > 0 && { replicated },
    ...standbys.length > 0 && { standbys },
    backups,
    attention,
  };
}

/** Absent without a master, and if there are no backups and none are needed. */
function backupsField(snapshot: Snapshot): { problems: readonly string[] } | undefined {
  const { value: status, error } = snapshot.backups;
  const hasApps = hasLiveApps(snapshot);
  if (snapshot.view.master === null) return undefined;
  if (error !== undefined) return { problems: [`Cannot check backups: ${error}`] };
  if (status === undefined) return hasApps ? { problems: [UNSECURED_BACKUPS] } : undefined;
  return hasApps || status.settings !== null || status.problems.length > 0 ? status : undefined;
}
