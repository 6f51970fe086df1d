import { assertEquals, assertRejects } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import { SystemProcesses } from "../../../../lib/base/io/processes/mod.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { NEEDS_USER_POOL, UserPool } from "../../../support/user_pool.ts";

async function nodeWith(folder: string, userPool: string | undefined): Promise<SystemProcesses> {
  const processes = new SystemProcesses();
  await processes.isolate(`${folder}/data`, { visible: [], hidden: [], userPool });
  return processes;
}

Deno.test(
  "a tool in the pool handles every user's files",
  NEEDS_USER_POOL,
  () =>
    inFolder(async (folder) => {
      await using pool = await UserPool.create();
      const processes = await nodeWith(folder, pool.path);
      await processes.enableImages("users");
      const volume = `${folder}/volume`;
      Deno.mkdirSync(volume);
      const script = `mkdir -m 700 a; : >a/b; chown -R 33:65535 a; chmod 2750 a/b; stat -c %a a/b
      grep CapEff /proc/self/status; mount -o remount,bind,rw /usr 2>/dev/null || echo refused`;
      const isolation = { release: volume, home: volume, volumes: [], hidesRoot: true };
      const lines: string[] = [];
      const tool = await processes.startCommand(
        { command: ["sh", "-ec", script], isolation: { ...isolation, hasImageUsers: true } },
        { line: (text) => void lines.push(text) },
      );
      await tool.ended;
      assertEquals(lines, ["2750", "CapEff:\t000000000000001b", "refused"]);
      const { uid, gid } = Deno.statSync(`${volume}/a/b`);
      assertEquals([uid, gid], [pool.hostId(33), pool.hostId(65_535)]);
    }),
);

Deno.test(
  "a missing or wrong pool is named, with the fix",
  NEEDS_USER_POOL,
  () =>
    inFolder(async (folder) => {
      await using foreign = await UserPool.create({ owner: 1_234 });
      Deno.writeTextFileSync(`${folder}/plain`, "");
      const cases = [
        { path: undefined, cause: "has no --user-pool" },
        { path: `${folder}/absent`, cause: "cannot be entered" },
        { path: `${folder}/plain`, cause: "cannot be entered" },
        { path: foreign.path, cause: "must map 0 to the node's user" },
      ];
      for (const { path, cause } of cases) {
        const processes = await nodeWith(folder, path);
        const error = await assertRejects(
          () => processes.enableImages("users"),
          ClusterError,
          cause,
        );
        assertEquals([error.code, /machine upgrade/.test(error.message)], ["NOT_SUPPORTED", true]);
      }
    }),
);
