import { assert, assertEquals, assertMatch, assertThrows } from "@std/assert";
import { parseAll } from "deno-std/yaml/parse.js";
import { flagsOf } from "../../lib/cli/access/cluster_access.ts";
import { COMMANDS, nodeCommand } from "../../lib/cli/commands/mod.ts";
import { type ParsedArguments, parseFlags, variableOf } from "../../lib/cli/arguments/flags.ts";
import { formulaOf } from "../../scripts/package/formula.ts";
import { binaryName, TARGETS } from "../../scripts/package/targets.ts";
import { isInstalled } from "../support/is_installed.ts";
import { inFolder } from "../support/in_folder.ts";
import { outputOf } from "../support/output_of.ts";

const FOLDER = new URL("../../scripts/deploy/", import.meta.url);

/** Reads flags of a node as it does; an unknown one is an error. */
async function nodeFlags(args: readonly string[]): Promise<ParsedArguments> {
  return parseFlags(args, flagsOf(await nodeCommand()));
}

/** What a program says of a text in a file; `undefined` where it is not installed. */
async function judgedBy(
  [program = "", ...args]: readonly string[],
  name: string,
  text: string,
): Promise<{ code: number; said: string }> {
  const folder = await Deno.makeTempDir({ prefix: "muster-package-" });
  await Deno.writeTextFile(`${folder}/${name}`, text);
  const { code, stdout, stderr } = await new Deno.Command(program, {
    args: [...args, `${folder}/${name}`],
    stdin: "null",
  }).output();
  await Deno.remove(folder, { recursive: true });
  const decoder = new TextDecoder();
  return { code, said: decoder.decode(stdout) + decoder.decode(stderr) };
}

/** Why a test is ignored that needs a program; empty when it is there. */
function without(program: string): string {
  return isInstalled(program) ? "" : ` (ignored: there is no ${program})`;
}

/** The host, data directory, port and arguments that the entry point starts `muster` with. */
async function inContainer(...args: string[]): Promise<string> {
  const PATH = await Deno.makeTempDir({ prefix: "muster-package-" });
  const variables = ["host", "data", "myport"].map((name) => `"$${variableOf(name)}"`).join(" ");
  await Deno.writeTextFile(`${PATH}/muster`, `#!/bin/sh\nprintf '%s|' ${variables} "$@"`, {
    mode: 0o755,
  });
  const { stdout } = await new Deno.Command("/bin/sh", {
    args: ["entrypoint.sh", ...args],
    cwd: FOLDER,
    env: { PATH },
    clearEnv: true,
  }).output();
  await Deno.remove(PATH, { recursive: true });
  return new TextDecoder().decode(stdout);
}

Deno.test("the Dockerfile copies binaries that are built, and runs flags and commands that exist", async () => {
  const text = await Deno.readTextFile(new URL("Dockerfile", FOLDER));
  const instructions = text.replaceAll(/^#.*\n/gm, "").split("\n").filter((line) => line !== "")
    .map((line) => [line.slice(0, line.indexOf(" ")), line.slice(line.indexOf(" ") + 1)] as const);
  const of = (name: string) =>
    instructions.filter(([each]) => each === name).map(([, rest]) => rest);
  const [source = ""] = of("COPY")[0]?.split(" ") ?? [];
  const shape = new RegExp(`^${source.split("*").map(RegExp.escape).join(".+")}$`);
  const copied = TARGETS.filter((target) => shape.test(`dist/${binaryName(target)}`));
  assertEquals(copied.map(({ os, cpu }) => `${os}-${cpu}`), ["linux-x64", "linux-arm64"]);
  // `uname -m` is how the compiler calls the processors of Linux.
  assert(of("RUN")[0]?.includes('"/dist/muster-$(uname -m)-unknown-linux-gnu"'));
  const entrypoint = JSON.parse(of("ENTRYPOINT")[0] ?? "[]");
  assertEquals(entrypoint[0], "tini");
  assert(of("COPY").includes(`scripts/deploy/entrypoint.sh ${entrypoint.at(-1)}`));
  assertEquals(await inContainer("--name", "a b"), `0.0.0.0|${of("VOLUME")}||--name|a b|`);
  const [port] = String(of("EXPOSE")).split(" ");
  assertEquals(await inContainer("serve", "x"), `0.0.0.0|/data|${port}|serve|x|`);
  const [, checked = ""] = /CMD muster (\w+)/.exec(of("HEALTHCHECK")[0] ?? "") ?? [];
  assert(Object.hasOwn(COMMANDS, checked), checked);
});

Deno.test("the systemd unit and its variables are flags of a node", async () => {
  const unit = await Deno.readTextFile(new URL("systemd/muster.service", FOLDER));
  const [, command = ""] =
    /^ExecStart=\/usr\/local\/bin\/muster (.*) \$MUSTER_FLAGS$/m.exec(unit) ?? [];
  assertEquals((await nodeFlags(command.split(" "))).text("data"), "%S/muster");
  assertMatch(unit, /^OOMPolicy=continue$/m);
  // Hooks need a writable home directory, and releases must be executable.
  assertMatch(unit, /^CacheDirectory=muster$[^]*^Environment=HOME=%C\/muster$/m);
  assertMatch(unit, /^ExecPaths=%S\/muster /m);
  const variables = new Set((await nodeCommand()).flags.map(({ name }) => variableOf(name)));
  const text = await Deno.readTextFile(new URL("systemd/muster.env", FOLDER));
  const named = [...text.matchAll(/^#?(MUSTER_\w+)=/gm)].map(([, name = ""]) => name);
  assert(named.length > 0);
  assertEquals(named.filter((name) => !variables.has(name)), []);
});

const noSystemd = without("systemd-analyze");
Deno.test({
  name: `systemd takes the unit${noSystemd}`,
  ignore: noSystemd !== "",
  fn: async () => {
    const unit = await Deno.readTextFile(new URL("systemd/muster.service", FOLDER));
    // It wants the program to be there.
    const text = unit.replace("/usr/local/bin/muster", Deno.execPath());
    const { code, said } = await judgedBy(["systemd-analyze", "verify"], "muster.service", text);
    // What it says of other units of the machine is not ours.
    assertEquals(said.split("\n").filter((line) => line.includes("muster.service")), []);
    assertEquals(code, 0, said);
  },
});

const noCompose = without("docker-compose");
Deno.test({
  name: `Docker Compose accepts compose.yaml, whose commands are flags of a node${noCompose}`,
  ignore: noCompose !== "",
  fn: async () => {
    const command = ["docker-compose", "config", "--format", "json"];
    const env = { BOOTSTRAP: "--makeMasterOnError", JOIN_TOKEN: "token" };
    const { services } = JSON.parse(await outputOf(command, FOLDER, env));
    assertEquals(Object.keys(services), ["ada", "alan", "grace"]);
    for (const [name, { command }] of Object.entries<{ command: string[] }>(services)) {
      assertEquals((await nodeFlags(command)).text("advertise"), `${name}:8001`);
    }
  },
});

Deno.test("kubernetes.yaml fits the Kubernetes API, and starts a node with known flags", () =>
  inFolder(async (folder) => {
    const [service, set] = parseAll(await Deno.readTextFile(new URL("kubernetes.yaml", FOLDER)));
    // The compiler refuses unknown fields, missing ones and wrong types.
    await Deno.writeTextFile(
      `${folder}/check.ts`,
      `import type { Service } from "kubernetes-types/core/v1.d.ts";
      import type { StatefulSet } from "kubernetes-types/apps/v1.d.ts";
      export const all: [Service, StatefulSet] = ${JSON.stringify([service, set], null, 2)};`,
    );
    await outputOf(
      [Deno.execPath(), "check", "--config", "deno.json", `${folder}/check.ts`],
      new URL("../../", FOLDER),
    );
    await Deno.writeTextFile(`${folder}/muster`, '#!/bin/sh\necho "$@"', { mode: 0o755 });
    const env = { HOSTNAME: "muster-0", PATH: `${folder}:${Deno.env.get("PATH")}` };
    const flags = await outputOf(set.spec.template.spec.containers[0].command, folder, env);
    assertEquals((await nodeFlags(flags.split(" "))).text("advertise"), "muster-0.muster:8001");
  }));

const CHECKSUMS = TARGETS.map((target, at) => `${`${at}`.repeat(64)}  ${binaryName(target)}\n`)
  .join("");

Deno.test("the formula has each binary with its checksum, and misses none", () => {
  const formula = formulaOf("https://example.com/v1", CHECKSUMS);
  const pairs = [...formula.matchAll(/url "(\S+)"\s+sha256 "(\d)/g)].map((
    [, url, sum],
  ) => [url, sum]);
  const expected = TARGETS.flatMap((target, at) =>
    target.os === "win32" ? [] : [[`https://example.com/v1/${binaryName(target)}`, `${at}`]]
  );
  assertEquals(pairs.toSorted(), expected.toSorted());
  assertMatch(formula, /chmod 0755.*\n.*generate_completions/);
  assertThrows(() => formulaOf("https://example.com/v1", ""), Error, "build all targets");
  assertThrows(() => formulaOf('https://example.com/"', CHECKSUMS), Error, "is not an address");
});

const noRuby = without("ruby");
Deno.test({
  name: `the formula is Ruby${noRuby}`,
  ignore: noRuby !== "",
  fn: async () => {
    const formula = formulaOf("https://example.com/v1", CHECKSUMS);
    const { code, said } = await judgedBy(["ruby", "-c"], "muster.rb", formula);
    assertEquals([code, said], [0, "Syntax OK\n"]);
  },
});

const noActionlint = without("actionlint");
Deno.test({
  name: `the workflows are sound${noActionlint}`,
  ignore: noActionlint !== "",
  fn: async () => {
    const folder = new URL("../../.github/workflows/", import.meta.url).pathname;
    const files = [...Deno.readDirSync(folder)].map(({ name }) => `${folder}${name}`);
    const { stdout } = await new Deno.Command("actionlint", {
      args: ["-no-color", "-oneline", ...files],
    }).output();
    assertEquals(new TextDecoder().decode(stdout), "");
  },
});

Deno.test("the workflows pin Ubuntu, and let the checks create user namespaces", () => {
  const folder = new URL("../../.github/workflows/", import.meta.url);
  const textOf = (name: string) => Deno.readTextFileSync(new URL(name, folder));
  for (const { name } of Deno.readDirSync(folder)) {
    assert(!textOf(name).includes("ubuntu-latest"), name);
  }
  assert(/unprivileged_userns=0\n[^]*run: \.ci\/run/.test(textOf("ci.yml")));
});

Deno.test("the workflows run tasks and scripts that exist, with the Deno of the checks", async () => {
  const top = new URL("../../", import.meta.url);
  const { tasks } = JSON.parse(await Deno.readTextFile(new URL("deno.json", top)));
  const checks = await Deno.readTextFile(new URL(".ci/run", top));
  const [, version = ""] = /^version=(\S+)$/m.exec(checks) ?? [];
  for (const name of ["release.yml", "nightly.yml", "prove.yml"]) {
    const text = await Deno.readTextFile(new URL(`.github/workflows/${name}`, top));
    for (const [, task = ""] of text.matchAll(/\$DENO task (\S+)/g)) {
      assert(Object.hasOwn(tasks, task), `${name}: ${task}`);
    }
    for (const [script] of text.matchAll(/scripts\/\S+\.(ts|sh)/g)) {
      await Deno.stat(new URL(script, top));
    }
    assert(text.includes(`deno@${version}\n`), `${name} has another Deno than ${version}`);
  }
});
