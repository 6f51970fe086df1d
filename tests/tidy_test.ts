import { assert, assertArrayIncludes, assertEquals } from "@std/assert";
import manifest from "../deno.json" with { type: "json" };
import { CRITICAL_DIRECTORIES, CRITICAL_FILES } from "../scripts/dev/mutate/folders.ts";
import { withoutLayer } from "./support/layers.ts";
import { readTree, type SourceFile } from "./support/source_tree.ts";
import {
  allLoadedWith,
  allowedImports,
  circularFiles,
  COMPOSITION_ROOTS,
  FILE_GROUPS,
  IMPURE_FILES,
  loadedWith,
  MAY_IMPORT,
  PURE_PATHS,
  staleImportRules,
} from "./tidy/layers.ts";
import rules, { NAMED_FILES } from "./tidy/lint_plugin.ts";
import {
  doorFaults,
  doorTableFaults,
  nameFaults,
  topLevelFaults,
  wordFaults,
} from "./tidy/prose.ts";
import { importsOf } from "./tidy/source.ts";

const TOP = new URL("../", import.meta.url);
const TREE = readTree(TOP, [
  ".ci",
  "README.md",
  "deno.json",
  "docs",
  "lib",
  "main.ts",
  "scripts",
  "tests",
]);
const PROGRAM = TREE.filter(({ path }) =>
  path.endsWith(".ts") && (path === "main.ts" || path.startsWith("lib/"))
);
const OUR_CODE = TREE.filter(({ path }) =>
  path.endsWith(".ts") && !path.startsWith("lib/base/std/")
);

/** The paths that begin with a prefix. Fails if there is none, since a rule would then be void. */
function filesUnder(prefix: string): string[] {
  const paths = TREE.map(({ path }) => path).filter((path) => path.startsWith(prefix));
  assert(paths.length > 0, `${prefix} matches no file`);
  return paths;
}

/** A file that a person might plant. */
function plant(path: string, text: string): SourceFile {
  return { path, text };
}

function plantImport(path: string, specifier: string): SourceFile {
  return plant(path, `import { thing } from "${specifier}";\n`);
}

/** What the linter says of a file by our own rules: the rule, and its message. */
function lintFaults({ path, text }: SourceFile): string[] {
  return Deno.lint.runPlugin(rules, path, text)
    .map(({ id, message }) => `${path}: ${id.replace("muster/", "")}: ${message}`);
}

Deno.test("the tree is there to be read", () => {
  assertEquals(PROGRAM.some(({ path }) => path === "lib/base/core/limits.ts"), true);
});

Deno.test("no file is read whole without a limit", () => {
  const texts = [
    'Deno.readTextFileSync("a");',
    'import { readFile as a } from "node:fs/promises";',
  ];
  for (const text of texts) assertEquals(lintFaults(plant("lib/cli/a.ts", text)).length, 1, text);
});

Deno.test("`deno lint` applies our rules, and no file is exempt from them", () => {
  assertEquals(manifest.lint.plugins, ["./tests/tidy/lint_plugin.ts"]);
  assertEquals(manifest.lint.rules.exclude.filter((rule) => rule.startsWith("muster")), []);
  const excluded = [...manifest.exclude, ...manifest.lint.exclude];
  // `deno lint` checks all other files.
  const mayBeSkipped = OUR_CODE.filter(({ path, text }) =>
    text.includes("deno-lint-ignore") || excluded.some((prefix) => path.startsWith(prefix))
  );
  assertEquals(mayBeSkipped.flatMap(lintFaults), []);
});

Deno.test("every path that a rule names matches a file", () => {
  const named = [
    ...PURE_PATHS,
    ...IMPURE_FILES,
    ...COMPOSITION_ROOTS,
    ...FILE_GROUPS,
    ...NAMED_FILES,
  ];
  for (const prefix of named) filesUnder(prefix);
  for (const directory of CRITICAL_DIRECTORIES) filesUnder(`lib/${directory}/`);
  for (const file of CRITICAL_FILES) filesUnder(`lib/${file}`);
});

Deno.test("every entry of MAY_IMPORT is needed, and names a row above its own", () => {
  assertEquals(staleImportRules(PROGRAM), []);
  const withoutImports = staleImportRules([plant("lib/base/transport/a.ts", "")]);
  assertArrayIncludes(withoutImports, ["wire has no files", "transport does not import wire"]);
  const rows = Object.keys(MAY_IMPORT);
  for (const [index, row] of rows.entries()) {
    assertEquals(allowedImports(row).filter((name) => rows.indexOf(name) >= index), [], row);
  }
});

Deno.test("a layer cannot import a higher one, whatever MAY_IMPORT allows", () => {
  assertEquals(lintFaults(plantImport("lib/base/state/a.ts", "../../cluster/consensus/mod.ts")), [
    "lib/base/state/a.ts: imports: consensus is above the layer base",
  ]);
});

Deno.test("tests import scripts, and scripts import tests/support, but not the other way", () => {
  const imports = [
    { from: "tests/a_test.ts", of: "../scripts/dev/a.ts", faults: 0 },
    { from: "tests/a_test.ts", of: "./prove/support/a.ts", faults: 1 },
    { from: "tests/prove/a.ts", of: "../hosting/web/a.ts", faults: 1 },
    { from: "scripts/a.ts", of: "../tests/support/a.ts", faults: 0 },
    { from: "scripts/a.ts", of: "../tests/cli/a.ts", faults: 1 },
    { from: "tests/support/a.ts", of: "../../lib/mod.ts", faults: 0 },
    { from: "tests/support/a.ts", of: "../cli/a.ts", faults: 1 },
    { from: "tests/support/a.ts", of: "../prove/a.ts", faults: 1 },
    { from: "tests/support/a.ts", of: "../../scripts/package/npm.ts", faults: 0 },
  ];
  for (const { from, of, faults } of imports) {
    assertEquals(lintFaults(plantImport(from, of)).length, faults, `${from} imports ${of}`);
  }
});

Deno.test("no file imports itself, by however many steps", () => {
  const ours = OUR_CODE.filter(({ path }) => !/^tests\/(?!support\/)/.test(path));
  assertEquals(circularFiles(ours), []);
});

Deno.test("a node starts without what it may never use: no database, no checksums", () => {
  const node = ["lib/cli/mod.ts", "lib/cli/commands/node_command.ts"];
  const standard = (names: string[]) => names.map((name) => `npm:deno-std@1.4.0/${name}.js`);
  const ofLibrary = [...standard(["data_structures/binary_heap", "uuid/v7"]), "npm:leven@4.1.0"];
  const ofCommands = [...standard(["cli/parse_args", "fmt/colors"]), "npm:fast-string-width@3.0.2"];
  assertEquals(loadedWith(node, PROGRAM), [...ofLibrary, ...ofCommands].toSorted());
  assertEquals(loadedWith(["lib/mod.ts"], PROGRAM), ofLibrary);
  const planted = [
    plant("lib/a.ts", 'import "node:zlib";\nimport { type B } from "./b.ts";\n'),
    plant("lib/b.ts", 'import type { C } from "node:sqlite";\nawait import("./c.ts");\n'),
    plant("lib/c.ts", 'export * from "node:fs";\n'),
  ];
  assertEquals(loadedWith(["lib/a.ts"], planted), ["node:zlib"]);
});

Deno.test("what runs programs is loaded with the first of them, and not by a node without any", () => {
  const node = ["lib/cli/mod.ts", "lib/cli/commands/node_command.ts", "lib/mod.ts"];
  const ofPrograms = filesUnder("lib/hosting/workers/").filter((path) =>
    /workers\/\w+\//.test(path)
  );
  assertEquals([...allLoadedWith(node, PROGRAM)].filter((path) => ofPrograms.includes(path)), []);
  const serving = allLoadedWith(["lib/cli/commands/serve_command.ts"], PROGRAM);
  assertEquals(serving.has("lib/hosting/workers/programs/programs.ts"), true);
});

Deno.test("a node loads the code that manages queues, transactions and events only on first use", () => {
  const loaded = allLoadedWith(["lib/cli/mod.ts", "lib/cli/commands/node_command.ts"], PROGRAM);
  const lazy = [
    "lib/messaging/pubsub/subscribers.ts",
    "lib/messaging/queues/embedded/master_term.ts",
    "lib/messaging/transactions/client/sql_branch.ts",
    "lib/messaging/transactions/hosted_branch.ts",
    "lib/messaging/transactions/master.ts",
  ];
  assertEquals(lazy.filter((path) => !PROGRAM.some((file) => file.path === path)), []);
  assertEquals(lazy.filter((path) => loaded.has(path)), []);
});

Deno.test("an idle member with deploys loads no HTTP server, client or layer unpacking", () => {
  const roots = ["agent", "master", "exec", "patroni_store/gateway"].map((name) =>
    `lib/hosting/apps/${name}/mod.ts`
  );
  const loaded = allLoadedWith([...roots, "lib/cli/startup/secured_start.ts"], PROGRAM);
  const lazy = [
    "node:http",
    "lib/messaging/client/mod.ts",
    "lib/hosting/apps/images/unpack/mod.ts",
  ];
  assertEquals(lazy.filter((path) => loaded.has(path)), []);
});

Deno.test("a command loads a client, and nothing of what only a node does", () => {
  const command = ["lib/cli/mod.ts", "lib/cli/commands/members_command.ts"];
  const directories = [
    "cluster/admin",
    "cluster/bootstrap",
    "cluster/consensus",
    "cluster/membership",
    "hosting/workers",
    "node",
  ];
  const ofNodes = [
    ...directories.flatMap((directory) => filesUnder(`lib/${directory}/`)),
    ...filesUnder("lib/cluster/state/").filter((path) => /state\/\w+\.ts/.test(path)),
  ];
  assertEquals([...allLoadedWith(command, PROGRAM)].filter((path) => ofNodes.includes(path)), []);
});

Deno.test("files of types alone are not loaded", () => {
  const node = ["lib/cli/mod.ts", "lib/cli/commands/node_command.ts"];
  const loaded = allLoadedWith(node, PROGRAM);
  const runs =
    /^export (?:async |abstract )?(?:class|const|enum|function|let)\b|^export (?:\*|\{)|^import /m;
  const idle = PROGRAM.filter(({ path, text }) => loaded.has(path) && !runs.test(text));
  assertEquals(idle.map(({ path }) => path), []);
});

Deno.test("files are named in snake_case after an idea", () => {
  assertEquals(TREE.map(({ path }) => path).flatMap(nameFaults), []);
});

Deno.test("nothing is unfinished by its own words, tied to one machine or to one registry", () => {
  assertEquals(TREE.flatMap(wordFaults), []);
});

Deno.test("every folder has a door that says what is behind it", () => {
  assertEquals(doorFaults(PROGRAM), []);
});

Deno.test("an export without a doc is found, and overloads share one", () => {
  const planted = [
    "/** Says hello. */",
    "export function greet(name: string): void;",
    "export function greet(): void {}",
    "",
    "export const silent = 1;",
  ].join("\n");
  assertEquals(lintFaults(plant("lib/base/core/greet.ts", planted)), [
    "lib/base/core/greet.ts: export-docs: silent has no doc",
  ]);
});

Deno.test("the top of the tree holds only what belongs there", () => {
  const names = [...Deno.readDirSync(TOP)].map(({ name }) => name);
  assertEquals(topLevelFaults(names, Deno.readTextFileSync(new URL(".gitignore", TOP))), []);
});

Deno.test("an import against the direction is found", async (t) => {
  const broken: [from: string, specifier: string][] = [
    ["lib/base/core/a.ts", "../wire/mod.ts"],
    ["lib/base/wire/a.ts", "../transport/mod.ts"],
    ["lib/base/transport/a.ts", "../rpc/mod.ts"],
    ["lib/base/rpc/a.ts", "../../cluster/membership/mod.ts"],
    ["lib/cluster/membership/a.ts", "../consensus/mod.ts"],
    ["lib/cluster/membership/swim/a.ts", "../mod.ts"],
    ["lib/cluster/consensus/a.ts", "../state/mod.ts"],
    ["lib/cluster/consensus/raft/a.ts", "../../membership/swim/mod.ts"],
    ["lib/cluster/state/a.ts", "../services/mod.ts"],
    ["lib/cluster/bootstrap/a.ts", "../services/mod.ts"],
    ["lib/cluster/services/a.ts", "../../base/io/mod.ts"],
    ["lib/messaging/client/a.ts", "../../cluster/membership/mod.ts"],
    ["lib/cluster/rehearsal/a.ts", "../consensus/mod.ts"],
    ["lib/base/io/a.ts", "../transport/mod.ts"],
    ["lib/base/io/a.ts", "../../node/mod.ts"],
    ["lib/node/a.ts", "../base/io/mod.ts"],
    ["lib/node/a.ts", "../cli/mod.ts"],
    ["lib/cli/a.ts", "../base/io/mod.ts"],
    ["lib/cli/a.ts", "../cluster/consensus/mod.ts"],
    ["lib/cli/a.ts", "../../main.ts"],
    ["lib/mod.ts", "./cli/mod.ts"],
    ["lib/node/a.ts", "../base/core/ids.ts"],
    ["lib/cluster/consensus/a.ts", "./raft/log.ts"],
    ["lib/cli/a.ts", "./terminal/table.ts"],
    ["lib/cli/commands/a.ts", "../terminal/table.ts"],
    ["lib/cluster/state/store/a.ts", "node:crypto"],
    ["lib/base/rpc/pending_calls.ts", "node:crypto"],
    ["lib/base/wire/a.ts", "npm:hono"],
    ["lib/cluster/membership/swim/a.ts", "@std/uuid/v7"],
    ["lib/base/core/a.ts", "../std/uuid/v7.ts"],
    ["lib/elsewhere/a.ts", "../base/core/mod.ts"],
  ];
  for (const [from, specifier] of broken) {
    await t.step(`${from} imports ${specifier}`, () => {
      assertEquals(lintFaults(plantImport(from, specifier)).length, 1);
    });
  }
});

Deno.test("an import along the direction is let through", async (t) => {
  const sound: [from: string, specifier: string][] = [
    ["lib/base/core/a.ts", "./b.ts"],
    ["lib/base/core/a.ts", "../std/data_structures/binary_heap.ts"],
    ["lib/base/wire/a.ts", "../core/mod.ts"],
    ["lib/cluster/membership/a.ts", "./swim/mod.ts"],
    ["lib/cluster/membership/swim/a.ts", "../../../base/core/mod.ts"],
    ["lib/cluster/consensus/a.ts", "../membership/mod.ts"],
    ["lib/cluster/state/a.ts", "../consensus/mod.ts"],
    ["lib/cluster/services/a.ts", "../state/mod.ts"],
    ["lib/cluster/rehearsal/a.ts", "../membership/swim/mod.ts"],
    ["lib/base/io/a.ts", "../wire/mod.ts"],
    ["lib/base/io/a.ts", "node:net"],
    ["lib/node/a.ts", "../cluster/bootstrap/mod.ts"],
    ["lib/cli/commands/a.ts", "../flags.ts"],
    ["lib/cli/a.ts", "@std/cli/parse-args"],
    ...[...COMPOSITION_ROOTS].map((root): [string, string] => [
      root,
      `./${"../".repeat(root.split("/").length - 1)}lib/base/io/mod.ts`,
    ]),
  ];
  for (const [from, specifier] of sound) {
    await t.step(`${from} imports ${specifier}`, () => {
      assertEquals(lintFaults(plantImport(from, specifier)), []);
    });
  }
});

Deno.test("files in a circle are found, and not those that lead to it or away from it", () => {
  const planted = [
    plantImport("lib/base/core/a.ts", "./b.ts"),
    plantImport("lib/base/core/b.ts", "./c.ts"),
    plantImport("lib/base/core/c.ts", "./b.ts"),
    plantImport("lib/base/core/d.ts", "./c.ts"),
    plant("lib/base/core/e.ts", ""),
  ];
  planted[2] = plant(
    "lib/base/core/c.ts",
    'import type { B } from "./b.ts";\nexport * from "./e.ts";\n',
  );
  assertEquals(circularFiles(planted), ["lib/base/core/b.ts", "lib/base/core/c.ts"]);
});

Deno.test("every form of import is read, and none that stands in a comment or a string", () => {
  const text = [
    'import a from "./a.ts";',
    'import type { B } from "./b.ts";',
    "import {\n  c,\n} from './c.ts';",
    'import "./d.ts";',
    'export * from "./e.ts";',
    'export { f } from "./f.ts";',
    'const g = () => import("./g.ts");',
    '// import h from "./h.ts";',
    '/* import i from "./i.ts"; */',
    'const j = `import j from "./j.ts"`;',
  ].join("\n");
  assertEquals(
    importsOf(plant("lib/base/core/x.ts", text)),
    ["a", "b", "c", "d", "e", "f", "g"].map((name) => `./${name}.ts`),
  );
});

Deno.test("a pure folder that reaches for the world is found", async (t) => {
  const broken = [
    "const a = Date.now();",
    "const a = Math.random();",
    "const a = Deno.pid;",
    "const a = performance.now();",
    "const a = crypto.randomUUID();",
    "setTimeout(() => {}, 1);",
    "setInterval(() => {}, 1);",
    "queueMicrotask(() => {});",
    "const a = globalThis;",
    "const a = process.env;",
    'fetch("x");',
    'console.log("x");',
    "async function a() {}",
    "const a = `${Date.now()}`;",
    "const a = true ? Date : undefined;",
    "const a = { Date };",
    "let a: Promise<void>;",
    "const a = async () => {};",
    "class A { async b() {} }",
  ];
  for (const text of broken) {
    await t.step(text, () => {
      assertEquals(lintFaults(plant("lib/cluster/state/store/a.ts", text)).length, 1);
    });
  }
});

Deno.test("a pure folder may speak of the world, and a shell may use it", () => {
  const spoken = '// Date.now() and async\nconst a = "Deno.pid";\nthis.process(a);\n' +
    "b.performance = 1;\nconst c = { Date: 1, fetch() {} };\nfunction d(process: number) {}";
  assertEquals(lintFaults(plant("lib/cluster/state/store/a.ts", spoken)), []);
  assertEquals(lintFaults(plant("lib/base/io/a.ts", "const a = Date.now();")), []);
});

Deno.test("a name of a file or an export that breaks the rule is found", () => {
  for (
    const path of [
      "lib/base/core/camelCase.ts",
      "lib/base/core/kebab-case.ts",
      "lib/base/core/string_utils.ts",
    ]
  ) {
    assertEquals(nameFaults(path).length, 1, path);
  }
  assertEquals(nameFaults("lib/helpers/a.ts").length, 1);
  assertEquals(nameFaults("lib/base/core/frame_decoder.ts"), []);
  assertEquals(lintFaults(plant("tests/a.ts", "export class LinkManager {}")).length, 1);
  assertEquals(lintFaults(plant("tests/a.ts", "export class LinkOwner {}")), []);
});

Deno.test("a listener of its own on a signal is found", () => {
  const listening = 'signal?.addEventListener("abort", end);';
  assertEquals(lintFaults(plant("lib/messaging/client/a.ts", listening)).length, 1);
  assertEquals(lintFaults(plant("lib/base/core/waiting/on_abort.ts", listening)), []);
  const others = 'signal.addEventListener(name, end);\nsocket.addEventListener("close", end);';
  assertEquals(lintFaults(plant("lib/messaging/client/a.ts", others)), []);
});

Deno.test("a dependency that is filled in after construction is found", () => {
  const found: [path: string, text: string, faults: number][] = [
    ["lib/base/rpc/a.ts", "class A { allows = () => true; }", 1],
    ["lib/base/rpc/a.ts", "class A { transact!: B; }", 1],
    ["lib/base/rpc/a.ts", "class A { constructor(b) { b.registry.allows = c; } }", 1],
    ["lib/node/wiring.ts", "acceptor.gatekeeper = reception;", 1],
    ["lib/base/rpc/a.ts", "class A { readonly b = () => 1; #c = () => 1; count = 0; }", 0],
    ["lib/base/rpc/a.ts", "class A { constructor(b) { this.b = b; } c(d) { d.e = 1; } }", 0],
  ];
  for (const [path, text, faults] of found) {
    assertEquals(lintFaults(plant(path, text)).length, faults, text);
  }
});

Deno.test("unfinished work, a machine's path and a registry's host are found", () => {
  const broken = [
    `// ${"TO" + "DO"}: later`,
    `// ${"FIX" + "ME"}`,
    `cd /${"home"}/ada/x`,
    `${"registry"}.npmjs.org`,
  ];
  for (const text of broken) assertEquals(wordFaults(plant("README.md", text)).length, 1, text);
  assertEquals(wordFaults(plant("README.md", `the path a/${"work"}/b, a mastodon`)), []);
});

Deno.test("a folder without a door, or with a door that says nothing, is found", () => {
  assertEquals(doorFaults([plant("lib/base/wire/frame.ts", "")]), ["lib/base/wire: has no mod.ts"]);
  assertEquals(
    doorFaults([plant("lib/base/wire/mod.ts", 'export * from "./frame.ts";')]).length,
    1,
  );
  assertEquals(
    doorFaults([plant("lib/base/wire/mod.ts", "/**\n * Frames.\n *\n * @module\n */\n")]),
    [],
  );
});

Deno.test("a stray file at the top of the tree is found", () => {
  const names = ["lib", "dist", "notes.md"];
  assertEquals(topLevelFaults(names, "/dist/\n"), [
    "notes.md: does not belong at the top of the tree",
  ]);
});

Deno.test("the map names every folder of the program, and only files that there are", () => {
  const map = Deno.readTextFileSync(new URL("lib/README.md", TOP));
  const folders = new Set(
    PROGRAM.map(({ path }) => /^lib\/([^/]+)\//.exec(withoutLayer(path))?.[1]).filter((name) =>
      name !== "std"
    ),
  );
  const isNamed = (name: string | undefined) => name === undefined || map.includes(`\`${name}\``);
  assertEquals([...folders].filter((name) => !isNamed(name)), []);
  const named = [...map.matchAll(/`((?:[a-z_]+\/)+[a-z_]+\.(?:ts|md))`/g)].map(([, path]) => path);
  const there = new Set([...OUR_CODE.map(({ path }) => path), "lib/README.md"]);
  assertEquals(named.filter((path) => !there.has(`lib/${path}`) && !there.has(`${path}`)), []);
});

Deno.test("doors name the files that there are, and all of them where they say who owns what", () => {
  assertEquals(doorTableFaults(PROGRAM), []);
});

Deno.test("a door that names no file, or leaves one out, is found", () => {
  const doc =
    "/**\n * Frames.\n *\n * | owns | file |\n * | a | `gone.ts` |\n *\n * @module\n */\n";
  const planted = [plant("lib/base/wire/mod.ts", doc), plant("lib/base/wire/frame.ts", "")];
  assertEquals(doorTableFaults(planted), [
    "lib/base/wire/mod.ts: there is no gone.ts",
    "lib/base/wire/mod.ts: does not say what lib/base/wire/frame.ts is for",
  ]);
});
