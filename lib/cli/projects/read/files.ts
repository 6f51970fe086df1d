/** Decides which Compose files the user means, by Docker's rules. */
import { realpathSync, statSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { decodeFile, messageOf } from "../../../base/core/mod.ts";
import { UsageError } from "../../exit_code.ts";
import { sanitize } from "../../terminal/mod.ts";
import { readWholeSync } from "../../../base/whole_files/mod.ts";
import type { ProjectOptions } from "./project.ts";

/** The names that Docker looks for in a directory, in its order. */
const STANDARD_NAMES = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
const OVERRIDE_NAMES = STANDARD_NAMES.map((name) => name.replace(".", ".override."));

/** A project's files. All paths are absolute. */
export interface ProjectFiles {
  readonly directory: string;
  readonly composeFiles: readonly string[];
  /** The contents of `composeFiles`, one after another. */
  readonly text: string;
  readonly envFiles: readonly string[];
  /** The parser's flags that name the Compose files. Without any, it finds them itself. */
  readonly fileFlags: readonly string[];
  readonly notes: readonly string[];
}

/** The Compose file that a directory has under a standard name, if any. */
export function composeFileIn(directory: string): string | undefined {
  return firstFile(directory, STANDARD_NAMES);
}

/** Finds and reads a project's files. A `UsageError` names one that is missing. */
export function findFiles(options: ProjectOptions): ProjectFiles {
  const files = chooseFiles(options);
  return { ...files, text: files.composeFiles.map(readText).join("\n") };
}

function readText(path: string): string {
  try {
    return decodeFile(readWholeSync(path));
  } catch (error) {
    throw new UsageError(sanitize(`${path}, ${messageOf(error)}`));
  }
}

/**
 * A directory stands for `docker compose` in it, which also reads `compose.override.yaml`. A file
 * stands for `docker compose -f FILE`, which does not.
 */
function chooseFiles({ path, overrides, envFiles }: ProjectOptions): Omit<ProjectFiles, "text"> {
  const isDirectory = statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
  const given = isDirectory ? composeFileIn(resolve(path)) : existingFile(path);
  if (given === undefined) throw new UsageError(sanitize(`${resolve(path)} has no compose.yaml`));
  const directory = dirname(given);
  const named = [given, ...overrides.map(existingFile)];
  const override = firstFile(directory, OVERRIDE_NAMES);
  const common = { directory, envFiles: envFiles.map(existingFile) };
  if (isDirectory && overrides.length === 0) {
    if (override === undefined) return { ...common, composeFiles: named, fileFlags: [], notes: [] };
    const note = `${basename(override)} applies too, as in Docker. If it is only for ` +
      `development, name ${basename(given)} instead of its directory`;
    return { ...common, composeFiles: [given, override], fileFlags: [], notes: [note] };
  }
  const isSkipped = override !== undefined &&
    !named.some((file) => realpathSync(file) === realpathSync(override));
  return {
    ...common,
    composeFiles: named,
    fileFlags: named.map((file) => `--file=${file}`),
    notes: isSkipped ? [`${basename(override)} is not read unless you add it with -f`] : [],
  };
}

function firstFile(directory: string, names: readonly string[]): string | undefined {
  return names.map((name) => join(directory, name))
    .find((path) => statSync(path, { throwIfNoEntry: false })?.isFile());
}

/** The parser runs several times, so a pipe would be empty for all runs but the first. */
function existingFile(path: string): string {
  const stat = statSync(path, { throwIfNoEntry: false });
  if (stat?.isFile()) return resolve(path);
  const reason = stat === undefined ? "there is no such file" : "it is not a regular file";
  throw new UsageError(sanitize(`Cannot read ${path}: ${reason}`));
}
