import { basename, join, resolve } from "node:path";
import { ClusterError, type JsonObject } from "../../../base/core/mod.ts";
import { processesOf } from "../../../hosting/workers/programs/mod.ts";
import type { CommandContext } from "../../context.ts";
import { UsageError } from "../../exit_code.ts";
import { sanitize } from "../../terminal/mod.ts";
import { itemsOf, objectOf, type ParsedProject, parseModel } from "../model/mod.ts";
import { findFiles, type ProjectFiles } from "./files.ts";
import { localPathsOf } from "./local_paths.ts";
import { failureText, unsetText } from "./messages.ts";
import { findParser, type Parser, type ParserRun } from "./parser.ts";
import { deployedServicesOf, parseOutput, sectionOf, withJobsAsServices } from "./parser_output.ts";
import type { ComposeProject, ProjectOptions } from "./project.ts";
import { variablesIn, variableUseOf, withoutPassedValues } from "./variables.ts";

type Services = ReadonlyMap<string, JsonObject>;

const AS_YAML = ["config", "--no-consistency"];
const AS_JSON = ["config", "--format", "json"];
const UNINTERPOLATED = [...AS_JSON, "--no-interpolate", "--no-normalize", "--no-consistency"];

/**
 * Reads a project's files with Docker's parser.
 *
 * @throws {UsageError} if a file is missing or invalid, or uses a variable that is not set.
 * @throws {ClusterError} `NOT_SUPPORTED` if this machine has no parser.
 */
export async function readProject(
  options: ProjectOptions,
  context: Pick<CommandContext, "ports">,
): Promise<ComposeProject> {
  if (Deno.permissions.querySync({ name: "read" }).state !== "granted") {
    throw new ClusterError("NOT_PERMITTED", "A Compose file needs --allow-read and --allow-run");
  }
  const processes = await processesOf(context.ports());
  const files = findFiles(options);
  const { directory, text, notes } = files;
  const parser = await findParser(processes, directory);
  const flags = projectFlags(options, files);

  const { run, undeclared } = await parseDeclaringVolumes(parser, flags, files);
  // This fails for some valid files, such as those with a variable in the place of a number.
  const rawRun = await parser([...flags, ...UNINTERPOLATED]);
  const raw = rawRun.isSuccess ? withJobsAsServices(JSON.parse(rawRun.stdout)) : undefined;
  const { json, stderr } = await withJobEnvironments(run, parser, files);
  // An unset variable is the usual cause of the parser's own errors too, so it is reported first.
  const unset = unsetText(stderr, { json: json ?? raw ?? {}, raw, text });
  if (unset !== undefined) throw invalid(files, unset);
  if (json === undefined) {
    const values = await variableValues([...variablesIn(text + rawRun.stdout)], parser, files);
    throw invalid(files, failureText(stderr, [...values.values()]));
  }
  await checkOptionsAreMerged(parser, flags, files);

  const rawServices = new Map(
    sectionOf(raw, "services").map(([name, service]) => [name, withoutPassedValues(service, text)]),
  );
  const outline = raw === undefined ? await outlineOf(parser, flags) : rawServices;
  const model = parseModel({
    json: await withContents(json, parser, files),
    ...compareWithSource(json, { rawServices, outline, text }),
  });
  return {
    ...model,
    directory,
    envFiles: allEnvFiles(rawServices, files),
    paths: localPathsOf(model, files),
    notes: undeclared.length === 0 ? notes : [
      ...notes,
      `Docker would refuse the file until it lists these under "volumes": ${undeclared.join(", ")}`,
    ],
  };
}

/**
 * Parses a run's output. The parser merges `env_file` into `environment` only for services, so it
 * gets those two keys of each job again as a service. There is no `json` if either run has failed.
 */
async function withJobEnvironments(
  run: ParserRun,
  parser: Parser,
  files: ProjectFiles,
): Promise<{ json?: JsonObject; stderr: string }> {
  if (!run.isSuccess) return run;
  const json = parseOutput(run.stdout);
  const jobs = deployedServicesOf(json).filter(([, { triggers, env_file }]) =>
    triggers && env_file
  );
  if (jobs.length === 0) return { json, stderr: run.stderr };
  const standIns = jobs.map((
    [name, { env_file, environment }],
  ) => [name, { env_file, environment }]);
  const merged = await parseServices(Object.fromEntries(standIns), parser, files);
  const stderr = run.stderr + merged.stderr;
  if (!merged.isSuccess) return { stderr };
  const services = { ...objectOf(json["services"]) };
  for (const [name, { environment }] of sectionOf(parseOutput(merged.stdout), "services")) {
    services[name] = { ...objectOf(services[name]), environment };
  }
  return { json: { ...json, services }, stderr };
}

/** Has the parser complete made-up services, with the project's variables. A `$` in them is text. */
function parseServices(
  services: JsonObject,
  parser: Parser,
  files: ProjectFiles,
): Promise<ParserRun> {
  const flags = ["--file=-", "--project-name=probe", `--project-directory=${files.directory}`];
  const input = JSON.stringify({ services }).replaceAll("$", () => "$$");
  return parser([...flags, ...envFileFlags(files), ...AS_JSON, "--no-consistency"], input);
}

/** Finds what the interpolated output hides. `outline` has the services of all profiles. */
function compareWithSource(
  json: JsonObject,
  { rawServices, outline, text }: { rawServices: Services; outline: Services; text: string },
): Omit<ParsedProject, "json"> {
  const services = sectionOf(json, "services");
  const enabled = services.map(([name]) => name);
  return {
    fromVariables: new Map(
      services.map((
        [name, service],
      ) => [name, variableUseOf(service, rawServices.get(name) ?? text)]),
    ),
    misplacedOptions: enabled.filter((name) => "x-muster" in (outline.get(name) ?? {})),
    disabledServices: [...outline.keys()].filter((name) => !enabled.includes(name)),
  };
}

/** `.env`, the files of `--env-file`, and each service's `env_file`. */
function allEnvFiles(rawServices: Services, { directory, envFiles }: ProjectFiles): string[] {
  const own = [...rawServices.values()].flatMap(({ env_file }) => itemsOf(env_file))
    .map((file) => resolve(directory, String(objectOf(file)["path"] ?? file)));
  return [...new Set([join(directory, ".env"), ...envFiles, ...own])];
}

/**
 * Runs the parser. Files for platforms such as Coolify declare none of their named volumes, which
 * the parser refuses. Their meaning is clear, so it then gets the declarations as another file.
 */
async function parseDeclaringVolumes(
  parser: Parser,
  flags: readonly string[],
  files: ProjectFiles,
): Promise<{ run: ParserRun; undeclared: string[] }> {
  const run = await parser([...flags, ...AS_JSON]);
  // In a file that declares other volumes, an undeclared one is probably a typo.
  if (!run.stderr.includes("refers to undefined volume") || /^volumes:/m.test(files.text)) {
    return { run, undeclared: [] };
  }
  const { isSuccess, stdout } = await parser([...flags, ...AS_JSON, "--no-consistency"]);
  const undeclared = isSuccess ? namedVolumesIn(parseOutput(stdout)) : [];
  if (!undeclared.every((name) => /^[\w.-]+$/.test(name))) return { run, undeclared: [] };
  const volumes = Object.fromEntries(undeclared.map((name) => [name, {}]));
  const args = [...flags, ...inputAsOverride(files), ...AS_JSON];
  return { run: await parser(args, JSON.stringify({ volumes })), undeclared };
}

function namedVolumesIn(json: JsonObject): string[] {
  const names = sectionOf(json, "services")
    .flatMap(([, { volumes }]) => itemsOf(volumes).map(objectOf))
    .flatMap(({ type, source }) => type === "volume" && typeof source === "string" ? source : []);
  return [...new Set(names)];
}

/**
 * Older parsers keep only the last file's `x-muster`, which would drop a domain or a standby. To
 * detect one, this adds a file with a dummy entry, and checks that the other entries survive.
 */
async function checkOptionsAreMerged(
  parser: Parser,
  flags: readonly string[],
  files: ProjectFiles,
): Promise<void> {
  const sections = files.text.match(/^["']?x-muster["']? *:/gm) ?? [];
  if (sections.length < 2) return;
  const args = [...flags, ...inputAsOverride(files), ...AS_JSON, "--no-consistency"];
  const { isSuccess, stdout } = await parser(args, '{"x-muster": {"?": {}}}');
  if (!isSuccess || Object.keys(objectOf(parseOutput(stdout)["x-muster"])).length > 1) return;
  const advice = "keep it in one file, or upgrade Docker Compose";
  throw invalid(files, `this parser would use only the last file's x-muster: ${advice}`);
}

/** The flags that add the parser's input as the last file. */
function inputAsOverride({ fileFlags, composeFiles }: ProjectFiles): string[] {
  const discovered = fileFlags.length === 0 ? composeFiles : [];
  return [...discovered, "-"].map((file) => `--file=${file}`);
}

function invalid({ composeFiles }: ProjectFiles, reason: string): UsageError {
  const names = composeFiles.map((file) => basename(file)).join(" with ");
  return new UsageError(sanitize(`Cannot read ${names}: ${reason}`));
}

function projectFlags({ name, profiles }: ProjectOptions, files: ProjectFiles): string[] {
  return [
    ...files.fileFlags,
    ...envFileFlags(files),
    ...profiles.map((profile) => `--profile=${profile}`),
    ...name === undefined ? [] : [`--project-name=${name}`],
  ];
}

function envFileFlags({ envFiles }: ProjectFiles): string[] {
  return envFiles.map((file) => `--env-file=${file}`);
}

/**
 * The services of all profiles, each with only its keys. They come from the parser's YAML, which
 * keeps a service's extensions and always has the same indentation.
 */
async function outlineOf(parser: Parser, flags: string[]): Promise<Services> {
  const all = await parser([...flags, "--profile=*", ...AS_YAML]);
  const { stdout } = all.isSuccess ? all : await parser([...flags, ...AS_YAML]);
  const sections = stdout.match(/^(services|jobs):\n( .*\n|\n)*/gm) ?? [];
  const blocks = sections.join("").matchAll(/^ {2}"?([\w.-]+)"?:\n((?: {4}.*\n|\n)*)/gm);
  return new Map(Array.from(blocks, ([, name = "", block = ""]) => {
    const keys = Array.from(block.matchAll(/^ {4}([\w-]+):/gm), ([, key]) => [key, null]);
    return [name, Object.fromEntries(keys)];
  }));
}

/** The values of the variables that are set. The parser resolves them in a made-up service. */
async function variableValues(
  names: readonly string[],
  parser: Parser,
  files: ProjectFiles,
): Promise<Map<string, string>> {
  const valid = names.filter((name) => /^[A-Za-z_]\w*$/.test(name));
  if (valid.length === 0) return new Map();
  const probe = { image: "probe", environment: valid };
  const { isSuccess, stdout } = await parseServices({ probe }, parser, files);
  const [, service] = sectionOf(isSuccess ? parseOutput(stdout) : {}, "services")[0] ?? [];
  return new Map(
    Object.entries(objectOf(service?.["environment"]))
      .flatMap(([name, value]) => value === null ? [] : [[name, String(value)]]),
  );
}

/** Adds `content` to each secret and config that names a variable in `environment`. */
async function withContents(
  json: JsonObject,
  parser: Parser,
  files: ProjectFiles,
): Promise<JsonObject> {
  const completed = { ...json };
  for (const section of ["secrets", "configs"].filter((each) => each in json)) {
    const entries = sectionOf(json, section);
    const names = entries.flatMap(([, { environment }]) => itemsOf(environment).map(String));
    const values = await variableValues([...new Set(names)], parser, files);
    completed[section] = Object.fromEntries(entries.map(([name, entry]) => {
      const { environment } = entry;
      if (environment === undefined) return [name, entry];
      const content = values.get(String(environment));
      if (content !== undefined) return [name, { ...entry, content }];
      // A file with `environment: ${NAME}` has the secret itself here, so it is not quoted.
      throw invalid(files, `${section}.${name}.environment names a variable that is not set`);
    }));
  }
  return completed;
}
