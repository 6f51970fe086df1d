/**
 * `muster init --from compose.yaml`: writes the applications that `muster deploy` would make of a
 * Compose project, for a user who wants to maintain those instead.
 */
import { resolve } from "node:path";
import type { JsonObject } from "../../../base/core/mod.ts";
import { imagesOf, mountsOf, readApplication } from "../../../hosting/apps/config/mod.ts";
import {
  type ServicesFile,
  unexpandedVariables,
} from "../../../hosting/workers/configuration/mod.ts";
import { projectOptionsOf } from "../../arguments/compose_flags.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import type { CommandContext } from "../../context.ts";
import { UsageError } from "../../exit_code.ts";
import {
  type ConvertedApplication,
  convertProject,
  reportLines,
} from "../../projects/convert/mod.ts";
import { readProject } from "../../projects/read/mod.ts";
import { sanitize } from "../../terminal/mod.ts";
import { writeProject } from "./write_project.ts";

const IMAGES_NOTE = "The images were not read. A deploy asks for any VOLUME that is missing, but " +
  'not for a port that only an image exposes: check "ports" and "names"';
const USERS_NOTE = "For an image's own users and HEALTHCHECK, add users: image and " +
  "imageHealthcheck: true to its service in x-muster, and convert again";

/**
 * Writes `APP.services.json` for each application, and `APP.env` with its secrets. They go beside
 * the Compose file, since their paths are relative to that.
 */
export async function initFromCompose(
  path: string,
  args: ParsedArguments,
  context: CommandContext,
): Promise<void> {
  const [destination, extra] = args.positionals;
  if (extra !== undefined) throw new UsageError("init --from takes a directory, but no language");
  if (args.texts("domain").length > 0) {
    throw new UsageError("In a Compose file, write x-muster: { SERVICE: { domain: NAME } }");
  }
  const print = (lines: readonly string[]) =>
    lines.forEach((line) => context.output.out(sanitize(line)));
  const fail = (why: string) => new UsageError(sanitize(`Cannot convert ${path}: ${why}`));
  const project = await readProject(projectOptionsOf([path], args), context);
  const known = { images: {}, existingVolumes: [], canStoreSecrets: true };
  const { applications, findings } = convertProject(project, known);
  print([...(project.notes ?? []).map((note) => `Note: ${note}`), ...reportLines(findings)]);
  if (findings.some(({ kind }) => kind === "refused")) {
    throw fail("it has settings that are refused, so nothing was written");
  }

  const replicated = applications.find(({ server }) => server !== undefined)?.services[0];
  if (replicated !== undefined) {
    throw fail(
      `${replicated} is replicated, which services.json cannot say. Keep deploying the Compose ` +
        `file, or write ${replicated}: false in x-muster and see muster postgres link --help`,
    );
  }

  const directory = resolve(destination ?? project.directory);
  const tied = applications.find(({ file }) => usesLocalFiles(file));
  if (directory !== project.directory && tied !== undefined) {
    throw fail(`${tied.name} needs files beside the Compose file, so name no other directory`);
  }
  const files = Object.fromEntries(applications.flatMap(filesOf));
  writeProject(directory, files, { mode: 0o600 });
  const hasSecrets = applications.some(({ secrets }) => Object.keys(secrets).length > 0);
  print([
    `Note: ${IMAGES_NOTE}`,
    ...applications.some(({ file }) => file["users"] === undefined) ? [`Note: ${USERS_NOTE}`] : [],
    `Wrote ${Object.keys(files).join(", ")}`,
    ...hasSecrets ? ["The .env files contain secrets: delete them after the import"] : [],
    `To deploy, run these in ${directory}:`,
    ...applications.flatMap(commandsFor).map((command) => `  ${command}`),
  ]);
}

function usesLocalFiles(file: JsonObject): boolean {
  const application = readApplication(file);
  const mounts = Object.keys(application.programs)
    .flatMap((program) => mountsOf(application, program));
  return imagesOf(application).some(({ source }) => typeof source !== "string") ||
    mounts.some(({ source }) => typeof source === "string") ||
    Object.values(application.volumes ?? {}).some(({ seed }) => seed !== undefined);
}

function filesOf({ name, file, secrets }: ConvertedApplication): [path: string, text: string][] {
  // Compose has expanded its variables, so what still looks like one is text.
  const literal = unexpandedVariables(file as unknown as ServicesFile).map(({ name }) => name);
  const written = { ...file, ...literal.length > 0 && { literalEnv: [...new Set(literal)] } };
  const services: [string, string] = [
    `${name}.services.json`,
    `${JSON.stringify(written, null, 2)}\n`,
  ];
  const lines = Object.entries(secrets).map(([secret, value]) => `${secret}=${quoted(value)}\n`);
  return lines.length === 0 ? [services] : [services, [`${name}.env`, lines.join("")]];
}

/** Quotes a value so that `muster secret import` reads exactly that. */
function quoted(value: string): string {
  return `"${value.replaceAll(/["\\$]/g, "\\$&").replaceAll("\r", "\\r")}"`;
}

function commandsFor(
  { name, secrets, userSecrets, buildVariables }: ConvertedApplication,
): string[] {
  const variables = Object.keys(buildVariables).join(", ");
  return [
    ...Object.keys(secrets).length > 0 ? [`muster secret import ${name} ${name}.env`] : [],
    ...userSecrets.map((secret) => `muster secret set ${name} ${secret}`),
    `muster deploy ${name}.services.json${variables && `  # with ${variables} set, for the build`}`,
  ];
}
