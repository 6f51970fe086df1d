/** What a project's deploy asks of the master before it deploys each application. */
import { ClusterError } from "../../../../base/core/mod.ts";
import type { AppSecrets, Staging } from "../../../secrets/mod.ts";
import { USER_POOL_TAG, writtenTags } from "../../placement/mod.ts";
import {
  imageFieldsOf,
  type ProjectApp,
  type ProjectHost,
  type ProjectView,
} from "../../protocol/mod.ts";
import { type AppRecord, hasVolumes, isDeployed, releaseOf, rolloutOf } from "../../records.ts";
import { appOfProgram, redirectOf } from "../../redirects.ts";
import { isSharedSecret, namedSecrets } from "../../secret_scope.ts";
import { storedChoicesOf } from "../../stored_choices.ts";
import { named, pathOf } from "../../volumes/mod.ts";
import { checkProject, ownerOf } from "../checks/mod.ts";
import type { Driver, MasterDependencies } from "../driver.ts";
import type { Host } from "../members/mod.ts";
import { checkIdle, newRecord } from "../starts.ts";
import { rolloutView } from "../status/mod.ts";
import { countsTowardLimit } from "./release_checks.ts";

type Records = ReadonlyMap<string, AppRecord>;

/** Describes a project with each `services.json`. `withFilesOf` later hides the forbidden ones. */
export async function projectView(
  project: string,
  apps: Records,
  secrets: AppSecrets | undefined,
  hosts: readonly Host[],
  mostApps: number,
): Promise<ProjectView> {
  await secrets?.refresh();
  // Secrets are *staged* before their rollout, so an interrupted first deploy may leave only them.
  const staged = secrets?.origins().filter(({ stagedBy }) => stagedBy === project) ?? [];
  const names = new Set([...apps.keys(), ...staged.map(({ app }) => app)]);
  const own = [...names].sort().map((name) => apps.get(name) ?? newRecord(name))
    // A restore pauses former applications too, and must find them again after an interruption.
    .filter((record) => (record.pause ? record : ownerOf(record, secrets))?.project === project);
  // A former application counts only if empty: data under its name may be for another project.
  const isEmpty = (record: AppRecord) =>
    !countsTowardLimit(record) && !record.pause && !secrets?.origins(record.name).length;
  const formerApps = [...apps.values()].filter((each) => each.project === project && isEmpty(each))
    .map(({ name }) => name).sort();
  const formerChanges = formerApps.flatMap((name) => {
    const { change } = projectApp(apps.get(name) as AppRecord);
    return change ? [[name, change] as const] : [];
  });
  const restoredApps = [...apps.values()]
    .filter((each) => each.project === project && hasVolumes(each) && !own.includes(each))
    .map(({ name }) => name).sort();
  return {
    apps: own.map(projectApp),
    ...restoredApps.length > 0 && { restoredApps },
    ...formerApps.length > 0 && { formerApps },
    ...formerChanges.length > 0 && { formerChanges: Object.fromEntries(formerChanges) },
    hosts: hosts.map(projectHost),
    canStoreSecrets: secrets !== undefined,
    freeApps: Math.max(0, mostApps - [...apps.values()].filter(countsTowardLimit).length),
  };
}

function projectHost({ name, tags, isTrusted }: Host): ProjectHost {
  const hasUserPool = USER_POOL_TAG in tags;
  return { name, tags: writtenTags(tags), isTrusted, hasUserPool };
}

function projectApp(record: AppRecord): ProjectApp {
  const release = releaseOf(record, record.live);
  const rollout = rolloutOf(record);
  const volumes = Object.entries(record.volumes ?? {}).sort().map(([name, { path }]) => {
    // The record has the path of the latest deploy, even if that has failed.
    const declared = named(release?.application.volumes, name);
    return { name, path: declared ? pathOf(declared) : path, isDeclared: declared !== undefined };
  });
  const live = release && {
    release: release.number,
    application: release.application,
    ...imageFieldsOf(release),
  };
  const choices = storedChoicesOf(record);
  const { needs, change, pause } = record;
  const redirect = redirectOf(record);
  return {
    name: record.name,
    isDeployed: isDeployed(record),
    volumes,
    ...live && { live },
    ...choices && { choices },
    ...needs && { needs },
    ...change &&
      { change: { deploy: change.deploy, at: change.at, from: change.from, to: change.to } },
    ...pause && { pause },
    ...redirect && {
      redirect: {
        program: redirect.program,
        server: appOfProgram(redirect.target),
        since: redirect.since,
      },
    },
    ...rollout && { rollout: rolloutView(record, rollout, false) },
  };
}

/**
 * Calls `stage` if the project may store secrets for this application. The driver's lock keeps
 * another project from taking the name meanwhile.
 */
export function admitStaging<Result>(
  { secrets, projects }: MasterDependencies,
  driver: Driver,
  { app, project, isDryRun, isRestricted }: Staging,
  stage: (isNeeded: (name: string) => boolean) => Promise<Result>,
): Promise<Result> {
  return driver.inTurn(async (apps) => {
    // Its rollouts have yet to take the values that were staged for it.
    if (!isDryRun && projects().isOperating(project)) {
      throw new ClusterError("ROLLOUT_CONFLICT", `${project} has an operation in progress`);
    }
    await secrets?.refresh();
    const record = apps.get(app) ?? newRecord(app);
    checkProject(ownerOf(record, secrets), { name: app, project });
    // Staging gives a free name to a project, which only an admin may choose. A deploy token
    // may still compare the secrets that describe the server which has replaced an application.
    if (isRestricted && record.live === null && !(isDryRun && record.redirect)) {
      throw new ClusterError("FORBIDDEN", `An admin must make the first deploy of ${app}`);
    }
    if (!isDryRun) checkIdle(record);
    return await stage((name) => needsSecret(record, name));
  });
}

function needsSecret(record: AppRecord, name: string): boolean {
  // After an undeploy, any secret may be the password to the data that remains in the volumes.
  if (record.live === null && hasVolumes(record)) return true;
  return record.releases.some(({ application }) =>
    namedSecrets(application).includes(name) || isSharedSecret(application, name)
  );
}
