import { existsSync, readdirSync, statSync } from "node:fs";
import { basename, dirname, join, relative, resolve } from "node:path";
import { servicesSchemaText } from "../../../hosting/apps/config/mod.ts";
import { ClusterError, diskMessageOf } from "../../../base/core/mod.ts";
import { COMPOSE_FLAGS } from "../../arguments/compose_flags.ts";
import { hasFlag } from "../../arguments/flags.ts";
import type { Command } from "../../command.ts";
import type { CommandContext } from "../../context.ts";
import { EXIT, UsageError } from "../../exit_code.ts";
import { sanitize } from "../../terminal/mod.ts";
import { readWholeSync } from "../../../base/whole_files/mod.ts";
import { type Language, LANGUAGES, type ProjectFiles, projectFiles } from "./project_files.ts";
import { dockerfileApplication, DOCKERFILES } from "./dockerfile.ts";
import { needsWebProgram, withDomain } from "./domain.ts";
import { writeProject } from "./write_project.ts";

/** Where a project's copy of the library is, and the commands that test the project. */
const PROJECTS: Readonly<Record<Language, { library: string; test: string }>> = {
  typescript: { library: "vendor/muster", test: "npm install && npm test" },
  python: { library: "muster", test: "python3 -m pytest" },
  go: { library: "third_party/muster", test: "go test" },
};

const SCHEMA_FILE = "services.schema.json";

const SHORT_NAMES: Readonly<Record<string, Language>> = { ts: "typescript", py: "python" };

/** `muster init`: a small working project, or the `services.json` for an existing one. */
export const initCommand: Command = {
  name: "init",
  summary: "create a small project, or convert a configuration",
  usage: [`init ${LANGUAGES.join("|")} [DIR]`, "init --from FILE [DIR]", "init"],
  flags: [{
    name: "from",
    value: "FILE",
    summary: "convert a Compose file, Dockerfile, Procfile, UBBCONFIG or ndrxconfig.xml",
  }, {
    name: "domain",
    value: "NAME",
    isRepeatable: true,
    summary: "serve the converted web program at this name, over HTTPS",
  }, ...COMPOSE_FLAGS],
  ignoresVariables: true,
  details: "The project has a service, a queue worker, a test, a services.json with its JSON " +
    "Schema, and its own copy of this version's client library. It is named after DIR, by " +
    "default the current directory. If one of its files exists, nothing is written; an existing " +
    ".gitignore is kept. With --from, it writes a services.json, and names each setting that it " +
    "could not carry over, with its line. The format is detected from the file's content. For a " +
    "Procfile or Dockerfile, DIR is by default the directory that has it. Without arguments, it " +
    "converts the Dockerfile in the current directory. A Compose file gives APP.services.json " +
    "for each application, and APP.env with its secrets.",
  examples: [
    ["muster init typescript shop", "create the directory shop"],
    ["muster init go", "use the current directory"],
    ["muster init --from Procfile", "write services.json for a Heroku application"],
    ["muster init --from Dockerfile --domain example.com", "likewise, for a public site"],
    ["muster init --from ubbconfig", "write services.json for a Tuxedo application"],
  ],
  arguments: [0, 2],
  async run(args, context) {
    const { output } = context;
    const domains = args.texts("domain");
    const source = args.text("from");
    if (source !== undefined && /\.ya?ml$/i.test(source)) {
      checkPermissions();
      await (await import("./from_compose.ts")).initFromCompose(source, args, context);
      return EXIT.done;
    }
    const stray = COMPOSE_FLAGS.find(({ name }) => hasFlag(args, name));
    if (stray !== undefined) throw new UsageError(`--${stray.name} needs --from compose.yaml`);
    if (source !== undefined) return await initFrom(source, args.positionals, domains, context);
    const [typed, directory = "."] = args.positionals;
    if (typed === undefined) {
      const canRead = Deno.permissions.querySync({ name: "read" }).state === "granted";
      const dockerfile = DOCKERFILES.find((name) => canRead && existsSync(name));
      if (dockerfile !== undefined) return await initFrom(dockerfile, [], domains, context);
      if (canRead && (await import("../../projects/read/mod.ts")).composeFileIn(".")) {
        throw new UsageError("A Compose file needs no init: try muster deploy --dry-run");
      }
      throw new UsageError(`init needs a language (${LANGUAGES.join(", ")}), or --from FILE`);
    }
    if (domains.length > 0) throw needsWebProgram();
    const language = LANGUAGES.find((each) => each === typed || each === SHORT_NAMES[typed]);
    if (language === undefined) {
      throw new UsageError(`Unknown language "${sanitize(typed)}": use ${LANGUAGES.join(", ")}`);
    }
    checkPermissions();
    const { library, test } = PROJECTS[language];
    const name = appNameOf(directory);
    const files = named(await projectFiles(language), name);
    const kept = writeProject(directory, files, { library });
    const where = sanitize(resolve(directory));
    output.out(`Created ${name} in ${where}, with a copy of the Muster library in ${library}/`);
    for (const path of kept) {
      output.out(`Kept your ${path}; add to it: ${files[path]?.trim().replaceAll("\n", " ")}`);
    }
    output.out(`In that directory:\n  Test it:    ${test}`);
    output.out("  Run it:     muster dev\n  Deploy it:  muster deploy");
    return EXIT.done;
  },
};

async function initFrom(
  source: string,
  [given, extra]: readonly string[],
  domains: readonly string[],
  context: CommandContext,
): Promise<number> {
  if (extra !== undefined) throw new UsageError("init --from takes a directory, but no language");
  checkPermissions();
  const { convertFile } = await import("./from/mod.ts");
  // A Procfile's commands run in its own directory.
  const home = given ?? (source.startsWith("/dev/") ? "." : dirname(source));
  if (/(^|\.)(docker|container)file(\.|$)/i.test(basename(source))) {
    return await initFromDockerfile(source, home, domains, context);
  }
  await convertFile(source, context, {
    project: {
      name: appNameOf(home),
      has: (path) => existsSync(join(home, path)),
      read: (path) => readIfFile(join(home, path)),
    },
    readFiles,
    write(files, isApplication) {
      const directory = isApplication ? home : given ?? ".";
      const services = withDomain(String(files["services.json"]), domains);
      writeProject(
        directory,
        { ...files, "services.json": services },
        isApplication ? {} : { mode: 0o600 },
      );
      return resolve(directory);
    },
  });
  return EXIT.done;
}

async function initFromDockerfile(
  source: string,
  home: string,
  domains: readonly string[],
  { output, readFile }: CommandContext,
): Promise<number> {
  const { file, notes } = dockerfileApplication(
    appNameOf(home),
    relative(home, source),
    await readFile(source),
    domains[0],
  );
  const services = withDomain(`${JSON.stringify(file, null, 2)}\n`, domains);
  writeProject(home, { "services.json": services }, {});
  output.out(sanitize(`Wrote ${resolve(home, "services.json")} for ${source}`));
  for (const note of notes) output.out(`Note: ${sanitize(note)}`);
  output.out("Build and deploy it: muster deploy");
  return EXIT.done;
}

/** `.env` may also be a virtual environment, or a password manager's pipe. */
function readIfFile(path: string): Uint8Array | undefined {
  if (!statSync(path, { throwIfNoEntry: false })?.isFile()) return undefined;
  try {
    return readWholeSync(path);
  } catch (cause) {
    throw new UsageError(sanitize(`Cannot read ${path}: ${diskMessageOf(cause)}`), { cause });
  }
}

/** Reads the file at `location` or, if that is a directory, its files that match `names`. */
function* readFiles(
  location: string,
  names: RegExp,
  maxBytes: number,
): Generator<{ path: string; bytes: Uint8Array }> {
  const paths = statSync(location).isDirectory()
    ? readdirSync(location).filter((name) => names.test(name)).sort().map((name) =>
      join(location, name)
    )
    : [location];
  for (const path of paths) {
    const stat = statSync(path);
    if (!stat.isFile()) continue;
    if (stat.size > maxBytes) throw new Error(`${basename(path)} has over ${maxBytes} bytes`);
    yield { path, bytes: readWholeSync(path, maxBytes) };
  }
}

function checkPermissions(): void {
  for (const name of ["read", "write"] as const) {
    if (Deno.permissions.querySync({ name }).state === "granted") continue;
    throw new ClusterError("NOT_PERMITTED", "init needs --allow-read and --allow-write");
  }
}

/** A valid application name that resembles the directory's. */
function appNameOf(directory: string): string {
  const words = basename(resolve(directory)).normalize("NFKD").replace(/\p{M}/gu, "").toLowerCase();
  return words.match(/[a-z0-9]+/g)?.join("-").slice(0, 40) ?? "app";
}

/** The files with the application's name, and with the schema for editors. */
function named(files: ProjectFiles, name: string): ProjectFiles {
  const head = `"$schema": "./${SCHEMA_FILE}",\n  "name": "${name}"`;
  const services = String(files["services.json"]).replace('"name": "app"', () => head);
  return { ...files, "services.json": services, [SCHEMA_FILE]: servicesSchemaText() };
}
