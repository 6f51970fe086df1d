/**
 * A differential test: Muster and Podman unpack the same random stacks of image layers, and must
 * produce the same root file system.
 */
import { assert, assertEquals } from "@std/assert";
import { SeededRandom } from "../../../../lib/base/core/mod.ts";
import { NEEDS_BUBBLEWRAP } from "../../../support/bubblewrap.ts";
import { NO_FULL_DISK, onSmallDisk } from "../../../support/full_disk.ts";
import { type Entry, hasCommands, layer, ociArchive } from "../../../support/images.ts";
import { linesOf, unpackerIn } from "../../../support/unpacker.ts";

const STACKS = Number(Deno.env.get("MUSTER_TEST_STACKS") ?? 100);
const LAYERS = [0, 1, 2, 3];
/** Few file names, so that layers collide. The last needs an extended header, and is not UTF-8. */
const NAMES = ["a", "b c", "\xc3\xa9\xff".repeat(35)];
/** What a layer has at a path. A whiteout deletes that path from the layers below. */
const KINDS = ["absent", "file", "symlink", "hardlink", "fifo", "whiteout"] as const;
/**
 * How a directory appears in a layer: with an entry before or after its files, with no entry, as
 * one that hides the lower layers' files, or behind a symbolic link.
 */
const DIRECTORIES = ["listed", "listed last", "implicit", "opaque", "linked"] as const;
/**
 * A script that lists a tree for comparison. It omits the times of directories, since Podman gives
 * the current time to a directory without an entry.
 */
const LIST = `{ find . -mindepth 1 -type d -printf '%p %m\\n' -o -type f,l,p \
  -printf '%p %y %m %n %Ts %l\\n'; find . -type f -exec md5sum {} +; } | sort`;

/** Random entries of one layer under `top`. `files` collects the targets for hard links. */
function entriesIn(top: string, depth: number, random: SeededRandom, files: string[]): Entry[] {
  const pick = <T>(all: readonly T[]): T => all[Math.floor(random.next() * all.length)] as T;
  return NAMES.flatMap((name): Entry[] => {
    const path = `${top}/${name}`;
    const directory = { path: `${path}/`, mode: pick([0o755, 0o700, 0o1777]) };
    const inside = (at: string): Entry[] => entriesIn(at, depth - 1, random, files);
    switch (pick(depth > 0 ? [...KINDS, ...DIRECTORIES] : KINDS)) {
      case "absent":
        return [];
      case "file":
        files.push(path);
        return [{ path, contents: String(random.next()).repeat(pick([0, 1, 99])), mode: 0o750 }];
      case "symlink":
        return [{ path, link: pick(["", "/", "../"]) + pick(NAMES), modifiedAt: 7 }];
      case "hardlink":
        return files.length > 0 ? [{ path, kind: "hardlink", link: pick(files), mode: 0o750 }] : [];
      case "fifo":
        return [{ path, kind: "fifo" }];
      case "whiteout":
        return [{ path: `${top}/.wh.${name}` }];
      case "listed":
        return [directory, ...inside(path)];
      case "listed last":
        return [...inside(path), directory];
      case "implicit":
        return inside(path);
      case "opaque":
        return [directory, ...inside(path), { path: `${path}/.wh..wh..opq` }];
      case "linked":
        return [
          { path: `${path}.d/` },
          { path, link: pick([`${name}.d`, `/${path}.d`, `../../../../${path}.d`]) },
          ...inside(path),
        ];
    }
  });
}

const ignore = NEEDS_BUBBLEWRAP.ignore || NO_FULL_DISK !== "" || !hasCommands("podman");

Deno.test(`random stacks of layers give the same root as in Podman${NO_FULL_DISK}`, {
  ignore,
}, () =>
  onSmallDisk(2 ** 30, async (folder) => {
    // One image has all stacks, each in a directory that is named after its seed.
    const randoms = Array.from({ length: STACKS }, (_, seed) => new SeededRandom(seed));
    const layers = LAYERS.map(() =>
      layer(randoms.flatMap((random, seed) => entriesIn(`${seed}`, 2, random, [])))
    );
    const unpack = await unpackerIn(folder);
    await Promise.all(layers.map((tar, index) => unpack(`${index}`, tar)));
    Deno.writeFileSync(`${folder}/image.tar`, ociArchive({ layers }));

    const ours = await linesOf(
      `${folder}/layers`,
      `mkdir root; mount -t overlay -o userxattr,lowerdir=${LAYERS.toReversed().join(":")} x root
      cd root; ${LIST}`,
      ["unshare", "-Urm"],
    );
    const podman = "podman --root $PWD/root --runroot $PWD/run --tmpdir $PWD/tmp " +
      "--storage-driver overlay --events-backend none --cgroup-manager cgroupfs";
    const theirs = await linesOf(
      folder,
      `image=$(${podman} pull -q oci-archive:image.tar); root=$(${podman} image mount $image)
      cd "$root"; ${LIST}`,
      ["unshare", "--mount", "--net"],
    );
    assert(ours.length > 5 * STACKS);
    const firstDifferences = (one: string[], other: string[]): string[] =>
      [...new Set(one).difference(new Set(other))].slice(0, 5);
    // The two differences are equal only if both are empty. A failure shows a few lines of each.
    assertEquals(firstDifferences(ours, theirs), firstDifferences(theirs, ours));
  }));
