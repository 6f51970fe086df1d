/**
 * Finds the edits of a Compose file after which a service would start without its data. Nothing
 * here does I/O.
 *
 * A volume belongs to one application, and is known by its name there. So renaming a service or a
 * volume leaves the data behind, as does telling the program to look in another directory.
 */
import { isJsonObject, isWithin, type JsonObject } from "../../../base/core/mod.ts";
import type {
  ImageConfig,
  ProjectApp,
  ProjectVolume,
  ReleaseImage,
} from "../../../hosting/apps/protocol/mod.ts";
import { type ConvertedApplication, nestedVolumesOf } from "../convert/mod.ts";

/** The variables with which common images are told where their data is. */
const DATA_VARIABLE = /^PGDATA$|(^|_)DATA_?(DIR|DIRECTORY|FOLDER|PATH)$/;
/** The same as an argument: of MySQL and MariaDB, etcd, MongoDB and Redis. */
const DATA_ARGUMENT = /(?:^|\s)(--(?:data-?dir|dbpath|dir))[= ](\S+)/g;

/** An application that is about to be deployed. */
export interface WantedApp
  extends Pick<ConvertedApplication, "name" | "services" | "file" | "secrets"> {
  /** Its image, once that is known. */
  readonly image?: Pick<ReleaseImage, "source" | "config">;
  /** The secrets whose values differ from the live ones, once that is known. */
  readonly changedSecrets?: readonly string[];
}

/** A reason why an application would not find its data. */
export interface Hazard {
  /** The application's services. */
  readonly services: readonly string[];
  /** What would happen, and how to keep the data. It quotes no variable's value. */
  readonly text: string;
  /** Whether `--allow-empty` overrides it. The master never lets one volume replace another. */
  readonly canBeAllowed: boolean;
}

type Reason = Omit<Hazard, "services">;
type Volume = Pick<ProjectVolume, "name" | "path">;

/** A volume in the cluster that the file no longer gives to its application. */
interface Abandoned extends ProjectVolume {
  readonly owner: ProjectApp;
}

/** Compares the applications of a deploy with those that the cluster has of the project. */
export function findHazards(
  wanted: readonly WantedApp[],
  existing: readonly ProjectApp[],
): Hazard[] {
  const abandoned = existing.flatMap((owner) => {
    const declared = volumesOf(wanted.find(({ name }) => name === owner.name)?.file);
    return owner.volumes.filter(({ name }) => !hasVolume(declared, name))
      .map((volume) => ({ ...volume, owner }));
  });
  return wanted.flatMap((app) => {
    const before = existing.find(({ name }) => name === app.name);
    const added = volumesOf(app.file).filter(({ name }) => !hasVolume(before?.volumes ?? [], name));
    const others = abandoned.filter(({ owner }) => owner !== before);
    // One edit often shows in several ways. The first kind that applies is the most specific.
    const kinds: Reason[][] = [
      before ? movedImageVolumes(app, before) : [],
      abandoned.filter(({ owner }) => owner === before).flatMap((old) => dropped(old, added)),
      added.flatMap((volume) => reassigned(app, volume, others)),
      before ? movedPaths(app, before) : [],
      before ? movedNestedVolumes(app, before) : [],
      before ? movedDataSettings(app, before) : [],
      before?.live ? [] : existing.flatMap((former) => departed(app, former)),
    ];
    const reasons = kinds.find(({ length }) => length > 0) ?? [];
    return reasons.map((reason) => ({ services: app.services, ...reason }));
  });
}

/** The volumes that a `services.json` declares. */
export function volumesOf(file: JsonObject | undefined): Volume[] {
  return Object.entries(objectOf(file?.["volumes"]))
    .map(([name, options]) => ({ name, path: String(objectOf(options)["path"]) }));
}

/** A volume that was renamed, removed, or replaced with a mount. */
function dropped({ name, path, isDeclared, owner }: Abandoned, added: readonly Volume[]): Reason[] {
  const successor = added.find((volume) => volume.path === path);
  if (successor !== undefined) {
    const undeploy = isDeclared ? `muster undeploy ${owner.name} and ` : "";
    const text = `the new volume ${successor.name} would replace ${name} at ${path}. To keep the ` +
      `data, add volumes: { ${path}: { name: ${name} } } to the service in x-muster. To delete ` +
      `it, run ${undeploy}muster volume delete ${owner.name}/${name}`;
    return [{ text, canBeAllowed: false }];
  }
  // The live release already runs without it.
  if (!isDeclared && owner.live) return [];
  return allowable(`the volume ${name} would no longer be at ${path}. Mount it there again`);
}

/** A new volume that resembles one that another application gives up, as after a rename. */
function reassigned(app: WantedApp, volume: Volume, others: readonly Abandoned[]): Reason[] {
  const repository = repositoryOf(app.image);
  const old = others.find(({ name }) => name === volume.name) ??
    others.find(({ path }) =>
      isWithin(path, volume.path) || (path && isWithin(volume.path, path))
    ) ??
    others.find(({ owner }) => repository && repositoryOf(owner.live?.image) === repository);
  if (old === undefined) return [];
  const isSame = old.name === volume.name && old.path === volume.path;
  return allowable(
    `the volume ${volume.name} would start empty, while ${old.owner.name}/${old.name} is left ` +
      `behind. After a rename, add x-muster: { ${app.services[0]}: { application: ` +
      `${old.owner.name} } }${isSame ? "" : ` and keep the volume ${old.name} at ${old.path}`}`,
  );
}

/** A service that leaves the application whose volumes it has used. */
function departed({ file }: WantedApp, { name, live }: ProjectApp): Reason[] {
  const programs = objectOf(live?.application?.["programs"]);
  const ranThere = Object.keys(objectOf(file["programs"])).some((each) =>
    Object.hasOwn(programs, each)
  );
  if (!ranThere || volumesOf(live?.application).length === 0) return [];
  return allowable(`it would leave ${name}, and lose the volumes there. Mount them again`);
}

function movedPaths(app: WantedApp, before: ProjectApp): Reason[] {
  return volumesOf(app.file).flatMap(({ name, path }) => {
    // A volume that was restored before its first deploy has an empty path.
    const oldPath = before.volumes.find((volume) => volume.name === name)?.path;
    if (!oldPath || oldPath === path) return [];
    return allowable(`the volume ${name} would move from ${oldPath} to ${path}. Keep its path`);
  });
}

/** The files of a volume inside another stay at their path, so it may only change its name. */
function movedNestedVolumes({ file }: WantedApp, { live }: ProjectApp): Reason[] {
  const nested = nestedVolumesOf(file);
  return nestedVolumesOf(live?.application).flatMap(({ source, path }) => {
    const successor = nested.find((volume) => volume.source === source) ??
      nested.find((volume) => volume.path === path);
    if (successor?.path === path) return [];
    const forDirectory =
      `. If it has local files now, add volumes: { ${source}: { seed: false } } ` +
      "to the service in x-muster";
    return allowable(
      `${source} would no longer be a volume at ${path}, where its files stay. Keep it there` +
        (source.startsWith(".") ? forDirectory : ""),
    );
  });
}

function movedImageVolumes({ image }: WantedApp, { live }: ProjectApp): Reason[] {
  const oldPaths = live?.image?.config.volumes ?? [];
  const newPaths = image?.config.volumes ?? [];
  const hasData = (path: string) =>
    volumesOf(live?.application).some((volume) => isWithin(path, volume.path));
  const from = oldPaths.find((path) => !newPaths.includes(path) && hasData(path));
  const to = newPaths.find((path) => !oldPaths.includes(path));
  if (from === undefined || to === undefined) return [];
  return allowable(`the new image keeps its data in ${to}, not in ${from}. Keep the earlier image`);
}

function movedDataSettings(app: WantedApp, { live }: ProjectApp): Reason[] {
  const { application: oldFile, image: oldImage } = live ?? {};
  if (!app.image || !oldFile || !oldImage || volumesOf(oldFile).length === 0) return [];
  const oldPrograms = Object.keys(objectOf(oldFile["programs"]));
  const programs = Object.keys(objectOf(app.file["programs"]));
  // The old value of a secret cannot be read. It is known only if it equals the new one.
  const unchanged = Object.fromEntries(
    Object.entries(app.secrets).filter(([name]) => !app.changedSecrets?.includes(name)),
  );
  const moved = new Set<string>();
  for (const program of programs) {
    // A lone program may have been renamed.
    const oldProgram = programs.length === 1 && oldPrograms.length === 1
      ? oldPrograms[0] as string
      : program;
    if (!oldPrograms.includes(oldProgram)) continue;
    const old = dataSettings(oldFile, oldProgram, oldImage.config, unchanged);
    const now = dataSettings(app.file, program, app.image.config, app.secrets);
    for (const name of [...old.keys(), ...now.keys()]) {
      if (old.get(name) !== now.get(name)) moved.add(name);
    }
  }
  return [...moved].flatMap((name) =>
    allowable(`${name} has changed, in the file or the image. Set it to its earlier value`)
  );
}

/** The variables and arguments that name a program's data directory, with their values. */
function dataSettings(
  file: JsonObject,
  programName: string,
  image: ImageConfig,
  secrets: Readonly<Record<string, string>>,
): Map<string, string> {
  const program = objectOf(objectOf(file["programs"])[programName]);
  const expand = (value: unknown) =>
    String(value).replace(/\$\{(\w+)\}/g, (reference, name) => secrets[name] ?? reference);
  const variablesOf = (level: JsonObject): [string, unknown][] => [
    ...Object.entries(objectOf(level["env"])),
    ...wordsOf(level["secrets"]).map((name): [string, unknown] => [name, `\${${name}}`]),
  ];
  const variables = [...Object.entries(image.env), ...variablesOf(file), ...variablesOf(program)]
    .filter(([name]) => DATA_VARIABLE.test(name));
  const command = [
    ...wordsOf(program["entrypoint"]),
    ...wordsOf(program["command"] ?? [...image.cmd]),
  ];
  const flags = expand(command.join(" ")).matchAll(DATA_ARGUMENT).map((match) => match.slice(1));
  return new Map(
    [...variables, ...flags].map((
      [name = "", value = ""],
    ) => [name, expand(value).replace(/\/+$/, "")]),
  );
}

function repositoryOf(image: Pick<ReleaseImage, "source"> | undefined): string | undefined {
  return image?.source.replace(/(:[^/@]*)?(@.*)?$/, "");
}

function hasVolume(volumes: readonly Volume[], name: string): boolean {
  return volumes.some((volume) => volume.name === name);
}

function allowable(text: string): Reason[] {
  return [{ text, canBeAllowed: true }];
}

function objectOf(value: unknown): JsonObject {
  return isJsonObject(value) ? value : {};
}

function wordsOf(value: unknown): string[] {
  return [value ?? []].flat().map(String);
}
