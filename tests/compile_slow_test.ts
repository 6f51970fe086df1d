import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { createHash } from "node:crypto";
import { gunzipSync } from "node:zlib";
import { architectureOf, packageName } from "../lib/cli/package/mod.ts";
import { commitOfTree } from "../scripts/package/bundle.ts";
import { tryProgram } from "../scripts/package/try_binary.ts";
import { VERSION } from "../lib/base/core/mod.ts";
import { Child, MAIN } from "./support/child.ts";
import { onTerminal, WHY_NOT } from "./cli/terminal.ts";
import { assertServesConsole } from "./support/console_assets.ts";
import { builtModules, NPM_INSTALL } from "./support/npm_package.ts";
import { denoArchive, uploadedPackage } from "./support/uploaded_package.ts";

const TOP = new URL("../", import.meta.url);
/** The exit code of scripts/package/compile.ts when the runtime to embed is not to be had. */
const NO_DENORT_EXIT_CODE = 3;

interface Build {
  output: string;
  code: number;
  /** Its standard output. */
  paths: string;
  /** Its standard error. */
  report: string;
}

/** Compiles for this platform into a folder of its own. */
async function build(): Promise<Build> {
  const output = await Deno.makeTempDir({ prefix: "muster-compile-" });
  const flags = ["--modules", await builtModules(), "--output", output];
  const { code, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["task", "--quiet", "compile", ...flags],
    cwd: TOP,
    // A node that read MUSTER_EXPECT would refuse to start.
    env: { NO_COLOR: "1", MUSTER_EXPECT: "never" },
    stdin: "null",
  }).output();
  const decoder = new TextDecoder();
  return { output, code, paths: decoder.decode(stdout), report: decoder.decode(stderr) };
}

const BUILD = await build();
// Whether there is a runtime to embed is known only once the build has tried, and a test says
// `ignored` before it runs.
const isIgnored = BUILD.code === NO_DENORT_EXIT_CODE;
const reason = isIgnored ? " (ignored: denort cannot be downloaded and DENORT_BIN is not set)" : "";
const binary = `${BUILD.output}/muster-${Deno.build.target}${
  Deno.build.os === "windows" ? ".exe" : ""
}`;
globalThis.addEventListener("unload", () => Deno.removeSync(BUILD.output, { recursive: true }));

/** What a program prints that may take as long as it likes. */
async function outputOf([program = "", ...args]: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await new Deno.Command(program, { args, stdin: "null" })
    .output();
  const decoder = new TextDecoder();
  assertEquals(code, 0, decoder.decode(stderr));
  return decoder.decode(stdout);
}

/** What the binary uploads to a server, if the registry answers with this machine's Deno. */
async function packageFor(machine: string): Promise<Uint8Array> {
  await using registry = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    async () => new Response(await denoArchive()),
  );
  const env = { NPM_CONFIG_REGISTRY: `http://127.0.0.1:${registry.addr.port}` };
  return await uploadedPackage(binary, machine, env);
}

let uploaded: Promise<Uint8Array> | undefined;

/** The binary's package for this machine, which takes seconds to make. */
function ownPackage(): Promise<Uint8Array> {
  return uploaded ??= packageFor(Deno.build.arch);
}

/** The checks in a report, like `join: ok`. */
function verdictsIn(report: string): string[] {
  const lines = report.matchAll(/^ {2}(\S.*?) {2,}(ok|not run|FAILED): /gm);
  return Array.from(lines, ([, name, verdict]) => `${name}: ${verdict}`);
}

const ALL_OK = ["join: ok", "failover: ok", "secured node: ok", "HTTP proxy: ok"];

Deno.test({
  name: `the program compiles for this platform, with its checksum${reason}`,
  ignore: isIgnored,
  async fn() {
    assertEquals(BUILD.code, 0, BUILD.report);
    assertEquals(BUILD.paths, `${await Deno.realPath(binary)}\n`);
    const digest = await crypto.subtle.digest("SHA-256", await Deno.readFile(binary));
    assertEquals(
      await Deno.readTextFile(`${BUILD.output}/SHA256SUMS`),
      `${new Uint8Array(digest).toHex()}  ${binary.slice(BUILD.output.length + 1)}\n`,
    );
  },
});

Deno.test({
  name: `the task tries the binary, and says what its runtime cannot run${reason}`,
  ignore: isIgnored || BUILD.code !== 0,
  async fn() {
    const { runtime } = JSON.parse(await outputOf([binary, "version", "--json"]));
    const verdicts = verdictsIn(BUILD.report);
    // `DENORT_BIN` may be an older runtime.
    if (!/\b2\.[0-8]\./.test(runtime)) return assertEquals(verdicts, ALL_OK);
    assertEquals(verdicts, [...ALL_OK.slice(0, 2), "secured node: not run", "HTTP proxy: not run"]);
    assertStringIncludes(BUILD.report, "Secured clusters need Deno 2.9");
    assertStringIncludes(BUILD.report, "the HTTP proxy needs Deno 2.9");
  },
});

Deno.test({
  name: `the binary serves the status page and the console${reason}`,
  ignore: isIgnored || BUILD.code !== 0,
  async fn() {
    const flags = ["--myport", "0", "--makeMasterOnError", "--http", "0"];
    const node = new Child([binary, ...flags, "--data", `${BUILD.output}/console`]);
    try {
      const [, page = ""] = await node.printed(/status page: (\S+)\s/);
      for (const file of ["", "assets/page.js", "assets/uplot.js"]) {
        const response = await fetch(`${page}${file}`);
        assertEquals(response.status, 200, file);
        assert((await response.text()).length > 1_000, file);
      }
      await assertServesConsole(page);
    } finally {
      await node.kill();
    }
  },
});

Deno.test({
  name: `the binary says its version, commit and runtime${reason}`,
  ignore: isIgnored || BUILD.code !== 0,
  async fn() {
    const { out } = await new Child([binary, "version", "--json"]).ended();
    const { version, commit, runtime, target } = JSON.parse(out);
    assertEquals([version, target], [VERSION, Deno.build.target]);
    assertEquals(commit ?? "", await commitOfTree());
    const text = [commit, runtime, target].filter((part) => part !== null).join(", ");
    const { out: shown } = await new Child([binary, "--version"]).ended();
    assertEquals(shown, `muster ${VERSION} (${text})\n`);
  },
});

Deno.test({
  name: `a release has packages: npm installs the binary into an empty folder, and npx runs it${
    reason || WHY_NOT
  }`,
  ignore: isIgnored || BUILD.code !== 0 || WHY_NOT !== "",
  async fn() {
    const folder = await Deno.makeTempDir({ prefix: "muster-npm-" });
    // Compressing the binary itself would take a minute, so a script that execs it stands in.
    const name = binary.slice(BUILD.output.length + 1);
    const standIn = `#!/bin/sh\nexec '${binary}' "$@"\n`;
    const checksum = createHash("sha256").update(standIn).digest("hex");
    await Deno.writeTextFile(`${folder}/${name}`, standIn, { mode: 0o755 });
    await Deno.writeTextFile(`${folder}/SHA256SUMS`, `${checksum}  ${name}\n`);
    const script = new URL("scripts/package/release.ts", TOP).pathname;
    const printed = await outputOf([
      ...[Deno.execPath(), "run", "--allow-all", script, "--own", "--built", "--output", folder],
      ...["--modules", await builtModules(), "--repository", "git@example.com:a/muster.git"],
      // The build has tried this binary.
      "--skip-checks",
    ]);
    const packages = printed.split("\n").filter((line) => line.endsWith(".tgz"));
    const goModule = await Deno.readTextFile(`${folder}/go/go/go.mod`);
    assertStringIncludes(goModule, "module example.com/a/muster.git/go\n");
    assertEquals(packages.length, 2);
    const checked = await outputOf(["env", "-C", folder, "sha256sum", "--check", "SHA256SUMS"]);
    assertStringIncludes(checked, ".tar.gz: OK");
    if (Deno.build.os === "linux") {
      const file = `${folder}/${packageName(architectureOf(Deno.build.arch)!)}`;
      // Another runtime may compress the same archive differently.
      const released = gunzipSync(await Deno.readFile(file));
      assert(released.equals(gunzipSync(await ownPackage())), "the binary makes another package");
    }
    const project = `${folder}/project`;
    await Deno.mkdir(project);
    const there = ["sh", "-c", 'cd "$0" && exec "$@"', project];
    // Without the optional Deno, only the binary's package can provide the command.
    await outputOf([...there, ...NPM_INSTALL, "--omit=optional", ...packages]);
    const out = await outputOf([...there, "npx", "muster", "--version"]);
    assert(out.startsWith(`muster ${VERSION} (`), out);
    const founding = ["--myport", "0", "--clusterip", "127.0.0.1:1", "--makeMasterOnError"];
    const onNpx = onTerminal("env", "-C", project, "npx", "muster", ...founding);
    await onNpx.printed(/^ready /m);
    await onNpx.type("\x03");
    await onNpx.printed(/stopped: got SIGINT/);
    await onNpx.ended();
    // A service manager has no terminal, and signals what it started.
    for (const signal of ["SIGINT", "SIGTERM"] as const) {
      // Through Node.js, as under pnpm and Yarn, and through the shortcut that npx has left.
      const launcher = `${project}/node_modules/.bin/muster`;
      const node = new Child([...signal === "SIGTERM" ? ["node"] : [], launcher, ...founding]);
      await node.printed(/^ready /m);
      node.signal(signal);
      const { code, out } = await node.ended();
      assertEquals(code, 0);
      assert(out.includes(`stopped: got ${signal}`), out);
    }
    const wrong = await new Child([`${project}/node_modules/.bin/muster`, "--nothing"]).ended();
    assertEquals(wrong.code, 2);
    await Deno.remove(folder, { recursive: true });
  },
});

Deno.test({
  name: `the binary carries the projects of muster init${reason}`,
  ignore: isIgnored || BUILD.code !== 0,
  async fn() {
    const libraries = {
      typescript: "vendor/muster/lib/testing/mod.d.ts",
      python: "muster/testing/pytest_plugin/__init__.py",
      go: "third_party/muster/mustertest/cluster.go",
    };
    for (const [language, file] of Object.entries(libraries)) {
      await outputOf([binary, "init", language, `${BUILD.output}/${language}`]);
      assert((await Deno.stat(`${BUILD.output}/${language}/${file}`)).size > 0);
    }
  },
});

/** The verdicts of the binary's checks on another form of the program. */
async function verdictsOf(...program: string[]): Promise<string[]> {
  const lines: string[] = [];
  await tryProgram(program, (line) => lines.push(line)).catch((cause) => {
    throw new Error(lines.join("\n"), { cause });
  });
  return verdictsIn(lines.join("\n"));
}

const HAS_PACKAGE = BUILD.code === 0 && Deno.build.os === "linux";

if (!HAS_PACKAGE) {
  Deno.test("the source passes all checks of a binary", async () => {
    assertEquals(await verdictsOf(Deno.execPath(), "run", "--allow-all", MAIN), ALL_OK);
  });
}

Deno.test({
  name: `without npm, the binary makes a package that passes all checks of a binary${reason}`,
  ignore: !HAS_PACKAGE,
  async fn() {
    const top = await Deno.makeTempDir({ dir: BUILD.output });
    await Deno.writeFile(`${top}/upload`, await ownPackage());
    await outputOf(["tar", "-xzf", `${top}/upload`, "--strip-components=1", "-C", top]);
    assertEquals(await verdictsOf(`${top}/bin/muster`), ALL_OK);
  },
});

Deno.test({
  name: `the binary uploads no Deno of the wrong architecture${reason}`,
  ignore: isIgnored || BUILD.code !== 0 || Deno.build.os !== "linux",
  async fn() {
    const other = Deno.build.arch === "x86_64" ? "aarch64" : "x86_64";
    await assertRejects(() => packageFor(other), Error, "wrong checksum; pass --package");
  },
});

Deno.test("release.ts names what is wrong with its arguments", async () => {
  const script = new URL("scripts/package/release.ts", TOP).pathname;
  const broken: [args: string[], says: RegExp][] = [
    [["--nope"], /--nope/],
    [["--attach", "v0.0.1"], /v0\.0\.1.*whose tag is v/],
    [["--attach", `v${VERSION}`, "--skip-checks"], /leave out --skip-checks/],
    [["--repository", "/srv/muster"], /--repository: expected a git URL/],
    [["--modules", new URL("lib", TOP).pathname], /--modules .*: build it with/],
    [["--own", "--url", "https://example.com/v1"], /--own makes no release/],
  ];
  for (const [args, says] of broken) {
    const program = [Deno.execPath(), "run", "--allow-all", script, ...args];
    const { code, err } = await new Child(program).ended();
    assertEquals([code, says.test(err)], [2, true], err);
  }
});

Deno.test("compile.ts names what is wrong with its arguments", async (t) => {
  const broken: [args: string[], environment: Record<string, string>, says: RegExp][] = [
    [["--nope"], {}, /--nope/],
    [["--target", "sparc"], {}, /sparc.*x86_64-unknown-linux-gnu/],
    [["--all"], { DENORT_BIN: "denort" }, /DENORT_BIN.*unset/],
  ];
  for (const [args, env, says] of broken) {
    await t.step(args.join(" "), async () => {
      const { code, stderr } = await new Deno.Command(Deno.execPath(), {
        args: ["run", "--allow-env", "scripts/package/compile.ts", ...args],
        cwd: TOP,
        env: { ...env, NO_COLOR: "1" },
        stdin: "null",
      }).output();
      assertEquals(code, 2);
      assert(says.test(new TextDecoder().decode(stderr)));
    });
  }
});
