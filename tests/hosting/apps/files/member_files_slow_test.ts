import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import {
  BULK_FROM_FILES,
  COLLECT_MS,
  FLUSH_BYTES,
  KEEPALIVE_MS,
  SLOW_FLUSH_MS,
  SPARE_AFTER_MS,
  TRANSFER_SILENCE_MS,
  UNCLAIMED_MS,
} from "../../../../lib/hosting/apps/files/limits.ts";
import { hashOf } from "../../../../lib/hosting/apps/files/manifest.ts";
import { readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import {
  type FilesDependencies,
  type FilesRequest,
  MemberFiles,
  pack,
  type Packed,
  type PackOptions,
  Transfer,
  withLayers,
} from "../../../../lib/hosting/apps/files/mod.ts";
import { FILES_READ_SERVICE, FILES_SERVICE } from "../../../../lib/hosting/apps/protocol/mod.ts";
import {
  type Clock,
  ClusterError,
  type FileSystem,
  type Json,
  type NodeId,
} from "../../../../lib/base/core/mod.ts";
import { SYSTEM_FILES } from "../../../../lib/base/io/disk/mod.ts";
import { ServedCall } from "../../../../lib/base/rpc/mod.ts";
import { openStream, type Pipe } from "../../../../lib/base/streams/mod.ts";
import { eventually } from "../../../support/eventually.ts";
import { NO_FULL_DISK, onSmallDisk } from "../../../support/full_disk.ts";
import { namesIn } from "../../../support/in_folder.ts";
import { type ImageDependencies, UnpackedLayers } from "../../../../lib/hosting/apps/images/mod.ts";
import { ARCHITECTURE } from "../../../../lib/hosting/apps/images/documents.ts";
import type { ReleaseImage } from "../../../../lib/hosting/apps/protocol/mod.ts";

const WEB = { command: "true" };
const application = readApplication({ name: "shop", programs: { web: WEB } });

/** A layer that is larger than any manifest here. */
const BASE = "base".repeat(1_000);
const STAGING = { app: "shop-staging", siblings: ["shop"] };

/** A real flush waits for whatever other tests are writing. */
const UNFLUSHED: FileSystem = { ...SYSTEM_FILES, flush: () => Promise.resolve() };

/** A clock whose long timers fire only when a test says so. */
class HeldClock implements Clock {
  skewMs = 0;
  readonly held = new Map<() => void, number>();
  now = () => performance.now();
  wallTime = () => Date.now() + this.skewMs;

  setTimer(delay: number, callback: () => void) {
    const timer = delay === 0 ? setTimeout(callback) : void this.held.set(callback, delay);
    return { cancel: () => void (clearTimeout(timer), this.held.delete(callback)) };
  }

  fire(delay: number): void {
    for (const [callback, each] of [...this.held]) {
      if (each === delay && this.held.delete(callback)) callback();
    }
  }
}

/** An application's directory, and members with real data directories that call each other. */
class Lab implements AsyncDisposable {
  readonly top = Deno.realPathSync(Deno.makeTempDirSync());
  readonly clock = new HeldClock();
  readonly members = new Map<string, MemberFiles>();
  /** Members that accept a call and never answer. */
  readonly silent = new Set<string>();
  /** Applications that the client may not deploy. */
  readonly forbidden = new Set<string>();

  write(path: string, contents: string | Uint8Array, mode = 0o644): void {
    const full = `${this.top}/app/${path}`;
    Deno.mkdirSync(full.slice(0, full.lastIndexOf("/")), { recursive: true });
    Deno.writeFileSync(full, typeof contents === "string" ? encode(contents) : contents, { mode });
  }

  pack(options: Partial<PackOptions> = {}): Promise<Packed> {
    const { clock, top } = this;
    const usual = { files: SYSTEM_FILES, clock, directory: `${top}/app`, application, ignored: "" };
    return pack({ ...usual, ...options });
  }

  /** Packs the directory together with an image that has these layers. */
  async packImage(...contents: string[]): Promise<Packed> {
    const layers = new Map(contents.map((text) => [hashOf(encode(text)), encode(text)]));
    const plain = await this.pack();
    const manifest = withLayers(plain, [...layers].map(([hash, { length }]) => [hash, length]));
    const read: Packed["read"] = ([hash]) => [manifest.objects.get(hash) ?? layers.get(hash)!];
    return { ...plain, ...manifest, read };
  }

  /** Starts or restarts a member. */
  async start(name: string, files: FileSystem = UNFLUSHED, data = `${this.top}/${name}`) {
    await this.members.get(name)?.stop();
    Deno.mkdirSync(data, { recursive: true });
    const dependencies = {
      node: { id: name, self: { name }, ports: { clock: this.clock }, options: {} },
      members: {
        call: (to: string, { body, pipe }: { body: Json; pipe: Pipe }) =>
          this.serve(to, name, body, pipe),
      },
      mayRead: (member: string, app: string) => member !== "guest" || app === "blog",
      mayDeploy: (_call: ServedCall, app: string) => !this.forbidden.has(app),
      isTrusted: (member: string) => member !== "guest",
    };
    const member = new MemberFiles(dependencies as unknown as FilesDependencies, files, data);
    this.members.set(name, member);
    return member;
  }

  async serve(to: string, from: string | undefined, body: Json, pipe: Pipe): Promise<Json> {
    if (this.silent.has(to)) return await new Promise(() => {});
    const call = new ServedCall(FILES_SERVICE.name, from as NodeId, Infinity, body);
    call.pipe = pipe;
    pipe.clock = this.clock;
    const member = this.members.get(to) as MemberFiles;
    if (!Object.hasOwn(body as object, "op")) {
      return await member.serveRead(FILES_READ_SERVICE.parse(body), call);
    }
    return await member.serve(FILES_SERVICE.parse(body) as FilesRequest, call);
  }

  /** Returns the bytes sent. */
  async upload(
    to: string,
    { files, read }: Pick<Packed, "files" | "read">,
    fields: object = {},
  ): Promise<number> {
    const body = { op: "upload", app: "shop", files, ...fields } as unknown as Json;
    await using stream = openStream({}, ({ pipe }) => this.serve(to, undefined, body, pipe));
    let sent = 0;
    const channel = { send: stream.send, incoming: stream as AsyncIterable<Json> };
    await new Transfer(channel, this.clock, to).supply(read, (bytes) => sent = bytes);
    await stream.result;
    return sent;
  }

  objectPath(member: string, contents: string, app = "shop"): string {
    return `${this.top}/${member}/apps/${app}/objects/${hashOf(encode(contents))}`;
  }

  /** The number of names that an object of `shop` has. */
  links(member: string, contents: string): number | null {
    return Deno.statSync(this.objectPath(member, contents)).nlink;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const member of this.members.values()) await member.stop();
    Deno.removeSync(this.top, { recursive: true });
  }
}

function encode(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

function from(...names: string[]) {
  return { sources: names as NodeId[] };
}

function release(number: number, { files }: Packed) {
  return { app: "shop", release: number, files };
}

/** Everything in a directory, read without the code under test. */
function treeOf(directory: string): unknown {
  return namesIn(directory).map((name) => {
    const path = `${directory}/${name}`;
    const { isSymlink, isDirectory, mode } = Deno.lstatSync(path);
    if (isSymlink) return [name, Deno.readLinkSync(path)];
    return [name, mode, isDirectory ? treeOf(path) : hashOf(Deno.readFileSync(path))];
  });
}

Deno.test("a directory arrives whole on a second member, and a change sends little", async () => {
  await using lab = new Lab();
  const [ada, bob] = [await lab.start("ada"), await lab.start("bob")];
  for (let at = 0; at < 200; at++) lab.write(`lib/${at % 7}/é ${at}.js`, `file ${at % 190}`);
  lab.write("bin/run", "#!/bin/sh", 0o777);
  lab.write("empty.txt", "", 0o400);
  lab.write("large", new Uint8Array(1_500_000).map((_, at) => at % 251));
  lab.write("becomes-file/x", "x");
  lab.write("becomes-link", "y");
  Deno.mkdirSync(`${lab.top}/app/uploads`, { mode: 0o700 });
  Deno.symlinkSync("../bin/run", `${lab.top}/app/lib/run`);
  const original = treeOf(`${lab.top}/app`);
  const first = await lab.pack();
  assert(await lab.upload("ada", first) > 1_500_000);
  assertEquals([await ada.holds("shop", first.files), await bob.holds("shop", first.files)], [
    true,
    false,
  ]);
  await bob.fetch("shop", first.files, from("bob", "ada"));
  const one = await bob.materialize(release(1, first));
  assertEquals(treeOf(one), original);

  lab.write("lib/3/é 3.js", "changed");
  assert(await lab.upload("ada", await lab.pack()) < 50_000);

  // The next release is made from the spare copy, which a program's writes do not reach.
  Deno.writeTextFileSync(`${one}/lib/0/é 0.js`, "overwritten in place");
  const spare = await spareOf(lab, "bob");
  const { ino } = Deno.statSync(`${spare}/large`);
  for (const name of ["becomes-file", "becomes-link", "lib/5"]) {
    Deno.removeSync(`${lab.top}/app/${name}`, { recursive: true });
  }
  lab.write("becomes-file", "z");
  Deno.symlinkSync("bin", `${lab.top}/app/becomes-link`);
  Deno.chmodSync(`${lab.top}/app/bin`, 0o750);
  const second = await lab.pack();
  await lab.upload("bob", second);
  const two = await bob.materialize(release(2, second));
  assertEquals([treeOf(two), Deno.statSync(`${two}/large`).ino], [treeOf(`${lab.top}/app`), ino]);
  assertEquals(treeOf(await bob.materialize(release(1, first), { isFresh: true })), original);

  // A spare copy that was changed is not used.
  Deno.writeTextFileSync(`${await spareOf(lab, "bob")}/bin/run`, "changed");
  assertEquals(treeOf(await bob.materialize(release(3, first))), original);
});

/** Has the spare copy written, and returns its path. */
async function spareOf(lab: Lab, member: string): Promise<string> {
  const temporaries = `${lab.top}/${member}/apps/.tmp`;
  lab.clock.fire(SPARE_AFTER_MS);
  const find = () =>
    namesIn(temporaries).find((name) => SYSTEM_FILES.info(`${temporaries}/${name}/uploads`));
  await eventually("the spare copy has its last entry", () => find() !== undefined);
  return `${temporaries}/${find()}`;
}

Deno.test("packing leaves out what it should, and reads only files that have changed", async () => {
  await using lab = new Lab();
  for (const path of ["a.js", "b.js", ".env", ".git/HEAD", "x.log", "data/muster.record"]) {
    lab.write(path, path);
  }
  lab.write("node_modules/m.js", "m", 0o4755);
  lab.clock.skewMs = 5_000;
  const first = await lab.pack({ ignored: "*.log" });
  const paths = ["a.js", "b.js", "node_modules", "node_modules/m.js"];
  assertEquals([first.entries.map(([path]) => path), first.entries[3]?.[2]], [paths, 0o755]);
  assertStringIncludes(first.notes.join(), "data is left out: it is a node's data directory");

  lab.write("b.js", "longer");
  const reads: string[] = [];
  const read: FileSystem["read"] = (path, limit) => {
    reads.push(path.slice(-4));
    return SYSTEM_FILES.read(path, limit);
  };
  const options = { ignored: "*.log", cache: first.cache, files: { ...SYSTEM_FILES, read } };
  assertEquals((await lab.pack(options)).files, (await lab.pack({ ignored: "*.log" })).files);
  assertEquals(reads, ["b.js"]);

  const withEnv = readApplication({ name: "shop", programs: { web: { ...WEB, envFile: ".env" } } });
  await assertRejects(
    () => lab.pack({ application: withEnv }),
    ClusterError,
    "muster secret import",
  );
  await lab.pack({ application: withEnv, ignored: "!.env" });
  Deno.symlinkSync("../elsewhere", `${lab.top}/app/out`);
  await assertRejects(() => lab.pack(), ClusterError, '"out" is a link to "../elsewhere"');
});

Deno.test("an upload that is changed or corrupted on its way is refused, and can resume", async () => {
  await using lab = new Lab();
  const ada = await lab.start("ada");
  lab.write("a", "a".repeat(300_000));
  lab.write("b", "right");
  const packed = await lab.pack();
  for (const wrong of ["wrong", "right and more", "rig"]) {
    const read: Packed["read"] = (wanted) =>
      wanted[1] === 5 ? [encode(wrong)] : packed.read(wanted);
    await assertRejects(() => lab.upload("ada", { ...packed, read }), Error, "b arrived corrupted");
  }
  lab.write("b", "other");
  await assertRejects(() => lab.upload("ada", packed), ClusterError, "b changed during the deploy");
  assertEquals(await ada.holds("shop", packed.files), false);
  lab.write("b", "right");
  assertEquals(await lab.upload("ada", packed), 5);
  assertEquals(namesIn(`${lab.top}/ada/apps/.tmp`), []);
});

Deno.test("a member validates a manifest itself, before it asks for any file", async () => {
  await using lab = new Lab();
  const ada = await lab.start("ada");
  const hash = hashOf(encode("x"));
  const cases: [unknown[], number, string][] = [
    [[["a", "link", "b"], ["a/x", "file", 0o644, 1, hash]], 1, "is not in a directory"],
    [[["a", "file", 0o644, 1, hash]], 0, "another number of files or bytes"],
    [[["a", "file", 0o644, 0, hash], ["b", "file", 0o644, 1, hash]], 1, "wrong size"],
  ];
  for (const [entries, bytes, reason] of cases) {
    const page = encode(JSON.stringify(entries));
    const index = encode(JSON.stringify({ format: 1, pages: [hashOf(page)] }));
    const files = { id: hashOf(index), count: entries.length, bytes };
    const read: Packed["read"] = ([id]) => [index, page].filter((each) => hashOf(each) === id);
    await assertRejects(() => lab.upload("ada", { files, read }), ClusterError, reason);
    await assertRejects(() => ada.materialize({ app: "shop", release: 1, files }), ClusterError);
  }
  assertEquals(namesIn(`${lab.top}/ada/apps/shop/releases`), []);
});

Deno.test("a fetch passes over silent and corrupt sources, and repairs a corrupt store", async () => {
  await using lab = new Lab();
  const [ada, , cy] = [await lab.start("ada"), await lab.start("bob"), await lab.start("cy")];
  lab.write("a", "right");
  const packed = await lab.pack();
  for (const member of ["ada", "bob"]) await lab.upload(member, packed);
  Deno.writeTextFileSync(lab.objectPath("ada", "right"), "wrong");
  lab.silent.add("mute");
  const fetched = cy.fetch("shop", packed.files, from("mute", "ada", "bob"));
  await eventually("it waits", () => [...lab.clock.held.values()].includes(TRANSFER_SILENCE_MS));
  lab.clock.fire(TRANSFER_SILENCE_MS);
  await fetched;
  assertEquals(await ada.holds("shop", packed.files), false);

  Deno.writeTextFileSync(lab.objectPath("cy", "right"), "wrong");
  const lost = await assertRejects(() => cy.materialize(release(1, packed)), ClusterError);
  assertEquals([lost.message.startsWith("The copy of a on cy was corrupted"), lost.retryable], [
    true,
    true,
  ]);
  assertEquals(namesIn(`${lab.top}/cy/apps/shop/releases`), []);
  await assertRejects(() => cy.fetch("shop", packed.files, from("ada")), Error, "cy was corrupted");
  await cy.fetch("shop", packed.files, from("bob"));
  assertEquals(Deno.readTextFileSync(`${await cy.materialize(release(1, packed))}/a`), "right");
});

Deno.test("a member gets only the files of applications that it may read, and a client none", async () => {
  await using lab = new Lab();
  await lab.start("ada");
  const guest = await lab.start("guest");
  lab.write("a", "private");
  const packed = await lab.pack();
  await lab.upload("ada", packed);
  await assertRejects(() => guest.fetch("shop", packed.files, from("ada")), Error, "may not have");
  await assertRejects(() => guest.fetch("blog", packed.files, from("ada")), Error, "is missing");
  const body = { app: "shop" };
  const { result } = openStream({}, ({ pipe }) => lab.serve("ada", undefined, body, pipe));
  await assertRejects(() => result, ClusterError, "may not have");
});

Deno.test("old releases are deleted at once, and an abandoned upload after an hour", async () => {
  await using lab = new Lab();
  let ada = await lab.start("ada");
  lab.write("shared", "shared");
  const packs: Packed[] = [];
  for (const text of ["one", "two", "abandoned"]) {
    lab.write("a", text);
    packs.push(await lab.pack());
    await lab.upload("ada", packs.at(-1) as Packed);
  }
  const [one, two] = [release(1, packs[0] as Packed), release(2, packs[1] as Packed)];
  const directories = [await ada.materialize(one), await ada.materialize(two)];
  await ada.keepOnly([one, two]);
  await ada.save({ live: 2 });
  Deno.writeTextFileSync(`${lab.top}/ada/apps/.tmp/left-by-a-crash`, "");
  ada = await lab.start("ada");
  await ada.keepOnly([two]);
  const exists = (path: string) => SYSTEM_FILES.info(path) !== undefined;
  const stored = () =>
    ["shared", "one", "two", "abandoned"].filter((text) => exists(lab.objectPath("ada", text)));
  assertEquals([stored(), directories.map(exists)], [["shared", "two", "abandoned"], [
    false,
    true,
  ]]);
  assertEquals([await ada.load(), namesIn(`${lab.top}/ada/apps/.tmp`)], [{ live: 2 }, []]);
  lab.clock.skewMs = UNCLAIMED_MS + 1_000;
  lab.clock.fire(COLLECT_MS);
  await eventually("it is collected", () => stored().join() === "shared,two");
  await ada.keepOnly([]);
  assertEquals(namesIn(`${lab.top}/ada/apps`), [".muster", ".tmp", "state.json"]);
});

Deno.test("a collection spares a release that is newer than the last keepOnly", async () => {
  await using lab = new Lab();
  const ada = await lab.start("ada");
  await ada.keepOnly([]);
  lab.write("a", "a");
  const packed = await lab.pack();
  await lab.upload("ada", packed);
  const directory = await ada.materialize(release(1, packed));
  lab.clock.fire(COLLECT_MS);
  const unclaimed = `${lab.top}/ada/apps/shop/unclaimed`;
  const isOver = () => namesIn(unclaimed).length === 0 || !SYSTEM_FILES.info(directory);
  await eventually("the collection", isOver);
  assertEquals(namesIn(directory), ["a"]);
});

Deno.test("an upload outlives an undeployed release with the same files", async () => {
  await using lab = new Lab();
  let ada = await lab.start("ada");
  lab.write("a", "a");
  const packed = await lab.pack();
  await lab.upload("ada", packed);
  const old = release(2, packed);
  await ada.materialize(old);
  // The member has missed the undeploy, and still runs its release when the next deploy arrives.
  await lab.upload("ada", packed);
  ada = await lab.start("ada");
  await ada.keepOnly([old]);
  await ada.keepOnly([]);
  assert(await ada.holds("shop", packed.files));
  lab.clock.skewMs = UNCLAIMED_MS + 1_000;
  await ada.keepOnly([]);
  assert(!await ada.holds("shop", packed.files));
});

Deno.test("an undeploy deletes at once the files that two releases had", async () => {
  await using lab = new Lab();
  const ada = await lab.start("ada");
  lab.write("a", "a");
  const packed = await lab.pack();
  const releases = [release(1, packed), release(2, packed)];
  for (const each of releases) {
    await lab.upload("ada", packed);
    await ada.materialize(each);
  }
  await ada.keepOnly(releases);
  await ada.keepOnly([]);
  assert(!await ada.holds("shop", packed.files));
});

Deno.test("many files are flushed together, and nothing counts on one before that", async () => {
  await using lab = new Lab();
  const deferred = new Set<string>();
  let [syncs, mayFlush] = [0, false];
  const files: FileSystem = {
    ...SYSTEM_FILES,
    async create(path, mode, contents, options) {
      await SYSTEM_FILES.create(path, mode, contents, options);
      if (options?.isDeferred) deferred.add(path);
      else syncs++;
    },
    async flush(directory) {
      if (!mayFlush) throw Object.assign(new Error("No space left"), { code: "ENOSPC" });
      const flushed = [...deferred];
      await SYSTEM_FILES.flush(directory);
      for (const path of flushed) deferred.delete(path);
      syncs++;
    },
    rename(from, to) {
      assertEquals([...deferred].filter((path) => `${path}/`.startsWith(`${from}/`)), []);
      return SYSTEM_FILES.rename(from, to);
    },
  };
  const ada = await lab.start("ada", files);
  for (let at = 0; at < 40; at++) lab.write(`${at}`, `file ${at}`);
  const packed = await lab.pack();
  const error = await assertRejects(() => lab.upload("ada", packed), ClusterError);
  assertEquals([error.code, await ada.holds("shop", packed.files)], ["NO_SPACE", false]);
  assertEquals(namesIn(`${lab.top}/ada/apps/.tmp`), []);

  [syncs, mayFlush] = [0, true];
  deferred.clear();
  const cut: Packed["read"] = (wanted) =>
    wanted[0] === hashOf(encode("file 9")) ? [encode("wrong!")] : packed.read(wanted);
  await assertRejects(() => lab.upload("ada", { ...packed, read: cut }), Error, "corrupted");
  assertEquals(await lab.upload("ada", packed), "file 9".length);
  assertEquals(treeOf(await ada.materialize(release(1, packed))), treeOf(`${lab.top}/app`));
  assertEquals(deferred.size, 0);
  assert(syncs < 20, `${syncs} syncs`);
});

/** Writes enough files for bulk, over several flushes, with modes that a umask would change. */
function writeMany(lab: Lab): void {
  for (let at = 0; at < BULK_FROM_FILES + 44; at++) {
    const size = [0, 1, 4, 40][at % 4]! * FLUSH_BYTES / 8_192;
    lab.write(`${at % 7}/é ${at}`, `file ${at}`.padEnd(at % 50 === 1 ? 2_000_000 : size), 0o777);
  }
  lab.write("empty", "", 0o400);
}

Deno.test({
  name: "files that are written in bulk are durable, verified, and share no inode",
  ignore: Deno.build.os !== "linux",
  async fn() {
    await using lab = new Lab();
    const deferred = new Set<string>();
    const calls = { create: 0, copy: 0 };
    const defer = (path: string) => void deferred.add(path);
    const checkDurable = (from: string) =>
      assertEquals([...deferred].filter((path) => `${path}/`.startsWith(`${from}/`)), []);
    const files: FileSystem = {
      ...SYSTEM_FILES,
      async create(path, mode, contents, options) {
        await SYSTEM_FILES.create(path, mode, contents, options);
        if (options?.isDeferred) defer(path);
      },
      createDirectory: (path, mode) =>
        SYSTEM_FILES.createDirectory(path, mode).then(() => defer(path)),
      async syncDirectory(path, options) {
        await (options?.isDeferred ? defer(path) : deferred.delete(path));
      },
      async flush() {
        const flushed = [...deferred];
        await new Promise((resolve) => setTimeout(resolve));
        for (const path of flushed) deferred.delete(path);
      },
      rename: (from, to) => (checkDurable(from), SYSTEM_FILES.rename(from, to)),
      async inBulk() {
        const bulk = (await SYSTEM_FILES.inBulk?.())!;
        return {
          create: (...args) => (calls.create++, bulk.create(...args).then(() => defer(args[0]))),
          copy: (...args) => (calls.copy++, bulk.copy(...args).then(() => defer(args[0]))),
          rename: (from, to) => (checkDurable(from), bulk.rename(from, to)),
          [Symbol.dispose]: () => bulk[Symbol.dispose](),
        };
      },
    };
    const ada = await lab.start("ada", files);
    writeMany(lab);
    const packed = await lab.pack();
    await lab.upload("ada", packed);
    const one = await ada.materialize(release(1, packed));
    assertEquals(treeOf(one), treeOf(`${lab.top}/app`));
    assertEquals([calls, lab.links("ada", "file 0")], [{ create: 295, copy: 295 }, 1]);

    Deno.writeTextFileSync(lab.objectPath("ada", "file 0"), "file 1");
    await assertRejects(() => ada.materialize(release(2, packed)), ClusterError, "was corrupted");
    assertEquals(await ada.holds("shop", packed.files), false);
    assertEquals(await lab.upload("ada", packed), "file 0".length);
    assertEquals(treeOf(await ada.materialize(release(2, packed))), treeOf(one));
  },
});

Deno.test("a failed flush also condemns the files that were written meanwhile", async () => {
  await using lab = new Lab();
  const failures = [Object.assign(new Error("Input/output error"), { code: "EIO" })];
  const flush = () => failures.length > 0 ? Promise.reject(failures.pop()) : Promise.resolve();
  const ada = await lab.start("ada", { ...SYSTEM_FILES, flush });
  writeMany(lab);
  const packed = await lab.pack();
  await assertRejects(() => lab.upload("ada", packed), ClusterError, "cannot store");
  assertEquals(await ada.holds("shop", packed.files), false);
  assertEquals(namesIn(`${lab.top}/ada/apps/.tmp`), []);
  assertEquals(await lab.upload("ada", packed), packed.files.bytes);
});

Deno.test("a flush that waits for other programs' writes gives way to a sync of each file", async () => {
  await using lab = new Lab();
  const deferred = new Set<string>();
  let flushes = 0;
  const files: FileSystem = {
    ...SYSTEM_FILES,
    async create(path, mode, contents, options) {
      await SYSTEM_FILES.create(path, mode, contents, options);
      if (options?.isDeferred) deferred.add(path);
    },
    flush() {
      flushes++;
      setTimeout(() => lab.clock.fire(SLOW_FLUSH_MS));
      return new Promise(() => {});
    },
    async syncDirectory(path) {
      await SYSTEM_FILES.syncDirectory(path);
      deferred.delete(path);
    },
    rename(from, to) {
      assert(!deferred.has(from), `${to} is not durable`);
      return SYSTEM_FILES.rename(from, to);
    },
  };
  const ada = await lab.start("ada", files);
  for (let at = 10; at < 44; at++) lab.write(`${at}`, new Uint8Array(FLUSH_BYTES / 16).fill(at));
  const packed = await lab.pack();
  await lab.upload("ada", packed);
  assertEquals([await ada.holds("shop", packed.files), flushes, deferred.size], [true, 1, 0]);
});

Deno.test("a node starts while the spare copy of its last run is being deleted", async () => {
  await using lab = new Lab();
  await (await lab.start("ada")).load();
  lab.write("../ada/apps/.tmp/spare/a", "a");
  const allowed = Promise.withResolvers<void>();
  const remove = (path: string) => allowed.promise.then(() => SYSTEM_FILES.remove(path));
  const ada = await lab.start("ada", { ...SYSTEM_FILES, remove });
  await ada.save("saved");
  assertEquals(await ada.load(), "saved");
  allowed.resolve();
  await ada.stop();
  assertEquals(namesIn(`${lab.top}/ada/apps/.tmp`), []);
});

Deno.test("a deploy does not wait while an old release is being deleted", async () => {
  await using lab = new Lab();
  const [begun, allowed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const remove = async (path: string) => {
    if (SYSTEM_FILES.info(`${path}/a`) !== undefined) await (begun.resolve(), allowed.promise);
    await SYSTEM_FILES.remove(path);
  };
  const ada = await lab.start("ada", { ...SYSTEM_FILES, remove });
  lab.write("a", "a");
  const packed = await lab.pack();
  await lab.upload("ada", packed);
  await ada.materialize(release(1, packed));
  const collected = ada.keepOnly([release(2, packed)]);
  await begun.promise;
  await ada.materialize(release(2, packed));
  allowed.resolve();
  await collected;
  assertEquals(namesIn(`${lab.top}/ada/apps/.tmp`), []);
});

Deno.test("a node refuses an apps directory that it did not create, and deletes nothing", async () => {
  await using lab = new Lab();
  lab.write("apps/.tmp/draft", "mine");
  const mine = treeOf(`${lab.top}/app`);
  const ada = await lab.start("ada", SYSTEM_FILES, `${lab.top}/app`);
  await assertRejects(() => ada.load(), ClusterError, "apps was not created by Muster");
  assertEquals(treeOf(`${lab.top}/app`), mine);
});

Deno.test("an application's directory that the node did not create is left alone", async () => {
  await using lab = new Lab();
  const ada = await lab.start("ada");
  await ada.keepOnly([]);
  await ada.load();
  lab.write("a", "a");
  const packed = await lab.pack();
  lab.write("../ada/apps/shop/releases/2024/index.html", "mine");
  lab.write("../ada/apps/shop/complete/list.txt", "mine");
  const mine = treeOf(`${lab.top}/ada/apps/shop`);
  await assertRejects(() => lab.upload("ada", packed), ClusterError, "was not created by Muster");
  await assertRejects(() => ada.materialize(release(1, packed)), ClusterError);
  await ada.keepOnly([]);
  assertEquals(treeOf(`${lab.top}/ada/apps/shop`), mine);
});

Deno.test("packing names what it leaves out by default, and names a path beneath a file", async () => {
  await using lab = new Lab();
  for (const path of ["config/prod.env", "known.env", "python.env/x", ".env.d/x"]) {
    lab.write(path, path);
  }
  const { entries, leftOut } = await lab.pack({ ignored: "known.env" });
  assertEquals(entries.map(([path]) => path), ["config", "python.env", "python.env/x"]);
  assertEquals(leftOut, [".env.d/", "config/prod.env"]);
  const allowed = await lab.pack({ ignored: "!config/prod.env\n!known.env" });
  assertEquals([allowed.files.count, allowed.leftOut], [3, [".env.d/"]]);

  const volumes = { data: { path: "python.env" } };
  const stored = await lab.pack({
    application: readApplication({ name: "shop", programs: { web: WEB }, volumes }),
  });
  assertEquals(stored.entries.map(([path]) => path), ["config"]);
  assertEquals(stored.notes, ["python.env is left out: the volume data takes its place"]);

  const programs = { web: { ...WEB, envFile: "python.env/x/values" } };
  const application = readApplication({ name: "shop", programs });
  await assertRejects(() => lab.pack({ application }), ClusterError, "which does not exist");
});

Deno.test("packing stops at once when it is interrupted, in the walk or in a file", async () => {
  await using lab = new Lab();
  for (const path of ["a/1", "b/2"]) lab.write(path, new Uint8Array(600_000));
  for (const step of ["list", "read"]) {
    const abort = new AbortController();
    let late = 0;
    const reach = (reached: string) => {
      if (abort.signal.aborted && reached === step) late++;
      if (reached === step) abort.abort(new ClusterError("CANCELLED", "Interrupted"));
    };
    const files: FileSystem = {
      ...SYSTEM_FILES,
      list: (path) => (reach("list"), SYSTEM_FILES.list(path)),
      async *read(path, limit) {
        for await (const piece of SYSTEM_FILES.read(path, limit)) {
          if (path.endsWith("1")) reach("read");
          yield piece;
        }
      },
    };
    await assertRejects(() => lab.pack({ files, signal: abort.signal }), Error, "Interrupted");
    assertEquals(late, 0);
  }
});

Deno.test({
  name: `a release that does not fit is refused, and leaves the disk free${NO_FULL_DISK}`,
  ignore: NO_FULL_DISK !== "",
  fn: () =>
    onSmallDisk(4_194_304, async (data) => {
      await using lab = new Lab();
      for (let at = 0; at < 5; at++) lab.write(`${at}`, new Uint8Array(1_000_000).fill(at));
      const packed = await lab.pack();
      // Without the permission to measure the disk, the write itself fails.
      for (const files of [SYSTEM_FILES, { ...SYSTEM_FILES, room: () => undefined }]) {
        const ada = await lab.start("ada", files, data);
        await ada.keepOnly([]);
        const error = await assertRejects(() => lab.upload("ada", packed), ClusterError, "ada");
        assertEquals([error.code, await ada.holds("shop", packed.files)], ["NO_SPACE", false]);
        assertEquals([namesIn(`${data}/apps`), namesIn(`${data}/apps/.tmp`)], [
          [".muster", ".tmp"],
          [],
        ]);
      }
    }),
});

Deno.test("with an image, only the files that services.json names are uploaded", async () => {
  await using lab = new Lab();
  for (const path of ["src/main.js", "conf/vars", "conf/other", "public/index.html"]) {
    lab.write(path, "");
  }
  const programs = {
    web: { ...WEB, envFile: "./conf/vars" },
    site: { static: "public", http: { port: 80 } },
  };
  const { entries } = await lab.pack({
    application: readApplication({ name: "shop", image: "shop", programs }),
  });
  assertEquals(entries.map(([path]) => path), ["conf", "conf/vars", "public", "public/index.html"]);
});

Deno.test("layers are fetched, restored and deleted with their releases", async () => {
  await using lab = new Lab();
  const { signal } = new AbortController();
  const ada = await lab.start("ada");
  const bob = await lab.start("bob");
  const upload = async (...texts: string[]): Promise<Packed> => {
    const packed = await lab.packImage(...texts);
    await lab.upload("ada", packed);
    return packed;
  };
  const first = release(1, await upload("base", "one"));
  const second = release(2, await upload("base", "second"));
  await bob.import("shop", first.files, `${await ada.verify("shop", first.files, signal)}/objects`);
  let fetched = 0;
  await bob.fetch("shop", second.files, { ...from("ada"), progress: (bytes) => fetched = bytes });
  assertEquals(fetched, "second".length);

  Deno.writeTextFileSync(`${await bob.materialize(second)}/dist`, "");
  const built = { ...second, files: await bob.addOutputs(second, ["dist"]) };
  const layers = await bob.layersOf("shop", first.files);
  await bob.keepOnly([first, second, built]);
  await bob.keepOnly([built]);
  assertEquals(await bob.missingLayers("shop", layers), layers.slice(1));

  Deno.writeTextFileSync(lab.objectPath("bob", "base"), "bass");
  await assertRejects(() => bob.verify("shop", built.files, signal), ClusterError, "was corrupted");
  assert(!await bob.holds("shop", built.files));
});

Deno.test("a release cannot use a layer by knowing its digest", async () => {
  await using lab = new Lab();
  const files = await lab.start("ada");
  const packed = await lab.pack();
  await lab.upload("ada", packed);
  const image = {
    architecture: ARCHITECTURE,
    layers: [[hashOf(encode("another's")), 9]],
  } as unknown as ReleaseImage;
  const contents = { number: 1, id: "", application, files: packed.files, image };
  const layers = new UnpackedLayers({ files, isolates: true } as ImageDependencies);
  await assertRejects(
    () => layers.unpack(contents, new AbortController().signal),
    ClusterError,
    "not among its files",
  );
});

Deno.test("a sibling's layer is neither sent nor stored again, and outlasts the sibling", async () => {
  await using lab = new Lab();
  const { signal } = new AbortController();
  let room = Infinity;
  await lab.start("ada", { ...UNFLUSHED, room: () => room });
  const bob = await lab.start("bob");
  const large = BASE.repeat(20);
  const production = await lab.packImage(large, "one");
  const staging = await lab.packImage(large, "two");
  await lab.upload("ada", production);
  await bob.fetch("shop", production.files, from("ada"));
  room = large.length / 2;
  assert(await lab.upload("ada", staging, STAGING) < 1_000);
  let fetched = 0;
  const progress = (bytes: number) => fetched = bytes;
  await bob.fetch(STAGING.app, staging.files, { ...from("ada"), progress });
  assertEquals([fetched, lab.links("ada", large), lab.links("bob", large)], ["two".length, 2, 2]);

  const restored = await lab.start("cy");
  await restored.import("shop", production.files, `${lab.top}/ada/apps/shop/objects`);
  await restored.import(STAGING.app, staging.files, `${lab.top}/ada/apps/shop-staging/objects`);
  assertEquals(lab.links("cy", large), 2);

  // A pull reuses layers long before its release exists.
  const layers = await bob.layersOf("shop", production.files);
  await bob.reuseLayers("shop-demo", layers, [STAGING.app]);
  await bob.keepOnly([]);
  assertEquals(await bob.missingLayers("shop-demo", layers), layers.slice(1));

  lab.clock.skewMs = 2 * UNCLAIMED_MS;
  await bob.keepOnly([{ ...release(1, staging), app: STAGING.app }]);
  await bob.verify(STAGING.app, staging.files, signal);
  assertEquals(Deno.statSync(lab.objectPath("bob", large, STAGING.app)).nlink, 1);
});

Deno.test("without a right to another application's layer, it must be sent first", async () => {
  await using lab = new Lab();
  const bob = await lab.start("bob");
  const image = await lab.packImage(BASE);
  await lab.start("ada");
  await lab.start("guest");
  await lab.upload("ada", image);
  await lab.upload("bob", image);
  assert(await lab.upload("ada", image, { app: "blog" }) > BASE.length);

  lab.forbidden.add("shop");
  const read: Packed["read"] = ([hash]) => [image.objects.get(hash) ?? encode("unknown")];
  await assertRejects(() => lab.upload("ada", { ...image, read }, STAGING), Error, "checksum");
  // That upload has left its manifest behind.
  await assertRejects(() => bob.fetch(STAGING.app, image.files, from("ada")), Error, "is missing");
  assert(await lab.upload("ada", image, STAGING) >= BASE.length);
  assertEquals(lab.links("ada", BASE), 3);

  await lab.upload("guest", image, STAGING);
  let fetched = 0;
  const progress = (bytes: number) => fetched = bytes;
  await bob.fetch(STAGING.app, image.files, { ...from("guest"), progress });
  assertEquals([fetched, lab.links("bob", BASE)], [BASE.length, 2]);
});

Deno.test("a layer that cannot be linked, or is corrupt, is sent again", async () => {
  await using lab = new Lab();
  const { signal } = new AbortController();
  await lab.start("ada", {
    ...UNFLUSHED,
    createHardLink: () => Promise.reject(new Error("EPERM")),
  });
  const image = await lab.packImage(BASE);
  await lab.upload("ada", image);
  assert(await lab.upload("ada", image, STAGING) > BASE.length);
  assertEquals(lab.links("ada", BASE), 1);

  // The next deploy merges separate copies, such as those that version 0.6.0 stored.
  const ada = await lab.start("ada");
  assertEquals([await lab.upload("ada", image), lab.links("ada", BASE)], [0, 2]);

  Deno.writeTextFileSync(lab.objectPath("ada", BASE), BASE.toUpperCase());
  await assertRejects(() => ada.verify(STAGING.app, image.files, signal), Error, "was corrupted");
  assertEquals(await lab.upload("ada", image, STAGING), BASE.length);
  assertEquals(lab.links("ada", BASE), 2);
  await ada.verify("shop", image.files, signal);
});

Deno.test("a sender does not time out while the member verifies a large layer", async () => {
  await using lab = new Lab();
  const silences = () => [...lab.clock.held].filter(([, ms]) => ms === TRANSFER_SILENCE_MS);
  const createHardLink = async (path: string, existing: string) => {
    await eventually("the sender's wait", () => silences().length === 1);
    const [timeout] = silences()[0]!;
    lab.clock.fire(KEEPALIVE_MS);
    await eventually("the end of that wait", () => !lab.clock.held.has(timeout));
    await Deno.link(existing, path);
  };
  await lab.start("ada", { ...UNFLUSHED, createHardLink });
  const image = await lab.packImage(BASE);
  await lab.upload("ada", image);
  assert(await lab.upload("ada", image, STAGING) < BASE.length);
});

Deno.test("a layer that is collected during deduplication is not put back", async () => {
  await using lab = new Lab();
  const image = await lab.packImage(BASE);
  const newer = await lab.packImage("newer");
  const createHardLink = async (path: string, existing: string) => {
    lab.clock.skewMs = 2 * UNCLAIMED_MS;
    await ada.keepOnly([release(2, newer)]);
    await Deno.link(existing, path);
  };
  const ada = await lab.start("ada", { ...UNFLUSHED, createHardLink });
  await lab.upload("ada", image);
  await lab.upload("ada", newer);
  await lab.upload("ada", image, { app: "blog" });
  assertEquals(Deno.statSync(lab.objectPath("ada", BASE, "blog")).nlink, 1);
});
