/**
 * Reads and validates what a program has at paths in an `image`: its `volumes`, and its `mounts`,
 * which are files of the release and secrets.
 */
import { posix } from "node:path";
import { isWithin } from "../../../base/core/mod.ts";
import type { MountSource, ProgramEntry, SecretMount } from "../../workers/configuration/mod.ts";
import type { VolumeOptions } from "./fields.ts";
import { hasImageUsers } from "./image_source.ts";
import { imageFor, imagePrograms, type ProgramImageFields } from "./program_images.ts";
import { releasePathOrRoot } from "./release_paths.ts";
import { pathInImage } from "./volume_rules.ts";

/** The fields of an application that concern its mounts. */
export interface MountFields extends ProgramImageFields {
  /** The paths of `VOLUME` that need no volume. */
  readonly ephemeral?: readonly string[];
  /** The volumes by name. */
  readonly volumes?: Readonly<Record<string, VolumeOptions>>;
}

/** An entry of `mounts`, with normalized paths. */
export interface Mount {
  /** The absolute path in the image. */
  readonly target: string;
  /** A path in the release, which may be `.`, or a secret. */
  readonly source: MountSource;
}

/** A volume as one program has it. */
export interface VolumeMount {
  /** Its name in the application's `volumes`. */
  readonly name: string;
  /** The normalized path in the image. */
  readonly path: string;
  /** Whether the program cannot write to it. */
  readonly isReadOnly: boolean;
}

/**
 * A program's own `volumes`, or else all of the application's at their `path`. A hook or command
 * without a program gets those of the first program, by name, in the application's image.
 */
export function volumeMountsOf(application: MountFields, program?: string): VolumeMount[] {
  const name = program ?? imageFor(application)?.programs[0] ?? "";
  const { volumes: own } = (application.programs[name] ?? {}) as ProgramEntry;
  if (own !== undefined) return own.map(parseVolumeMount);
  return Object.entries(application.volumes ?? {})
    .map(([name, { path }]) => ({ name, path: posix.join(path, "."), isReadOnly: false }));
}

function parseVolumeMount(entry: string): VolumeMount {
  const [name = "", path = "", mode] = entry.split(":");
  return { name, path: posix.join(path, "."), isReadOnly: mode === "ro" };
}

/**
 * A program's mounts. A hook or command without a program gets those that all programs in the
 * application's image share.
 */
export function mountsOf(application: MountFields, program?: string): Mount[] {
  if (program === undefined) return sharedMounts(application);
  const { mounts = {} } = (application.programs[program] ?? {}) as ProgramEntry;
  return Object.entries(mounts).map(([target, source]) => ({
    target: posix.join(target, "."),
    source: typeof source === "string" ? posix.join(source, ".") : source,
  }));
}

/** Those `VOLUME` paths of a program's image that need a volume: not `ephemeral`, and no mount. */
export function keptPathsOf(
  application: MountFields,
  program: string | undefined,
  declared: readonly string[],
): string[] {
  const ephemeral = application.ephemeral?.map((path) => posix.join(path, ".")) ?? [];
  const covered = [...ephemeral, ...mountsOf(application, program).map(({ target }) => target)];
  return declared.filter((path) => !covered.some((top) => isWithin(path, top)));
}

function sharedMounts(application: MountFields): Mount[] {
  const [first = [], ...others] = (imageFor(application)?.programs ?? [])
    .map((name) => mountsOf(application, name));
  const keys = others.map((mounts) => new Set(mounts.map((each) => JSON.stringify(each))));
  return first.filter((mount) => keys.every((own) => own.has(JSON.stringify(mount))));
}

/** Rejects mounts without an `image`, invalid paths, and two things at one path. */
export function checkMounts(application: MountFields): void {
  for (const [name, entry] of Object.entries(application.programs)) {
    const { mounts, volumes, static: site } = entry as ProgramEntry;
    if (mounts === undefined && volumes === undefined) continue;
    const place = `programs.${name}`;
    if (application.image === undefined || site !== undefined) {
      const field = mounts ? "mounts" : "volumes";
      const hint = mounts ? "" : '; a volume is declared at the top level, beside "name"';
      throw new TypeError(
        `${place}.${field} applies only to a program that runs in an "image"${hint}`,
      );
    }
    checkProgramVolumes(volumes ?? [], application, `${place}.volumes`);
    const volumePaths = volumeMountsOf(application, name).map(({ path }) => path);
    checkProgramMounts(mounts ?? {}, volumePaths, `${place}.mounts`, hasImageUsers(application));
  }
}

/** Whether any process gets all volumes at their `path`, so that those must not overlap. */
export function usesVolumePaths(application: MountFields): boolean {
  const hasOwnImageProgram = imageFor(application)?.programs[0] !== undefined;
  return !hasOwnImageProgram ||
    imagePrograms(application).some((name) => !application.programs[name]?.["volumes"]);
}

function checkProgramVolumes(
  entries: readonly string[],
  { volumes = {} }: MountFields,
  place: string,
): void {
  const earlier: string[] = [];
  for (const entry of entries) {
    const wrong = (why: string) => new TypeError(`${place} has ${JSON.stringify(entry)}: ${why}`);
    const { name, path } = parseVolumeMount(entry);
    if (!Object.hasOwn(volumes, name)) throw wrong(`the top-level "volumes" lacks ${name}`);
    pathInImage(path, wrong);
    if (earlier.includes(path)) throw wrong("another volume has that path");
    earlier.push(path);
  }
}

function checkProgramMounts(
  mounts: Readonly<Record<string, MountSource>>,
  volumePaths: readonly string[],
  place: string,
  hasUsers: boolean,
): void {
  const targets = Object.keys(mounts).map((target) => posix.join(target, "."));
  for (const [at, [given, source]] of Object.entries(mounts).entries()) {
    const wrong = (why: string) => new TypeError(`${place} has ${JSON.stringify(given)}: ${why}`);
    const target = pathInImage(given, wrong);
    if (volumePaths.includes(target)) {
      throw wrong('a volume has that path; to give a new volume its first files, use "seed"');
    }
    if (targets.indexOf(target) !== at) throw wrong("another mount has that path");
    if (typeof source === "string") {
      if (releasePathOrRoot(source) !== undefined) continue;
      throw wrong('its source must be inside the directory of services.json, like "nginx.conf"');
    }
    checkSecretMount(source, hasUsers, wrong);
    const inner = [...volumePaths, ...targets]
      .find((path) => path !== target && isWithin(path, target));
    if (inner !== undefined) throw wrong(`a secret is a file, so ${inner} cannot be inside it`);
  }
}

/** Checks the type of each key, since the schema allows the same values for all four. */
function checkSecretMount(
  { secret, ...access }: SecretMount,
  hasUsers: boolean,
  wrong: (why: string) => TypeError,
): void {
  if (typeof secret !== "string" || /^\d/.test(secret)) throw wrong('expected {"secret": NAME}');
  if (Object.keys(access).length === 0) return;
  if (!hasUsers) throw wrong('"mode", "uid" and "gid" apply only with "users": "image"');
  const { mode = "0444", uid = 0, gid = 0 } = access;
  if (typeof mode !== "string" || !/^\d/.test(mode)) throw wrong('expected a "mode" like "0440"');
  if (typeof uid !== "number" || typeof gid !== "number") {
    throw wrong('"uid" and "gid" are numbers');
  }
}
