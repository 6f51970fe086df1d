/**
 * Tests how a member prepares a container image's sandbox and seeds its volumes. As in Docker,
 * seeding copies the files that the image has at a volume's path into the new volume.
 */
import { assertEquals, assertRejects } from "@std/assert";
import { readdirSync } from "node:fs";
import { AppImages } from "../../../../lib/hosting/apps/agent/app_images.ts";
import { readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import type { ReleaseContents } from "../../../../lib/hosting/apps/records.ts";
import { MemberVolumes, runTool, VolumeDisk } from "../../../../lib/hosting/apps/volumes/mod.ts";
import type { NodeId } from "../../../../lib/base/core/mod.ts";
import { SystemClock } from "../../../../lib/base/io/clock_and_entropy.ts";
import { SYSTEM_FILES } from "../../../../lib/base/io/disk/file_system.ts";
import { SystemProcesses } from "../../../../lib/base/io/processes/mod.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { NEEDS_IMAGES } from "./needs.ts";

/** A script that creates an unpacked layer, in which `/app/data` is a link to `/store`. */
const CREATE_LAYER = `mkdir -p data layers/top; cd layers/top; mkdir app store etc empty hidden
touch store/a store/b hidden/.a; ln -s /store app/data; echo old:x:1:1::/: >etc/passwd`;
const VOLUME_KEY = { app: "my_blog", name: "data" };

/** A release that mounts its volume at `path`. `volumes` are the image's `VOLUME` paths. */
function releaseWith(path: string, volumes: string[] = []): ReleaseContents {
  const application = readApplication({
    name: VOLUME_KEY.app,
    image: "blog",
    volumes: { data: { path } },
    programs: { web: { user: 7 } },
  });
  const config = { entrypoint: [], cmd: [], user: "", workingDir: "", env: {}, volumes, ports: [] };
  return { application, image: { config } } as unknown as ReleaseContents;
}

Deno.test("an image's data ends up in its volume", NEEDS_IMAGES, (t) =>
  inFolder(async (folder) => {
    new Deno.Command("sh", { args: ["-ec", CREATE_LAYER], cwd: folder }).outputSync();
    const processes = new SystemProcesses();
    await processes.isolate(`${folder}/data`, { visible: [], hidden: [] });
    let freeBytes = Infinity;
    let freeInodes = Infinity;
    let beforeRename = (_to: string) => {};
    const ports = { clock: new SystemClock(), ids: { next: () => crypto.randomUUID() } };
    const disk = new VolumeDisk(ports as never, {
      ...SYSTEM_FILES,
      room: () => freeBytes,
      inodeRoom: () => freeInodes,
      async rename(from, to) {
        if (!to.endsWith(".setup")) beforeRename(to);
        await SYSTEM_FILES.rename(from, to);
      },
    }, `${folder}/data`);
    const dependencies = {
      processes,
      node: { ports },
      volumes: new MemberVolumes("ada" as NodeId, disk),
      images: {
        layersOf: () => ({ directory: `${folder}/layers`, names: ["top"] }),
        ownerOf: () => 0,
      },
      nodeAddress: () => ({ host: "ada", port: 1 }),
    };
    const images = new AppImages(dependencies as never, { of: () => [] } as never);
    const { signal } = new AbortController();
    const release = releaseWith("/app/data", ["/app/data"]);
    const volume = disk.directoryOf(VOLUME_KEY);
    await disk.create(VOLUME_KEY);

    await t.step("a VOLUME path that links to outside the mounted volume is refused", async () => {
      await assertRejects(
        () => images.prepare(releaseWith("/app", ["/app/data"]), signal),
        Error,
        "link to /store",
      );
    });

    await t.step("a hook such as migrate gets the programs' user and host name", async () => {
      await images.prepare(release, signal);
      const sandbox = images.sandbox(release, { release: volume, home: volume, volumes: [volume] });
      const isolation = { ...sandbox, image: { ...sandbox.image!, tools: ["head"] as const } };
      const command = [
        "head -qn 3 /proc/sys/kernel/hostname /etc/passwd /etc/hosts; echo $MUSTER_HOSTNAME",
      ];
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

    async function seedFrom(path: string): Promise<void> {
      await images.prepare(releaseWith(path), signal);
      await images.seed(releaseWith(path), signal);
    }

    async function resetVolume(): Promise<void> {
      freeBytes = Infinity;
      freeInodes = Infinity;
      beforeRename = () => {};
      await disk.delete(VOLUME_KEY);
      await disk.create(VOLUME_KEY);
    }

    await t.step("seeding no files needs no disk space, and allows a later seeding", async () => {
      freeBytes = -1;
      await seedFrom("/typo");
      await seedFrom("/empty");
      await assertRejects(() => seedFrom("/hidden"), Error, "no room");
      freeBytes = Infinity;
      await Promise.all([images.seed(release, signal), images.seed(release, signal)]);
      assertEquals(readdirSync(volume).sort(), ["a", "b"]);
    });

    await t.step("seeding stops when it is aborted, or too few inodes are free", async () => {
      await resetVolume();
      await assertRejects(() => images.seed(release, AbortSignal.abort()));
      freeInodes = -1;
      await assertRejects(() => images.seed(release, signal), Error, "no room");
      assertEquals(readdirSync(volume), []);
    });

    await t.step("seeding refuses to replace a directory that the live release uses", async () => {
      await resetVolume();
      await assertRejects(
        () => images.seed(release, signal, releaseWith("/typo")),
        Error,
        "live release",
      );
      await images.seed(releaseWith("/empty"), signal, releaseWith("/typo"));
      assertEquals(readdirSync(volume), []);
    });

    await t.step("a volume is never half seeded", async () => {
      await resetVolume();
      beforeRename = () => assertEquals(readdirSync(volume), []);
      await images.seed(release, signal);
      assertEquals(readdirSync(volume).sort(), ["a", "b"]);
    });

    await t.step("an interrupted seed is not merged into later data", async () => {
      await resetVolume();
      beforeRename = (to) => {
        if (to.startsWith(volume)) throw new Error("interrupted");
      };
      await assertRejects(() => images.seed(release, signal), Error, "interrupted");
      beforeRename = () => {};
      Deno.writeTextFileSync(`${volume}/own`, "");
      await images.seed(release, signal);
      assertEquals(readdirSync(volume), ["own"]);
    });

    await t.step("seeding is abandoned if a worker writes to the volume meanwhile", async () => {
      await resetVolume();
      beforeRename = () => Deno.writeTextFileSync(`${volume}/own`, "");
      await images.seed(release, signal);
      assertEquals(readdirSync(volume), ["own"]);
      await resetVolume();
    });

    await t.step("a volume that was moved, restored or adopted is not seeded", async () => {
      await disk.delete(VOLUME_KEY);
      // Each of those operations raises the volume's epoch above 0.
      await disk.create(VOLUME_KEY, { id: crypto.randomUUID(), epoch: 1 });
      await images.seed(release, signal);
      assertEquals(readdirSync(volume), []);
      await disk.stop();
    });
  }));

Deno.test(
  "an init system is recognized by what its command is",
  NEEDS_IMAGES,
  () =>
    inFolder(async (folder) => {
      const script =
        `mkdir -p data layers/top/sbin layers/top/opt; cd layers/top; touch busybox tini
      ln -s ../busybox sbin/init; ln -s busybox sh; ln -s /tini opt/init
      echo 'exec s6-overlay-suexec stage0' >s6-init`;
      new Deno.Command("sh", { args: ["-ec", script], cwd: folder }).outputSync();
      const processes = new SystemProcesses();
      await processes.isolate(`${folder}/data`, { visible: [], hidden: [] });
      const layers = { directory: `${folder}/layers`, names: ["top"] };
      const dependencies = { processes, images: { layersOf: () => layers, ownerOf: () => 0 } };
      const images = new AppImages(dependencies as never, undefined as never);
      const cases = [
        { entry: { command: "/sbin/init" }, expected: true },
        { entry: { entrypoint: "/s6-init", command: "serve" }, expected: true },
        { entry: { command: "/s6-init", processOne: false }, expected: false },
        { entry: { command: "/s6-init", mounts: { "/s6-init": "start.sh" } }, expected: false },
        { entry: { command: "/opt/init" }, expected: false },
        { entry: { command: "/missing/init" }, expected: false },
        { entry: { command: "/sh" }, expected: false },
      ];
      const programs = Object.fromEntries(cases.map(({ entry }, at) => [`p${at}`, entry]));
      const application = readApplication({ name: "blog", image: "blog", programs });
      const release = { ...releaseWith("/unused"), application };
      await images.prepare(release, new AbortController().signal);
      const base = { release: folder, home: folder, volumes: [] };
      const isProcessOne = (name: string) =>
        images.sandbox(release, base, name, true).image?.isProcessOne;
      assertEquals(
        Object.keys(programs).map(isProcessOne),
        cases.map(({ expected }) => expected),
      );
    }),
);
