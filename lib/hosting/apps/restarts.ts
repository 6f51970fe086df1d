/**
 * Decides what a change of release restarts. A program keeps its processes while its *identity*,
 * which is all that they can see, stays the same. The master predicts a rollout with these
 * functions, and each member switches by them, so the two agree.
 *
 * A release that can run in the live one's directory has a *base*: the number of the release that
 * first installed that directory. A new base restarts every program, and runs every hook.
 */
import type { Json } from "../../base/core/mod.ts";
import { jsonEquals } from "../../cluster/state/store/mod.ts";
import type { SecretVersions } from "../secrets/mod.ts";
import { PROGRAM_FIELDS, withoutInPlaceFields } from "../workers/configuration/mod.ts";
import { withoutProxySecrets } from "../workers/mod.ts";
import {
  type Application,
  APPLICATION_FIELDS,
  type AppProgram,
  asWritten,
  copyPortsOf,
  hookVariables,
  isSupervised,
  mountsOf,
  privatePortsOf,
  programsOf,
  usedImageFor,
  withTcpHost,
} from "./config/mod.ts";
import { haveSameDigests } from "./protocol/mod.ts";
import {
  type AppRecord,
  baseOf,
  type Release,
  type ReleaseContents,
  releaseOf,
  type Target,
} from "./records.ts";
import { hookSecrets, programSecrets } from "./secret_scope.ts";

/** A release, with the versions of its secrets. */
export interface PinnedRelease {
  /** The release. */
  readonly release: Omit<ReleaseContents, "id"> & Pick<Release, "deployedSecrets">;
  /** The versions. */
  readonly secrets: SecretVersions;
}

/** The release of a target, with its secrets. */
export function pinnedOf(record: AppRecord, target: Target | null): PinnedRelease | undefined {
  const release = releaseOf(record, target);
  return release && target ? { release, secrets: target.secrets } : undefined;
}

/** All that a program's processes can see of a release. */
export function programIdentity({ release, secrets }: PinnedRelease, program: AppProgram): Json {
  const { application } = release;
  const { name, env, envFile, http, static: site } = program.plan;
  const written = asWritten(application).programs[name];
  const { image: _source, ...entry } = withoutInPlaceFields(PROGRAM_FIELDS, written) as Record<
    string,
    Json
  >;
  const seesFiles = application.image === undefined || envFile !== undefined ||
    mountsOf(application, name).some(({ source }) => typeof source === "string");
  // A network namespace gets the private ports that exist when it is made.
  const ports = application.image
    ? [...privatePortsOf(application), ...copyPortsOf(application)]
    : [];
  return {
    // A static site has no process, and reads an index that each release has for itself.
    base: site ? release.number : baseOf(release),
    shared: sharedSettingsOf(application),
    entry,
    env: withTcpHost(application, env),
    secrets: withoutProxySecrets(http, programSecrets(application, program, secrets)),
    files: seesFiles ? release.files.id : null,
    image: usedImageFor(release, name)?.image.digest ?? null,
    ports: ports.map(({ program, port }) => `${program} ${port}`).sort(),
  };
}

/** The names of the supervised programs of `to` whose processes go on running from `from`. */
export function keptPrograms(from?: PinnedRelease, to?: PinnedRelease): string[] {
  if (from === undefined || to === undefined) return [];
  const before = programsOf(from.release.application).filter(isSupervised);
  return programsOf(to.release.application).filter(isSupervised).filter((program) => {
    const old = before.find(({ plan }) => plan.name === program.plan.name);
    return old && jsonEquals(programIdentity(from, old), programIdentity(to, program));
  }).map(({ plan }) => plan.name);
}

/** The kept programs whose `on` is unchanged. A rollout need not check again that they work. */
export function provenPrograms(from?: PinnedRelease, to?: PinnedRelease): string[] {
  const tagsOf = (pinned: PinnedRelease | undefined, name: string) =>
    (pinned?.release.application.programs[name]?.["on"] ?? {}) as Json;
  return keptPrograms(from, to).filter((name) => jsonEquals(tagsOf(from, name), tagsOf(to, name)));
}

/** Whether `migrate` and the programs with `once` would see anything new in `to`. */
export function needsMigration(from: PinnedRelease | undefined, to: PinnedRelease): boolean {
  const inputsOf = (pinned: PinnedRelease): Json => {
    const { release, release: { application, files } } = pinned;
    const once = programsOf(application).filter(({ isOnce }) => isOnce)
      .map((program) => [program.plan.name, programIdentity(pinned, program)]);
    const command = [...application.migrate ?? []];
    return [baseOf(release), files.id, command, hookEnvironmentOf(pinned), once];
  };
  return from === undefined || !jsonEquals(inputsOf(asDeployed(from)), inputsOf(to));
}

/**
 * The fields by which a new release shares the live one's directory, if it can. A release that
 * changes nothing never does: it is deployed in order to install and restart everything.
 */
export function sharedDirectory(
  live: PinnedRelease,
  next: PinnedRelease,
): Partial<Pick<ReleaseContents, "base" | "files" | "built">> {
  const { files, built, application: before } = live.release;
  const { application } = next.release;
  const hasSameFiles = (built?.uploaded ?? files.id) === next.release.files.id &&
    haveSameDigests(live.release, next.release);
  const isRepeated = hasSameFiles && jsonEquals(live.secrets, next.secrets) &&
    jsonEquals(writtenOf(before), writtenOf(application));
  if (isRepeated || !jsonEquals(sharedSettingsOf(before), sharedSettingsOf(application))) return {};
  const base = baseOf(live.release);
  // Other files get another directory, but in an image only the programs that mount them see it.
  if (application.image !== undefined) return { base };
  const isInstalledAlike = (application.install ?? application.build) === undefined ||
    jsonEquals(hookEnvironmentOf(asDeployed(live)), hookEnvironmentOf(next));
  return hasSameFiles && isInstalledAlike ? { base, files, ...built && { built } } : {};
}

/** The top-level fields that affect every program. The omitted ones count where they are used. */
function sharedSettingsOf(application: Application): Json {
  const {
    programs: _programs,
    groups: _groups,
    env: _env,
    sharesEnv: _sharesEnv,
    secrets: _secrets,
    migrate: _migrate,
    image,
    ...shared
  } = application;
  return withoutInPlaceFields(APPLICATION_FIELDS, { ...shared, image: image !== undefined });
}

/** A release with the secrets that its hooks had. If they are unknown, each counts as new. */
function asDeployed({ release }: PinnedRelease): PinnedRelease {
  return { release, secrets: release.deployedSecrets ?? {} };
}

function hookEnvironmentOf({ release: { application }, secrets }: PinnedRelease): Json {
  const { env, envFile = null } = hookVariables(application);
  return { env, envFile, secrets: hookSecrets(application, programsOf(application), secrets) };
}

function writtenOf(application: Application): Json {
  return asWritten(application) as unknown as Json;
}
