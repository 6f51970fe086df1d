import { assertEquals, assertThrows } from "@std/assert";
import { SeededRandom } from "../../../../lib/base/core/mod.ts";
import { SYSTEM_FILES } from "../../../../lib/base/io/disk/file_system.ts";
import { parseSnapshot, snapshotCommand } from "../../../../lib/base/io/disk/tree_snapshot.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { outputOf } from "../../../support/output_of.ts";

const NAME_PARTS = [" ", "  ", "\n", "-", "%p", "\\", "é", "failed", "f 644"];

Deno.test("a snapshot has the shallowest entries of a tree, whatever their names", {
  ignore: Deno.build.os !== "linux",
}, () =>
  inFolder(async (folder) => {
    const random = new SeededRandom(1);
    const pick = (all: readonly string[]) => String(all[Math.floor(random.next() * all.length)]);
    const directories = [folder];
    const paths = [folder];
    while (paths.length < 200) {
      const path = `${pick(directories)}/${pick(NAME_PARTS)}${pick(["", ...NAME_PARTS])}`;
      if (paths.includes(path)) continue;
      paths.push(path);
      const kind = pick(["directory", "file", "link"]);
      if (kind === "file") Deno.writeTextFileSync(path, path);
      else if (kind === "link") Deno.symlinkSync(folder, path);
      else Deno.mkdirSync(directories[directories.push(path) - 1]!);
    }
    const snapshot = async (limit: number) =>
      parseSnapshot(folder, await outputOf(snapshotCommand(limit), folder));

    const whole = await snapshot(1_000);
    for (const path of paths) {
      const { kind, mode, size, inode } = SYSTEM_FILES.info(path)!;
      assertEquals(whole.info(path), { ...whole.info(path)!, kind, mode, size, inode }, path);
    }
    for (const path of directories) {
      assertEquals((await whole.list(path)).sort(), (await SYSTEM_FILES.list(path)).sort(), path);
    }
    const top = await snapshot(50);
    const depths = (isListed: boolean) =>
      paths.filter((path) => (top.info(path) !== undefined) === isListed)
        .map((path) => path.split("/").length);
    assertEquals(depths(true).length, 50);
    assertEquals(Math.max(...depths(true)) <= Math.min(...depths(false)), true);
  }));

Deno.test("a tree that cannot be read is never taken for an empty one", () => {
  for (const printed of ["", "d 700 0 4096 1 0 0 \0failed\0"]) {
    assertThrows(() => parseSnapshot("/top", printed), Error, "cannot be read");
  }
});
