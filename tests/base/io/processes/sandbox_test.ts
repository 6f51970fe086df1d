import { assert, assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import {
  CannotRun,
  ClusterError,
  type ProgramEnd,
  type ProgramStart,
  STOP_SIGNALS,
  type UsageOfGroups,
} from "../../../../lib/base/core/mod.ts";
import { Guard } from "../../../../lib/base/io/processes/guard.ts";
import { SystemProcesses } from "../../../../lib/base/io/processes/mod.ts";
import { processTable } from "../../../../lib/base/io/processes/process_table.ts";
import { sttyInSandbox } from "../../../../lib/base/io/processes/pseudo_terminal.ts";
import { sandboxProcesses } from "../../../../lib/base/io/processes/sandbox_processes.ts";
import { innerScript, OUTER } from "../../../../lib/base/io/processes/sandbox_scripts.ts";
import { NEEDS_BUBBLEWRAP } from "../../../support/bubblewrap.ts";
import { eventually } from "../../../support/eventually.ts";
import { inFolder } from "../../../support/in_folder.ts";

const HOUR_MS = 3_600_000;

class Machine {
  readonly processes = new SystemProcesses();
  readonly isolation;

  constructor(readonly folder: string) {
    this.isolation = { release: `${folder}/data/one`, home: `${folder}/data/home`, volumes: [] };
    Deno.mkdirSync(this.isolation.release, { recursive: true });
  }

  isolate(visible: string[] = [], hidden: string[] = []) {
    return this.processes.isolate(`${this.folder}/data`, { visible, hidden });
  }

  spawn(script: string, more: Partial<ProgramStart> = {}) {
    const lines: string[] = [];
    const line = (text: string) => void lines.push(text);
    const { promise: end, resolve: ended } = Promise.withResolvers<ProgramEnd>();
    const { promise: leaderEnd, resolve: leaderEnded } = Promise.withResolvers<ProgramEnd>();
    const process = this.processes.spawn(
      { command: ["sh", "-c", script], isolation: this.isolation, ...more },
      { line, errorLine: line, tooLong() {}, writable() {}, leaderEnded, ended },
    );
    return {
      process,
      lines,
      end,
      leaderEnd,
      up: () => eventually("its output", () => lines.includes("up")),
    };
  }

  async run(script: string, more?: Partial<ProgramStart>) {
    const { lines, end } = this.spawn(script, more);
    return { ...await end, text: lines.join("\n") };
  }
}

function test(name: string, body: (machine: Machine) => Promise<void>) {
  Deno.test(name, NEEDS_BUBBLEWRAP, () =>
    inFolder(async (folder) => {
      const machine = new Machine(folder);
      await machine.isolate();
      await body(machine);
    }));
}

test("an isolated program's exit code or signal is reported as it was", async (machine) => {
  await Promise.all([
    ...[0, 3, 137, 143, 255].map(async (code) =>
      assertEquals(await machine.run(`exit ${code}`), { code, signal: null, text: "" })
    ),
    ...["KILL", "TERM", "SEGV", "ABRT", "HUP", "PIPE"].map(async (name) => {
      const { code, signal } = await machine.run(`ulimit -c 0; kill -s ${name} $$`);
      assertEquals([code, signal], [null, `SIG${name}`]);
    }),
  ]);
  const { code, text } = await machine.run("", { command: ["/opt/absent"] });
  assertMatch(`${code} ${text}`, /^127 .*\/opt\/absent.*--install.*--isolate-path.*CRLF/s);
});

test("a signal is also reported where /bin/sh is bash", async () => {
  for (const name of ["TERM", "HUP", "KILL"]) {
    const script = `exec sh -c 'kill -s ${name} $$'`;
    const bash = (text: string) => ["--posix", "-c", text, "sh"];
    const args = [...bash(OUTER), "bash", ...bash(innerScript()), String(script.length)];
    const child = new Deno.Command("bash", { args, stdin: "piped" }).spawn();
    await new Blob([script]).stream().pipeTo(child.stdin);
    assertEquals((await child.status).signal, `SIG${name}`);
  }
});

test("an isolated program has all the time that it needs to stop", async (machine) => {
  const graceful = "trap 'echo stopping; read -r _; echo clean; exit 7' TERM; echo up; " +
    "while :; do sleep 0.05; done 2>/dev/null";
  for (const isWrapped of [false, true]) {
    const { process, lines, end, leaderEnd, up } = machine
      .spawn(isWrapped ? `sh -c "${graceful}"; exit` : graceful);
    await up();
    process.kill("TERM");
    await (isWrapped ? leaderEnd : eventually("its output", () => lines.includes("stopping")));
    process.write("go on");
    const { code, signal } = await end;
    assertEquals([signal ?? code, lines], [isWrapped ? "SIGTERM" : 7, ["up", "stopping", "clean"]]);
  }
});

test("each stopSignal reaches an isolated program, also behind a shell", async (machine) => {
  await Promise.all(STOP_SIGNALS.map(async (stopSignal) => {
    const server = `trap 'read -r _; echo clean; exit' ${stopSignal.slice(3)}; echo up; ` +
      "while :; do sleep 0.1; done";
    const { process, lines, end, up } = machine
      .spawn('ulimit -c 0; sh -c "$SERVER"; exit', { stopSignal, env: { SERVER: server } });
    await up();
    process.kill("TERM");
    process.end();
    await end;
    assert(lines.includes("clean"), stopSignal);
  }));
});

test("a sandbox ends with its program's group, also before it has started", async (machine) => {
  await machine.run("exec 9> lock; flock 9; setsid sleep 600 &");
  assertEquals((await machine.run("flock -n lock true")).code, 0);
  const { process, end } = machine.spawn("exec sleep 600");
  process.kill("TERM");
  assert((await end).code !== 0);
});

test("variables and arguments of any text reach an isolated program unchanged", async (machine) => {
  let seed = 55;
  const pieces = [..."'\"\\$`{}()#;&|<>*~ \t\n\r-._aB1\u00e9\u{1f600}", "${HOME}", "$(id)", "\\c"];
  const text = () =>
    Array.from({ length: 6 }, () => pieces[(seed = seed * 48_271 % 2_147_483_647) % pieces.length])
      .join("");
  const names = Array.from({ length: 200 }, (_, index) => index % 2 ? `V${index}` : text());
  const env = Object.fromEntries([...names, "UID", "OPTIND", "IFS"].map((name) => [name, text()]));
  env["LARGE"] = "x".repeat(100_000);
  const printed = async (...command: string[]) => {
    const parts: BlobPart[] = [];
    const bytes = (_: string, part: Uint8Array) => Promise.resolve(void parts.push(part.slice()));
    const start = { command, env, isolation: machine.isolation };
    await (await machine.processes.startCommand(start, { bytes })).ended;
    return (await new Blob(parts).text()).split("\0").slice(0, -1);
  };
  const own = /^(PATH|LANG|LC_ALL|TZ|HOME|USER|LOGNAME|PWD|SHLVL|MUSTER_EXEC_ID)=/;
  const seen = (await printed("env", "-0")).filter((each) => !own.test(each));
  assertEquals(seen.sort(), Object.entries(env).map((each) => each.join("=")).sort());
  assertEquals(await printed("printf", "%s\\0", ...names), names);
  assertThrows(() => machine.spawn("", { env: { A: "\0" } }), CannotRun, "NUL");
});

test("only the program has its variables, and only it is measured", async (machine) => {
  const { process, end, up } = machine
    .spawn("echo up; read -r _", { env: { LD_LIBRARY_PATH: "/canary" }, secrets: { S: "canary" } });
  await up();
  const { wrappers, program } = sandboxProcesses(await processTable(), process.pid);
  const has = (file: string) =>
    [...wrappers, program]
      .map((row) => Deno.readTextFileSync(`/proc/${row?.pid}/${file}`).includes("canary"));
  assertEquals(has("environ"), [false, false, false, false, true]);
  assertEquals(has("cmdline").includes(true), false);
  const usage = await new Promise((told) => machine.processes.usage([process.pid], told));
  const { pid, residentBytes = 0 } = (usage as UsageOfGroups).get(process.pid) ?? {};
  assertEquals(pid, program?.pid);
  assert(residentBytes > 0 && residentBytes < 2 * Number(program?.residentBytes));
  process.end();
  await end;
});

test("an isolated command's terminal is resized, and hung up before it is killed", async (machine) => {
  let text = "";
  const bytes = (_: string, part: Uint8Array) =>
    Promise.resolve(void (text += new TextDecoder().decode(part)));
  const script = "trap '' TERM; trap 'touch saved; exit' HUP; trap 'stty size' WINCH; stty size; " +
    "while :; do sleep 0.05; done";
  const { isolation } = machine;
  const start = { command: ["sh", "-c", script], isolation, stopTimeoutMs: HOUR_MS };
  const window = { columns: 80, rows: 24 };
  const command = await machine.processes.startCommand(start, { bytes }, { window });
  await eventually("its output", () => text.includes("24 80"));
  command.resize({ columns: 99, rows: 33 });
  await eventually("its output", () => text.includes("33 99"));
  command.stop();
  await command.ended;
  assert(Deno.statSync(`${isolation.release}/saved`).isFile);
});

test("a resize opens no terminal of the host that a sandbox links to", async ({ folder }) => {
  Deno.symlinkSync("/dev/ptmx", `${folder}/ptmx`);
  Deno.symlinkSync("/dev/pts", `${folder}/pts`);
  assertEquals(await sttyInSandbox(folder, "ptmx", ["size"]), "");
  assertEquals(await sttyInSandbox(`${folder}/pts`, "../ptmx", ["size"]), "");
});

Deno.test("a terminal is killed at once if its sandbox has not started it yet", async () => {
  const guard = new Guard({
    signal: "SIGKILL",
    stopTimeoutMs: HOUR_MS,
    mark: { MARK: crypto.randomUUID() },
  });
  const unmarked = new Deno.Command("sleep", { args: ["20"], detached: true }).spawn();
  await guard.watch(-unmarked.pid);
  await guard.stop();
  assertEquals((await unmarked.status).signal, "SIGKILL");
});

test("a visible path is read-only, and the node's files in it stay hidden", async (machine) => {
  const { folder } = machine;
  for (const name of ["tool", "token", "data/key"]) {
    Deno.writeTextFileSync(`${folder}/${name}`, `${name}\n`);
  }
  await inFolder(async (other) => {
    Deno.symlinkSync(folder, `${other}/link`);
    await machine.isolate([`${other}/link`], [`${folder}/token`, `${folder}/later`]);
    Deno.writeTextFileSync(`${folder}/later`, "later\n");
    const script = `exec 2>&-; cd ${other}/link; cat tool token later data/key; ` +
      "for path in new /new /usr /etc /proc/sys/kernel/hostname . ~ /tmp /var/tmp data/one; do " +
      "test -w $path && echo $path; done; getent passwd $(id -u) | cut -d: -f6";
    const seen = (await machine.run(script)).text.split("\n");
    assertEquals(seen, ["tool", "/run/home", "/tmp", "/var/tmp", "data/one", "/run/home"]);
  });
  for (const path of ["/", "/run", "/tmp", "/proc/1", "/etc/muster", `${folder}/data/one`]) {
    await assertRejects(() => machine.isolate([path]), ClusterError, "must stay private");
  }
  assertMatch((await machine.isolate([`${folder}/typo`])).join(), /typo does not exist/);
});

test("a visible path and the data directory may be in /var/tmp", async () => {
  const folder = Deno.makeTempDirSync({ dir: "/var/tmp" });
  try {
    const machine = new Machine(folder);
    Deno.writeTextFileSync(`${folder}/tool`, "tool\n");
    await machine.isolate([`${folder}/tool`]);
    const { code, text } = await machine.run(`cat ${folder}/tool && touch own /var/tmp/own`);
    assertEquals([code, text], [0, "tool"]);
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
});

test("a volume may contain neither a file of the node nor a visible path", async (machine) => {
  const { folder, isolation } = machine;
  const at = (name: string): string => `${folder}/${name}`;
  for (const name of ["real", "linked", "shared/bin"]) {
    Deno.mkdirSync(at(name), { recursive: true });
  }
  Deno.symlinkSync(at("real/token"), at("linked/token"));
  await machine.isolate([at("shared/bin")], [at("linked/token")]);
  const run = (name: string) =>
    machine.run("true", { isolation: { ...isolation, volumes: [at(name)] } });
  for (const name of ["real", "real/", "linked", "shared"]) {
    await assertRejects(() => run(name), Error, "must not contain");
  }
  assertEquals((await run("shared/bin")).code, 0);
});
