/** What a service mounts, each entry joined with its top-level declaration. */
import { posix } from "node:path";
import type { JsonObject } from "../../../base/core/mod.ts";
import { fieldOf, isSet, itemsOf, objectOf, stringOf, stringsOf } from "./json_values.ts";

/** The keys of a service that mount something. */
export interface Mounts {
  readonly volumes: readonly VolumeEntry[];
  readonly volumesFrom: readonly { readonly service: string; readonly isReadOnly: boolean }[];
  /** The paths in `tmpfs`, without their options. */
  readonly tmpfs: readonly string[];
  /** The `uid`, `gid` and `mode` of each tmpfs that has any, as a program's `directories`. */
  readonly tmpfsAccess: JsonObject;
  readonly configs: readonly FileEntry[];
  readonly secrets: readonly FileEntry[];
}

/** An entry of `volumes`. */
export interface VolumeEntry {
  /** Usually `volume`, `bind` or `tmpfs`. */
  readonly type: string;
  /** A volume's key or a local path. Empty for an anonymous volume. */
  readonly source: string;
  /** An absolute path. */
  readonly target: string;
  readonly subpath?: string;
  readonly isReadOnly?: boolean;
  /** The `name` that the top-level `volumes` gives the volume. */
  readonly ownName?: string | undefined;
  readonly isExternal?: boolean;
  /** Whether the volume has `driver_opts`, or a `driver` other than `local`. */
  readonly hasDriver?: boolean;
}

/** An entry of `configs` or `secrets`. */
interface FileEntry {
  /** Its key in the top-level section. */
  readonly name: string;
  /** An absolute path. */
  readonly target: string;
  /** Its value, if that is inline or comes from a variable. */
  readonly content: string | undefined;
  readonly isExternal: boolean;
  /** A local path, or empty. */
  readonly file: string;
  /** Its `uid`, `gid` and `mode`, as a secret in a program's `mounts` has them. */
  readonly access: JsonObject;
}

/** Reads what an entry of `services` mounts. */
export function parseMounts(service: JsonObject, project: JsonObject): Mounts {
  const parseFiles = (section: string, directory: string) =>
    itemsOf(service[section]).map((entry) => parseFile(entry, project[section], directory));
  return {
    volumes: itemsOf(service["volumes"]).map((entry) => parseVolume(objectOf(entry), project)),
    volumesFrom: stringsOf(service["volumes_from"]).map((entry) => {
      const [name = "", mode] = entry.split(":");
      return { service: name, isReadOnly: mode === "ro" };
    }),
    tmpfs: stringsOf(service["tmpfs"]).map((entry) => entry.split(":")[0] ?? ""),
    tmpfsAccess: tmpfsAccessOf(service),
    configs: parseFiles("configs", "/"),
    secrets: parseFiles("secrets", "/run/secrets"),
  };
}

function tmpfsAccessOf(service: JsonObject): JsonObject {
  const short = stringsOf(service["tmpfs"]).map((entry) => {
    const options = [...entry.matchAll(/[:,](uid|gid|mode)=([^,]*)/g)]
      .map((
        [, name, value = ""],
      ) => [
        name,
        name === "mode" ? value.padStart(4, "0").replace(/^0+(?=.{4})/, "") : Number(value),
      ]);
    return [entry.split(":")[0], Object.fromEntries(options)];
  });
  const long = itemsOf(service["volumes"]).map(objectOf).map(({ target, tmpfs }) => {
    const { mode } = objectOf(tmpfs);
    return [target, mode ? { mode: octalMode(mode, 0o7777) } : {}];
  });
  return Object.fromEntries(
    [...short, ...long].filter(([, access]) => Object.keys(access).length > 0),
  );
}

/** The `name` that the file gives a volume. The parser fills in the default ones. */
function ownNameOf(project: JsonObject, key: string): string | undefined {
  const { name, external } = objectOf(fieldOf(project["volumes"], key));
  const isDefault = name === undefined || name === `${project["name"]}_${key}`;
  return isDefault || external ? undefined : stringOf(name);
}

function parseVolume(entry: JsonObject, project: JsonObject): VolumeEntry {
  const source = stringOf(entry["source"]);
  const declared = objectOf(fieldOf(project["volumes"], source));
  return {
    type: stringOf(entry["type"]),
    source,
    target: posix.resolve("/", stringOf(entry["target"])),
    subpath: stringOf(objectOf(entry["volume"])["subpath"]),
    isReadOnly: entry["read_only"] === true,
    ownName: ownNameOf(project, source),
    isExternal: isSet(declared["external"]),
    hasDriver: (declared["driver"] ?? "local") !== "local" ||
      Object.values(objectOf(declared["driver_opts"])).some(isSet),
  };
}

/** `entry` is a name or an object. A relative target is in `directory`. */
function parseFile(entry: unknown, section: unknown, directory: string): FileEntry {
  const { source, target, uid, gid, mode } = objectOf(entry);
  const name = stringOf(source ?? entry);
  const { content, external, file } = objectOf(fieldOf(section, name));
  return {
    name,
    target: posix.resolve(directory, stringOf(target) || name),
    content: typeof content === "string" ? content : undefined,
    isExternal: external === true,
    file: stringOf(file),
    access: {
      ...isSet(uid) && { uid: Number(stringOf(uid)) },
      ...isSet(gid) && { gid: Number(stringOf(gid)) },
      ...isSet(mode) && { mode: octalMode(mode) },
    },
  };
}

/** Depending on its version, the parser gives a number, or octal digits. */
export function octalMode(mode: unknown, mask = 0o777): string {
  const bits = typeof mode === "number" ? mode : parseInt(stringOf(mode), 8);
  return (bits & mask).toString(8).padStart(4, "0");
}
