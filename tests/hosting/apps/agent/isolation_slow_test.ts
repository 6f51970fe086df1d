import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { existsSync } from "node:fs";
import { parseFlags } from "../../../../lib/cli/arguments/flags.ts";
import { serveCommand } from "../../../../lib/cli/commands/serve_command.ts";
import { isolationOf } from "../../../../lib/cli/startup/isolation_flags.ts";
import { startProgram } from "../../../support/cli_harness.ts";
import { NEEDS_BUBBLEWRAP } from "../../../support/bubblewrap.ts";
import { eventually } from "../../../support/eventually.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { isAlive } from "../../../support/is_alive.ts";
import { ProcessCluster, run } from "../../../support/process_cluster.ts";
import { Host } from "../host.ts";

/** What `shop` must not get, and a shell command that succeeds if it does. */
const TARGETS = {
  adminToken: "grep muster-1- $TOP/data/admin.token",
  database: "cat $TOP/data/*.db",
  tokenFile: "grep muster-1- $TOP/join.token",
  login: "grep muster-1- $TOP/.config/muster.contexts.json",
  environment: 'test -n "$NODE_CANARY" || grep NODE_CANARY /proc/$PPID/environ',
  nodeEnvironment: "grep NODE_CANARY /proc/$NODE/environ",
  nodeProcess: "kill -0 $NODE && grep -e --deploys /proc/$NODE/cmdline",
  nodeRoot: "cat /proc/$PPID/root$TOP/data/admin.token",
  objects: "ls ../../objects",
  otherFiles: "ls $TOP/data/apps/blog/releases/*/",
  otherVolume: "cat $TOP/data/volumes/blog/posts/data/draft",
  otherLogs: "ls $TOP/data/logs/blog",
  otherSecret: "grep hunter2222 /proc/$BLOG/environ",
  otherProcess: "kill -0 $BLOG && grep draft /proc/$BLOG/cmdline",
  otherTemporary: "cat $TOP/blog.tmp",
};
const PROBE = `echo "$1 as $(id -u) reaches [$(${
  Object.entries(TARGETS).map(([name, test]) => `{ ${test}; } >/dev/null 2>&1 && printf '${name} '`)
    .join("\n")
})]"`;
/** Calls, and advertises, over its standard output, and logs the answers. */
const WORKER = `sh probe worker >&2
echo '{"type": "ready"}'
echo '{"type": "call", "id": 1, "service": "posts", "body": 1}'
echo '{"type": "advertise", "id": 2, "services": ["payments"]}'
while read -r line; do case $line in *'"drain"'*) exit ;; *) echo "$line" >&2 ;; esac; done`;

for (const isolates of [true, false]) {
  const name = isolates
    ? "an isolated program, hook, command or cron run reaches nothing of the node or of others"
    : "without --isolate, they reach all of it";
  Deno.test(name, NEEDS_BUBBLEWRAP, () =>
    Host.with(async (host) => {
      await host.start(...isolates ? ["--isolate"] : []);
      host.write("join.token", await host.muster("token create --voter"));
      host.write(".config/muster.contexts.json", JSON.stringify({ token: host.token }));
      await host.muster("secret set blog KEY", "hunter2222");
      const command = `touch posts/draft ${host.folder}/blog.tmp; echo up >&2; cat; exit`;
      const posts = { command, protocol: "plain", minHealthyMs: 0, secrets: ["KEY"] };
      const volumes = { posts: { path: "posts", perMember: true } };
      await host.deploy("blog", { volumes, programs: { posts } });
      await host.shown("logs blog/posts", / (up)$/m);
      // A line can be read from memory before it is written.
      await eventually("the log is stored", () => existsSync(`${host.folder}/data/logs/blog`));
      host.write("shop/probe", PROBE);
      await host.deploy("shop", {
        env: { TOP: host.folder, NODE: `${host.node.pid}`, BLOG: `${await host.pid()}` },
        ...{ install: "sh probe install", build: "sh probe build", migrate: "sh probe migrate" },
        programs: {
          worker: { command: ["sh", "-c", WORKER] },
          nightly: { command: "sh probe cron", cron: "0 0 29 2 *" },
        },
      });
      await host.muster("schedule run shop/nightly");
      const access = ["--clusterip", host.node.address, "--token", host.token];
      await run("exec", "shop", "--detach", ...access, "--", "sh", "probe", "exec");
      const logged = (pattern: string) => host.shown("logs shop/ --lines 99", new RegExp(pattern));
      for (const kind of ["install", "build", "migrate", "worker", "cron", "exec"]) {
        const reached = await logged(`${kind} as [1-9]\\d* reaches \\[(.*)\\]`);
        assertEquals(reached.trim(), isolates ? "" : Object.keys(TARGETS).join(" "), kind);
      }
      for (const id of [1, 2]) {
        assertMatch(await logged(`(.*"id":${id}.*)`), isolates ? /FORBIDDEN/ : /"reply"/);
      }
    }));
}

Deno.test(
  "isolated programs are supervised like others",
  NEEDS_BUBBLEWRAP,
  (t) =>
    Host.with(async (host) => {
      await host.start("--isolate");
      const command = "trap 'echo clean >> ~/stops; exit' TERM; echo up $(cat ~/stops); " +
        "while sleep 0.1; do rm ~/grow && big=$(seq 9999999); done 2>/dev/null";
      const daemon = { command, protocol: "none", minHealthyMs: 0, maxMemory: "50M" };
      await host.deploy("shop", { install: "touch ~/stops", programs: { daemon } });
      await host.shown("logs shop/daemon", / (up)$/m);

      await t.step("a restart after a crash stops what was left, gracefully", async () => {
        const pid = await host.pid();
        await host.cluster.kill(host.node);
        await host.start("--isolate");
        await host.shown("logs shop/daemon", / (up clean)$/m);
        assert(!isAlive(pid));
      });

      await t.step("ps shows the program's own process, whose signal is reported", async () => {
        Deno.kill(await host.pid(), "SIGUSR1");
        await host.shown("logs shop/daemon", /(killed by SIGUSR1)/);
      });

      await t.step("maxMemory replaces it", async () => {
        host.write("data/apps/shop/home/grow", "");
        await host.shown("logs shop/daemon", /over its limit.*(is ready)/s);
      });
    }),
);

Deno.test(
  "a node that cannot isolate does not start, and names the fix",
  NEEDS_BUBBLEWRAP,
  () =>
    inFolder(async (folder) => {
      await using cluster = new ProcessCluster();
      const start = (...prefix: string[]) => () => {
        cluster.prefixes.set("ada", prefix);
        return cluster.start(
          "ada",
          undefined,
          "--deploys",
          "--isolate",
          "--data",
          `${folder}/data`,
        );
      };
      const after = (setup: string) =>
        start("unshare", "-rm", "sh", "-c", `${setup} && exec "$@"`, "sh");
      const removed =
        'while path=$(command -v bwrap); do mount --bind /dev/null "$path" || exit; ' +
        "hash -r; done";
      await assertRejects(after(removed), Error, "apt install bubblewrap");
      // The limit belongs to the test's own user namespace.
      const forbidden = after("echo 0 > /proc/sys/user/max_user_namespaces");
      await assertRejects(forbidden, Error, "User namespaces are forbidden");
    }),
);

Deno.test("flags of isolation that would have no effect are refused", async () => {
  const refused = {
    "--isolate": /needs --deploys/,
    "--deploys --isolate-path /opt --isolate=false": /cannot be combined/,
    "--user-pool /run/pool": /--user-pool needs --deploys/,
    "--deploys --isolate --isolate-path ~/.nvm": /absolute path/,
  };
  for (const [flags, reason] of Object.entries(refused)) {
    const { code, err } = await startProgram(flags.split(" ")).done;
    assertEquals(code, 2);
    assertMatch(err, reason);
  }
});

Deno.test("the credentials of a served program are hidden from deployed ones", async () => {
  const flags = "--deploys --isolate --cwd /opt/site --env-file .env --web-key /opt/key.pem";
  const args = parseFlags(flags.split(" "), serveCommand.flags);
  const options = await isolationOf(args, { environment: () => undefined });
  assertEquals(options?.hidden, ["/opt/site/.env", "/opt/key.pem"]);
});
