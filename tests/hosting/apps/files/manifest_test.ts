import { assert, assertEquals, assertThrows } from "@std/assert";
import fc from "fast-check";
import {
  encodeManifest,
  type Entry,
  ManifestCheck,
  parseIndex,
  parsePage,
} from "../../../../lib/hosting/apps/files/manifest.ts";
import { ignoreRules } from "../../../../lib/hosting/exclusions/mod.ts";
import { ClusterError } from "../../../../lib/base/core/mod.ts";

const SEEDED = { seed: 39, numRuns: 300 };
const HASH = "a".repeat(64);
const file = (path: string, mode = 0o644, size = 1): Entry => [path, "file", mode, size, HASH];
const directory = (path: string): Entry => [path, "directory", 0o755];
const link = (path: string, target: string): Entry => [path, "link", target];

function check(entries: readonly unknown[]): void {
  const all = new ManifestCheck();
  for (const entry of entries) all.add(entry);
}

Deno.test("a manifest is refused, naming the path, if anything in it could leave the release", () => {
  const cases: [Entry[], string][] = [
    [[file("../x")], '"../x" is not a path inside'],
    [[file("/etc/x")], "is not a path inside"],
    [[file("")], "is not a path inside"],
    [[directory("a"), file("a/../../x")], "is not a path inside"],
    [[file("..\\x")], "backslash"],
    [[file("x".repeat(256))], "over 255 bytes"],
    [[link("a", "/etc")], 'is a link to "/etc", which leaves the release'],
    [[link("a", "C:/x")], "leaves the release"],
    [[directory("a"), link("a/b", "../../x")], "leaves the release"],
    [[link("a", "."), link("b", "a/..")], "allowed only at the start"],
    [[link("a", "b"), file("a/x"), directory("b")], '"a/x" is not in a directory'],
    [[file("a"), file("a/x")], "is not in a directory"],
    [[link("a", "b"), directory("a")], "listed twice"],
    [[file("a"), file("b"), file("a")], "listed twice"],
    [[file("a", 0o4755)], "setuid"],
    [[["a", "directory", 0o555]], "closed to its owner"],
    [[file("a", 0o644, 2 ** 30), file("b")], "over 1 GiB"],
  ];
  for (const [entries, reason] of cases) assertThrows(() => check(entries), ClusterError, reason);
  check([directory("a"), link("a/up", "../a.b"), link("a/x", "./up/"), file("a.b")]);
});

Deno.test("no chain of links in an accepted manifest leaves the release", () => {
  const target = fc.array(fc.constantFrom("..", ".", "a", "b", "l", "m"), { maxLength: 4 });
  const places = ["a/b/l", "a/l", "a/m", "l", "m"];
  let accepted = 0;
  const property = fc.property(fc.array(target, { minLength: 5, maxLength: 5 }), (targets) => {
    const all = new ManifestCheck();
    for (const path of ["a", "a/b"]) all.add(directory(path));
    const links = new Map<string, string[]>();
    for (const [at, path] of places.entries()) {
      try {
        all.add(link(path, (targets[at] as string[]).join("/")));
        links.set(path, targets[at] as string[]);
        accepted++;
      } catch (error) {
        assert(error instanceof ClusterError);
      }
    }
    // Resolves each link as a kernel does, with its limit of 40 links.
    for (const start of links.keys()) {
      const [here, left] = [[] as string[], start.split("/")];
      for (let hops = 0, name; hops < 40 && (name = left.shift()) !== undefined;) {
        const next = links.get([...here, name].join("/"));
        if (next !== undefined) [hops] = [hops + 1, left.unshift(...next)];
        else if (name === "..") assert(here.pop() !== undefined, `${start} leaves`);
        else if (name !== ".") here.push(name);
      }
    }
  });
  fc.assert(property, SEEDED);
  assert(accepted > 300);
});

Deno.test("a manifest decodes to its entries, and one more file changes at most two pages", () => {
  const name = fc.string({ unit: "grapheme", minLength: 1, maxLength: 6 })
    .map((text) => `f${text.replace(/[/\\\0]/g, "_")}`);
  const names = fc.uniqueArray(name, { minLength: 400, maxLength: 800 });
  const property = fc.property(names, (given) => {
    const entries = given.toSorted().map((path) => file(path));
    const { files, objects } = encodeManifest(entries);
    const { pages } = parseIndex(objects.get(files.id) as Uint8Array);
    assertEquals(pages.flatMap((page) => parsePage(objects.get(page) as Uint8Array)), entries);
    assertEquals([files.count, files.bytes], [given.length, given.length]);
    const before = encodeManifest(entries.filter(([path]) => path !== given[0])).objects;
    assert(pages.filter((page) => !before.has(page)).length <= 2);
  });
  fc.assert(property, { ...SEEDED, numRuns: 10 });
});

Deno.test("any bytes or entries are accepted or refused, and never crash the parser", () => {
  const part = fc.oneof(fc.constantFrom("a", "file", "link", "directory", HASH), fc.jsonValue());
  const bytes = fc.oneof(
    fc.uint8Array(),
    fc.oneof(fc.array(fc.array(part)), fc.record({ format: fc.constant(1), pages: part }))
      .map((value) => new TextEncoder().encode(JSON.stringify(value))),
  );
  const property = fc.property(bytes, (given) => {
    for (const parse of [parseIndex, () => check(parsePage(given))]) {
      try {
        parse(given);
      } catch (error) {
        assert(error instanceof ClusterError);
      }
    }
  });
  fc.assert(property, SEEDED);
});

Deno.test(".musterignore has the syntax of .gitignore, and can override the defaults", async () => {
  const text =
    "\ufeff*.log\r\n!keep.log\r\n# note\r\n/build/\r\ndocs/**/*.md  \r\n!.env.public\r\n";
  const isIgnored = await ignoreRules(text, true);
  const left = (paths: string[], isDirectory: boolean) =>
    paths.filter((path) => !isIgnored(path, isDirectory));
  const kept = ["keep.log", "a.LOG", "# note", "build", "a.md", ".env.public", ".gitignore", "..."];
  const others = ["a.log", "a/b.log", "docs/a/b.md", ".env", "a/.env.local", ".git"];
  assertEquals(left([...kept, ...others], false), kept);
  assertEquals(left(["build", "a/build", ".git", "a/node_modules"], true), ["a/build"]);
  assertEquals((await ignoreRules("\u00e9", false))("e\u0301", false), "listed");
  assertEquals((await ignoreRules("", false))("node_modules", true), undefined);
});

Deno.test("a ! rule overrides a default only if it names it", async () => {
  const paths = ["src/a.js", "src/.env", "src/.env.public", "src/.git/", "src/node_modules/"];
  const left = async (text: string) => {
    const isIgnored = await ignoreRules(text, true);
    return paths.filter((path) => !isIgnored(path.replace(/\/$/, ""), path.endsWith("/")));
  };
  for (const text of ["*\n!src/\n!src/**", "*\n!*/\n!*.js", "!.*"]) {
    assertEquals(await left(text), ["src/a.js"], text);
  }
  const named = await left("!src/.env.*\n!node_modules/ \n!.git\n.git");
  assertEquals(named, ["src/a.js", "src/.env.public", "src/node_modules/"]);
});

Deno.test("whatever else .musterignore says, only a ! rule lets an .env file through", async () => {
  const text = fc.string({ unit: fc.constantFrom(..."ab*?[]\\/#-^(){}+. \n"), maxLength: 20 });
  const property = fc.asyncProperty(text, async (rules) => {
    const isIgnored = await ignoreRules(rules, false);
    assert(isIgnored("a/.env", false));
    assert(isIgnored("a/b", true) !== "default");
  });
  await fc.assert(property, { ...SEEDED, numRuns: 1_000 });
});
