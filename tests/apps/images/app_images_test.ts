import { assertEquals, assertRejects } from "@std/assert";
import { readdirSync } from "node:fs";
import { AppImages } from "../../../lib/apps/agent/app_images.ts";
import { readApplication } from "../../../lib/apps/config/mod.ts";
import type { ReleaseContents } from "../../../lib/apps/records.ts";
import { MemberVolumes, runTool, VolumeDisk } from "../../../lib/apps/volumes/mod.ts";
import type { NodeId } from "../../../lib/core/mod.ts";
import { SystemClock } from "../../../lib/io/clock_and_entropy.ts";
import { SYSTEM_FILES } from "../../../lib/io/disk/file_system.ts";
import { SystemProcesses } from "../../../lib/io/processes/mod.ts";
import { NEEDS_BUBBLEWRAP } from "../../support/bubblewrap.ts";
import { hasCommands } from "../../support/images.ts";
import { inFolder } from "../../support/in_folder.ts";

const NEEDS = { ignore: NEEDS_BUBBLEWRAP.ignore || !hasCommands("pasta", "ip") };
const LAYER = `mkdir -p data layers/top; cd layers/top; mkdir app store etc
touch store/a store/b; ln -s /store app/data; echo old:x:1:1::/: >etc/passwd`;
const PLACE = { app: "my_blog", name: "data" };

function releaseWith(path: string, volumes: string[] = []): ReleaseContents {
  const application = readApplication({
    name: PLACE.app,
    image: "blog",
    volumes: { data: { path } },
    programs: { web: { user: 7 } },
  });
  const config = { user: "", workingDir: "", env: {}, volumes };
  return { application, image: { config } } as unknown as ReleaseContents;
}

Deno.test("an image's data ends up in its volume", NEEDS, (t) =>
  inFolder(async (folder) => {
    new Deno.Command("sh", { args: ["-ec", LAYER], cwd: folder }).outputSync();
    const processes = new SystemProcesses();
    await processes.isolate(`${folder}/data`, { visible: [], hidden: [] });
    let room = Infinity;
    const ports = { clock: new SystemClock(), ids: { next: () => crypto.randomUUID() } };
    const disk = new VolumeDisk(ports as never, {
      ...SYSTEM_FILES,
      room: () => room,
    }, `${folder}/data`);
    const ground = {
      processes,
      node: { ports },
      volumes: new MemberVolumes("ada" as NodeId, disk),
      images: {
        layersOf: () => ({ directory: `${folder}/layers`, names: ["top"] }),
        ownerOf: () => 0,
      },
      nodeAddress: () => ({ host: "ada", port: 1 }),
    };
    const images = new AppImages(ground as never, { of: () => [] } as never);
    const { signal } = new AbortController();
    const release = releaseWith("/app/data", ["/app/data"]);
    const volume = disk.directoryOf(PLACE);
    await disk.create(PLACE);

    await t.step("a VOLUME that links out of its volume is refused", async () => {
      await assertRejects(
        () => images.prepare(releaseWith("/app", ["/app/data"]), signal),
        Error,
        "link to /store",
      );
    });

    await t.step("a hook has the programs' user, and the application's host name", async () => {
      await images.prepare(release, signal);
      const sandbox = images.sandbox(release, { release: volume, home: volume, volumes: [volume] });
      const isolation = { ...sandbox, image: { ...sandbox.image!, tools: ["head"] as const } };
      const command = ["head -qn 3 /proc/sys/kernel/hostname /etc/passwd /etc/hosts"];
      let out = "";
      const output = (bytes: Uint8Array) => void (out += new TextDecoder().decode(bytes));
      await runTool(processes, { command, isolation }, signal, { output });
      assertEquals(out.trim().split("\n").filter((line) => !line.endsWith("localhost")), [
        "my-blog",
        "muster:x:7:7::/:/bin/sh",
        "old:x:1:1::/:",
        "10.254.253.2 my-blog",
      ]);
    });

    await t.step("it is seeded in place, also after a wrong path and a full disk", async () => {
      const { ino } = Deno.statSync(volume);
      await images.seed(releaseWith("/typo"), signal);
      room = -1;
      await assertRejects(() => images.seed(release, signal), Error, "no room");
      room = Infinity;
      await Promise.all([images.seed(release, signal), images.seed(release, signal)]);
      assertEquals([readdirSync(volume).sort(), Deno.statSync(volume).ino], [["a", "b"], ino]);
    });

    await t.step("a seeding that a crash has interrupted is completed", async () => {
      Deno.removeSync(`${volume}/../.muster-volume.seeded`);
      Deno.mkdirSync(`${volume}/../.muster-volume.seed`);
      Deno.renameSync(`${volume}/b`, `${volume}/../.muster-volume.seed/b`);
      await images.seed(release, signal);
      assertEquals(readdirSync(volume).sort(), ["a", "b"]);
    });

    await t.step("a volume from elsewhere stays empty", async () => {
      await disk.delete(PLACE);
      await disk.create(PLACE, { id: crypto.randomUUID(), epoch: 1 });
      await images.seed(release, signal);
      assertEquals(readdirSync(volume), []);
      await disk.stop();
    });
  }));
