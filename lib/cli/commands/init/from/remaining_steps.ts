import { parseEnvFile } from "../../../../base/core/mod.ts";
import { SHOWN_NAME_CHARACTERS, SHOWN_SECRETS } from "./limits.ts";

/** The directory of an existing application. */
export interface Project {
  /** A valid application name. */
  readonly name: string;
  has(path: string): boolean;
  /** `undefined` if there is no such file. It throws if the file cannot be read. */
  read(path: string): Uint8Array | undefined;
}

const VENV = "python3 -m venv .venv && .venv/bin/pip install -r requirements.txt";

/** For each language, the files that tell its package manager. The first that exists counts. */
const INSTALLERS: readonly Readonly<Record<string, string>>[] = [
  { "uv.lock": "uv sync --locked", "requirements.txt": VENV },
  { "Gemfile": "bundle config set --local path vendor/bundle && bundle install" },
  { "composer.json": "composer install --no-dev" },
  { "go.mod": "go build -o bin/ ./..." },
  {
    "pnpm-lock.yaml": "pnpm install --frozen-lockfile",
    "yarn.lock": "yarn install --frozen-lockfile",
    "package-lock.json": "npm ci",
    "package.json": "npm install",
  },
];

/** What a platform did for an application, and its Procfile does not say. It quotes no value. */
export function remainingSteps(project: Project): string[] {
  return [
    "Still to do in services.json:",
    ...installLines(project),
    ...secretLines(project),
    "  Data: files that a program writes are lost at the next deploy. To keep a directory, add",
    '    "volumes": {"storage": {"path": "storage"}}',
  ];
}

function installLines({ has }: Project): string[] {
  const commands = INSTALLERS.flatMap((tools) =>
    Object.entries(tools).find(([file]) => has(file))?.[1] ?? []
  );
  const lead = "  Dependencies: no buildpack runs, so each member needs the runtime. Add";
  if (commands.length === 0) return [`${lead} "install" for the rest.`];
  const hasVenv = commands.some((command) => command === VENV || command.startsWith("uv "));
  return [
    lead,
    `    "install": ${JSON.stringify(commands.join(" && "))}`,
    ...hasVenv
      ? ["    and run Python and its tools from .venv/bin/; list .venv in .gitignore"]
      : [],
  ];
}

function secretLines(project: Project): string[] {
  const names = variableNames(project);
  const list = names.length === 0 || names.length > SHOWN_SECRETS
    ? '"*"'
    : `[${names.map((name) => JSON.stringify(name)).join(", ")}]`;
  return [
    '  Variables: a deploy does not send .env. Put plain settings in "env", and for the others add',
    `    "secrets": ${list}`,
    `    and store their production values: muster secret import ${project.name} FILE`,
  ];
}

/** The variables in `.env`, except those that Muster sets. */
function variableNames({ read }: Project): string[] {
  try {
    return Object.keys(parseEnvFile(read(".env") ?? ""))
      .filter((name) => !/^(?:PORT$|MUSTER_)/.test(name) && name.length <= SHOWN_NAME_CHARACTERS);
  } catch {
    // `muster dev` names the line at fault.
    return [];
  }
}
