/**
 * Finds the edits of a Compose file after which a service would start without its data. Nothing
 * here does I/O.
 *
 * A volume belongs to one application, and is known by its name there. So renaming a service or a
 * volume leaves the data behind, as does telling the program to look in another directory.
 */
import { isWithin, type JsonObject } from "../../../base/core/mod.ts";
import { type Application, volumeMountsOf } from "../../../hosting/apps/config/mod.ts";
import {
  APPEND_ONLY_STEPS,
  type ProjectApp,
  type ProjectVolume,
  type ReleaseImage,
} from "../../../hosting/apps/protocol/mod.ts";
import { nestedVolumesOf, turnsOnAppendOnly } from "../convert/mod.ts";
import { objectOf } from "../model/mod.ts";
import {
  changedSettings,
  continuedPrograms,
  type ProgramSettings,
  type WantedApp,
} from "./changed_settings.ts";

/** The variables with which common images are told where their data is. */
const DATA_VARIABLE =
  /^PGDATA$|(^|_)(DATA|DATABASE|DB|SQLITE|STORAGE)_*(DIR|DIRECTORY|FOLDER|PATH)$/i;
/** The same as an argument. With `--appendonly yes`, Redis ignores its existing snapshot. */
const DATA_ARGUMENT = /(?:^|\s)(--(?:data-?dir|dbpath|dir|dbfilename|appendonly))[= ](\S+)/g;
const APPEND_ONLY_REMEDY =
  `To turn it on and keep a running server's data, first ${APPEND_ONLY_STEPS}. ` +
  "To turn it off, first send SAVE";
/** A variable's value that is the path or the URL of an SQLite database. */
const DATABASE_FILE = /^(sqlite3?:|file:|\.?\/)\S*\.(db|sqlite3?)(?=\?|$)/;

/** A reason to refuse an application's deploy. */
export interface Hazard {
  /** The application's services. */
  readonly services: readonly string[];
  /** What would happen. It quotes no variable's value. */
  readonly effect: string;
  /** How to avoid that. */
  readonly remedy: string;
  /** Whether a flag overrides it. The master never lets one volume replace another. */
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
    // A volume that returns may be an empty one from a failed deploy. It must not replace one that
    // another live release declares.
    const inUse = others.filter(({ isDeclared }) => isDeclared);
    // One edit often shows in several ways. The first kind that applies is the most specific.
    const kinds: Reason[][] = [
      before ? movedImageVolumes(app, before) : [],
      abandoned.filter(({ owner }) => owner === before).flatMap((old) => dropped(old, added)),
      added.flatMap((volume) => reassigned(app, volume, others)),
      returningVolumes(app.file, before).flatMap((volume) =>
        reassigned(app, volume, inUse, "as an earlier deploy left it")
      ),
      before ? movedPaths(app, before) : [],
      before ? movedOwnVolumes(app, before) : [],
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

/** The volumes of a file that its application has in the cluster, but does not run with. */
export function returningVolumes(file: JsonObject, before: ProjectApp | undefined): Volume[] {
  const unused = before?.volumes.filter(({ isDeclared }) => !isDeclared) ?? [];
  return volumesOf(file).filter(({ name }) => hasVolume(unused, name));
}

/** A volume that was renamed, removed, or replaced with a mount. */
function dropped({ name, path, isDeclared, owner }: Abandoned, added: readonly Volume[]): Reason[] {
  const successor = added.find((volume) => volume.path === path);
  if (successor !== undefined) {
    const undeploy = isDeclared ? `muster undeploy ${owner.name} and ` : "";
    const effect = `the new volume ${successor.name} would replace ${name} at ${path}`;
    const remedy = `To keep the data, add volumes: { ${path}: { name: ${name} } } to the service ` +
      `in x-muster. To delete it, run ${undeploy}muster volume delete ${owner.name}/${name}`;
    return [{ effect, remedy, canBeAllowed: false }];
  }
  // The live release already runs without it.
  if (!isDeclared && owner.live) return [];
  return allowable(`the volume ${name} would no longer be at ${path}`, "Mount it there again");
}

/** A new volume that resembles one that another application gives up, as after a rename. */
function reassigned(
  app: WantedApp,
  volume: Volume,
  others: readonly Abandoned[],
  state = "empty",
): Reason[] {
  const repository = repositoryOf(app.image);
  const old = others.find(({ name }) => name === volume.name) ??
    others.find(({ path }) =>
      isWithin(path, volume.path) || (path && isWithin(volume.path, path))
    ) ??
    others.find(({ owner }) => repository && repositoryOf(owner.live?.image) === repository);
  if (old === undefined) return [];
  const isSame = old.name === volume.name && old.path === volume.path;
  return allowable(
    `the volume ${volume.name} would start ${state}, while ${old.owner.name}/${old.name} is left ` +
      "behind",
    `After a rename, add x-muster: { ${app.services[0]}: { application: ${old.owner.name} } }` +
      (isSame ? "" : ` and keep the volume ${old.name} at ${old.path}`),
  );
}

/** A service that leaves the application whose volumes it has used. */
function departed({ file }: WantedApp, { name, live }: ProjectApp): Reason[] {
  const programs = objectOf(live?.application?.["programs"]);
  const ranThere = Object.keys(objectOf(file["programs"])).some((each) =>
    Object.hasOwn(programs, each)
  );
  if (!ranThere || volumesOf(live?.application).length === 0) return [];
  return allowable(`it would leave ${name}, and lose the volumes there`, "Mount them again");
}

function movedPaths(app: WantedApp, before: ProjectApp): Reason[] {
  const application = app.file as Application;
  const mounts = app.services.flatMap((service) => volumeMountsOf(application, service));
  return volumesOf(app.file).flatMap(({ name, path }) => {
    // A volume that was restored before its first deploy has an empty path.
    const oldPath = before.volumes.find((volume) => volume.name === name)?.path;
    if (!oldPath || oldPath === path) return [];
    if (mounts.some((mount) => mount.name === name && mount.path === oldPath)) return [];
    return allowable(`the volume ${name} would move from ${oldPath} to ${path}`, "Keep its path");
  });
}

/** A volume that stays in the application, but moves or disappears for one of its services. */
function movedOwnVolumes(app: WantedApp, before: ProjectApp): Reason[] {
  return continuedPrograms(app, before).flatMap(({ old, now }) => {
    const hadOwn = "volumes" in objectOf(objectOf(old.file["programs"])[old.name]);
    return old.volumes.filter(({ isReadOnly }) => !isReadOnly).flatMap(({ name, path }) => {
      const paths = now.volumes.filter((each) => each.name === name).map((each) => each.path);
      const isReplaced = now.volumes.some((each) => each.path === path);
      // Without its own `volumes`, a program also had those that only other services mount.
      const wasUnused = !hadOwn && paths.length === 0 && !isReplaced;
      if (paths.includes(path) || wasUnused) return [];
      return allowable(`${now.name} would no longer have ${name} at ${path}`, "Mount it there");
    });
  });
}

/** A volume inside another keeps its files in the outer one, so its path must not change. */
function movedNestedVolumes({ file }: WantedApp, { live }: ProjectApp): Reason[] {
  const nested = nestedVolumesOf(file);
  return nestedVolumesOf(live?.application).flatMap(({ source, path }) => {
    const successor = nested.find((volume) => volume.source === source) ??
      nested.find((volume) => volume.path === path);
    if (successor?.path === path) return [];
    // A nested directory is a volume only while it has no local files, or with `seed: false`.
    const forDirectory =
      `. If it has local files now, add volumes: { ${source}: { seed: false } } ` +
      "to the service in x-muster";
    return allowable(
      `${source} would no longer be a volume at ${path}, where its files stay`,
      `Keep it there${source.startsWith(".") ? forDirectory : ""}`,
    );
  });
}

function movedImageVolumes(app: WantedApp, before: ProjectApp): Reason[] {
  const reasons = continuedPrograms(app, before).flatMap(({ old, now }) => {
    const oldPaths = old.config?.volumes ?? [];
    const newPaths = now.config?.volumes ?? [];
    const hasData = (path: string) => old.volumes.some((volume) => isWithin(path, volume.path));
    const from = oldPaths.find((path) => !newPaths.includes(path) && hasData(path));
    const to = newPaths.find((path) => !oldPaths.includes(path));
    if (from === undefined || to === undefined) return [];
    const effect = `the new image keeps its data in ${to}, not in ${from}`;
    return allowable(effect, "Keep the earlier image");
  });
  return reasons.slice(0, 1);
}

function movedDataSettings(app: WantedApp, before: ProjectApp): Reason[] {
  const volumes = volumesOf(before.live?.application);
  const changed = changedSettings(app, before, (settings) => dataSettings(settings, volumes));
  // A release that turns the append-only file on leaves both it and the snapshot usable.
  const keepsBoth = continuedPrograms(app, before).flatMap(({ old, now }) => [old, now])
    .some(({ file, name }) => turnsOnAppendOnly(objectOf(file["programs"])[name]));
  return changed.filter((name) => name !== "--appendonly" || !keepsBoth).flatMap((name) => {
    const remedy = name === "--appendonly" ? APPEND_ONLY_REMEDY : "Set it to its earlier value";
    return allowable(`${name} has changed, in the file or the image`, remedy);
  });
}

/** The settings that tell a program where its data is, with their values. */
function dataSettings(
  { variables, command, workingDir }: ProgramSettings,
  volumes: readonly Volume[],
): Map<string, string> {
  const found = new Map<string, string>();
  for (const [name, value] of variables) {
    const path = DATA_VARIABLE.test(name) ? value : DATABASE_FILE.exec(value)?.[0];
    if (path !== undefined) found.set(name, path);
  }
  for (const [, flag = "", value = ""] of command.matchAll(DATA_ARGUMENT)) found.set(flag, value);
  if (volumes.some(({ path }) => isWithin(workingDir, path))) found.set("working_dir", workingDir);
  return new Map(Array.from(found, ([name, value]) => [name, value.replace(/\/+$/, "")]));
}

function repositoryOf(image: Pick<ReleaseImage, "source"> | undefined): string | undefined {
  return image?.source.replace(/(:[^/@]*)?(@.*)?$/, "");
}

function hasVolume(volumes: readonly Volume[], name: string): boolean {
  return volumes.some((volume) => volume.name === name);
}

function allowable(effect: string, remedy: string): Reason[] {
  return [{ effect, remedy, canBeAllowed: true }];
}
