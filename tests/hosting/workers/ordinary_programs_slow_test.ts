import { assert, assertEquals, assertRejects } from "@std/assert";
import { ClusterError } from "../../../lib/mod.ts";
import { GroupRecord } from "../../../lib/base/io/processes/group_record.ts";
import { processTable } from "../../../lib/base/io/processes/process_table.ts";
import { Child, MAIN } from "../../support/child.ts";
import { eventually } from "../../support/eventually.ts";
import { inFolder } from "../../support/in_folder.ts";
import { isAlive } from "../../support/is_alive.ts";
import { LocalCluster } from "../../support/local_cluster.ts";

const ignore = Deno.build.os === "windows";
const lacksJq = ignore ||
  (Deno.env.get("CI") !== "true" &&
    !new Deno.Command("sh", { args: ["-c", "command -v jq"] }).outputSync().success);

Deno.test("ordinary programs under supervision", { ignore }, (t) =>
  inFolder(async (cwd) => {
    await using cluster = new LocalCluster();
    const lines: string[] = [];
    const node = await cluster.found({
      onEvent: (event) => void (event.event === "line" && lines.push(event.text)),
    });
    const logged = (line: string) => eventually(line, () => lines.includes(line), [node]);
    const script = (name: string, text: string) =>
      Deno.writeTextFileSync(`${cwd}/${name}`, text, { mode: 0o755 });
    const daemon = (name: string, text: string, stopTimeoutMs = 30_000) =>
      node.serve(name, { command: ["sh", "-c", text], protocol: "none", cwd, stopTimeoutMs });

    await t.step("a daemon behind a wrapper gets the stop timeout, and no more", async () => {
      script("slow", "trap 'sleep 0.4; echo saved; exit' TERM; echo up; sleep 60 & wait");
      const slow = await daemon("slow", "sh slow; true");
      await logged("up");
      await slow.stop();
      assert(lines.includes("saved"));
      script("deaf", "trap '' TERM; echo $$; echo deaf; exec sleep 600");
      const deaf = await daemon("deaf", "sh deaf; true", 200);
      await logged("deaf");
      await deaf.stop();
      assert(!isAlive(Number(lines[lines.indexOf("deaf") - 1])));
    });

    await t.step("a reload lets a daemon drain for longer than a worker may", async () => {
      script("consumer", "trap 'sleep 6; echo drained; exit' TERM; echo on; sleep 60 & wait");
      const command = ["sh", "consumer"];
      const consumer = await node.serve("consumer", {
        command,
        protocol: "none",
        cwd,
        minHealthyMs: 0,
      });
      await logged("on");
      Deno.removeSync(`${cwd}/consumer`);
      script("consumer", "exec cat");
      await consumer.reload();
      assert(lines.includes("drained"));
      await consumer.stop();
    });

    await t.step("all that a daemon prints is logged", async () => {
      lines.length = 0;
      const loud = await daemon(
        "loud",
        "seq 3000; head -c 1100000 /dev/zero | tr '\\0' x; printf '\\nprompt'; exec cat",
      );
      await logged("prompt");
      assertEquals([lines[2_999], lines.slice(3_000, -1).join("").length], ["3000", 1_100_000]);
      assertEquals(loud.status().workers[0]?.restarts, 0);
    });

    await t.step("a failed reload says that the daemon is down", async () => {
      const web = await daemon("web", "test ! -e broken && echo web && exec cat");
      await logged("web");
      script("broken", "");
      await assertRejects(() => web.reload(), ClusterError, "web is down");
      await web.stop();
    });

    await t.step("a command is found as a shell finds it", async () => {
      script("tool", 'echo "$# [$1]"; read -r _');
      await node.serve("tool", {
        command: ["tool", ""],
        protocol: "none",
        cwd,
        env: { PATH: "." },
      });
      await logged("1 []");
      const headers = { "/bin/sh\r": "CRLF", "/usr/bin/env sh\r": "CRLF", "/no/sh": "interpreter" };
      for (const [header, reason] of Object.entries(headers)) {
        script("bad", `#!${header}\n`);
        await assertRejects(
          () => node.serve("bad", { command: ["./bad"], cwd }),
          ClusterError,
          reason,
        );
      }
    });

    await t.step("a command may begin with variables, or be a shell line", async () => {
      script("show", 'echo "$A $1"');
      script("stay", "./show $1; read -r _");
      const command = ["A=x=1", "PATH=.", "stay", "B=2"];
      await node.serve("set", { command, protocol: "none", cwd, env: { A: "0" } });
      await logged("x=1 B=2");
      const line = "A=3 ./show four | tr a-z A-Z && exec cat";
      await node.serve("line", { command: line as never, protocol: "none", cwd });
      await logged("3 FOUR");
      const locked = ["A=5", `PATH=${cwd}`, "show", "six"];
      const { stdout } = await new Deno.Command(Deno.execPath(), {
        args: ["run", "-A", MAIN, "lock", "one", "-e", node.address, "--", ...locked],
      }).output();
      assertEquals(new TextDecoder().decode(stdout), "5 six\n");
    });

    await t.step({
      name: "jq fails a bad call with its own message",
      ignore: lacksJq,
      async fn() {
        await node.serve("upper", {
          command: ["jq", "-c", "--unbuffered", "ascii_upcase"],
          protocol: "plain",
        });
        for (let round = 0; round < 6; round++) {
          await assertRejects(() => node.call("upper", 5), ClusterError, "jq: error");
          assertEquals(await node.call("upper", "a"), "A");
        }
      },
    });

    await t.step("a filter that skips a line serves the next caller", async () => {
      await node.serve("grep", { command: ["grep", "--line-buffered", "a"], protocol: "plain" });
      await assertRejects(() => node.call("grep", "b", { timeoutMs: 50 }), ClusterError);
      assertEquals(await node.call("grep", "a", { timeoutMs: 20_000 }), "a");
    });

    await t.step("a reply that would change fails its call", async () => {
      const replies = { "1311768467463790321": "would become", '"\\351"': "UTF-8" };
      for (const [at, [body, reason]] of Object.entries(replies).entries()) {
        const scripts = [
          ["plain", `read -r _; printf '${body}\\n'`],
          [
            "messages",
            `read -r _; echo '{"type":"ready"}'; read -r _; printf '{"type":"reply","id":1,"body":${body}}\\n'`,
          ],
        ] as const;
        for (const [protocol, text] of scripts) {
          await node.serve(protocol + at, {
            command: ["sh", "-c", `${text}; read -r _`],
            protocol,
          });
          await assertRejects(() => node.call(protocol + at, 1), ClusterError, reason);
        }
      }
    });
  }));

Deno.test(
  "a node that was killed ends its old daemon before it starts the next",
  { ignore },
  () =>
    inFolder(async (cwd) => {
      const script = "trap '' TERM; echo daemon=$$.; exec sleep 60";
      const programs = {
        web: {
          command: ["sh", "-c", script],
          protocol: "none",
          cwd,
          maxMemory: "1G",
          stopTimeoutMs: 2_000,
        },
      };
      Deno.writeTextFileSync(`${cwd}/services.json`, JSON.stringify({ programs }));
      const start = () =>
        new Child([
          ...[Deno.execPath(), "run", "--allow-net", "--allow-run=sh,kill", `--allow-read=${cwd}`],
          ...[`--allow-write=${cwd}`, MAIN, "--myport=0", "--clusterip=127.0.0.1:1"],
          ...["--makeMasterOnError", `--data=${cwd}/data`, `--services=${cwd}/services.json`],
        ]);
      const first = start();
      const [, pid] = await first.printed(/daemon=(\d+)\./).finally(() => first.kill());
      const second = start();
      try {
        await second.printed(/daemon=/);
        assert(!isAlive(Number(pid)));
      } finally {
        second.signal("SIGTERM");
        await second.ended();
      }
    }),
);

Deno.test(
  "neither a reused pid nor the program of a running node is signalled",
  { ignore },
  () =>
    inFolder(async (folder) => {
      await using child = new Deno.Command("sleep", { args: ["60"], detached: true }).spawn();
      const rows = await processTable();
      const [own, its] = [Deno.pid, child.pid].map((pid) =>
        rows.find((row) => row.pid === pid)?.identity
      );
      for (
        const [owner, member, survives] of [["gone", `${its}0`, true], [own, its, true], [
          "gone",
          its,
          false,
        ]]
      ) {
        const group = { leader: child.pid, stopTimeoutMs: 1_000, owner, members: [member] };
        Deno.writeTextFileSync(`${folder}/muster.pids`, JSON.stringify([group]));
        await new GroupRecord(folder, () => {}).endOrphans();
        assertEquals(isAlive(child.pid), survives);
      }
    }),
);
