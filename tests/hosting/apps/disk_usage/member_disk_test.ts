import { assert, assertEquals } from "@std/assert";
import type { Clock, DiskSpace } from "../../../../lib/base/core/mod.ts";
import { SYSTEM_FILES } from "../../../../lib/base/io/disk/file_system.ts";
import { SystemProcesses } from "../../../../lib/base/io/processes/system_processes.ts";
import { MemberDisk } from "../../../../lib/hosting/apps/disk_usage/mod.ts";
import type { DiskReport } from "../../../../lib/hosting/apps/protocol/mod.ts";
import { inFolder } from "../../../support/in_folder.ts";

const UNIT_BYTES = 262_144;
/** `put UNITS PATH` writes a file. The layer `base` is shared; only an old release has `old`. */
const FILES = `
put() { mkdir -p "$(dirname "$2")"; head -c $(($1 * ${UNIT_BYTES})) /dev/urandom >"$2"; }
link() { mkdir -p "$(dirname "$2")"; ln "$1" "$2"; }
put 3 elsewhere/pg_wal/segment
mkdir data; cd data
files=volumes/shop/files/data
put 9 $files/photo; truncate -s 1G $files/sparse
touch $files/patroni.json; ln -s "$PWD/../elsewhere" $files/pg
link $files/photo volumes/shop/.standby-in/photo; put 1 volumes/shop/.standby-in/new
put 1 volumes/shop/files.previous/data/a; put 1 volumes/shop/files.previous-20260102T030405Z/data/a
db=volumes/db/data/data
put 1 $db/pg/table; put 5 $db/pg/pg_wal/segment; put 2 $db/archive/segment; touch $db/patroni.json
put 1 apps/shop/objects/base; link apps/shop/objects/base apps/staging/objects/base
put 2 apps/.layers/base/sh; put 1 apps/shop/objects/old; put 1 apps/.layers/old/sh
put 1 apps/shop/objects/file; put 1 apps/shop/releases/2-a/file; put 1 apps/shop/home/cache
put 1 muster.backups/cache/index; put 1 muster.backups/keys/never-visited
put 1 logs/undeployed/1.log; put 1 muster.history; put 1 muster.db; put 1 './-L x'`;

/** A member on those files, whose clock and free space the test controls. */
async function memberIn(folder: string) {
  assert((await new Deno.Command("sh", { args: ["-ec", FILES], cwd: folder }).output()).success);
  const state = { now: 0, freeBytes: 50, measurements: 0 };
  const space = (): DiskSpace => ({
    bytes: 100,
    freeBytes: state.freeBytes,
    inodes: 0,
    freeInodes: 0,
  });
  const setTimer = () => {
    state.measurements++;
    return { cancel() {} };
  };
  const kept = (app: string, release: number, layers: string, isOld = false) => ({
    app,
    release,
    isOld,
    files: { id: layers, count: 0, bytes: 0 },
  });
  const disk = new MemberDisk({
    clock: { now: () => state.now++, setTimer } as unknown as Clock,
    processes: new SystemProcesses(),
    files: {
      system: { ...SYSTEM_FILES, space },
      data: `${folder}/data`,
      homeOf: (app) => `${folder}/data/apps/${app}/home`,
      layersOf: (_app, { id }) => Promise.resolve(id.split(" ").map((hash) => [hash, 0] as const)),
    },
    images: { layersOf: ({ layers }) => ({ directory: "", names: [...new Map(layers).keys()] }) },
    logs: { delete: () => Promise.resolve(false) },
    releases: () => [
      kept("shop", 2, "base"),
      kept("shop", 1, "base old", true),
      kept("staging", 1, "base"),
    ],
  });
  return { disk, state, usage: async () => await disk.serve({ op: "usage" }) as DiskReport };
}

Deno.test("rows count allocated space once, follow no link, and add up to the disk", () =>
  inFolder(async (folder) => {
    const { disks, isPartial } = await (await memberIn(folder)).usage();
    const { rows, usedBytes } = disks[0]!;
    const sizes = rows.filter(({ kind, bytes }) => kind !== "outside" && bytes >= UNIT_BYTES)
      .map(({ apps, kind, bytes }) => [[...apps, kind].join(" "), Math.round(bytes / UNIT_BYTES)]);
    assertEquals(Object.fromEntries(sizes), {
      "shop volume": 9,
      "shop standby": 1,
      "shop previous": 2,
      "db volume": 1,
      "db wal": 5,
      "db wal-archive": 2,
      "shop staging image": 3,
      "shop old-images": 2,
      "shop releases": 2,
      "shop home": 1,
      "undeployed logs": 1,
      "backups": 1,
      "history": 1,
      "state": 1,
      "other": 1,
    });
    assertEquals(rows.reduce((sum, { bytes }) => sum + bytes, 0), usedBytes);
    assertEquals([disks.length, isPartial], [1, false]);
  }));

Deno.test("metrics measure only a low disk, and again only once its use has changed", () =>
  inFolder(async (folder) => {
    const { disk, state, usage } = await memberIn(folder);
    const poll = (freeBytes: number) => {
      state.now += 60_000;
      state.freeBytes = freeBytes;
      return { samples: [...disk.metrics()].length, measurements: state.measurements };
    };
    assertEquals(poll(50), { samples: 0, measurements: 0 });
    await Promise.all([usage(), usage()]);
    await usage();
    // That measurement is from before the disk filled up, and would blame the wrong files.
    assertEquals(poll(14), { samples: 0, measurements: 2 });
    await usage();
    assertEquals(poll(14), { samples: 3, measurements: 2 });
    assertEquals(poll(9), { samples: 3, measurements: 3 });
    await disk.stop();
  }));
