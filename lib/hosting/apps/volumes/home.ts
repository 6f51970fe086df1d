/** Picks the member for an application's *default* (one-member) volumes, and so its programs. */
import { ClusterError, type NodeId } from "../../../base/core/mod.ts";
import { type Application, defaultVolumesOf, impliedTags, programsOf } from "../config/mod.ts";
import { hasCopies, isEligible, lacksUserPool, usedPrograms } from "../placement/mod.ts";
import { type AppRecord, holdersOf, isAdmitted, releaseOf, rolloutOf } from "../records.ts";
import { kindOf, named } from "./rules.ts";
import { copyOn, eligibleHosts, namesOf, type VolumeHost } from "./survey.ts";

/** A default volume of another application, which this one `uses`, or which is in its project. */
export interface UsedVolume {
  /** As `APP/NAME`. */
  readonly title: string;
  /** Its member. */
  readonly holder: NodeId;
  /** Set if the two applications only share a project, without `uses`. */
  readonly isOfProject?: true;
}

/** What the choice depends on. */
export interface HomeInput {
  /** The application's record. */
  readonly record: AppRecord;
  /** What it switches to. */
  readonly application: Application;
  /** The members, with the volumes that each has on its disk. */
  readonly hosts: readonly VolumeHost[];
  /** The members that may get a new volume, the best first. */
  readonly candidates: readonly NodeId[];
  /** See `usedVolumes`, without those on drained members. */
  readonly used: readonly UsedVolume[];
  /** The member that the operator wants the default volumes on. */
  readonly wanted?: VolumeHost | undefined;
}

/**
 * The member on which a rollout's default volumes have to be; `undefined` if it declares none. That
 * is their holder, unless the programs cannot run there: the caller then asks for a move.
 *
 * @throws {ClusterError} `BAD_REQUEST` if the wanted member cannot run every program, or none can.
 */
export function homeOf(rollout: HomeInput): VolumeHost | undefined {
  const { record, application, hosts, candidates, used, wanted } = rollout;
  const names = Object.entries(application.volumes ?? {})
    .filter(([, options]) => ["single", "copies"].includes(kindOf(options))).map(([name]) => name);
  const obstacleOn = (host: VolumeHost) => {
    const mismatch = mismatchOn(application, host);
    if (mismatch !== undefined) return mismatch;
    if (hasCopies(programsOf(application)) && !host.isTrusted) return "it may not vote";
    return isAdmitted(record, host) ? undefined : `it needs --approve ${host.name}`;
  };
  if (wanted !== undefined) {
    const obstacle = names.length === 0
      ? `${record.name} declares no volume that is kept on one member`
      : obstacleOn(wanted);
    if (obstacle === undefined) return wanted;
    throw new ClusterError("BAD_REQUEST", `Cannot put volumes on ${wanted.name}: ${obstacle}`);
  }
  if (names.length === 0) return undefined;
  const hostsOf = (ids: readonly string[]) =>
    ids.flatMap((id) => hosts.find((host) => host.id === id) ?? []);
  const holders = hostsOf(holdersOf(record, application).map(({ id }) => id));
  const best = hostsOf(candidates);
  const beside = hostsOf(used.map(({ holder }) => holder)).filter((host) => best.includes(host));
  const home = holders.find((host) => obstacleOn(host) === undefined) ??
    best.find((host) => names.some((name) => copyOn(host, { app: record.name, name }))) ??
    [...beside, ...best].find(({ copies }) => copies !== undefined) ?? best[0];
  if (home !== undefined) return home;
  const eligible = namesOf(eligibleHosts(record, application, hosts));
  throw new ClusterError(
    "BAD_REQUEST",
    `The volume ${names[0]} is on one member, but none of ${eligible} matches the "on" of every ` +
      "program: deploy those that need no files as another application",
  );
}

/**
 * The volumes of the applications that this one uses, or shares a project with. Placing a new
 * volume beside them adds no further point of failure. Those with a standby (a copy that takes
 * over) rank lower, since the failure of their member only pauses the application.
 */
export function usedVolumes(
  application: Application,
  apps: ReadonlyMap<string, AppRecord>,
): UsedVolume[] {
  if (defaultVolumesOf(application).length === 0) return [];
  const fileOf = (app: string) => {
    if (app === application.name) return application;
    const record = apps.get(app);
    return record && releaseOf(record, record.live)?.application;
  };
  const rank = (app: string) => fileOf(app)?.standby ? 1 : 0;
  const used = usedPrograms(application.name, (app) => fileOf(app)?.uses ?? [])
    .sort((one, other) => rank(one.app) - rank(other.app))
    .flatMap(({ app }) => {
      const [name = ""] = defaultVolumesOf(fileOf(app));
      const holder = named(apps.get(app)?.volumes, name)?.holder?.id;
      return holder === undefined ? [] : { title: `${app}/${name}`, holder };
    });
  const inProject = [...apps.values()]
    .filter(({ name, project }) =>
      project && project === application.project && name !== application.name
    )
    .sort((one, other) => rank(one.name) - rank(other.name));
  return [...used, ...inProject.flatMap(projectVolumeOf)];
}

/** A project's applications deploy side by side, so a release that is not live yet counts too. */
function projectVolumeOf(record: AppRecord): UsedVolume[] {
  const release = releaseOf(record, rolloutOf(record)?.to ?? record.live);
  const [name = ""] = defaultVolumesOf(release?.application);
  const holder = named(record.volumes, name)?.holder?.id;
  return holder === undefined
    ? []
    : [{ title: `${record.name}/${name}`, holder, isOfProject: true }];
}

/** A program that could not follow its volumes to a member, because of its `on`. */
export function strandedProgram(application: Application, host: VolumeHost): string | undefined {
  return programsOf(application).find((each) => !isEligible(each, host.tags))?.plan.name;
}

/** Why a member cannot run every program of an application, if it cannot. */
export function mismatchOn(application: Application, host: VolumeHost): string | undefined {
  if (lacksUserPool({ on: impliedTags(application) }, host.tags)) return "it lacks --user-pool";
  const program = strandedProgram(application, host);
  return program && `it does not match the "on" of ${program}`;
}
