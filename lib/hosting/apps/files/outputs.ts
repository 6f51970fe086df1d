import { createHash } from "node:crypto";
import { posix } from "node:path";
import { badRequest, isWithin } from "../../../base/core/mod.ts";
import type { Disk } from "./file_writer.ts";
import { checkSize, type Entry, ManifestWriter, withLayers } from "./manifest.ts";
import type { ObjectSource, ObjectStore } from "./object_store.ts";
import { pacer } from "./pacing.ts";
import type { ReleaseFiles } from "./release_store.ts";
import { verified } from "./transfer.ts";

/**
 * A directory with a build's outputs that no isolated program can change while they are read. On a
 * node with `--isolate`, that is a copy.
 */
export async function stableOutputs(
  disk: Disk,
  directory: string,
  outputs: readonly string[],
): Promise<{ readonly directory: string } & AsyncDisposable> {
  const confined = disk.files.confinedTo?.(directory);
  if (confined === undefined) return { directory, [Symbol.asyncDispose]: () => Promise.resolve() };
  // What is missing or in an output's way is so in the copy too, where it is refused as usual.
  const kindOf = (path: string) => confined.info(`${directory}/${path}`)?.kind;
  const found = outputs
    .map((output) => stepsTo(output).find((path) => kindOf(path) !== "directory") ?? output);
  const tops = [...new Set(found)].filter((path) =>
    kindOf(path) !== undefined && !found.some((top) => top !== path && isWithin(path, top))
  );
  const copy = disk.temporary();
  try {
    await disk.files.createDirectory(copy, 0o700);
    for (const parent of new Set(tops.flatMap((top) => stepsTo(top).slice(0, -1)))) {
      const { mode = 0 } = confined.info(`${directory}/${parent}`) ?? {};
      await disk.files.createDirectory(`${copy}/${parent}`, mode & 0o777 | 0o700);
    }
    for (const top of tops) await confined.copy(top, posix.dirname(`${copy}/${top}`));
    return { directory: copy, [Symbol.asyncDispose]: () => disk.discard(copy) };
  } catch (error) {
    await disk.discard(copy);
    throw error;
  }
}

/**
 * Describes the uploaded files, with what a build has left at `outputs` in place of theirs. It
 * follows no link, and a manifest accepts none that leaves the release.
 */
export async function withOutputs(
  disk: Disk,
  store: ObjectStore,
  uploaded: ReleaseFiles,
  directory: string,
  outputs: readonly string[],
): Promise<{ files: ReleaseFiles; source: ObjectSource }> {
  const pace = pacer(disk.clock);
  // NUL sorts first, so these keys are in the depth-first order of a manifest.
  const entries = new Map<string, Entry>();
  const add = (entry: Entry) => entries.set(entry[0].replaceAll("/", "\0"), entry);
  for await (const entry of store.entries(uploaded.id)) {
    if (!outputs.some((output) => isWithin(entry[0], output))) add(entry);
  }
  const paths = new Map<string, string>();
  for await (const entry of outputEntries(disk, directory, outputs)) {
    checkSize(add(entry).size / 2, 0);
    if (entry[1] === "file") paths.set(entry[4], entry[0]);
  }
  const writer = new ManifestWriter();
  for (const key of [...entries.keys()].sort()) {
    writer.add(entries.get(key) as Entry);
    await pace();
  }
  const { layers } = await store.indexOf(uploaded.id);
  const { files, objects } = withLayers(writer.finish(), layers);
  const source: ObjectSource = {
    ask: () => Promise.resolve(),
    async *next(wanted, name) {
      const object = objects.get(wanted[0]);
      const path = `${directory}/${paths.get(wanted[0]) ?? name}`;
      const changed = () => badRequest(`${name} changed after the build`);
      yield* object ? [object] : verified(disk.files.read(path, wanted[1]), wanted, changed);
    },
  };
  return { files, source };
}

/** The outputs, all that is in them, and the directories that lead to them. */
async function* outputEntries(
  { files, clock }: Disk,
  directory: string,
  outputs: readonly string[],
): AsyncGenerator<Entry> {
  const pace = pacer(clock);
  let bytes = 0;
  async function* visit(path: string, isParent: boolean): AsyncGenerator<Entry> {
    await pace();
    const absolute = `${directory}/${path}`;
    const info = files.info(absolute);
    if (info === undefined) throw badRequest(`it has not created ${path}`);
    const { kind, size } = info;
    const mode = info.mode & 0o777;
    if (kind === "directory") {
      yield [path, kind, mode | 0o700];
      if (isParent) return;
      for (const name of await files.list(absolute)) yield* visit(`${path}/${name}`, false);
    } else if (isParent) throw badRequest(`${path} leads to an output, but is not a directory`);
    else if (kind === "link") yield [path, kind, files.readLink(absolute)];
    else if (kind === "file") {
      checkSize(0, bytes += size);
      const hash = createHash("sha256");
      for await (const piece of files.read(absolute, size)) {
        hash.update(piece);
        await pace();
      }
      yield [path, kind, mode, size, hash.digest("hex")];
    } else throw badRequest(`its output ${path} is a socket, pipe or device`);
  }
  for (const output of outputs) {
    for (const path of stepsTo(output)) yield* visit(path, path !== output);
  }
}

/** The parents of a normalized path from the top down, and then the path. */
function stepsTo(path: string): string[] {
  return path.split("/").map((_, at, names) => names.slice(0, at + 1).join("/"));
}
