/** Reads and validates `mounts`: files of the release, and secrets, at paths in an `image`. */
import { posix } from "node:path";
import { isWithin, type JsonObject } from "../../../base/core/mod.ts";
import type { MountSource, ProgramEntry } from "../../workers/configuration/mod.ts";
import type { VolumeOptions } from "./fields.ts";
import type { ImageFields } from "./image_source.ts";
import { releasePathOrRoot } from "./release_paths.ts";
import { pathInImage } from "./volume_rules.ts";

/** The fields of an application that concern its mounts. */
export interface MountFields extends ImageFields {
  /** The programs as they were written. */
  readonly programs: Readonly<Record<string, JsonObject>>;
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

/** A program's mounts. A hook or command without a program gets those that all programs share. */
export function mountsOf(application: MountFields, program?: string): Mount[] {
  if (program === undefined) return sharedMounts(application);
  const { mounts = {} } = (application.programs[program] ?? {}) as ProgramEntry;
  return Object.entries(mounts).map(([target, source]) => ({
    target: posix.join(target, "."),
    source: typeof source === "string" ? posix.join(source, ".") : source,
  }));
}

/** Whether a mount covers a path of the image for every program, so that none can write there. */
export function isAlwaysMounted(application: MountFields, path: string): boolean {
  const programs = imagePrograms(application);
  return programs.length > 0 &&
    programs.every((name) =>
      mountsOf(application, name).some(({ target }) => isWithin(path, target))
    );
}

/** The names of the programs that run in the image, unlike a static site. */
export function imagePrograms({ programs }: MountFields): string[] {
  return Object.keys(programs).filter((name) => programs[name]?.["static"] === undefined);
}

function sharedMounts(application: MountFields): Mount[] {
  const [first = [], ...others] = imagePrograms(application)
    .map((name) => mountsOf(application, name));
  const keys = others.map((mounts) => new Set(mounts.map((each) => JSON.stringify(each))));
  return first.filter((mount) => keys.every((own) => own.has(JSON.stringify(mount))));
}

/** Rejects mounts without an `image`, invalid paths, and two things at one path. */
export function checkMounts(application: MountFields): void {
  for (const [name, entry] of Object.entries(application.programs)) {
    const { mounts, static: site } = entry as ProgramEntry;
    if (mounts === undefined) continue;
    const place = `programs.${name}.mounts`;
    if (application.image === undefined || site !== undefined) {
      throw new TypeError(`${place} applies only to a program that runs in an "image"`);
    }
    checkProgramMounts(mounts, application.volumes ?? {}, place);
  }
}

function checkProgramMounts(
  mounts: Readonly<Record<string, MountSource>>,
  volumes: Readonly<Record<string, VolumeOptions>>,
  place: string,
): void {
  const volumePaths = Object.values(volumes).map(({ path }) => posix.join(path, "."));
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
    const inner = [...volumePaths, ...targets]
      .find((path) => path !== target && isWithin(path, target));
    if (inner !== undefined) throw wrong(`a secret is a file, so ${inner} cannot be inside it`);
  }
}
