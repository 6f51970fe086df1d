/**
 * Checks the tar entries of an untrusted image layer, and translates them for overlayfs.
 *
 * A layer deletes files of the layers below it with whiteouts. In OCI's format, the file `.wh.NAME`
 * hides `NAME`, and `.wh..wh..opq` makes its directory opaque, which hides all lower contents.
 * overlayfs expects a 0:0 character device for the first, and an extended attribute for the second.
 */
import { Buffer } from "node:buffer";
import { posix } from "node:path";
import { pathSegments } from "../../../../base/core/mod.ts";
import {
  LAYER_ENTRIES,
  LAYER_ERROR_CHARACTERS,
  LAYER_NAME_BYTES,
  LAYER_OWNERS,
  LAYER_PATH_BYTES,
  LAYER_PATH_STEPS,
  OWNED_PATH_BYTES,
} from "./limits.ts";
import type { LayerOwners } from "./owners.ts";
import type { TarHeader } from "./tar_reader.ts";
import type { WrittenHeader } from "./tar_writer.ts";

const WHITEOUT = ".wh.";
const OPAQUE = ".wh..wh..opq";
/**
 * The header of an implicit directory: one that appears in paths, but has no tar entry. As in
 * Docker, it is root's, whoever owns it in a lower layer.
 */
const IMPLICIT: TarHeader = {
  path: ".",
  kind: "directory",
  link: "",
  size: 0,
  mode: 0o755,
  uid: 0,
  gid: 0,
  modifiedAt: 0,
};

interface Directory {
  header: TarHeader;
  readonly parent?: Directory;
  /** A string is the target of a symbolic link, and `null` is any other file. */
  readonly children: Map<string, Directory | string | null>;
  /** Whether it hides all that the lower layers have in it. */
  isOpaque?: boolean;
  /** The names that it hides in the lower layers. */
  whiteouts?: Set<string>;
}

/**
 * The directory tree of one layer, in memory. It resolves the layer's symbolic links as if the
 * layer were the root, so no path that it returns passes through a link or `..`.
 */
export class LayerTree {
  readonly #root: Directory = { header: IMPLICIT, children: new Map() };
  readonly #directories: Directory[] = [this.#root];
  /** The missing parent directories that were created for the entry that is being added. */
  readonly #implied: TarHeader[] = [];
  #entries = 0;
  #nameBytes = 0;

  /**
   * Returns the headers to write for an entry: any missing parent directories, and then the entry
   * itself unless it is a whiteout or device. If the last header has a size, the contents follow
   * it.
   *
   * @throws {Error} if the entry cannot be placed, or the layer exceeds a limit.
   */
  add(entry: TarHeader): TarHeader[] {
    this.#countTowardLimits(entry);
    const placed = this.#place(entry);
    return [...this.#implied.splice(0), ...placed ? [placed] : []];
  }

  /**
   * Yields the headers that end the archive: the root, whiteouts and opaque directories. A whiteout
   * must not hide a file of its own layer, so it can be written only once all entries are known.
   */
  *finish(): Generator<WrittenHeader> {
    for (const { header, parent, children, whiteouts, isOpaque } of this.#directories) {
      for (const name of whiteouts ?? []) {
        if (children.has(name)) continue;
        yield { ...IMPLICIT, path: `${header.path}/${name}`, kind: "character", mode: 0o600 };
      }
      if (parent === undefined) yield header;
      else if (isOpaque || parent.whiteouts?.has(posix.basename(header.path))) {
        yield { ...header, attributes: { "user.overlay.opaque": "y" } };
      }
    }
  }

  /**
   * The owners of up to `LAYER_OWNERS` directories. Directories with the same owner as their parent
   * are dropped first, since a lookup falls back to the parent. Among equals, the deepest are
   * dropped first.
   */
  owners(): LayerOwners {
    return this.#directories
      .filter(({ header, parent }) => parent && header.path.length <= OWNED_PATH_BYTES)
      .map(({ header, parent }) => ({
        header,
        inherits: Number(header.uid === parent?.header.uid),
        depth: header.path.split("/").length,
      }))
      .sort((one, other) => one.inherits - other.inherits || one.depth - other.depth)
      .slice(0, LAYER_OWNERS)
      .map(({ header }) => ({ path: decoded(header.path.slice(1)), uid: header.uid }));
  }

  /**
   * Adds an entry to the tree, and returns its sanitized header unless nothing is to be written.
   */
  #place(entry: TarHeader): TarHeader | undefined {
    const { parent, name } = this.#locate(entry.path);
    if (name === "") return undefined;
    if (name.startsWith(WHITEOUT)) {
      const hidden = name.slice(WHITEOUT.length);
      if (["", ".", ".."].includes(hidden)) throw refusal(entry.path, "is an invalid whiteout");
      if (name === OPAQUE) parent.isOpaque = true;
      else (parent.whiteouts ??= new Set()).add(hidden);
      return undefined;
    }
    const { kind, size, mode, uid, gid, modifiedAt } = entry;
    if (kind === "character" || kind === "block") return undefined;

    const header = { path: pathIn(parent, name), kind, link: "", size, mode, uid, gid, modifiedAt };
    const existing = parent.children.get(name);
    if (isDirectory(existing)) {
      if (kind !== "directory") throw refusal(entry.path, "is both a directory and a file");
      existing.header = header;
    } else if (kind === "directory") {
      this.#addDirectory(parent, name, header);
    } else if (kind === "symlink") {
      parent.children.set(name, entry.link);
      return { ...header, link: entry.link };
    } else if (kind === "hardlink") {
      const target = this.#locate(entry.link);
      const file = target.parent.children.get(target.name);
      if (file === undefined || isDirectory(file)) {
        throw refusal(entry.path, "is a hard link to a file that is not in its layer");
      }
      parent.children.set(name, file);
      return { ...header, link: pathIn(target.parent, target.name) };
    } else {
      parent.children.set(name, null);
    }
    return header;
  }

  /** Finds or creates the directory that a path is in. The root has an empty name. */
  #locate(path: string): { parent: Directory; name: string } {
    const remaining = pathSegments(posix.normalize(path));
    if (remaining[0] === "..") throw refusal(path, "is outside the image");
    const name = remaining.pop() ?? "";
    let parent = this.#root;
    for (let steps = 0; remaining.length > 0; steps++) {
      if (steps + remaining.length > LAYER_PATH_STEPS) {
        throw refusal(path, "is too deep, or in a loop of links");
      }
      const step = remaining.shift() as string;
      const child = step === ".." ? parent.parent ?? parent : parent.children.get(step);
      if (child === null) throw refusal(path, "is inside a file");
      if (typeof child === "string") {
        if (child.startsWith("/")) parent = this.#root;
        remaining.unshift(...child.split("/"));
      } else if (step !== "" && step !== ".") {
        parent = child ?? this.#addImplicitDirectory(parent, step);
      }
    }
    return { parent, name };
  }

  #addImplicitDirectory(parent: Directory, name: string): Directory {
    const header = { ...IMPLICIT, path: pathIn(parent, name) };
    this.#countTowardLimits(header);
    this.#implied.push(header);
    return this.#addDirectory(parent, name, header);
  }

  #addDirectory(parent: Directory, name: string, header: TarHeader): Directory {
    const directory: Directory = { header, parent, children: new Map() };
    // The resolved path counts too: symbolic links can make it far longer than the entry's own.
    this.#nameBytes += header.path.length;
    parent.children.set(name, directory);
    this.#directories.push(directory);
    return directory;
  }

  #countTowardLimits({ path, link }: TarHeader): void {
    if (Math.max(path.length, link.length) > LAYER_PATH_BYTES) throw refusal(path, "is too long");
    this.#entries++;
    this.#nameBytes += path.length + link.length;
    if (this.#entries > LAYER_ENTRIES) throw new Error(`it has over ${LAYER_ENTRIES} entries`);
    if (this.#nameBytes > LAYER_NAME_BYTES) {
      throw new Error(`its paths take over ${LAYER_NAME_BYTES / 2 ** 20} MiB`);
    }
  }
}

function isDirectory(child: Directory | string | null | undefined): child is Directory {
  return typeof child === "object" && child !== null;
}

function pathIn(parent: Directory, name: string): string {
  const path = `${parent.header.path}/${name}`;
  if (path.length > LAYER_PATH_BYTES) throw refusal(path, "is too long");
  return path;
}

/** Decodes a tar path, which has one character for each byte, as UTF-8. */
function decoded(path: string): string {
  return Buffer.from(path, "latin1").toString();
}

/** The error for an entry that cannot be unpacked. `why` continues its path. */
function refusal(path: string, why: string): Error {
  return new Error(`${JSON.stringify(decoded(path).slice(0, LAYER_ERROR_CHARACTERS))} ${why}`);
}
