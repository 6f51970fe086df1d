/**
 * Finds the syntax of shells, Docker Compose and nginx in values of `services.json` that Muster
 * takes literally, such as `$HOME` in a path. This is separate from validation, because stored
 * releases may have such values and must stay readable. No message quotes a value.
 */
import { adviceFor, isJsonObject, type Mistake } from "../../../base/core/mod.ts";
import { checkVariables, type ProgramEntry } from "../../workers/configuration/mod.ts";
import type { Application } from "./application.ts";
import type { ApplicationFile } from "./fields.ts";

const PATH_MISTAKES: readonly Mistake[] = [
  { pattern: /^[A-Za-z]:\/|\\/, advice: "looks like a Windows path: use / and no drive letter" },
  {
    pattern: /^~(\/|$)|\$[{A-Z]|%[A-Z_]{3,}%/,
    advice: "has ~ or a variable, which is not expanded",
  },
];

const VOLUME_MISTAKES: readonly Mistake[] = [{
  pattern: /:(\/|(ro|rw|z|Z|cached|delegated|nocopy)(,|$))/,
  advice: "has Docker's SOURCE:TARGET or :MODE, but is taken as one directory, so the program's " +
    "data would not be in the volume: give only the directory that the program writes to",
}];

/** The extensions of the files that programs commonly keep their data in. */
const FILE_MISTAKES: readonly Mistake[] = [{
  pattern: /[^/]\.(?:sqlite\d?|s?3?db3?|duckdb|rdb|aof|jsonl?|ya?ml|toml|ini|csv|txt|log)$/i,
  advice: 'looks like a file, but a volume is a directory: use a path like "storage", and keep ' +
    'the file in there. If you mean a directory, end the path with "/"',
}];

/** Names that mean "any host" in nginx, or in an address to listen on. */
const CATCH_ALL_HOSTS: readonly string[] = ["_", "0.0.0.0"];

/**
 * Rejects such syntax in a valid file that a user has written. In a converted Compose file, paths
 * and variables already mean what they do under Docker.
 *
 * @throws {TypeError} naming the field, and what to write instead.
 */
export function checkWrittenFile(file: ApplicationFile, application: Application): void {
  const [fault] = [
    ...foreignSyntaxFaults(application),
    ...buildFaults(application.build),
    ...Object.entries(application.volumes ?? {}).flatMap(([name, { path, source }]) => [
      ...pathFaults(`volumes.${name}.path`, path, [...PATH_MISTAKES, ...FILE_MISTAKES]),
      ...pathFaults(`volumes.${name}.source`, source, PATH_MISTAKES),
    ]),
    ...Object.entries(file.programs)
      .flatMap(([name, program]) => programFaults(`programs.${name}`, program)),
  ];
  if (fault !== undefined) throw new TypeError(fault);
  checkVariables(file);
}

/** The values that cannot work in any kind of file. The master refuses to deploy them. */
export function foreignSyntaxFaults({ volumes = {}, programs }: Application): string[] {
  return [
    ...Object.entries(volumes).flatMap(([name, { path }]) =>
      pathFaults(`volumes.${name}.path`, path, VOLUME_MISTAKES)
    ),
    ...Object.entries(programs).flatMap(([name, program]) =>
      ["check", "healthcheck"].filter((field) => startsWithCmd(program[field]))
        .map((field) => `programs.${name}.${field} starts with Docker's CMD: give only the command`)
    ),
  ];
}

function startsWithCmd(check: unknown): boolean {
  const command = isJsonObject(check) ? check["command"] : check;
  return /^CMD(-SHELL)?( |$)/.test([command].flat().join(" "));
}

/**
 * Finds Compose's usual `"build": "."`. Muster runs that as a command, and some shells exit with
 * 0 for it, so the mistake would go unnoticed.
 */
function buildFaults(build: Application["build"]): string[] {
  if (!Array.isArray(build) || !/^sh -c \.\/?$/.test(build.join(" "))) return [];
  return ['build is a command, not a directory: for Docker, write "image": {"dockerfile": PATH}'];
}

function programFaults(place: string, { cwd, envFile, http }: ProgramEntry): string[] {
  const faults = [
    ...pathFaults(`${place}.cwd`, cwd, PATH_MISTAKES),
    ...pathFaults(`${place}.envFile`, envFile, PATH_MISTAKES),
  ];
  if (http?.hosts?.some((host) => CATCH_ALL_HOSTS.includes(host))) {
    faults.push(
      `${place}.http.hosts has _ or 0.0.0.0, which matches only itself: to serve every name, ` +
        'leave out "hosts"',
    );
  }
  return faults;
}

function pathFaults(
  place: string,
  path: string | undefined,
  mistakes: readonly Mistake[],
): string[] {
  const advice = adviceFor(path ?? "", mistakes);
  return advice === undefined ? [] : [`${place} ${advice}`];
}
