import { assert, assertEquals } from "@std/assert";
import {
  discardRestored,
  FETCHED,
  stageRestored,
  VolumeDisk,
} from "../../../../lib/hosting/apps/volumes/mod.ts";
import { Moves } from "../../../../lib/hosting/apps/volumes/moves.ts";
import { previousOf } from "../../../../lib/hosting/apps/volumes/previous.ts";
import { replaceCopy } from "../../../../lib/hosting/apps/volumes/replacement.ts";
import { SYSTEM_FILES } from "../../../../lib/base/io/disk/file_system.ts";
import { systemPorts } from "../../../../lib/base/io/mod.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

Deno.test("swapping a volume's copies loses none, whichever rename a crash precedes", async () => {
  const place = { app: "wiki", name: "pages" };
  const marker = { id: "volume", epoch: 7 };
  for (const copy of ["backup", "previous", "previous-undated"]) {
    for (let renames = 0, hasCrashed = true; hasCrashed; renames++) {
      await inFolder(async (folder) => {
        let left = Infinity;
        const rename = (from: string, to: string) =>
          left-- === 0 ? Promise.reject(new Error("crash")) : SYSTEM_FILES.rename(from, to);
        const disk = new VolumeDisk(systemPorts(), { ...SYSTEM_FILES, rename }, folder);
        const fill = (text: string) => (to: string) => Deno.writeTextFile(`${to}/file`, text);
        const texts = async () =>
          [place, ...(await disk.previous(place)).map(previousOf)].map((each) =>
            Deno.readTextFileSync(`${disk.directoryOf(each)}/file`)
          );
        await disk.create(
          { ...place, name: "pages.previous" },
          { ...marker, epoch: 3 },
          fill("previous"),
        );
        await disk.create(place, { ...marker, epoch: 6 }, fill("current"));
        const { path } = await disk.scratch();
        await fill("backup")(path);
        await stageRestored(disk, place, "backup", path);
        assertEquals(await replaceCopy(disk, place, "another", marker), false);
        assertEquals(await texts(), ["current", "previous"]);

        left = renames;
        hasCrashed = await replaceCopy(disk, place, copy, marker).then(() => false, () => true);
        if (renames > 0) await discardRestored(disk).catch(() => {});
        left = Infinity;
        assert(await replaceCopy(disk, place, copy, marker));
        const expected = copy === "backup"
          ? [copy, "current", "previous"]
          : ["previous", "current"];
        assertEquals([await texts(), await disk.find(place)], [expected, { marker }]);
        await disk.stop();
      });
    }
  }
});

Deno.test("a restore keeps the files that an operator has moved aside", () =>
  inFolder(async (folder) => {
    const place = { app: "wiki", name: "pages" };
    const disk = new VolumeDisk(systemPorts(), SYSTEM_FILES, folder);
    await disk.create(place, { id: "volume", epoch: 1 });
    Deno.renameSync(disk.directoryOf(place), `${disk.directoryOf(place)}.broken`);
    await stageRestored(disk, place, "backup", (await disk.scratch()).path);
    assert(await replaceCopy(disk, place, "backup", { id: "volume", epoch: 2 }));
    await disk.stop();
    const [kept] = await disk.previous(place);
    assert(Deno.statSync(`${disk.directoryOf(previousOf(kept!))}.broken`).isDirectory);
  }));

Deno.test("a swap that keeps failing records why, once", async () => {
  const [clock, over] = [new ManualClock(), new AbortController()];
  const calls = { call: () => Promise.reject(new Error("read-only file system")) };
  const moves = new Moves(clock, calls as never, over.signal, () => {});
  const replacement = { copy: "backup", isDecided: true };
  const pages = { id: "volume", epoch: 1, movingTo: { id: "a", name: "ada" }, replacement };
  const record = { name: "wiki", volumes: { pages } };
  const step = (given: object) => moves.step(given as never, () => ({ isPresent: true }));
  step(record);
  await new Promise((resolve) => setImmediate(resolve));
  assertEquals<object>(step(record), record);
  clock.time += 600_000;
  const stuck = step(record);
  assertEquals(stuck.volumes?.["pages"]?.replacement?.problem, "read-only file system");
  assert(step(stuck) === stuck);
  over.abort();
});

Deno.test("a restore keeps what earlier ones have replaced, or left half swapped", () =>
  inFolder(async (folder) => {
    const place = { app: "wiki", name: "pages" };
    const disk = new VolumeDisk(systemPorts(), SYSTEM_FILES, folder);
    const fill = (text: string) => (to: string) => Deno.writeTextFile(`${to}/file`, text);
    await disk.create(place, { id: "volume", epoch: 1 }, fill("writes"));
    const staged = { app: "wiki", name: "pages.restored" };
    await disk.create(staged, { id: "volume", epoch: 2 }, fill("swapped"));
    for (const epoch of [5, 8]) {
      const { path } = await disk.scratch();
      await fill(`backup ${epoch}`)(path);
      await stageRestored(disk, place, "backup", path);
      assert(await replaceCopy(disk, place, "backup", { id: "volume", epoch }));
    }
    await disk.stop();
    const texts = [...Deno.readDirSync(`${folder}/volumes/wiki`)].map(({ name }) => name).sort()
      .map((name) => Deno.readTextFileSync(`${folder}/volumes/wiki/${name}/data/file`));
    assertEquals(texts, ["backup 8", "swapped", "writes", "backup 5"]);
  }));

Deno.test("a restart deletes what an interrupted backup or fetch has left beside a volume", () =>
  inFolder(async (folder) => {
    const place = { app: "wiki", name: "pages" };
    const disk = new VolumeDisk(systemPorts(), SYSTEM_FILES, folder);
    await disk.create(place, { id: "volume", epoch: 1 }, () => Promise.resolve());
    await disk.scratch(place);
    await disk.scratch(place, FETCHED);
    await disk.cleanUp();
    await disk.stop();
    assertEquals((await disk.files.list(disk.homeOf(place))).toSorted(), [
      ".muster-volume",
      "data",
    ]);
  }));
