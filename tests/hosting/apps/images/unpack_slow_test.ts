/**
 * Tests the unpacking of image layers, which are untrusted tar archives. In a layer, an entry
 * `.wh.NAME` is a whiteout: it deletes `NAME` from the layers below.
 */
import { Buffer } from "node:buffer";
import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import fc from "fast-check";
import { LayerTree } from "../../../../lib/hosting/apps/images/unpack/layer_tree.ts";
import { LAYER_ENTRIES } from "../../../../lib/hosting/apps/images/unpack/limits.ts";
import { decompressed, ownerOf, readTar } from "../../../../lib/hosting/apps/images/unpack/mod.ts";
import { NEEDS_BUBBLEWRAP } from "../../../support/bubblewrap.ts";
import { NO_FULL_DISK, onSmallDisk } from "../../../support/full_disk.ts";
import { compress, digestOf, type Entry, hasCommands, layer } from "../../../support/images.ts";
import { inFolder, namesIn } from "../../../support/in_folder.ts";
import { inPieces, linesOf, type Unpack, unpackerIn } from "../../../support/unpacker.ts";
import { NEEDS_USER_POOL, UserPool } from "../../../support/user_pool.ts";

const MIB = 2 ** 20;
const HEADER = { kind: "file", link: "", size: 0, mode: 0, uid: 0, gid: 0, modifiedAt: 0 } as const;
const ignore = NEEDS_BUBBLEWRAP.ignore || !hasCommands("getfattr");

/** Registers a test that gets an unpacker and its temporary directory. */
function test(name: string, check: (unpack: Unpack, folder: string) => Promise<void>): void {
  Deno.test(name, { ignore }, () => inFolder(async (top) => check(await unpackerIn(top), top)));
}

test(
  "unpacking drops devices, set-id bits and extended attributes, and records directory owners",
  async (unpack, top) => {
    const attributes = { "user.overlay.redirect": "/etc", "user.overlay.opaque": "y" };
    const tar = layer([
      { path: "./", mode: 0 },
      { path: "closed/", mode: 0, uid: 3_000_000, attributes },
      { path: "closed/su", link: "/replaced" },
      { path: "closed/su", mode: 0o6111 },
      { path: "closed/.wh.su" },
      { path: "device", kind: "character" },
      { path: "fresh/" },
      { path: ".wh.fresh" },
    ]);
    Deno.mkdirSync(`${top}/layers/one.partial/crashed`, { recursive: true });
    const { owners } = await unpack("one", compress(tar, "zstd"));
    assertEquals(
      await linesOf(
        `${top}/layers/one`,
        "find . -printf '%p %m\\n' | sort; getfattr -Rd . | xargs",
      ),
      [
        ". 755",
        "./closed 700",
        "./closed/su 711",
        "./fresh 755",
        "# file: fresh user.overlay.opaque=y",
      ],
    );
    assertEquals(ownerOf([owners, []], "/closed/data"), 3_000_000);
    assertEquals(ownerOf([owners], "/fresh"), 0);
  },
);

Deno.test(
  "in the pool, a layer keeps its owners, groups and modes",
  NEEDS_USER_POOL,
  () =>
    inFolder(async (top) => {
      await using pool = await UserPool.create();
      const unpack = await unpackerIn(top, pool.path);
      const tar = layer([
        { path: "closed/", mode: 0o500, uid: 999, gid: 998 },
        { path: "closed/.wh..wh..opq" },
        { path: "closed/su", mode: 0o6110, uid: 33, gid: 65_535, contents: "su" },
        { path: "high", uid: 3_000_000, gid: 65_536 },
        { path: "closed/twin", kind: "hardlink", link: "closed/su" },
        { path: "link", link: "closed/su", uid: 7, gid: 8 },
        { path: "shared/", mode: 0o3770, uid: 1, gid: 50 },
        { path: "shared/.wh.gone", uid: 3_000_000 },
        { path: "shared/implied/pipe", kind: "fifo", mode: 0o620, uid: 2, gid: 3 },
      ]);
      await unpack("one", tar, { hasImageUsers: true });
      const inPool = ["nsenter", `--user=${pool.path}`, "--preserve-credentials"];
      const list = "find . -printf '%p %y %m %U:%G\\n' | sort; stat -c %h closed/su; " +
        "getfattr -Rhd . | xargs";
      assertEquals(await linesOf(`${top}/layers/one`, list, inPool), [
        ". d 755 0:0",
        "./closed d 500 999:998",
        "./closed/su f 6110 33:65535",
        "./closed/twin f 6110 33:65535",
        "./high f 644 65535:65535",
        "./link l 777 7:8",
        "./shared d 3770 1:50",
        "./shared/gone c 600 0:0",
        "./shared/implied d 755 0:0",
        "./shared/implied/pipe p 620 2:3",
        "2",
        "# file: closed user.overlay.opaque=y",
      ]);
      assertEquals(Deno.statSync(`${top}/layers/one/closed`).uid, pool.hostId(999));
    }),
);

test("each format of GNU tar is read", async (unpack, top) => {
  const deep = `${"d".repeat(90)}/${"e".repeat(50)}`;
  await linesOf(top, `mkdir -p in/${deep}; seq 9999 > in/${deep}/é; ln -s missing in/link`);
  // These names are not UTF-8.
  await linesOf(top, `cd in; a=$(printf 'caf\\351'); touch $a ${deep}/$a; ln -s $a to-$a`);
  for (const format of ["ustar", "gnu", "pax"]) {
    await linesOf(top, `tar -czf in.tar --format ${format} -C in .; ln -s ${deep} in/${format}`);
    await unpack(format, Deno.readFileSync(`${top}/in.tar`));
    await linesOf(top, `diff -r --no-dereference -x ${format} in layers/${format} >&2`);
  }
});

test("links and absolute paths stay inside a layer", async (unpack, top) => {
  Deno.mkdirSync(`${top}/outside`);
  Deno.writeTextFileSync(`${top}/outside/kept`, "ours");
  await unpack(
    "one",
    layer([
      { path: `${top}/outside/absolute` },
      { path: "up", link: "../../outside" },
      { path: "up/relative" },
      { path: "up/.wh.kept" },
      { path: "file", link: `${top}/outside/kept` },
      { path: "file", contents: "theirs" },
    ]),
  );
  assertEquals(await linesOf(top, "grep -r . outside; ls outside"), ["outside/kept:ours", "kept"]);
  assertEquals(namesIn(`${top}/layers/one/outside`), ["kept", "relative"]);
  assertEquals(namesIn(`${top}/layers/one${top}/outside`), ["absolute"]);
});

test("a bad layer is refused with the reason, and leaves nothing", async (unpack, top) => {
  Deno.writeTextFileSync(`${top}/secret`, "");
  const layerOf = (...entries: Entry[]): Uint8Array => layer(entries);
  const good = layerOf({ path: "a", contents: crypto.getRandomValues(new Uint8Array(9_999)) });
  const extendedHeader = layerOf({ path: "a".repeat(101) }).subarray(0, 1_024);
  const cases = [
    { blob: layerOf({ path: "a/../../b" }), reason: "is outside the image" },
    {
      blob: layerOf({ path: "a", kind: "hardlink", link: `${top}/secret` }),
      reason: "not in its layer",
    },
    { blob: layerOf({ path: ".wh..." }), reason: "invalid whiteout" },
    { blob: layerOf({ path: "a", link: "a" }, { path: "a/b" }), reason: "loop of links" },
    { blob: layerOf({ path: "a/".repeat(999) }), reason: "too deep" },
    { blob: layerOf({ path: "a".repeat(300) }), reason: "tar: " },
    { blob: layerOf({ path: "a".repeat(200_000) }), reason: "header is too large" },
    { blob: compress(new Uint8Array(2 * MIB), "gzip"), reason: "the 1 MiB allowed" },
    {
      blob: layerOf({ path: "a/".repeat(200) }, { path: "b/".repeat(200) }),
      reason: "1 MiB allowed",
    },
    { blob: good.subarray(0, 5_000), reason: "cut short" },
    { blob: compress(good, "gzip").subarray(0, -2), reason: "unexpected end" },
    { blob: compress(good, "zstd").subarray(0, -2), reason: "cut short" },
    { blob: Buffer.from("<html>".repeat(99)), reason: "not a valid tar archive" },
    { blob: Buffer.concat(Array(5).fill(extendedHeader)), reason: "too many extended headers" },
  ];
  for (const { blob, reason } of cases) {
    await assertRejects(() => unpack("one", blob, { maxBytes: MIB }), Error, reason);
    assertEquals(namesIn(`${top}/layers`), []);
  }
});

Deno.test(`unpacking stops before it uses up the disk's space or inodes${NO_FULL_DISK}`, {
  ignore: ignore || NO_FULL_DISK !== "",
}, () =>
  onSmallDisk(16 * MIB, async (top) => {
    const unpack = await unpackerIn(top);
    const blob = layer([{ path: "a", contents: new Uint8Array(12 * MIB) }]);
    await assertRejects(() => unpack("one", blob), Error, "the disk has no room");
    await linesOf(top, "mount -o remount,nr_inodes=2000 $PWD");
    const empty = layer(Array.from({ length: 3_000 }, (_, index) => ({ path: `${index}` })));
    await assertRejects(() => unpack("one", empty), Error, "too few free inodes");
    assertEquals(namesIn(`${top}/layers`), []);
  }));

Deno.test("the highest layer that has a directory decides its owner", () => {
  const manyHomes = Array.from({ length: 2_000 }, (_, index) => [`home/${index}`, 7]);
  const layers: Record<string, number>[] = [
    { "app": 501, "a/d": 101 },
    { "app": 0, "a": 999, "a/d": 999 },
    { ...Object.fromEntries(manyHomes), data: 33 },
  ];
  const owners = layers.map((directories) => {
    const tree = new LayerTree();
    for (const [path, uid] of Object.entries(directories)) {
      tree.add({ ...HEADER, kind: "directory", path, uid });
    }
    return tree.owners();
  });
  assertEquals(["/app", "/a/d", "/data"].map((path) => ownerOf(owners, path)), [0, 999, 33]);
});

Deno.test("a layer with too many entries is refused", () => {
  const tree = new LayerTree();
  const entry = { ...HEADER, path: "." };
  for (let count = 0; count < LAYER_ENTRIES; count++) tree.add(entry);
  assertThrows(() => tree.add(entry), Error, "entries");
});

// `LayerTree` rewrites a layer's entries into the headers that the `tar` program then extracts.
Deno.test("for any layer, tar writes only into directories that it has created", () => {
  const path = fc.array(fc.constantFrom("a", "b", "..", "", ".wh.a"), { maxLength: 3 })
    .map((names) => names.join("/"));
  const kind = fc.constantFrom("file", "directory", "symlink", "hardlink");
  const layers = fc.array(fc.record({ path, kind, link: path }));
  fc.assert(
    fc.property(layers, (entries) => {
      const tree = new LayerTree();
      const kinds = new Map([[".", "directory"]]);
      let headers;
      try {
        headers = [
          ...entries.flatMap((each) => tree.add({ ...HEADER, ...each })),
          ...tree.finish(),
        ];
      } catch (error) {
        return assertEquals((error as Error).name, "Error");
      }
      for (const { path, kind, link } of headers) {
        assert(!path.split("/").includes(".."));
        assertEquals(kinds.get(path.replace(/\/[^/]+$/, "")), "directory");
        assert(kinds.get(path) !== "directory" || kind === "directory");
        assert(kind !== "hardlink" || kinds.has(link));
        kinds.set(path, kind);
      }
    }),
    { seed: 1, numRuns: 3_000 },
  );
});

Deno.test("a damaged archive is read or refused as invalid, with no other error", async () => {
  const tar = layer([
    { path: "a/", attributes: { "user.a": "y" } },
    { path: "a".repeat(101), link: "b".repeat(101) },
  ]);
  // The extended header's first record starts at byte 512, and gets extra attention.
  const place = fc.oneof(fc.nat(tar.length - 1), fc.integer({ min: 512, max: 522 }));
  await fc.assert(
    fc.asyncProperty(place, fc.nat(127), async (at, byte) => {
      await Array.fromAsync(readTar(inPieces(Uint8Array.from(tar).with(at, byte), 300)))
        .catch((error) => assert(error.message.startsWith("it is not a valid tar"), error));
    }),
    { seed: 1, numRuns: 500 },
  );
});

Deno.test("every frame of a compressed layer is read", async () => {
  const parts = [Buffer.from("one"), Buffer.alloc(MIB, "x"), Buffer.alloc(0), Buffer.from("two")];
  const skippableFrame = Buffer.from("502a4d180100000000", "hex");
  const gzip = parts.map((part) => compress(part, "gzip"));
  const zstd = parts.flatMap((part) => [compress(part, "zstd"), skippableFrame]);
  for (const frames of [gzip, zstd]) {
    for (const size of [3, MIB]) {
      const pieces = await Array.fromAsync(decompressed(inPieces(Buffer.concat(frames), size)));
      assertEquals(digestOf(Buffer.concat(pieces)), digestOf(Buffer.concat(parts)));
    }
  }
});
