import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import { replaceFile, replaceFileBy } from "../../../../lib/base/io/disk/mod.ts";
import { inFolder, namesIn } from "../../../support/in_folder.ts";
import { played } from "../../../support/played_runtime.ts";

const isPosix = Deno.build.os !== "windows";

/** Begins to write a file, and does not come to the end. */
async function fail(path: string): Promise<void> {
  await assertRejects(async () => {
    await using file = await replaceFile(path);
    await file.write("half of it");
    throw new RangeError("it broke");
  }, RangeError);
}

Deno.test("a file is made, and replaced, when it is finished, and not before", async () => {
  await inFolder(async (folder) => {
    const path = `${folder}/state`;
    for (const text of ["first", "second"]) {
      await using file = await replaceFile(path);
      await file.write(text.slice(0, 3));
      const there = namesIn(folder).includes("state") ? Deno.readTextFileSync(path) : undefined;
      assertEquals(there, text === "first" ? undefined : "first");
      await file.write(text.slice(3));
      await file.finish();
      assertEquals(Deno.readTextFileSync(path), text);
    }
    assertEquals(namesIn(folder), ["state"]);
  });
});

Deno.test("what is not finished leaves the old file as it was, and nothing beside it", async () => {
  await inFolder(async (folder) => {
    await fail(`${folder}/state`);
    assertEquals(namesIn(folder), []);
    Deno.writeTextFileSync(`${folder}/state`, "old");
    await fail(`${folder}/state`);
    assertEquals([namesIn(folder), Deno.readTextFileSync(`${folder}/state`)], [["state"], "old"]);
  });
});

Deno.test("two that replace one file at once do not write into each other", async () => {
  await inFolder(async (folder) => {
    const path = `${folder}/state`;
    await using first = await replaceFile(path);
    await using second = await replaceFile(path);
    await first.write("first");
    await second.write("second");
    await first.finish();
    await second.finish();
    assertEquals([namesIn(folder), Deno.readTextFileSync(path)], [["state"], "second"]);
  });
});

Deno.test({
  name: "a link is followed, also one that leads to what is still to be made",
  ignore: !isPosix,
  async fn() {
    await inFolder(async (folder) => {
      Deno.mkdirSync(`${folder}/far`);
      Deno.symlinkSync("far/state", `${folder}/relative`);
      Deno.symlinkSync(`${folder}/relative`, `${folder}/link`);
      for (const text of ["made", "replaced"]) {
        await replaceFileBy(`${folder}/link`, text);
        assertEquals(Deno.readTextFileSync(`${folder}/far/state`), text);
      }
      assertEquals(Deno.lstatSync(`${folder}/link`).isSymlink, true);
      assertEquals([namesIn(folder), namesIn(`${folder}/far`)], [["far", "link", "relative"], [
        "state",
      ]]);
      Deno.symlinkSync("circle", `${folder}/circle`);
      await assertRejects(
        () => replaceFile(`${folder}/circle`),
        ClusterError,
        "too many levels of symbolic links",
      );
    });
  },
});

Deno.test({
  name: "the new file has the mode of the old one, from the first moment on",
  ignore: !isPosix,
  async fn() {
    await inFolder(async (folder) => {
      const path = `${folder}/secret`;
      Deno.writeTextFileSync(path, "old", { mode: 0o600 });
      await using file = await replaceFile(path);
      const modes = namesIn(folder).map((name) =>
        (Deno.statSync(`${folder}/${name}`).mode ?? 0) & 0o777
      );
      assertEquals(modes, [0o600, 0o600]);
      await file.finish();
      assertEquals((Deno.statSync(path).mode ?? 0) & 0o777, 0o600);
      Deno.chmodSync(path, 0o664);
      await replaceFileBy(path, "new");
      assertEquals((Deno.statSync(path).mode ?? 0) & 0o777, 0o664);
    });
  },
});

Deno.test("a directory, or a path through a missing one, is refused clearly, and nothing is created", async () => {
  await inFolder(async (folder) => {
    await assertRejects(() => replaceFile(folder), ClusterError, "it is a directory");
    const { message } = await assertRejects(
      () => replaceFile(`${folder}/none/state`),
      ClusterError,
    );
    assertStringIncludes(message, "there is no such file or directory");
    assertEquals(namesIn(folder), []);
  });
});

Deno.test({
  name: "what is not a file is written to, and stays what it is",
  ignore: Deno.build.os !== "linux",
  async fn() {
    await inFolder(async (folder) => {
      const pipe = `${folder}/pipe`;
      await new Deno.Command("mkfifo", { args: [pipe] }).output();
      const reading = Deno.readTextFile(pipe);
      await replaceFileBy(pipe, "through");
      assertEquals(await reading, "through");
      assertEquals([Deno.statSync(pipe).isFifo, namesIn(folder)], [true, ["pipe"]]);
    });
  },
});

Deno.test({
  name: "a full disk is said, and leaves the old file as it was",
  ignore: Deno.build.os !== "linux",
  async fn() {
    await using file = await replaceFile("/dev/full");
    const { message } = await assertRejects(() => file.write("more"), ClusterError);
    assertStringIncludes(message, "the disk is full");
  },
});

const ONLY = Deno.makeTempDirSync();
globalThis.addEventListener("unload", () => Deno.removeSync(ONLY, { recursive: true }));

/**
 * A device that takes everything. To the system's administrator it is one of our own: what this
 * tests, done wrongly, would put a file in the place of `/dev/null`, for all programs.
 */
const DEVICE = Deno.uid() === 0 ? await ownDevice() : "/dev/null";

async function ownDevice(): Promise<string> {
  const path = `${ONLY}/device`;
  await new Deno.Command("mknod", { args: ["-m", "666", path, "c", "1", "3"] }).output();
  return path;
}

Deno.test({
  name: "what is not a file, and may only be written to, is not emptied before",
  ignore: !isPosix,
  permissions: { write: [DEVICE] },
  fn: () => replaceFileBy(DEVICE, "to nobody"),
});

Deno.test({
  name: "with the permission for the file alone it is written in place, once all of it is there",
  permissions: { read: [`${ONLY}/state`, `${ONLY}/new`], write: [`${ONLY}/state`, `${ONLY}/new`] },
  async fn() {
    for (const name of ["new", "state"]) {
      const path = `${ONLY}/${name}`;
      await replaceFileBy(path, "a longer first one");
      await fail(path);
      assertEquals(Deno.readTextFileSync(path), "a longer first one");
      await replaceFileBy(path, "second");
      assertEquals(Deno.readTextFileSync(path), "second");
      await replaceFileBy(path, "");
      assertEquals(Deno.readTextFileSync(path), "");
    }
  },
});

Deno.test({
  name: "also with the permission to write it alone",
  permissions: { write: [`${ONLY}/written`] },
  async fn() {
    const path = `${ONLY}/written`;
    await replaceFileBy(path, "first");
    await fail(path);
    await replaceFileBy(path, "2nd");
  },
});

Deno.test({
  name: "without a permission nobody is asked, and the error names it",
  permissions: { read: true, write: false },
  async fn() {
    const { code, message } = await assertRejects(
      () => replaceFile("/tmp/some-file"),
      ClusterError,
    );
    assertEquals(code, "NOT_PERMITTED");
    assertStringIncludes(message, "--allow-write=/tmp/some-file");
  },
});

function modeOf(path: string): number {
  return (Deno.statSync(path).mode ?? 0) & 0o777;
}

Deno.test({
  name:
    "a secret is readable only by this user, whatever the old mode, and its directory is created",
  ignore: !isPosix,
  async fn() {
    await inFolder(async (folder) => {
      const path = `${folder}/new/er/secret`;
      for (const text of ["first", "second"]) {
        await using file = await replaceFile(path, true);
        await file.write(text);
        await file.finish();
        assertEquals([Deno.readTextFileSync(path), modeOf(path)], [text, 0o600]);
        Deno.chmodSync(path, 0o664);
      }
      assertEquals([modeOf(`${folder}/new`), modeOf(`${folder}/new/er`)], [0o700, 0o700]);
    });
  },
});

Deno.test({
  name: "the new file is synced before the rename, and its directory after",
  ignore: !isPosix,
  async fn() {
    await inFolder(async (folder) => {
      const done: string[] = [];
      const { rename } = Deno;
      const { sync, syncSync } = Deno.FsFile.prototype;
      using _files = played(Deno.FsFile.prototype, {
        sync(this: Deno.FsFile) {
          done.push("file");
          return sync.call(this);
        },
        syncSync(this: Deno.FsFile) {
          done.push("folder");
          syncSync.call(this);
        },
      });
      using _names = played(Deno, {
        rename: (from: string, to: string) => {
          done.push("name");
          return rename(from, to);
        },
      });
      await replaceFileBy(`${folder}/state`, "text");
      assertEquals(done, ["file", "name", "folder"]);
    });
  },
});

/** Permits, as far as the program is told, the files of these paths alone. */
function permitted(...paths: string[]): Disposable {
  return played(Deno.permissions, {
    querySync: ({ path }: { path: string }) => ({
      state: paths.includes(path) ? "granted" : "prompt",
    }),
  });
}

Deno.test("if no temporary file is possible, the file is written in place at the end", async () => {
  await inFolder(async (folder) => {
    const path = `${folder}/state`;
    using _permissions = permitted(path);
    for (const text of ["a longer first one", "second", ""]) {
      const before = namesIn(folder).length === 0 ? undefined : Deno.readTextFileSync(path);
      await using file = await replaceFile(path);
      for (const character of text) await file.write(character);
      assertEquals(namesIn(folder).length === 0 ? undefined : Deno.readTextFileSync(path), before);
      await file.finish();
      assertEquals([namesIn(folder), Deno.readTextFileSync(path)], [["state"], text]);
    }
    const { code, message } = await assertRejects(() => replaceFile(`${path}2`), ClusterError);
    assertEquals(code, "NOT_PERMITTED");
    assertStringIncludes(message, `--allow-write=${path}2`);
  });
});

Deno.test("in the folder of somebody else a file is written in place, and none is made", async () => {
  await inFolder(async (folder) => {
    const path = `${folder}/state`;
    Deno.writeTextFileSync(path, "a longer old one");
    const { open } = Deno;
    using _folder = played(Deno, {
      open: (at: string, options: Deno.OpenOptions) =>
        options.createNew === true
          ? Promise.reject(new Deno.errors.PermissionDenied("not yours"))
          : open(at, options),
    });
    await replaceFileBy(path, "new");
    assertEquals([namesIn(folder), Deno.readTextFileSync(path)], [["state"], "new"]);
    await assertRejects(() => replaceFile(`${folder}/other`), ClusterError, "not yours");
    using _disk = played(Deno, { open: () => Promise.reject(new Error("the disk is gone")) });
    await assertRejects(() => replaceFile(path), ClusterError, "the disk is gone");
  });
});

Deno.test("a system error for the path is reported, unless the file is just missing", async () => {
  await inFolder(async (folder) => {
    const denied = () => Promise.reject(new Deno.errors.PermissionDenied("it is barred"));
    for (const part of ["stat", "lstat"] as const) {
      using _system = played(Deno, { [part]: denied });
      await assertRejects(() => replaceFile(`${folder}/state`), ClusterError, "it is barred");
    }
    assertEquals(namesIn(folder), []);
  });
});

Deno.test({
  name: "a secret that is written in place gets mode 0600 too",
  ignore: Deno.build.os === "windows",
  fn: () =>
    inFolder(async (folder) => {
      const paths = [`${folder}/old`, `${folder}/new`];
      Deno.writeTextFileSync(paths[0]!, "old", { mode: 0o644 });
      const module = import.meta.resolve("../../../../lib/base/io/disk/replaced_file.ts");
      const script = `import { replaceFile } from "${module}";
        for (const path of Deno.args) await (await replaceFile(path, true, false)).finish();`;
      Deno.writeTextFileSync(`${folder}/write.js`, script);
      const args = ["run", `--allow-write=${paths}`, `${folder}/write.js`, ...paths];
      await new Deno.Command(Deno.execPath(), { args }).output();
      assertEquals(paths.map((path) => Deno.statSync(path).mode! & 0o777), [0o600, 0o600]);
    }),
});

Deno.test("a large file is synced as it grows, so that no single sync stalls the disk", async () => {
  const { prototype } = Deno.FsFile;
  const { syncData } = prototype;
  const sizes: number[] = [];
  prototype.syncData = function () {
    sizes.push(this.statSync().size);
    return Promise.resolve();
  };
  await inFolder(async (folder) => {
    await using file = await replaceFile(`${folder}/backup`);
    for (let part = 0; part < 6; part++) await file.write("x".repeat(3e6));
  }).finally(() => prototype.syncData = syncData);
  assertEquals(sizes, [9e6, 18e6]);
});
