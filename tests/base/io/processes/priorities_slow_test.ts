/** Tests that programs get a lower CPU, disk and memory priority than the node that starts them. */
import { assertEquals } from "@std/assert";
import { existsSync } from "node:fs";
import { getPriority } from "node:os";
import type { ProgramStart } from "../../../../lib/base/core/mod.ts";
import { SystemProcesses } from "../../../../lib/base/io/processes/mod.ts";
import { NEEDS_BUBBLEWRAP } from "../../../support/bubblewrap.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { outputOf } from "../../../support/output_of.ts";

/** A script that starts one program the way a node does. */
const NODE = new URL("./crashing_node.ts", import.meta.url).pathname;
const PRINT_PRIORITY = ["sh", "-c", "echo $(nice) $(cat /proc/self/oom_score_adj)"];

/** Runs `setUp` and then a node in new user and mount namespaces. Returns the program's output. */
async function underNode(setUp: string, start: ProgramStart): Promise<string> {
  const node = [Deno.execPath(), "run", "--allow-run", NODE, JSON.stringify({ start })];
  const command = ["unshare", "-Urm", "sh", "-ec", `${setUp}\nexec "$@"`, "sh", ...node];
  return (await outputOf(command, Deno.cwd())).trim();
}

/** What `PRINT_PRIORITY` prints if these amounts were added to this process's own values. */
function lowered(nice: number, oom: number): string {
  const ownOom = Number(Deno.readTextFileSync("/proc/self/oom_score_adj"));
  return `${Math.min(19, getPriority() + nice)} ${Math.min(1_000, ownOom + oom)}`;
}

Deno.test(
  "programs get a lower priority than their node, with or without a sandbox",
  NEEDS_BUBBLEWRAP,
  () =>
    inFolder(async (data) => {
      const processes = new SystemProcesses();
      await processes.isolate(data, { visible: [], hidden: [] });
      const release = Deno.makeTempDirSync({ dir: data });
      for (const isolation of [undefined, { release, home: release, volumes: [] }]) {
        const run = async (start: ProgramStart) => {
          let text = "";
          const output = { line: (line: string) => void (text += line) };
          await (await processes.startCommand({ ...start, isolation }, output)).ended;
          return text;
        };
        assertEquals(await run({ command: PRINT_PRIORITY, priority: "node" }), lowered(0, 0));
        assertEquals(await run({ command: PRINT_PRIORITY }), lowered(5, 500));
        assertEquals(
          await run({ command: PRINT_PRIORITY, priority: "background" }),
          lowered(10, 700),
        );
        assertEquals(
          await run({ command: ["ionice"], priority: "background" }),
          "best-effort: prio 7",
        );
      }
    }),
);

// Linux divides the CPU among sessions (autogroups) first, and each has its own nice value. It
// accepts only one unprivileged change of such a value per 100 ms on the whole machine.
Deno.test("unprivileged nodes renice their programs' autogroups, despite the rate limit", {
  ignore: NEEDS_BUBBLEWRAP.ignore || !existsSync("/proc/self/autogroup"),
}, async () => {
  const script =
    "for _ in $(seq 600); do grep -o 'nice 5' /proc/self/autogroup && break; sleep 0.1; done";
  const nodes = [1, 2, 3].map(() => underNode("", { command: ["sh", "-c", script] }));
  assertEquals(await Promise.all(nodes), ["nice 5", "nice 5", "nice 5"]);
});

Deno.test("a program starts even if nice and ionice fail", NEEDS_BUBBLEWRAP, async () => {
  const setUp = "for tool in nice ionice; do mount --bind /bin/false $(command -v $tool); done";
  assertEquals(await underNode(setUp, { command: ["echo", "up"], priority: "background" }), "up");
});
