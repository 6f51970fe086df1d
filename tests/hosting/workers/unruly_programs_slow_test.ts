import { assert, assertEquals } from "@std/assert";
import type { Node, NodeEvent, ProgramOptions, ServedProgram } from "../../../lib/mod.ts";
import { eventually } from "../../support/eventually.ts";
import { isAlive } from "../../support/is_alive.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";

const READY = `printf '{"type":"ready"}\\n'`;
const isWindows = Deno.build.os === "windows";

/** A node, with a shell that runs a script as its program, and what came of that so far. */
async function serveScript(
  cluster: LocalCluster,
  script: string,
  options: Partial<ProgramOptions> = {},
): Promise<{ node: Node; program: ServedProgram; lines: string[]; changes: string[] }> {
  const lines: string[] = [];
  const changes: string[] = [];
  const onEvent = (event: NodeEvent) => {
    if (event.event === "line") lines.push(event.text);
    if (event.event === "program") changes.push(event.change);
  };
  const node = await cluster.found({ onEvent });
  const program = await node.serve("unruly", { command: ["sh", "-c", script], ...options });
  return { node, program, lines, changes };
}

const pidOf = (program: ServedProgram) => program.status().workers[0]?.pid ?? 0;

Deno.test({
  name: "what a worker started ends with it",
  ignore: isWindows,
  async fn() {
    await using cluster = new LocalCluster();
    const script = `sleep 600 & echo $! >&2; ${READY}; cat > /dev/null`;
    const { node, program, lines } = await serveScript(cluster, script);
    await eventually("it says what it started", () => lines.length > 0, [node]);
    const family = [pidOf(program), Number(lines[0])];
    assertEquals(family.map(isAlive), [true, true]);
    await program.stop();
    await eventually("all of it is gone", () => !family.some(isAlive), [node]);
  },
});

Deno.test({
  name: "a worker that ignores both the end of its input and SIGTERM is killed",
  ignore: isWindows,
  async fn() {
    await using cluster = new LocalCluster();
    const script = `trap '' TERM; ${READY}; for _ in $(seq 1200); do sleep 0.05; done`;
    const { program } = await serveScript(cluster, script, { stopTimeoutMs: 100 });
    const pid = pidOf(program);
    const startedAt = performance.now();
    await program.stop();
    // 2 s after the end of its input comes SIGTERM, and 0.1 s after that SIGKILL.
    assert(performance.now() - startedAt > 2_000);
    assertEquals([isAlive(pid), program.status().workers], [false, []]);
  },
});

Deno.test({
  name: "a worker that only writes, and never reads, blocks neither itself nor its node",
  ignore: isWindows,
  async fn() {
    await using cluster = new LocalCluster();
    const script = `${READY}; while :; do echo "and on and on"; done`;
    const short = { drainTimeoutMs: 100, stopTimeoutMs: 100 };
    const { node } = await serveScript(cluster, script, { concurrency: 8, ...short });
    const body = "x".repeat(300_000);
    const calls = Array.from(
      { length: 8 },
      () => failureOf(node.call("unruly", body, { timeoutMs: 500 })),
    );
    // Meanwhile the node does everything else.
    for (let i = 0; i < 10; i++) assertEquals(await node.call("echo", i), i);
    assertEquals(new Set((await Promise.all(calls)).map(({ code }) => code)), new Set(["TIMEOUT"]));
  },
});

Deno.test({
  name: "a program that forks itself away has ended, and what it left behind ends, too",
  ignore: isWindows,
  async fn() {
    await using cluster = new LocalCluster();
    // What stays holds the pipes open.
    const script = `sleep 600 & echo $! >&2; exit 0`;
    const { node, lines, changes } = await serveScript(cluster, script);
    await eventually("it is held for a crash", () => changes.includes("crashed"), [node]);
    const left = Number(lines[0]);
    assert(left > 0);
    await eventually("what it left is gone", () => !isAlive(left), [node]);
  },
});
