import { posix } from "node:path";
import { isWithin, type Millis } from "../../core/mod.ts";
import { readWholeSync } from "../../whole_files/mod.ts";
import { LINKED_FILES, type SandboxHost } from "./sandbox_host.ts";
import { LINKS } from "./sandbox_mounts.ts";

/** Bytes of a file that is copied. An `/etc/hosts` that blocks advertisers can have 20 MB. */
const LINKED_FILE_BYTES = 67_108_864;

/** Milliseconds between two updates of the copies: less than a DNS query's timeout. */
const UPDATE_MS: Millis = 1_000;
/** Links that are followed in one path, as in Linux. */
const LINK_HOPS = 40;

/**
 * Gives sandboxes the `LINKED_FILES` whose links lead out of what they see.
 *
 * A mounted file stays the old one when the host replaces it, and its directory may hold sockets
 * and secrets. So a copy is mounted where the link leads, and overwritten in place.
 */
export class LinkedFiles {
  readonly #host: SandboxHost;
  readonly #directory: string;
  /** The files that are being kept up to date. */
  readonly #followed = new Set<string>();
  #sandboxes = 0;
  #timer: ReturnType<typeof setInterval> | undefined;

  /** The copies are kept in `directory`. */
  constructor(host: SandboxHost, directory: string) {
    this.#host = host;
    this.#directory = directory;
  }

  /** The options of `bwrap` for the links as they are now. */
  mounts(): string[] {
    if (!this.#host.copiesLinks) return [];
    return LINKED_FILES.flatMap((file) => {
      const target = this.#targetOf(file);
      if (this.#isMounted(target)) return [];
      if (!this.#update(file)) {
        // On a full disk, a file that may become outdated is better than none.
        return this.#read(file).length > 0 ? ["--ro-bind-try", file, target] : [];
      }
      this.#followed.add(file);
      return ["--ro-bind", this.#copyOf(file), target];
    });
  }

  #copyOf(file: string): string {
    return `${this.#directory}/${posix.basename(file)}`;
  }

  #isMounted(path: string): boolean {
    const { system, visible } = this.#host;
    return ["/proc", "/dev", ...system.values(), ...visible.values()]
      .some((top) => isWithin(path, top));
  }

  /** Where a path leads in a sandbox, which has only some of the host's links. */
  #targetOf(file: string): string {
    const added = new Map([...LINKS, ...this.#host.system, ...this.#host.visible]);
    const names = file.split("/");
    let path = "/";
    for (let hops = 0; names.length > 0 && hops < LINK_HOPS;) {
      const next = posix.join(path, names.shift() as string);
      const link = this.#isMounted(next) ? linkAt(next) : added.get(next);
      if (link === undefined) path = next;
      else {
        hops++;
        names.unshift(...link.split("/"));
        if (link.startsWith("/")) path = "/";
      }
    }
    return names.length === 0 ? path : file;
  }

  /** It is empty unless the file exists, everybody may read it, and it is not the node's. */
  #read(file: string): Uint8Array {
    try {
      const path = Deno.realPathSync(file);
      const { isFile, mode } = Deno.statSync(path);
      const isHidden = this.#host.hidden.values().some((top) => isWithin(path, top));
      if (isFile && (Number(mode) & 0o004) !== 0 && !isHidden) {
        return readWholeSync(path, LINKED_FILE_BYTES);
      }
    } catch {
      // The service that writes it may not have started yet.
    }
    return new Uint8Array();
  }

  /** Returns whether the copy is current. */
  #update(file: string): boolean {
    const bytes = this.#read(file);
    // Even opening a file for writing can wait for the disk.
    if (hasContents(this.#copyOf(file), bytes)) return true;
    try {
      using copy = Deno.openSync(this.#copyOf(file), { write: true, create: true });
      // It is truncated last, so that no reader finds it empty.
      for (let left = bytes; left.length > 0;) left = left.subarray(copy.writeSync(left));
      copy.truncateSync(bytes.length);
      return true;
    } catch {
      return false;
    }
  }

  /** Keeps the copies up to date until a sandbox has ended. */
  async followUntil(ended: Promise<unknown>): Promise<void> {
    if (this.#followed.size === 0) return;
    this.#sandboxes++;
    if (this.#sandboxes === 1) {
      const update = () => this.#followed.forEach((file) => this.#update(file));
      this.#timer = setInterval(update, UPDATE_MS);
    }
    await ended.catch(() => {});
    this.#sandboxes--;
    if (this.#sandboxes === 0) clearInterval(this.#timer);
  }
}

function hasContents(path: string, bytes: Uint8Array): boolean {
  try {
    const old = readWholeSync(path, LINKED_FILE_BYTES);
    return old.length === bytes.length && old.every((byte, at) => byte === bytes[at]);
  } catch {
    return false;
  }
}

function linkAt(path: string): string | undefined {
  try {
    return Deno.lstatSync(path).isSymlink ? Deno.readLinkSync(path) : undefined;
  } catch {
    return undefined;
  }
}
