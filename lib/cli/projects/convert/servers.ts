/**
 * Describes the `muster postgres` server that takes the place of a service with `replicated`. The
 * service is also converted as usual, so that the other services get the same names and ports.
 */
import { describeRefusal, readService } from "../../commands/postgres/mod.ts";
import { objectOf, optionLine, type Report, reporter, stringOf } from "../model/mod.ts";
import type { ConvertedServer, ConvertOptions } from "./conversion.ts";
import { dataStoreNamed, POSTGRES } from "./data_stores.ts";
import type { Draft } from "./drafts.ts";
import type { Group } from "./groups.ts";
import { commandWithConfig, initScriptsOf, mountedText } from "./server_files.ts";
import type { Service, Stack } from "./stack.ts";
import { fieldOf, safeName } from "./values.ts";

/** A well-known PostgreSQL image. */
interface KnownImage {
  readonly name: RegExp;
  /** The extensions that its users expect to find. */
  readonly extensions: readonly string[];
  /** Further ones that it creates unasked. They move with the data, but a new server lacks them. */
  readonly extras?: readonly string[];
}

const KNOWN_IMAGES: readonly KnownImage[] = [
  { name: /^(.*\/library\/|library\/|docker\.io\/)?postgres$/, extensions: [] },
  { name: /(^|\/)(pgvector|ankane)\/pgvector$/, extensions: ["vector"] },
  {
    name: /(^|\/)(postgis|imresamu)\/postgis$/,
    extensions: ["postgis"],
    extras: ["postgis_topology", "postgis_tiger_geocoder"],
  },
];
/** The variables that the image also reads from the file that `NAME_FILE` names. */
const SETUP_VARIABLES = [
  "POSTGRES_USER",
  "POSTGRES_PASSWORD",
  "POSTGRES_DB",
  "POSTGRES_INITDB_ARGS",
];

/** The name of the server for the service that would be the application `app`. */
export function serverNameOf(app: string): string {
  return safeName(`pg-${app}`);
}

/** Whether an application does not run, and its server has data already, as after a restore. */
export function hasDataInServer(app: string, options: ConvertOptions): boolean {
  const { liveFiles = {}, existingVolumes, restoredApps = [] } = options;
  const withVolumes = [...restoredApps, ...existingVolumes.map(({ application }) => application)];
  return !fieldOf(liveFiles, app) && withVolumes.includes(serverNameOf(app));
}

/** The server for an application's replicated service, if any. It refuses what cannot work. */
export function serverOf(group: Group, stack: Stack): ConvertedServer | undefined {
  for (const { service: { options, report } } of group.drafts) {
    if (options.extensions === undefined || options.replicated) continue;
    report("ignored", "x-muster.extensions", "only a replicated service needs them listed");
  }
  const draft = group.drafts.find(({ service }) => service.options.replicated);
  if (draft === undefined) return undefined;
  const { service } = draft;
  const report = reporter(stack.findings, service.name);
  const obstacle = imageObstacle(service);
  if (obstacle !== undefined) return void report("refused", "x-muster.replicated", obstacle);
  checkService(draft, group, report);
  const server = serverNameOf(group.name);
  const { name: project } = stack.project;
  if (server.startsWith(`${project}-`)) {
    const text = `a token with deploy:${project}-* would control ${server}: use another --project`;
    report("refused", "x-muster.replicated", text);
  }

  const known = knownImageOf(service);
  const hasData = fieldOf(stack.programsWithData ?? {}, group.name) !== undefined;
  if (known === undefined && !hasData) {
    const remedy = `list its extensions with ${optionLine(service.name, "extensions: [NAME]")}`;
    report("note", "image", `the server lacks what this image adds to PostgreSQL: ${remedy}`);
  }
  const variables = variablesOf(draft, report);
  const { refusals, port, ...read } = readService(variables, commandWithConfig(draft, report));
  // An unknown image may turn out not to be PostgreSQL, which is then the better reason.
  const isPostgres = known !== undefined || service.config !== undefined || hasData;
  for (const refusal of isPostgres ? refusals : []) {
    report("refused", "x-muster.replicated", describeRefusal(refusal));
  }
  const tags = Object.entries(objectOf(service.options.programFields.on));
  const extensions = [
    ...new Set([...known?.extensions ?? [], ...service.options.extensions ?? []]),
  ];
  // The server runs no script once its setup is done, so a refusal would only lock its data in.
  const skipped = `${server} has data already, so scripts that it cannot run are skipped`;
  let skipsScripts = false;
  const noteSkipped: Report = (_kind, setting) => {
    skipsScripts = true;
    report("note", setting, skipped);
  };
  const reportScript = hasDataInServer(group.name, stack) ? noteSkipped : report;
  // As in Docker, they do not run if there is data.
  const scripts = hasData ? [] : initScriptsOf(draft, variables, reportScript);
  return {
    service: {
      ...read,
      server,
      project,
      major: known?.major,
      extensions,
      ...skipsScripts ? { skipsScripts } : {},
      on: Object.fromEntries(tags.map(([key, value]) => [key, stringOf(value)])),
    },
    program: namedProgramOf(service, group.name, stack),
    port,
    movableExtensions: [...extensions, ...known?.extras ?? []],
    imageMajor: parseInt(service.config?.env["PG_MAJOR"] ?? "") || undefined,
    scripts,
  };
}

/** What others' `names` lead to. A replicated service keeps its earlier program after a rename. */
export function namedProgramOf({ name, options }: Service, app: string, stack: Stack): string {
  const earlier = options.replicated ? fieldOf(stack.programsWithData ?? {}, app) : undefined;
  return earlier ?? name;
}

/** What the reference tells of a well-known PostgreSQL image. */
export function knownImageOf(
  { image, build }: Service,
): KnownImage & { readonly major: number | undefined } | undefined {
  const [repository = "", tag = ""] = image.replace(/@.*/, "").split(/:(?=[^/]*$)/);
  const known = KNOWN_IMAGES.find(({ name }) => name.test(repository));
  if (known === undefined || build !== undefined) return undefined;
  const major = Number(/(?:\bpg|^)(9|[1-9]\d)(?!\d)/.exec(tag)?.[1]) || undefined;
  return { ...known, major };
}

function imageObstacle({ image, build, config }: Service): string | undefined {
  if (build !== undefined) {
    return "the server would lack what its Dockerfile adds: replace build with image: postgres, " +
      "and list its extensions";
  }
  const isOther = config === undefined
    ? (dataStoreNamed(image) ?? POSTGRES) !== POSTGRES || /(^|\/)bitnami\w*\//.test(image)
    : config.env["PG_MAJOR"] === undefined;
  if (isOther) return "it needs the official PostgreSQL image, or one that derives from that";
  const builtIn = SETUP_VARIABLES.find((name) => config?.env[name] !== undefined);
  return builtIn && `its image sets ${builtIn}: use image: postgres, and set that in environment`;
}

function checkService({ service, runs }: Draft, { drafts }: Group, report: Report): void {
  const { options, entrypoint } = service;
  for (const { service: other } of drafts.filter((each) => each.service !== service)) {
    const text = `it shares a volume with ${other.name}, which could not see the server's files`;
    report("refused", "volumes", text);
  }
  if (entrypoint !== undefined && !/^(\S*\/)?docker-entrypoint\.sh$/.test(entrypoint.join(" "))) {
    report("refused", "entrypoint", "the server cannot run it: put settings in command");
  }
  if (runs !== "always" || service.replicas > 1) {
    report("refused", "x-muster.replicated", "it must be one instance that keeps running");
  }
  const published = { domain: options.site, publish: options.publish, tcp: options.tcp };
  for (const [name, value] of Object.entries(published)) {
    if (value === undefined) continue;
    const text = "the server has only its own private port: use muster tunnel, or uses";
    report("refused", `x-muster.${name}`, text);
  }
}

/** The variables after `NAME_FILE` is resolved. A refused one gets its name as a dummy value. */
function variablesOf(draft: Draft, report: Report): Record<string, string> {
  const variables = Object.fromEntries(draft.service.environment);
  // Alpine's C library sorts by code point, whatever the locale is called.
  if (draft.service.image.includes("alpine")) variables["LANG"] = "C.UTF-8";
  for (const name of SETUP_VARIABLES) {
    if (draft.service.options.secrets?.includes(name)) {
      const text = `the deploy must know ${name} to set up the server: give it in a variable`;
      report("refused", "x-muster.secrets", text);
      variables[name] = name;
    }
    const path = variables[`${name}_FILE`];
    delete variables[`${name}_FILE`];
    if (!path) continue;
    const text = mountedText(draft, path);
    if (text === undefined) {
      const reason = "it must name a mounted file or a secret that is not external";
      report("refused", `environment.${name}_FILE`, reason);
    }
    variables[name] = text?.replace(/\n+$/, "") ?? name;
  }
  return variables;
}
