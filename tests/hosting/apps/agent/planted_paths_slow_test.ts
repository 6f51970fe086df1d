/** What isolated programs leave in their directories must not lead the node to `outside`. */
import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import { encodeManifest } from "../../../../lib/hosting/apps/files/manifest.ts";
import { readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import {
  type FilesDependencies,
  type MemberFiles,
  openReleaseFiles,
  type StoredRelease,
} from "../../../../lib/hosting/apps/files/mod.ts";
import {
  MemberVolumes,
  UnusableVolume,
  VolumeDisk,
} from "../../../../lib/hosting/apps/volumes/mod.ts";
import { diskUsage } from "../../../../lib/hosting/apps/volumes/tools.ts";
import type { FileSystem, Isolation, NodeId, Processes } from "../../../../lib/base/core/mod.ts";
import { SYSTEM_FILES } from "../../../../lib/base/io/disk/mod.ts";
import { SystemClock } from "../../../../lib/base/io/mod.ts";
import { SystemProcesses } from "../../../../lib/base/io/processes/mod.ts";
import type { NodeContext } from "../../../../lib/base/part/mod.ts";
import { createProxy } from "../../../../lib/hosting/web/mod.ts";
import { withEnvFile } from "../../../../lib/hosting/workers/programs/env_files.ts";
import { NEEDS_BUBBLEWRAP } from "../../../support/bubblewrap.ts";
import { namesIn } from "../../../support/in_folder.ts";

const MARKER = { id: "v1", epoch: 0 };
const LEAVES = "leads outside the release";

class Machine {
  readonly top: string = Deno.realPathSync(Deno.makeTempDirSync());
  readonly processes: Processes = new SystemProcesses();
  readonly clock: SystemClock = new SystemClock();
  readonly warnings: unknown[] = [];
  readonly isolation: Isolation = {
    release: `${this.top}/release`,
    home: `${this.top}/home`,
    volumes: [`${this.top}/volume`],
  };

  /** Runs a script, in which `$OUT` is the decoy directory. */
  sh(script: string, cwd: string = this.top): string {
    const env = { OUT: `${this.top}/outside` };
    const { success, stdout, stderr } = new Deno.Command("sh", { args: ["-ec", script], cwd, env })
      .outputSync();
    assert(success, new TextDecoder().decode(stderr));
    return new TextDecoder().decode(stdout).trim();
  }

  envOf(envFile: string, cwd: string = this.isolation.release): unknown {
    const { processes, isolation } = this;
    return withEnvFile(processes, { name: "web", env: {}, cwd, envFile, isolation }).fileEnv;
  }

  store(files: FileSystem = SYSTEM_FILES): Promise<MemberFiles> {
    const node = {
      self: { name: "ada" },
      ports: {
        clock: this.clock,
        loadFileSystem: (loaded: (files: FileSystem) => void) => loaded(files),
      },
      store: { directory: `${this.top}/data` },
      events: { emit: (warning: unknown) => this.warnings.push(warning) },
    };
    return openReleaseFiles({ node, sandbox: this.processes } as unknown as FilesDependencies);
  }

  /** Stores a release without files. */
  release(app: string): StoredRelease {
    const { files, objects } = encodeManifest([]);
    this.sh(`mkdir -p data/apps/${app}; cd data/apps/${app}; touch .muster ../.muster
      mkdir objects complete unclaimed releases home`);
    for (const [hash, bytes] of objects) {
      Deno.writeFileSync(`${this.top}/data/apps/${app}/objects/${hash}`, bytes);
    }
    return { app, release: 1, files };
  }

  async volumes(): Promise<MemberVolumes> {
    const { system, data } = await this.store();
    const ids = { next: () => crypto.randomUUID() };
    const ports = { clock: this.clock, ids } as unknown as NodeContext["ports"];
    return new MemberVolumes("ada" as NodeId, new VolumeDisk(ports, system, data));
  }

  /** Wins a race: runs a script just after the node has first looked at a path with that ending. */
  after(call: "lstatSync" | "realPathSync", ending: string, script: string): Disposable {
    const original = Deno[call];
    const restore = () => void Object.assign(Deno, { [call]: original });
    let hasRun = false;
    const racing = (path: string) => {
      const result = original(path);
      if (!path.endsWith(ending)) return result;
      restore();
      this.sh(script);
      hasRun = true;
      return result;
    };
    Object.assign(Deno, { [call]: racing });
    return { [Symbol.dispose]: () => (restore(), assert(hasRun, `nothing looked at ${ending}`)) };
  }
}

function test(name: string, check: (machine: Machine) => Promise<void> | void): void {
  Deno.test(name, NEEDS_BUBBLEWRAP, async () => {
    const machine = new Machine();
    try {
      machine.sh("mkdir data release volume outside; echo A=decoy >$OUT/env; chmod 400 $OUT/env");
      const outside = () => machine.sh("find outside -printf '%p %m %s %C@\\n'");
      const before = outside();
      await machine.processes.isolate?.(`${machine.top}/data`, { visible: [], hidden: [] });
      await check(machine);
      assertEquals(outside(), before);
    } finally {
      machine.sh('chmod -R u+rwX .; rm -rf "$PWD"');
    }
  });
}

function withVolume(path: string, source: string): ReturnType<typeof readApplication> {
  return readApplication({
    name: "shop",
    volumes: { files: { path, source } },
    programs: { web: { command: "true" } },
  });
}

test("an envFile may follow links only within the program's directories", (machine) => {
  const { top } = machine;
  machine.sh(`mkdir other; for each in release volume other; do ln -s $OUT $each/out; done
    echo A=own >volume/env; cd release; ln -s ../volume storage; ln -s $OUT/env linked
    mkfifo pipe; truncate -s 100G huge`);
  assertEquals(machine.envOf("storage/env"), { A: "own" });
  assertEquals(machine.envOf(`${top}/outside/env`), { A: "decoy" });
  const absolute = [`${top}/volume/out/env`, `${top}/other/out/env`];
  for (const path of ["linked", "out/env", "out/absent", "storage/../outside/env", ...absolute]) {
    assertThrows(() => machine.envOf(path), Error, LEAVES);
  }
  assertThrows(() => machine.envOf("env", `${top}/release/out`), Error, LEAVES);
  assertThrows(() => machine.envOf("pipe"), Error, "not a regular file");
  assertThrows(() => machine.envOf("huge"), Error, "larger than");
  assertEquals(machine.processes.readEnvFile?.("linked", `${top}/release`).length, 8);
});

test("an envFile that is replaced after its check is not read", (machine) => {
  for (const swap of ["rm -r a; ln -s $OUT a", "ln -sf $OUT/env a/env", "rm a/env; mkfifo a/env"]) {
    machine.sh("cd release; rm -rf a; mkdir a; echo A=own >a/env");
    using _ = machine.after("realPathSync", "a/env", `cd release; ${swap}`);
    assertThrows(() => machine.envOf("a/env"), Error, "not a regular file");
  }
});

test("tls files do not lead out of the release", async (machine) => {
  const { clock, processes, isolation } = machine;
  machine.sh("touch release/cert; ln -s $OUT/env release/key");
  const proxy = createProxy({ clock, processes, host: "127.0.0.1", warn: () => {} });
  try {
    for (const key of ["key", "../outside/env"]) {
      const http = { port: 0, tls: { cert: "cert", key } };
      await assertRejects(
        () => proxy.open("web", http, { cwd: isolation.release, isolation }),
        Error,
        LEAVES,
      );
    }
  } finally {
    await proxy.stop();
  }
});

test("a volume's link is not made through a parent that has become a link", async (machine) => {
  const { top, isolation: { release } } = machine;
  const volumes = await machine.volumes();
  const link = () => volumes.link(withVolume("var/env", `${top}/volume`), release, true);
  await Promise.all([link(), link()]);
  assertEquals(Deno.readLinkSync(`${release}/var/env`), `${top}/volume`);
  using _ = machine.after("lstatSync", "release/var", "rm -r release/var; ln -s $OUT release/var");
  await assertRejects(link);
});

test("a marker that is a link or a pipe identifies nothing, and can be replaced", async (machine) => {
  const { disk } = await machine.volumes();
  const place = { app: "shop", name: "files", source: `${machine.top}/volume` };
  await disk.mark(place, MARKER);
  for (const plant of ["ln -s ../moved", "ln -s $OUT", "mkfifo"]) {
    machine.sh(`cd volume; mv .muster-volume ../moved; ${plant} .muster-volume
      ${plant} .muster-volume.new`);
    assertEquals((await disk.find(place))?.marker, undefined);
    await disk.mark(place, MARKER);
    assertEquals((await disk.find(place))?.marker, MARKER);
  }
});

test("a source is refused if a program could redirect it, or reach the node's data", async (machine) => {
  const { top } = machine;
  const volumes = await machine.volumes();
  const records = { files: { kind: "source", path: "storage", ...MARKER } } as const;
  const check = (source: string, release: string) =>
    volumes.check(withVolume("storage", top + source), `${top}/${release}`, records);
  machine.sh(`mkdir second volume/inner data/inner; ln -s volume linked
    for each in . volume volume/inner data/inner; do
      echo '${JSON.stringify({ format: 1, ...MARKER })}' >$each/.muster-volume
    done`);
  await check("/volume/", "release");
  const refused = {
    "": "/data",
    "/data/inner": "/data",
    "/linked": "real path",
    "/volume/inner": "another volume",
  };
  for (const [source, why] of Object.entries(refused)) {
    await assertRejects(() => check(source, "second"), UnusableVolume, why);
  }
  machine.sh("rm -r release");
  await check("/volume/inner", "second");
  machine.sh("mkdir release");
  await assertRejects(() => check("/volume", "release"), UnusableVolume, "another volume");
  await check("/volume/inner", "release");
});

test("measuring a deleted or lost volume does not bring it back empty", async (machine) => {
  const { disk } = await machine.volumes();
  const { signal } = new AbortController();
  const place = { app: "shop", name: "files" };
  const directory = disk.directoryOf(place);
  const setting = { processes: machine.processes, signal, isIsolated: true, directory };
  for (const remove of [() => disk.delete(place), () => Deno.remove(directory)]) {
    await disk.create(place, MARKER);
    await remove();
    await disk.stop();
    assertEquals([await diskUsage(setting), await disk.find(place)], [null, undefined]);
  }
});

test("build outputs are not read through a directory that has become a link", async (machine) => {
  const [stored, store] = [machine.release("shop"), await machine.store()];
  await using _stop = { [Symbol.asyncDispose]: () => store.stop() };
  const directory = await store.materialize(stored);
  machine.sh(
    `mkdir -p web/dist; echo own >web/dist/env; ln -s env web/dist/alias; ln -s $OUT out
    mkfifo pipe; truncate -s 100G huge`,
    directory,
  );
  const files = await store.addOutputs(stored, ["web/dist", "web/dist/env"]);
  assertEquals(
    machine.sh("cat web/dist/alias", await store.materialize({ ...stored, files })),
    "own",
  );
  const refused = {
    out: "leaves the release",
    "out/env": "not a directory",
    pipe: "pipe or device",
    huge: "1 GiB",
    absent: "has not created",
  };
  for (const [output, why] of Object.entries(refused)) {
    await assertRejects(() => store.addOutputs(stored, [output]), Error, why);
  }
  using _ = machine.after(
    "lstatSync",
    "web/dist",
    `cd ${directory}/web; rm -r dist; ln -s $OUT dist`,
  );
  await assertRejects(() => store.addOutputs(stored, ["web/dist"]), Error, "leaves the release");
  assertEquals(namesIn(`${store.data}/apps/.tmp`), []);
});

/** A link, a closed directory whose name is not UTF-8, and a closed top. */
const ODD_TREE = `odd=$(printf '\\377'); mkdir $odd; ln -s $OUT $odd/out; chmod 0 $odd .`;

test("a home outlasts releases, and goes with the last one whatever is in it", async (machine) => {
  const [stored, store] = [machine.release("shop"), await machine.store()];
  await using _stop = { [Symbol.asyncDispose]: () => store.stop() };
  for (const each of [await store.materialize(stored), store.homeOf("shop")]) {
    machine.sh(ODD_TREE, each);
  }
  await store.keepOnly([{ ...stored, release: 2 }]);
  assert(SYSTEM_FILES.info(store.homeOf("shop")));
  // A recent upload keeps the application's directory.
  machine.sh(`touch data/apps/shop/unclaimed/${stored.files.id}`);
  await store.keepOnly([]);
  assertEquals(SYSTEM_FILES.info(store.homeOf("shop")), undefined);
  assertEquals([namesIn(`${store.data}/apps/.tmp`), machine.warnings], [[], []]);
});

test("a very deep tree is deleted, with and without isolation", async (machine) => {
  // The first overflows the stack of `Deno.remove`. In a bind mount, the time is quadratic.
  const { system } = await machine.store();
  for (const [files, depth] of [[SYSTEM_FILES, 19_000], [system, 3_000]] as const) {
    machine.sh(`deep=$(printf 'd/%.0s' $(seq 1000)); mkdir tree
      for _ in $(seq ${depth / 1_000}); do mkdir -p $deep; mv tree $deep; mv d tree; done
      cd tree; ${ODD_TREE}`);
    await files.remove(`${machine.top}/tree`);
    assertEquals(files.info(`${machine.top}/tree`), undefined);
  }
});

test("a tree that cannot be deleted holds up no deploy and no other application", async (machine) => {
  const releases = [machine.release("blog"), machine.release("shop")];
  const stuck = { ...SYSTEM_FILES, remove: () => Promise.reject(new Error("busy")) };
  const store = await machine.store({ ...stuck, forIsolation: () => stuck });
  await using _stop = { [Symbol.asyncDispose]: () => store.stop() };
  for (const each of [...releases, ...releases]) await store.materialize(each, { isFresh: true });
  await store.keepOnly([]);
  assertEquals(namesIn(`${store.data}/apps`), [".muster", ".tmp"]);
  assert(machine.warnings.length > 0);
});
