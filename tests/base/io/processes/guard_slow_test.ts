import { assert, assertEquals } from "@std/assert";
import { existsSync } from "node:fs";
import { Gate } from "../../../../lib/base/io/processes/gate.ts";
import { eventually } from "../../../support/eventually.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { isAlive } from "../../../support/is_alive.ts";
import type { Crash } from "./crashing_node.ts";

const NODE = new URL("./crashing_node.ts", import.meta.url).pathname;
/** Without `$(seq 600)`, which an early signal would kill. */
const LOOP = "n=0; while [ $((n += 1)) -le 600 ]; do sleep 0.1; done";

function test(name: string, fn: (folder: string) => Promise<void>): void {
  Deno.test(name, { ignore: Deno.build.os !== "linux" }, () => inFolder(fn));
}

/** Runs a node to its end, and returns what its program printed. */
async function run(crash: Crash, permission = "--allow-all", env = {}): Promise<string> {
  const files = permission === "--allow-all" ? [] : ["-RW"];
  const args = ["run", permission, ...files, NODE, JSON.stringify(crash)];
  const { stdout } = await new Deno.Command(Deno.execPath(), { args, env, stdin: "null" }).output();
  return new TextDecoder().decode(stdout).trim();
}

function daemon(cwd: string, script: string, stopTimeoutMs = 60_000): Crash["start"] {
  return {
    command: ["bash", "-c", `exec 2>/dev/null; ${script}`],
    cwd,
    isDaemon: true,
    stopTimeoutMs,
  };
}

test("a program never runs if its node dies before it is on record", async (data) => {
  const start = daemon(data, "touch ran");
  for (const crash of [{}, { data }, { way: "command" }] as const) {
    const pid = Number(await run({ ...crash, start, atSpawn: true }));
    assert(pid > 0);
    await eventually("it ends", () => !isAlive(pid));
    assert(!existsSync(`${data}/ran`));
  }
});

test("the program of a lock is found even if its guard never learns its id", async () => {
  const start = { command: ["sh", "-c", "sleep 20; echo survived"] };
  assert(Number(await run({ start, way: "lock", atSpawn: true })) > 0);
});

test("a node that dies at a daemon's first step never runs two copies", async (data) => {
  const killGuard = "kill -9 $(pgrep -P $PPID | grep -vx $$);";
  const cases = [
    ["--allow-all", ""],
    ["--allow-run=bash,sh,kill", ""],
    ["--allow-all", `kill -STOP $PPID; ${killGuard}`],
    // Without a shell, nothing holds it back.
    ["--allow-run=bash,ps,kill", "until grep -q :$$, muster.pids; do sleep 0.05; done;"],
  ];
  for (const [permission, before] of cases) {
    const stubborn = `trap 'echo TERM >> log' TERM; echo $$ > pid; : > log; ${before}`;
    await run(
      { data, start: daemon(data, `${stubborn} kill -9 $PPID; ${LOOP}`, 1_000) },
      permission,
    );
    const start = daemon(data, "ps -o stat= -p $(cat pid) | grep -v Z; cat log");
    assertEquals(await run({ data, start }, permission), "TERM", `${permission} ${before}`);
  }
});

test("a program gets its stopSignal from its guard, or else from the next run", async (data) => {
  const killGuard = "kill -STOP $PPID; kill -9 $(pgrep -P $PPID | grep -vx $$);";
  for (const [way, before] of [["program", ""], ["command", ""], ["program", killGuard]] as const) {
    const script = `: > log; trap 'echo INT > log; exit' INT; ${before} kill -9 $PPID; ${LOOP}`;
    // Bash 5.2 can lose a SIGINT that arrives as it starts a child, or spin on it forever.
    const command = ["sh", "-c", `exec 2>/dev/null; ${script}`];
    await run({ data, way, start: { ...daemon(data, script), command, stopSignal: "SIGINT" } });
    assertEquals(await run({ data, start: daemon(data, "cat log") }), "INT", `${way} ${before}`);
  }
});

test("without a data directory, a daemon's children end with the node", async (cwd) => {
  await run({ start: daemon(cwd, "env -i sleep 60 & echo $! > pid; kill -9 $PPID") });
  await eventually("it ends", () => !isAlive(Number(Deno.readTextFileSync(`${cwd}/pid`))));
});

test("a daemon that the next run could not wait for is killed at once", async (data) => {
  Deno.mkdirSync(`${data}/muster.pids.new`);
  await run({ data, start: daemon(data, `trap '' TERM; echo $$ > pid; kill -9 $PPID; ${LOOP}`) });
  await eventually("it ends", () => !isAlive(Number(Deno.readTextFileSync(`${data}/pid`))));
});

test("a stalled disk does not keep a daemon down, nor let it outlive its node", async (data) => {
  // Opening a FIFO blocks like a write to a stalled disk.
  await new Deno.Command("mkfifo", { args: [`${data}/muster.pids.new`] }).output();
  const start = daemon(data, `trap '' TERM; echo $$ > pid; kill -9 $PPID; ${LOOP}`);
  await run({ data, start, isImpatient: true });
  await eventually("it ends", () => !isAlive(Number(Deno.readTextFileSync(`${data}/pid`))));
});

test("a worker whose node has died can clean up before SIGTERM", async (cwd) => {
  const start = daemon(cwd, "kill -9 $PPID; cat; sleep 0.2; : > clean");
  await run({ start: { ...start, isDaemon: false } });
  await eventually("it cleans up", () => existsSync(`${cwd}/clean`));
});

test("a program gets the same environment with and without the gate", async (cwd) => {
  const inherited = { "node.name": "a b", "BASH_FUNC_f%%": "() { :; }", PS1: "$ ", SHLVL: "7" };
  const env = { "a.b": "'\"\\ ${HOME} #", "it's": "", IFS: ":", OPTIND: "x", UID: "1", PATH: cwd };
  Deno.copyFileSync("/usr/bin/printenv", `${cwd}/a=b`);
  const start = { command: ["a=b"], cwd, env };
  const seen = async (permission: string) =>
    (await run({ start }, permission, inherited)).split("\n").sort();
  const direct = await seen(`--allow-run=${cwd}/a=b`);
  assert(direct.includes("node.name=a b") && direct.includes("OPTIND=x"));
  assertEquals(await seen(`--allow-run=${cwd}/a=b,sh`), direct);
  assertEquals(await seen("--allow-all"), direct);
});

Deno.test("a secret named LD_SDK_KEY is never an argument of env", {
  ignore: Deno.build.os === "windows",
}, () => {
  const env = { LD_SDK_KEY: "secret", LD_PRELOAD: "" };
  const { command, options } = new Gate().hold({ command: ["true"], options: { env } });
  assertEquals(Object.keys(env).filter((name) => command.join().includes(name)), ["LD_PRELOAD"]);
  assertEquals(options.env["LD_SDK_KEY"], "secret");
});
