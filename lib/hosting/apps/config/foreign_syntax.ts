/**
 * Finds the syntax of shells, Docker Compose and nginx in values of `services.json` that Muster
 * takes literally, such as `$HOME` in a path. This is separate from validation, because stored
 * releases may have such values and must stay readable.
 */
import { adviceFor, isJsonObject, type Mistake } from "../../../base/core/mod.ts";
import type { ProgramEntry } from "../../workers/configuration/mod.ts";
import type { Application } from "./application.ts";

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

/** `${NAME}`, `${NAME:-default}`, `${{ name }}`, or `$NAME` where a word starts. */
const VARIABLE_REFERENCE =
  /\$\{(?:\{|[A-Z_][A-Z\d_]*[-:?}])|(?<=^|[\s:/@=])\$[A-Z_][A-Z\d_]+(?=$|[\s:/@])/g;

/** Names that mean "any host" in nginx, or in an address to listen on. */
const CATCH_ALL_HOSTS: readonly string[] = ["_", "0.0.0.0"];

/**
 * Returns a warning for each field with such syntax. None quotes the value, which could be a
 * secret.
 */
export function foreignSyntaxWarnings(application: Application): string[] {
  const { build, env, volumes = {} } = application;
  const programs = application.programs as Record<string, ProgramEntry>;
  const portVariables = Object.values(programs).flatMap(({ tcp }) => Object.keys(tcp?.each ?? {}));
  const expanded = ["PORT", "MUSTER_TCP_HOST", ...portVariables];
  const substituted = Object.values(programs).flatMap(({ substitute = [] }) => substitute);
  return [
    ...foreignSyntaxFaults(application),
    ...buildWarnings(build),
    ...variableWarnings("env", env, [...expanded, ...substituted]),
    ...Object.entries(volumes).flatMap(([name, { path, source }]) => [
      ...pathWarnings(`volumes.${name}.path`, path, PATH_MISTAKES),
      ...pathWarnings(`volumes.${name}.source`, source, PATH_MISTAKES),
    ]),
    ...Object.entries(programs).flatMap(([name, program]) => [
      ...variableWarnings(`programs.${name}.env`, program.env, [
        ...expanded,
        ...program.substitute ?? [],
      ]),
      ...programWarnings(`programs.${name}`, program),
    ]),
  ];
}

/**
 * The subset of the warnings whose values can never work. The master refuses a deploy that adds
 * one.
 */
export function foreignSyntaxFaults({ volumes = {}, programs }: Application): string[] {
  return [
    ...Object.entries(volumes).flatMap(([name, { path }]) =>
      pathWarnings(`volumes.${name}.path`, path, VOLUME_MISTAKES)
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
 * Warns of Compose's usual `"build": "."`. Muster runs that as a command, and some shells exit with
 * 0 for it, so the mistake would go unnoticed.
 */
function buildWarnings(build: Application["build"]): string[] {
  if (!Array.isArray(build) || !/^sh -c \.\/?$/.test(build.join(" "))) return [];
  return ['build is a command, not a directory: for Docker, write "image": {"dockerfile": PATH}'];
}

function programWarnings(place: string, { cwd, envFile, http }: ProgramEntry): string[] {
  const warnings = [
    ...pathWarnings(`${place}.cwd`, cwd, PATH_MISTAKES),
    ...pathWarnings(`${place}.envFile`, envFile, PATH_MISTAKES),
  ];
  if (http?.hosts?.some((host) => CATCH_ALL_HOSTS.includes(host))) {
    warnings.push(
      `${place}.http.hosts has _ or 0.0.0.0, which matches only itself: to serve every name, ` +
        'leave out "hosts"',
    );
  }
  return warnings;
}

function pathWarnings(
  place: string,
  path: string | undefined,
  mistakes: readonly Mistake[],
): string[] {
  const advice = adviceFor(path ?? "", mistakes);
  return advice === undefined ? [] : [`${place} ${advice}`];
}

/**
 * Warns of references to variables in `env`, except the `expanded` ones, which Muster substitutes.
 */
function variableWarnings(
  place: string,
  env: ProgramEntry["env"],
  expanded: readonly string[],
): string[] {
  const isLiteral = (reference: string) =>
    !expanded.some((name) => reference === `$${name}` || reference === `\${${name}}`);
  const names = Object.entries(env ?? {})
    .filter(([, value]) => value.match(VARIABLE_REFERENCE)?.some(isLiteral))
    .map(([name]) => name);
  if (names.length === 0) return [];
  return [
    `${place} refers to a variable in ${names.join(", ")}, which is not expanded: write the ` +
    "value itself, or set it with muster secret",
  ];
}
