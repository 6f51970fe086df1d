/** Compares what an application's programs are started with, before and after a deploy. */
import { isJsonObject, type JsonObject } from "../../../base/core/mod.ts";
import {
  type Application,
  usedImageFor,
  type VolumeMount,
  volumeMountsOf,
} from "../../../hosting/apps/config/mod.ts";
import type { ImageConfig, ProjectApp, ReleaseImage } from "../../../hosting/apps/protocol/mod.ts";
import type { ConvertedApplication } from "../convert/mod.ts";
import { objectOf, stringsOf } from "../model/mod.ts";

type KnownImage = Pick<ReleaseImage, "source" | "config">;

/** An application that is about to be deployed. */
export interface WantedApp
  extends Pick<ConvertedApplication, "name" | "services" | "file" | "secrets" | "server"> {
  /** Its image, once that is known. */
  readonly image?: KnownImage;
  /** The images that programs name themselves, each under the name of its first program. */
  readonly programImages?: Readonly<Record<string, KnownImage>>;
  /** The secrets whose values differ from the live ones, once that is known. */
  readonly changedSecrets?: readonly string[];
}

/** What a program is started with, by the file and the image. An unknown secret is `${NAME}`. */
export interface ProgramSettings {
  readonly variables: ReadonlyMap<string, string>;
  readonly command: string;
  readonly workingDir: string;
  /** The ports that the new image exposes. The old release gets them too, to compare alike. */
  readonly ports: readonly number[];
  /** The contents of mounted secrets, by path. */
  readonly secretFiles: ReadonlyMap<string, string>;
}

/** One program of one release. */
export interface ProgramVersion {
  readonly file: JsonObject;
  readonly name: string;
  /** Its image's settings, if they are known. */
  readonly config: ImageConfig | undefined;
  readonly volumes: readonly VolumeMount[];
}

/** Pairs each program that the live release has too with its version there. */
export function continuedPrograms(
  app: WantedApp,
  { live }: ProjectApp,
): { old: ProgramVersion; now: ProgramVersion }[] {
  if (live?.application === undefined) return [];
  const before = { ...live, file: live.application };
  const oldPrograms = Object.keys(objectOf(before.file["programs"]));
  const programs = Object.keys(objectOf(app.file["programs"]));
  // A lone program may have been renamed.
  const isLone = programs.length === 1 && oldPrograms.length === 1;
  return programs.flatMap((name) => {
    const oldName = oldPrograms.find((each) => each === name || isLone);
    if (oldName === undefined) return [];
    return { old: versionOf(before, oldName), now: versionOf(app, name) };
  });
}

function versionOf(
  release: Pick<WantedApp, "file" | "image" | "programImages">,
  name: string,
): ProgramVersion {
  const { file } = release;
  const application = file as Application;
  const config = usedImageFor({ ...release, application }, name)?.image.config;
  return { file, name, config, volumes: volumeMountsOf(application, name) };
}

/**
 * The names of the settings that differ from the live release's, among those that `select` returns.
 * It is empty unless that release has a volume, since callers look for conflicts with stored data.
 */
export function changedSettings(
  app: WantedApp,
  before: ProjectApp,
  select: (settings: ProgramSettings) => ReadonlyMap<string, string>,
): string[] {
  if (Object.keys(objectOf(before.live?.application?.["volumes"])).length === 0) return [];
  // The old value of a secret cannot be read. It is known only if it equals the new one.
  const unchanged = Object.fromEntries(
    Object.entries(app.secrets).filter(([name]) => !app.changedSecrets?.includes(name)),
  );
  const changed = new Set<string>();
  for (const pair of continuedPrograms(app, before)) {
    if (pair.old.config === undefined || pair.now.config === undefined) continue;
    const { ports } = pair.now.config;
    const old = select(settingsOf(pair.old, { ...pair.old.config, ports }, unchanged));
    const now = select(settingsOf(pair.now, pair.now.config, app.secrets));
    for (const name of [...old.keys(), ...now.keys()]) {
      if (old.get(name) !== now.get(name)) changed.add(name);
    }
  }
  return [...changed];
}

function settingsOf(
  { file, name: programName }: ProgramVersion,
  image: ImageConfig,
  secrets: Readonly<Record<string, string>>,
): ProgramSettings {
  const program = objectOf(objectOf(file["programs"])[programName]);
  const expand = (value: unknown) =>
    String(value).replace(/\$\{(\w+)\}/g, (reference, name) => secrets[name] ?? reference);
  const variablesOf = (level: JsonObject): [string, unknown][] => [
    ...Object.entries(objectOf(level["env"])),
    ...stringsOf(level["secrets"]).map((name): [string, unknown] => [name, `\${${name}}`]),
  ];
  const variables = [...Object.entries(image.env), ...variablesOf(file), ...variablesOf(program)];
  const words = [
    ...stringsOf(program["entrypoint"]),
    ...stringsOf(program["command"] ?? image.cmd),
  ];
  const secretFiles = Object.entries(objectOf(program["mounts"])).flatMap(([path, source]) =>
    isJsonObject(source) ? [[path, expand(`\${${source["secret"]}}`)] as const] : []
  );
  return {
    variables: new Map(variables.map(([name, value]) => [name, expand(value)])),
    command: expand(words.join(" ")),
    workingDir: String(program["cwd"] ?? image.workingDir),
    ports: image.ports,
    secretFiles: new Map(secretFiles),
  };
}
