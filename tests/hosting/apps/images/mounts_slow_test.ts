/** Tests `mounts` and a volume's `seed` in real sandboxes, without a node. */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { readdirSync } from "node:fs";
import type { NodeId } from "../../../../lib/base/core/mod.ts";
import { SystemClock } from "../../../../lib/base/io/clock_and_entropy.ts";
import { SYSTEM_FILES } from "../../../../lib/base/io/disk/file_system.ts";
import { SystemProcesses } from "../../../../lib/base/io/processes/mod.ts";
import { AppImages } from "../../../../lib/hosting/apps/agent/app_images.ts";
import { readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import type { ReleaseContents } from "../../../../lib/hosting/apps/records.ts";
import {
  beginSetup,
  MemberVolumes,
  runTool,
  setupStateOf,
  VolumeDisk,
} from "../../../../lib/hosting/apps/volumes/mod.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { NEEDS_IMAGES, succeeds } from "./needs.ts";

/** A name that a shell, mount options and the mount table each have to quote. */
const ODD = `-a b,c:'d"$e`;
/** Creates an unpacked layer, a release, and a directory that no sandbox may touch. */
const CREATE_FILES = `mkdir -p 'node data' outside release/conf release/empty layers/top
cd release; echo file >file; echo conf >conf/a; ln -s a conf/link; ln -s conf modules
printf '#!/bin/sh\\necho ran' >run; chmod 755 run; cp -a conf "./$1"
cd ../layers/top; mkdir -p bin etc/conf run var app/modules
cp /bin/busybox bin; for name in sh cat ls stat touch ln; do ln -s busybox bin/$name; done
echo image >etc/conf/own; echo image >app/modules/own
ln -s /run var/run; ln -s /elsewhere app/log; ln -s /proc/version kernel`;
const VOLUME = { app: "shop", name: "data" };
const KEY = `${crypto.randomUUID()} 'é' $HOME %s\\n\n\n`;

interface Setting {
  readonly mounts?: object;
  readonly volume?: object;
  /** The mounts of a second program. */
  readonly others?: object;
  /** The image's `VOLUME` paths. */
  readonly declared?: readonly string[];
  readonly isHook?: boolean;
  /** Called at each output, while the process may still run. */
  readonly onOutput?: () => void;
}

/** A member's part that starts processes in one image. */
class Member {
  readonly processes = new SystemProcesses();
  readonly disk: VolumeDisk;
  readonly volume: string;
  readonly #images: AppImages;
  readonly #release: string;

  constructor(folder: string) {
    const ports = { clock: new SystemClock(), ids: { next: () => crypto.randomUUID() } };
    const files = { ...SYSTEM_FILES, room: () => Infinity };
    this.disk = new VolumeDisk(ports as never, files, `${folder}/node data`);
    this.volume = this.disk.directoryOf(VOLUME);
    this.#release = `${folder}/release`;
    const dependencies = {
      processes: this.processes,
      node: { ports },
      volumes: new MemberVolumes("ada" as NodeId, this.disk),
      store: { materialize: () => this.#release },
      images: {
        layersOf: () => ({ directory: `${folder}/layers`, names: ["top"] }),
        ownerOf: () => 0,
      },
      nodeAddress: () => ({ host: "ada", port: 1 }),
    };
    this.#images = new AppImages(dependencies as never, { of: () => [] } as never);
  }

  async resetVolume(): Promise<void> {
    await this.disk.delete(VOLUME);
    await this.disk.create(VOLUME);
  }

  /** Runs a script in the image, and returns its output. */
  async run(script: string, setting: Setting): Promise<string> {
    const { mounts = {}, others = mounts, volume = { path: "/data" }, declared = [] } = setting;
    const application = readApplication({
      name: VOLUME.app,
      image: "shop",
      volumes: { data: volume },
      programs: { web: { mounts }, other: { mounts: others } },
    });
    const config = {
      entrypoint: [],
      cmd: [],
      user: "",
      workingDir: "",
      env: {},
      volumes: declared,
      ports: [],
    };
    const release = { application, image: { config } } as unknown as ReleaseContents;
    const { signal } = new AbortController();
    await this.#images.prepare(release, signal);
    await this.#images.seed(release, signal);
    const base = { release: this.#release, home: this.#release, volumes: [this.volume] };
    const full = this.#images.sandbox(release, base, setting.isHook ? undefined : "web");
    // A network takes time to set up, and matters here only because it writes `/etc/hosts`.
    const { network: _network, ...image } = full.image!;
    const isolation = "/etc/hosts" in mounts ? full : { ...full, image };
    const start = { command: ["sh", "-ec", script], isolation, secrets: { KEY, EMPTY: "" } };
    let out = "";
    const printed = Promise.withResolvers<void>();
    const output = (bytes: Uint8Array) => {
      out += new TextDecoder().decode(bytes);
      setting.onOutput?.();
      printed.resolve();
    };
    async function* input(): AsyncGenerator<Uint8Array> {
      await printed.promise;
      yield new TextEncoder().encode("input");
    }
    const streams = { output, errors: output, input: setting.onOutput && input() };
    if (await runTool(this.processes, start, signal, streams) !== 0) throw new Error(out);
    return out;
  }
}

/** A script that prints those of the paths that it can write. */
function cannotWrite(...paths: string[]): string {
  return `for path in ${paths.join(" ")}; do ! touch $path 2>/dev/null || echo $path; done`;
}

Deno.test(
  "files and secrets are mounted in an image",
  NEEDS_IMAGES,
  (t) =>
    inFolder(async (folder) => {
      new Deno.Command("sh", { args: ["-ec", CREATE_FILES, "sh", ODD], cwd: folder }).outputSync();
      const member = new Member(folder);
      const { disk, volume } = member;
      await member.processes.isolate(`${folder}/node data`, { visible: [], hidden: [] });
      const step = async (name: string, body: () => Promise<void>) => {
        await member.resetVolume();
        await t.step(name, body);
      };

      await step("they are read-only, keep their modes, and follow the image's links", async () => {
        const mounts = {
          "/etc/conf/": "./conf",
          "/etc/hosts": "file",
          "/etc/passwd": "file",
          "/var/run/new/run": "run",
        };
        const script = `ls /etc/conf; cat /etc/hosts; /run/new/run
        ${cannotWrite("/etc/hosts", "/etc/conf/b")}`;
        const out = await member.run(script, { mounts, declared: ["/etc/conf"] });
        assertEquals(out, "a\nlink\nfile\nran\n");
      });

      await step("a secret is in no file, argument or variable on the host", async () => {
        const mounts = { "/run/key": { secret: "KEY" }, "/data/key": { secret: "EMPTY" } };
        Deno.writeTextFileSync(`${folder}/pattern`, KEY.slice(0, 36));
        let isFound = false;
        const onOutput = () => {
          isFound ||= succeeds(`cd ${folder}
          grep -rqsf pattern 'node data' /proc/[0-9]*/cmdline /proc/[0-9]*/environ`);
        };
        const script = `${cannotWrite("/run/key", "/data/key")}
        stat -c %a /run/key; cat /run/key /data/key -`;
        assertEquals(await member.run(script, { mounts, onOutput }), `400\n${KEY}input`);
        assert(!isFound);
      });

      await step("mounts and volumes nest, also over links", async () => {
        const mounts = {
          "/app": ".",
          "/app/log/file": "file",
          [`/app/modules/${ODD}/conf`]: ODD,
          [`/app/modules/${ODD}/conf/link`]: "file",
          "/app/modules/run": "run",
        };
        const script = `cd /app; ./run; cat log/file; cd modules; ln -s own new; cat new ./-*/conf/*
        ./run; ${cannotWrite("/app/new", "/app/file", "/app/log/file", "run")}`;
        const out = await member.run(script, { mounts, volume: { path: "/app/modules" } });
        assertEquals(out, "ran\nfile\nimage\nconf\nfile\nran\n");
        assertEquals(readdirSync(volume).sort(), [ODD, "new", "own", "run"]);
      });

      await step("a link in a volume is never followed", async () => {
        Deno.writeTextFileSync(`${folder}/outside/old`, "");
        for (const name of ["old", "new"]) {
          Deno.symlinkSync(`${folder}/outside/${name}`, `${volume}/${name}`);
        }
        Deno.symlinkSync(`${folder}/outside`, `${volume}/out`);
        const blocked = { "old": "file", "new": "file", "out": "conf", "out/a/b": "file" };
        for (const [path, source] of Object.entries(blocked)) {
          const mounts = { [`/data/${path}`]: source };
          await assertRejects(() => member.run(":", { mounts }), Error, "its volume has a link");
        }
        assertEquals(readdirSync(`${folder}/outside`), ["old"]);
      });

      await step("the image's links lead no mount onto another, or into /proc", async () => {
        const run = (mounts: object) => member.run(":", { mounts }).catch(String);
        assertMatch(await run({ "/kernel": "file" }), /\/proc overlap/);
        assertMatch(await run({ "/run/a": "file", "/var/run/a": "run" }), /lead to \/run\/a/);
      });

      await step("a hook gets the mounts that all programs share", async () => {
        const mounts = { "/new/same": "file", "/new/differs": "file", "/new/own": "file" };
        const others = { "/new/same": "./file", "/new/differs": "run" };
        assertEquals(await member.run("ls /new", { mounts, others, isHook: true }), "same\n");
      });

      await step("mount points leave a volume new, and a seed fills it once", async () => {
        await member.run(":", { mounts: { "/data/old/file": "file" } });
        assertEquals(await setupStateOf(disk, VOLUME), "new");
        const seeded = { path: "/etc/conf", seed: "modules" };
        assertEquals(await member.run("ls /etc/conf", { volume: seeded }), "a\nlink\n");
        await beginSetup(disk, VOLUME);
        const setting = { volume: { ...seeded, seed: "." }, mounts: { "/etc/conf/in/b": "file" } };
        assertEquals(await member.run("ls /etc/conf", setting), "a\nin\nlink\n");
        assertEquals(await setupStateOf(disk, VOLUME), "new");
        Deno.writeTextFileSync(`${volume}/in/own`, "");
        assertEquals(await setupStateOf(disk, VOLUME), "unfinished");
      });

      await step("an empty seed keeps the image's files out", async () => {
        const empty = { path: "/etc/conf", seed: "empty" };
        assertEquals(await member.run("ls /etc/conf", { volume: empty }), "");
      });

      await disk.stop();
    }),
);
