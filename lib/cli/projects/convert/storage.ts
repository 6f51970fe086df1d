/**
 * Decides whether each entry of a service's `volumes` is a volume, a read-only mount or neither.
 */
import { posix } from "node:path";
import { isWithin } from "../../../base/core/mod.ts";
import { suggestion } from "../../../base/core/shapes/mod.ts";
import {
  optionLine,
  type VolumeEntry,
  type VolumeFields,
  type VolumeOptions,
} from "../model/mod.ts";
import type { LocalPath } from "../read/mod.ts";
import type { ServiceVolume } from "./conversion.ts";
import { dataStoreOf } from "./data_stores.ts";
import {
  coveringMounts,
  declaredMounts,
  localPathOf,
  type Mount,
  pathMounts,
  shownPath,
} from "./mounted_files.ts";
import type { Service, Stack } from "./stack.ts";
import { safeName } from "./values.ts";

/** A volume as one service mounts it. */
export interface VolumeUse extends Omit<ServiceVolume, "isSeeded"> {
  readonly type: "volume";
  readonly service: Service;
  /** Like `directory:./data`. Two uses share files in Docker if one identity contains the other. */
  readonly identity: string;
  /** Its fields in `services.json`, besides `path`. */
  readonly fields: VolumeFields;
  /** Whether the service may only read it. */
  readonly isReadOnly: boolean;
  /** The `UID:GID` of the local directory that it replaces. */
  readonly owner?: string | undefined;
  /** The files that it starts with. */
  readonly seeded?: Mount;
}

/** All that is mounted in one service. */
export interface Storage {
  /** What it can write to and keep. */
  readonly volumes: readonly VolumeUse[];
  /** What it can only read. */
  readonly mounts: readonly Mount[];
  /** The paths whose files may be lost. */
  readonly ephemeral: readonly string[];
}

/** An entry of `volumes`, or a `VOLUME` of the image. */
interface Entry extends VolumeEntry {
  readonly service: Service;
  /** The source as the user would write it, or else the target. */
  readonly label: string;
}

const TIME_ZONE = /^\/(etc\/(localtime|timezone)$|usr\/share\/zoneinfo)/;
const STANDARD_DEVICE = /^\/dev\/(shm|u?random)$/;
const ENGINE_SOCKET = /(docker|podman|containerd)\.sock$|docker_engine$/;
const SYSTEM_PATH = /^\/($|(dev|proc|sys|run|lib|usr|var\/(run|log|lib\/docker))(\/|$))/;
/** Docker would create a directory for a missing path, but these names are meant as files. */
const FILE_NAME =
  /\.env$|[^/]\.(c?js|cfg|co?nf|config|crt|db|html|ini|json|key|log|pem|php|properties|py|sh|sql|sqlite3?|template|toml|ts|txt|xml|ya?ml)$|\/[A-Z][a-z]+file$/;
const DATABASE_FILE =
  /(^|\/)(PG_VERSION|ibdata1|aria_log_control|WiredTiger)$|(?<!Thumbs)\.(aof|db|duckdb|mdb|rdb|sqlite3?)$/;

/** Converts a service's `volumes`, `tmpfs`, `secrets` and `configs`, and its image's `VOLUME`s. */
export function storageOf(service: Service, stack: Stack): Storage {
  const written = writtenEntries(service, stack);
  const ephemeral = ephemeralPaths(service, written);
  const parts = written.filter(({ target }) => !ephemeral.includes(target))
    .flatMap((entry) => convertEntry(entry, stack));
  const volumes = parts.filter((part) => part.type === "volume");
  const mounts = withoutReplaced([
    ...parts.filter((part) => part.type !== "volume"),
    ...declaredMounts(service, "configs", stack),
    ...declaredMounts(service, "secrets", stack),
  ]);
  const implied = imageEntries(service, { volumes, mounts, ephemeral });
  checkOptionKeys(service, [...written, ...implied]);
  checkEphemeralPaths(service, ephemeral, mounts);
  volumes.push(...implied.map((entry) => volumeOf(entry, "image")));
  const storage = { volumes, mounts, ephemeral };
  for (const entry of written) noteHiddenData(entry, storage);
  return storage;
}

/** The paths in the option `ephemeral`, and those of `tmpfs` in both syntaxes. */
function ephemeralPaths(service: Service, written: readonly Entry[]): string[] {
  const targets = written.filter(({ type }) => type === "tmpfs").map(({ target }) => target);
  const tmpfs = [...service.tmpfs, ...targets];
  if (tmpfs.length > 0) {
    service.report("fact", "tmpfs", "it is on disk, without a size limit, until the next restart");
  }
  return [...service.options.ephemeral ?? [], ...tmpfs].map((path) => posix.resolve("/", path));
}

function checkEphemeralPaths({ report }: Service, paths: string[], mounts: Mount[]): void {
  for (const path of paths) {
    if (!mounts.some(({ target }) => isWithin(path, target))) continue;
    report("refused", "tmpfs", `${path} is inside a read-only mount: make it a volume`);
  }
}

/**
 * Notes a directory that is mounted inside a volume. If the directory was empty in an earlier
 * deploy, the service has written to the volume there, and the mount now hides those files.
 */
function noteHiddenData({ service, label, target, isReadOnly }: Entry, storage: Storage): void {
  const outer = storage.volumes.find(({ path }) => isWithin(target, path));
  const isUploaded = storage.mounts.some((mount) =>
    mount.target === target && mount.type === "upload" && mount.local.kind === "directory"
  );
  if (isReadOnly || !isUploaded || outer === undefined) return;
  const text = `${label} hides whatever the volume ${outer.name} has at ${target}`;
  service.report("note", "volumes", text);
}

/**
 * A file with secrets in a mounted directory gets a secret mount of its own (`isImplied`). This
 * drops those at a path where the Compose file mounts something itself.
 */
function withoutReplaced(mounts: readonly Mount[]): Mount[] {
  const written = mounts.filter((mount) => !("isImplied" in mount));
  return mounts.filter((mount) =>
    written.includes(mount) || !written.some(({ target }) => target === mount.target)
  );
}

/** A service's own entries, and those that it gets through `volumes_from`. */
function writtenEntries(service: Service, stack: Stack): Entry[] {
  const inherited = service.volumesFrom.flatMap((from) => {
    const other = stack.services.find(({ name }) => name === from.service);
    const entries = other?.volumesFrom.length === 0 ? ownEntries(other, stack) : [];
    if (entries.length === 0 || entries.some(({ source }) => source === "")) {
      service.report("refused", "volumes_from", "list named volumes in both services instead");
    }
    return entries.map((entry) => ({
      ...entry,
      service,
      isReadOnly: entry.isReadOnly || from.isReadOnly,
    }));
  });
  const entries = [...inherited, ...ownEntries(service, stack)];
  return [...new Map(entries.map((entry) => [entry.target, entry])).values()];
}

function ownEntries(service: Service, stack: Stack): Entry[] {
  return service.volumes.map((entry) => {
    const { type, source, subpath = "", target } = entry;
    const name = source && posix.join(source, subpath, ".");
    const label = type === "bind" ? shownPath(stack, source) : name || target;
    return { ...entry, service, label };
  });
}

/** The image's `VOLUME`s that the file does not cover. */
function imageEntries(service: Service, { volumes, mounts, ephemeral }: Storage): Entry[] {
  const covered = [...ephemeral, ...volumes.map(({ path }) => path)];
  return (service.config?.volumes ?? [])
    .filter((path) => !covered.some((top) => isWithin(path, top)))
    .filter((path) => !mounts.some(({ target }) => target === path))
    .map((target) => ({ service, type: "volume", source: "", label: target, target }));
}

function convertEntry(entry: Entry, stack: Stack): (VolumeUse | Mount)[] {
  const { service, type, source, target } = entry;
  if (TIME_ZONE.test(target) || STANDARD_DEVICE.test(target)) {
    const text = "a sandbox has its own, and TZ sets the time zone";
    service.report("ignored", `the mount at ${target}`, text);
    return [];
  }
  if (source === target && target === "/etc/resolv.conf") {
    service.report("ignored", `the mount at ${target}`, "the host's resolver is used anyway");
    return [];
  }
  if (type === "bind") return convertBind(entry, stack);
  if (type !== "volume") return refuse(entry, `has the type ${type}, which needs Docker`);
  return source === "" ? [volumeOf(entry, "anonymous")] : convertNamed(entry, stack);
}

function convertNamed(entry: Entry, stack: Stack): VolumeUse[] {
  const { ownName, hasDriver, isExternal } = entry;
  const volume = volumeOf(entry, "named");
  if (ownName !== undefined) {
    const text = `the name ${ownName} is not used: the volume is ` +
      `${volume.name}, and shares no data with another volume or project that has that name`;
    entry.service.report("fact", "volumes.name", text);
  }
  if (!hasDriver && !isExternal) return [volume];
  if (optionsOf(entry) || isInCluster(volume, stack)) return [volume];
  const why = hasDriver ? "has a driver or driver_opts" : "is external";
  return refuse(entry, `${why}, so its data is elsewhere: ${emptyVolumeAdvice(entry)}`);
}

function convertBind(entry: Entry, stack: Stack): (VolumeUse | Mount)[] {
  const { source, target } = entry;
  const local = localPathOf(stack, source);
  if (ENGINE_SOCKET.test(source) || ENGINE_SOCKET.test(target)) {
    return refuse(entry, "is Docker's socket, and the members run no Docker");
  }
  const all = stack.services.flatMap((service) => writtenEntries(service, stack));
  const uses = all.filter((other) => other.label === entry.label);
  // If one service makes a directory a volume, all must, or they would see different files.
  const options = [entry, ...uses].map(optionsOf).find(Boolean);
  if (options !== undefined) return requestedVolume(entry, options, stack);
  if (local.relative === undefined && SYSTEM_PATH.test(source)) {
    return refuse(entry, "belongs to the host's system, which a sandbox cannot see");
  }
  const isFile = local.kind === "absent"
    ? FILE_NAME.test(source) || FILE_NAME.test(target)
    : local.kind === "file" || local.kind === "other";
  if (isFile) return readOnlyMounts(entry, stack);
  const hasWriter = all.some(({ label, isReadOnly }) =>
    !isReadOnly && isWithin(label, entry.label)
  );
  return convertDirectory(entry, hasWriter, stack);
}

function convertDirectory(entry: Entry, hasWriter: boolean, stack: Stack): (VolumeUse | Mount)[] {
  const { service: { report }, source, label } = entry;
  const { kind, relative, isSibling, owner } = localPathOf(stack, source);
  const hasFiles = kind !== "absent" && kind !== "empty";
  const volume = { ...volumeOf(entry, "directory"), owner };
  if (isInCluster(volume, stack)) {
    const text = `${label} is a volume in the cluster, so its files here are not uploaded`;
    if (hasFiles) report("fact", "volumes", text);
    return [volume];
  }
  // Docker would create a missing `../data` too. A missing absolute path is refused below, since
  // it probably has data on another machine.
  if (isSibling && kind === "absent" && hasWriter) {
    report("note", "volumes", `${label} does not exist here, so it becomes a new volume`);
    return [volume];
  }
  if (relative === undefined) {
    return refuse(entry, `is outside the project: move it there, or ${emptyVolumeAdvice(entry)}`);
  }
  if (hasFiles) return readOnlyMounts(entry, stack);
  if (hasWriter) return [volume];
  report("fact", "volumes", `${label} is read-only and has no files, so it is not mounted`);
  return [];
}

/** A directory that `x-muster`, the Compose file's section for Muster, makes a volume. */
function requestedVolume(
  entry: Entry,
  options: VolumeOptions,
  stack: Stack,
): (VolumeUse | Mount)[] {
  const local = localPathOf(stack, entry.source);
  const { kind, relative, owner } = local;
  const volume = { ...volumeOf(entry, "directory", options), owner };
  if (kind === "file" || kind === "other") {
    return refuse(entry, "must be a directory to be a volume");
  }
  if (!options.maySeed || options.fields.source || relative === undefined) return [volume];
  if (holdsDatabase(entry, local)) {
    return isInCluster(volume, stack) ? [volume] : refuseDatabase(entry, local);
  }
  if (kind !== "directory") return [volume];
  const seeded: Mount = { type: "upload", target: entry.target, local };
  return [
    { ...volume, seeded, fields: { ...volume.fields, seed: relative } },
    ...coveringMounts(entry.service, local, entry.target, stack),
  ];
}

function readOnlyMounts(entry: Entry, stack: Stack): Mount[] {
  const { service, source, label, target, isReadOnly } = entry;
  const local = localPathOf(stack, source);
  if (!isReadOnly && holdsDatabase(entry, local)) return refuseDatabase(entry, local);
  const mounts = pathMounts(service, { setting: "volumes", source, target }, stack);
  if (isReadOnly || mounts.length === 0 || isWithin(target, "/docker-entrypoint-initdb.d")) {
    return mounts;
  }
  const text = local.kind === "directory"
    ? `${label} is read-only here: if the program writes to it, add ${
      optionLine(service.name, `volumes: [${label}]`)
    }`
    : "mounted files are read-only here, even without :ro";
  service.report(local.kind === "directory" ? "note" : "fact", "volumes", text);
  return mounts;
}

/** An unreadable directory counts as a database: a database container's user usually owns it. */
function holdsDatabase({ service, source, target }: Entry, { kind, files }: LocalPath): boolean {
  if (kind === "file") return DATABASE_FILE.test(source);
  if (kind !== "directory") return kind === "unreadable";
  return dataStoreOf(service)?.data.test(target) ||
    Object.keys(files ?? {}).some((path) => DATABASE_FILE.test(path));
}

function refuseDatabase(entry: Entry, { kind }: LocalPath): never[] {
  if (kind === "file") {
    return refuse(entry, "is a database, but a mounted file is read-only: keep it in a volume");
  }
  const why = kind === "unreadable" ? "cannot be read" : "has a database's files";
  return refuse(entry, `${why}, so it is not uploaded: ${emptyVolumeAdvice(entry)}`);
}

function volumeOf(
  entry: Entry,
  kind: VolumeUse["kind"],
  options: VolumeOptions | undefined = optionsOf(entry),
): VolumeUse {
  const { service, source, label, target } = entry;
  const prefix = { named: "", directory: "dir/", anonymous: "at/", image: "at/" }[kind];
  return {
    type: "volume",
    service,
    kind,
    name: options?.name || safeName(prefix + label),
    path: target,
    source: label,
    identity: source === "" ? `private:${service.name}:${target}:` : `${kind}:${label}`,
    fields: options?.fields ?? {},
    isReadOnly: entry.isReadOnly === true,
  };
}

function isInCluster({ name }: VolumeUse, { existingVolumes }: Stack): boolean {
  return existingVolumes.some((volume) => volume.name === name);
}

function optionsOf(entry: Entry): VolumeOptions | undefined {
  return [...entry.service.options.volumes].find(([key]) => isKeyOf(key, entry))?.[1];
}

function isKeyOf(key: string, { source, label, target }: Entry): boolean {
  return [source, label, target].includes(key.replace(/(?<=.)\/$/, ""));
}

function checkOptionKeys({ options, config, report }: Service, entries: readonly Entry[]): void {
  for (const key of options.volumes.keys()) {
    const mayBeInImage = config === undefined && key.startsWith("/");
    if (mayBeInImage || entries.some((entry) => isKeyOf(key, entry))) continue;
    const known = entries.flatMap(({ label, target }) => [label, target]);
    report("refused", "x-muster.volumes", `it does not mount ${key}${suggestion(key, known)}`);
  }
}

function emptyVolumeAdvice({ service, type, label }: Entry): string {
  const volumes = type === "bind" ? `{${label}: {seed: false}}` : `[${label}]`;
  return `start with an empty volume by ${optionLine(service.name, `volumes: ${volumes}`)}`;
}

function refuse({ service, label }: Entry, why: string): never[] {
  service.report("refused", "volumes", `${label} ${why}`);
  return [];
}
