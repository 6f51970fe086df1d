import { posix } from "node:path";
import { commandWords } from "../../workers/configuration/mod.ts";
import type { Application } from "./application.ts";
import type { ArchiveOptions, VolumeOptions } from "./fields.ts";
import { BACKUP_COMMAND_MS } from "./limits.ts";
import { overlaps, releasePath, releasePathOrRoot } from "./release_paths.ts";

/**
 * Rejects a path that leaves the release, and contradictory options.
 *
 * @param areTogether whether a process gets all volumes at their `path`, so that none may overlap.
 */
export function checkVolumes(
  { volumes = {}, image, programs }: Application,
  areTogether: boolean,
): void {
  const isInImage = image !== undefined;
  const earlier = new Map<string, string>();
  for (const [name, options] of Object.entries(volumes)) {
    const { path: given, perMember, source } = options;
    checkBackup(name, options, Object.keys(programs).filter((each) => !programs[each]?.["static"]));
    checkSeed(name, options, isInImage);
    const hint = /..:\//.test(given) ? "; of Docker's SOURCE:TARGET, give only the target" : "";
    const wrong = (why: string) =>
      new TypeError(`volumes.${name}.path is ${JSON.stringify(given)}: ${why}${hint}`);
    const path = isInImage ? pathInImage(given, wrong) : pathInRelease(given, wrong);
    for (const [other, taken] of earlier) {
      if (overlaps(path, taken)) throw wrong(`it overlaps the volume ${other}`);
    }
    if (areTogether) earlier.set(name, path);
    if (source === undefined) continue;
    if (perMember) throw new TypeError(`volumes.${name}: use "perMember" or "source", not both`);
    if (/^\P{Cc}{2,1024}$/u.test(source)) continue;
    throw new TypeError(`volumes.${name}.source: expected a directory, like "/mnt/shared"`);
  }
}

function pathInRelease(given: string, wrong: (why: string) => TypeError): string {
  if (given.startsWith("/")) {
    throw wrong('it is a path in the release; a directory of the machine goes in "source"');
  }
  const path = releasePath(given);
  if (path === undefined) throw wrong('expected a directory inside the release, like "storage"');
  return path;
}

/** Normalizes a path of an image at which something is to be mounted. */
export function pathInImage(given: string, wrong: (why: string) => TypeError): string {
  const path = posix.join(given, ".");
  if (!/^\/\P{Cc}{1,1023}$/u.test(path)) {
    throw wrong('with "image", expected an absolute path in the image, like "/data"');
  }
  if (/^\/(?:etc$|\.muster|(?:proc|dev|sys)(?:\/|$))/.test(path)) {
    throw wrong("the sandbox needs that directory");
  }
  return path;
}

/** A volume's `backup` command with its time limit and program, if it has one. */
export function backupCommandOf(
  { backup = true, backupTimeoutMs: timeoutMs = BACKUP_COMMAND_MS, backupProgram }: VolumeOptions,
): { words: readonly string[]; timeoutMs: number; program?: string } | undefined {
  if (typeof backup === "boolean") return undefined;
  return { words: commandWords(backup), timeoutMs, ...backupProgram && { program: backupProgram } };
}

/** The words of the `flush` command of a volume's `archive`, such as a write-ahead log. */
export function flushCommandOf({ flush }: ArchiveOptions): readonly string[] {
  return commandWords(flush);
}

/** The words of an archive's `replay` command. */
export function replayCommandOf({ replay }: ArchiveOptions): readonly string[] {
  return commandWords(replay);
}

function checkSeed(name: string, { seed, source }: VolumeOptions, isInImage: boolean): void {
  if (seed === undefined) return;
  const wrong = (why: string) =>
    new TypeError(`volumes.${name}.seed is ${JSON.stringify(seed)}: ${why}`);
  if (!isInImage) throw wrong('it applies only with "image"');
  if (source !== undefined) throw wrong('a volume with "source" is never filled');
  if (releasePathOrRoot(seed) === undefined) {
    throw wrong('expected a directory inside that of services.json, like "config"');
  }
}

function checkBackup(name: string, options: VolumeOptions, programs: readonly string[]): void {
  const { archive, backup, backupProgram, copies, perMember, source } = options;
  const wrong = (why: string) => new TypeError(`volumes.${name}.${why}`);
  if (backup && (perMember || source !== undefined)) {
    throw wrong('backup: backups leave out a volume with "perMember" or "source"');
  }
  if (backup === "true" || backup === "false") {
    throw wrong(`backup: write ${backup} without quotes`);
  }
  const command = backupCommandOf(options);
  if (command?.words[0] === "") throw wrong("backup: the name of the program is empty");
  for (const field of ["backupTimeoutMs", "backupProgram"] as const) {
    if (options[field] === undefined || command !== undefined) continue;
    throw wrong(`${field} needs a command in "backup"`);
  }
  if (backupProgram !== undefined && !programs.includes(backupProgram)) {
    throw wrong(`backupProgram: expected one of ${programs.join(", ")}`);
  }
  if (archive === undefined) return;
  if (command === undefined || copies === undefined) {
    throw wrong('archive needs "copies", and a command in "backup"');
  }
  if ([archive.flush, archive.replay].some((each) => commandWords(each)[0] === "")) {
    throw wrong("archive: the name of a program is empty");
  }
}
