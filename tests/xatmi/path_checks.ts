/** Compares seeded random calls through the node, over a socket and through a mailbox. */
import { assert, assertEquals } from "@std/assert";
import { connect, type Node } from "../../lib/mod.ts";
import type { MemberStats } from "../../lib/base/wire/mod.ts";
import { LIBRARY } from "../support/clients/language.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { outputOf } from "../support/output_of.ts";
import { until } from "../support/polling.ts";
import { ProcessCluster } from "../support/process_cluster.ts";
import { HAS_RELEASES, LAST_RELEASE, mainOf } from "../support/release.ts";
import { FIELD_TABLES } from "../support/xatmi/programs.ts";
import { shell } from "../support/xatmi/shell.ts";

const CALLS = 600;
const ENV = {
  ...FIELD_TABLES,
  VIEWDIR32: "path-views",
  VIEWFILES32: "account.V",
  MUSTER_DIRECT: "always",
  MUSTER_MAILBOX: "",
};

type Library = "new" | "old";
type Path = "socket" | "mailbox";

function build(cwd: string, library: Library, hooks = ""): Promise<string> {
  const tools = library === "old" ? "export CFLAGS=-O0; PATH=$PWD/old/prefix/bin:$PATH" : "";
  return shell(
    cwd,
    `${tools}
    buildserver -o ${library}-paths-server -f -DSERVER -f "$PROGRAMS/paths.c"
    buildclient -o ${library}-paths-client -f "$PROGRAMS/paths.c" ${hooks}`,
  );
}

function serverOf(cwd: string, library: Library) {
  return { command: [`${cwd}/${library}-paths-server`, library], cwd, env: ENV };
}

async function directCalls(node: Pick<Node, "call">, service: string, path: Path): Promise<number> {
  const { served } = await node.call("muster.stats") as unknown as MemberStats;
  return served.find((each) => each.service === service)?.direct?.[path] ?? 0;
}

export async function checkPaths(cwd: string, test: Deno.TestContext): Promise<void> {
  await shell(cwd, `mkdir -p path-views; viewc32 -n -d path-views "$PROGRAMS/account.v"`);
  await build(cwd, "new", `-f ${LIBRARY}mailbox_hooks.c`);
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  const program = await node.serve("new", serverOf(cwd, "new"));
  await until(() => program.status().workers[0]?.state === "ready");
  async function run(client: Library, server: Library, env: Record<string, string> = {}) {
    const command = [`./${client}-paths-client`, server, `${CALLS}`];
    const access = { MUSTER_CLUSTERIP: node.address };
    return (await outputOf(command, cwd, { ...ENV, ...access, ...env })).split("\n");
  }
  const expected = await run("new", "new", { MUSTER_DIRECT: "off" });
  assert(expected.filter((line) => line.includes(": 0 0 ")).length > CALLS * 0.7, `${expected}`);
  const framesSeen = async (server: Library) => Number(await node.call(`${server}-frames`, null));
  /** Checks that runs print the same, until many of their calls have taken a path. */
  async function checkRun(path: Path, ...[client, server, env]: Parameters<typeof run>) {
    const before = await directCalls(node, server, path);
    const frames = await framesSeen(server);
    await until(async () => {
      assertEquals(await run(client, server, env), expected);
      return await directCalls(node, server, path) > before + CALLS / 4;
    });
    assert(await framesSeen(server) > frames);
  }

  await test.step("a socket changes no buffer", () =>
    checkRun("socket", "new", "new", { MUSTER_MAILBOX: "off" }));
  await test.step("a mailbox changes no buffer", () => checkRun("mailbox", "new", "new"));
  await test.step("garbage in frames crashes neither end", async () => {
    const pid = program.status().workers[0]?.pid;
    await until(async () =>
      `${await run("new", "new", { MAILBOX_FAULT: "garbage-bytes" })}` !== `${expected}`
    );
    assertEquals(await run("new", "new"), expected);
    assertEquals(program.status().workers[0]?.pid, pid);
  });
  await test.step({
    name: `libraries and nodes of ${LAST_RELEASE} work with new ones`,
    ignore: !HAS_RELEASES,
    async fn() {
      await shell(
        cwd,
        `mkdir old
        git -C "$CLIENTS/../.." archive ${LAST_RELEASE}:scripts/clients/c | tar -x -C old
        make -j2 -C old install PREFIX="$PWD/old/prefix" CFLAGS=-O0`,
      );
      await build(cwd, "old");
      const old = await node.serve("old", serverOf(cwd, "old"));
      await until(() => old.status().workers[0]?.state === "ready");
      await checkRun("mailbox", "old", "new");
      await checkRun("mailbox", "new", "old");

      const programs = { old: serverOf(cwd, "old"), new: serverOf(cwd, "new") };
      Deno.writeTextFileSync(`${cwd}/old/services.json`, JSON.stringify({ programs }));
      await using processes = new ProcessCluster(await mainOf(LAST_RELEASE));
      const released = await processes.start(
        "old",
        undefined,
        "--services",
        `${cwd}/old/services.json`,
      );
      await using client = await connect({ clusterip: [released.address] });
      for (const server of ["old", "new"] as const) {
        await until(() => client.call(`${server}-mirror`, null).then(() => true, () => false));
        for (const library of ["old", "new"] as const) {
          assertEquals(
            await run(library, server, { MUSTER_CLUSTERIP: released.address }),
            expected,
          );
        }
      }
    },
  });
}
