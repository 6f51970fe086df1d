/**
 * Follows a replicated volume (`copies: 3`) through failovers, deploys and recovery on real nodes.
 * The database is the fake in `copy_program.js`, which describes the control files that the steps
 * write. Each step builds on the one before it.
 */
import { assertEquals, assertMatch, assertNotEquals } from "@std/assert";
import { setTimeout as delay } from "node:timers/promises";
import { installedMain } from "../../../../scripts/package/installed.ts";
import { startProgram } from "../../../support/cli_harness.ts";
import { freePort, freeRange } from "../../../support/free_ports.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { secondsUntil } from "../../../support/polling.ts";
import { ProcessCluster, type ProcessNode } from "../../../support/process_cluster.ts";

const HOSTS = { ada: "127.0.0.2", bob: "127.0.0.3", cat: "127.0.0.4", dan: "127.0.0.5" };
type Name = keyof typeof HOSTS;

/** Reads the next chunk from a connection. Returns "" once it is closed. */
async function readChunk(connection: Deno.Conn): Promise<string> {
  const buffer = new Uint8Array(100);
  const count = await connection.read(buffer).catch(() => 0);
  return new TextDecoder().decode(buffer.subarray(0, count ?? 0));
}

Deno.test("a replicated volume stays usable through failovers, deploys and recovery", {
  ignore: Deno.build.os !== "linux",
  timeout: 300_000,
}, (test) =>
  inFolder(async (folder) => {
    await using cluster = new ProcessCluster(await installedMain());
    const nodes: Partial<Record<Name, ProcessNode>> = {};
    // This port leads to the primary, and `port + N` to copy N.
    const port = freeRange(11);
    const start = async (name: Name, ...flags: string[]) => {
      flags.push("--deploys", "--host", "127.0.0.1", "--data", `${folder}/${name}`);
      flags.push("--tag", `host=${name}`);
      flags.push("--tcp-host", HOSTS[name], "--proxy-listen", "0", "--myport", `${freePort()}`);
      nodes[name] = await cluster.start(name, name === "ada" ? undefined : nodes.ada, ...flags);
    };
    const muster = async (words: string, exitCode = 0) => {
      const args = [...words.split(" "), "--clusterip", nodes.ada!.address];
      const { code, out, err } = await startProgram(args).done;
      assertEquals(code, exitCode, `${words}: ${out}\n${err}`);
      return out + err;
    };
    const untilStatus = async (pattern: RegExp) => {
      let text = "";
      const matches = async () => {
        text = await muster("status --verbose");
        return pattern.test(text);
      };
      await secondsUntil(`${pattern}`, matches, 60)
        .catch((cause) => Promise.reject(new Error(text, { cause })));
    };
    // A busy machine can cause an election, after which the master briefly lacks the members'
    // reports on their copies.
    const retried = async (check: () => Promise<unknown>) => {
      let failure: unknown;
      const passes = () =>
        check().then(() => true, (error) => {
          failure = error;
          return false;
        });
      await secondsUntil("the check passes", passes, 60).catch(() => Promise.reject(failure));
    };
    // The rename keeps a copy from reading a half-written control file.
    const write = (name: string, text: string) => {
      Deno.writeTextFileSync(`${folder}/new`, text);
      Deno.renameSync(`${folder}/new`, `${folder}/${name}`);
    };
    let startsOffset = 0;
    // Returns the copies that have started since the last call, in order. A "!" marks one that was
    // started as the volume's first copy.
    const takeStarts = () => {
      const starts = Deno.readTextFileSync(`${folder}/starts`).slice(startsOffset);
      startsOffset += starts.length;
      return starts.trim();
    };
    // Connects through a member, and returns the ID of the copy that answers, or "" if none does.
    const greeting = async (name: Name, at = port) => {
      using connection = await Deno.connect({ hostname: HOSTS[name], port: at });
      return await readChunk(connection);
    };
    // A member's TCP relay may learn of a change later than the master does, so this retries.
    const untilGreeting = async (name: Name, at = port) => {
      let text = "";
      await secondsUntil("it is routed", async () => {
        text = await greeting(name, at).catch(() => "");
        return text !== "";
      }, 60);
      return text;
    };
    const deploy = (copies: number, exitCode = 0, on?: object) => {
      const tcp = {
        port,
        each: { PORT: port, API_PORT: port + 5 },
        primary: "http://127.0.0.1:${API_PORT}/",
      };
      const script = new URL("copy_program.js", import.meta.url).pathname;
      const command = [Deno.execPath(), "run", "-A", "--no-config", script];
      const main = { command, tcp, on, env: { CONTROL: folder }, check: "true", minHealthyMs: 0 };
      const volumes = { data: { path: "data", copies } };
      write("db/services.json", JSON.stringify({ name: "db", volumes, programs: { main } }));
      return muster(`deploy ${folder}/db --force`, exitCode);
    };
    await using _ = {
      async [Symbol.asyncDispose]() {
        for (const node of cluster.nodes.toReversed()) await cluster.leave(node);
      },
    };
    Deno.mkdirSync(`${folder}/db`);
    write("primary", "");
    write("unready", "");
    write("held", "");
    write("outdated", "");
    const http = `127.0.0.1:${freePort()}`;
    await start("ada", "--http", http);
    await start("bob");

    await test.step("no other copy starts before the first is the primary", async () => {
      // A deploy whose request had to be retried leaves a volume directory like this behind. The
      // next deploy may reuse it only if it has no data.
      Deno.mkdirSync(`${folder}/ada/volumes/db/data/data`, { recursive: true });
      write("ada/volumes/db/data/.muster-volume", '{"format":1,"id":"left","epoch":0}');
      write("ada/volumes/db/data/data/old", "");
      assertMatch(await deploy(3, 1), /has files of it already/);
      Deno.removeSync(`${folder}/ada/volumes/db/data/data/old`);
      const deployed = deploy(3);
      await secondsUntil("a copy runs", async () =>
        /"isReady":true/.test(await muster("ps --json")), 60);
      assertEquals(takeStarts(), "1!");
      write("primary", "1");
      await deployed;
      await untilStatus(/primary on ada, 2 of 3 copies ready, lag 7B/);
      assertEquals(await greeting("ada", port + 3), "");
      await start("cat");
      await untilStatus(/3 of 3 copies ready[^]*fails over after a pause/);
      assertEquals(takeStarts(), "2 3");
      assertMatch(await deploy(1, 1), /can only grow/);
    });

    await test.step("the status names the copies that need a restart", async () => {
      write("outdated", "13");
      await untilStatus(/db needs a restart on ada, cat .*muster restart db\/main/s);
      write("outdated", "");
    });

    await test.step("clients reach the primary, and wait while two claim that role", async () => {
      using open = await Deno.connect({ hostname: HOSTS.cat, port });
      assertMatch(await readChunk(open), /^copy1_/);
      write("primary", "12");
      await untilStatus(/no copy accepts writes/);
      let waiting = Promise.resolve("");
      await secondsUntil("a client waits", async () => {
        waiting = greeting("ada");
        return await Promise.race([waiting, delay(1_000)]) === undefined;
      }, 60);
      write("primary", "2");
      assertEquals(await readChunk(open), "");
      assertMatch(await waiting, /^copy2_/);
    });

    await test.step("a deploy restarts the unready copy first, and the primary last", async () => {
      write("unready", "3");
      await untilStatus(/copy 3 on cat is not ready[^]*primary on bob/);
      assertMatch(await untilGreeting("ada", port + 3), /^copy3_/);
      await retried(async () => {
        await muster("transfer ada");
        await untilStatus(/primary on bob, 2 of 3/);
        const metrics = await (await fetch(`http://${http}/metrics`)).text();
        assertMatch(metrics, /^muster_volume_copies_missing{.*} 1$/m);
        assertMatch(metrics, /^muster_volume_has_primary{.*} 1$/m);
        assertMatch(metrics, /^muster_volume_copy_primary{.*name="bob".*} 1$/m);
        assertMatch(metrics, /^muster_volume_copy_lag_bytes{.*name="ada".*} 7$/m);
        assertMatch(await muster("health --copies", 1), /on cat is not ready/);
        assertMatch(await muster("volume list"), /^db\/data: .* on cat is not ready/m);
        assertMatch(
          await muster("remove bob", 1),
          /one ready copy would remain \(not ready: cat\)/,
        );
        assertMatch(await muster("volume move db/data ada --from ada", 1), /only one ready copy/);
      });
      const deployed = deploy(3);
      await secondsUntil("copy 3 has switched", () =>
        takeStarts() === "3", 60);
      write("unready", "");
      await deployed;
      assertEquals(takeStarts(), "1 2");
      await muster("restart db/main");
      assertEquals(takeStarts(), "1 3 2");
    });

    await test.step("a restart waits for each standby, even with an unready primary", async () => {
      write("unready", "2");
      await retried(async () =>
        assertMatch(await muster("ps"), /unready/)
      );
      const pids = async () => new Set((await muster("ps --json")).match(/"pid":\d+/g));
      let before = new Set<string>();
      await retried(async () => {
        before = await pids();
        assertEquals(before.size, 3);
      });
      const assertWaitsFor = async (copy: string, untouchedCopies: number) => {
        await secondsUntil(`only copy ${copy} starts`, () => takeStarts() === copy, 60);
        await untilStatus(new RegExp(`copy ${copy} on \\w+ is`));
        await retried(async () =>
          assertEquals(before.intersection(await pids()).size, untouchedCopies)
        );
      };
      const unpauseOneByOne = async () => {
        await assertWaitsFor("1", 2);
        write("held", "3");
        await assertWaitsFor("3", 1);
      };
      write("held", "13");
      await Promise.all([
        muster("restart db/main"),
        unpauseOneByOne().finally(() => write("held", "")),
      ]);
      await secondsUntil("the primary starts", () => takeStarts() === "2", 60);
      write("unready", "");
      await untilStatus(/3 of 3 copies ready/);
    });

    await test.step("a failover is reported, also if the master was on the primary's host", async () => {
      const events = async (): Promise<{ message: string }[]> =>
        JSON.parse(await muster("status --json")).attention.events;
      assertEquals(await events(), []);
      // The next master never gets a report from the old primary.
      await retried(() => muster("transfer bob"));
      Deno.kill(nodes.bob!.pid, "SIGSTOP");
      try {
        write("primary", "3");
        await retried(async () =>
          assertEquals((await events())[0]?.message, "db/data has failed over from bob to cat")
        );
        await retried(async () =>
          assertMatch(await muster('call muster.history {"range":"3h"}'), /db failed over from bob/)
        );
      } finally {
        Deno.kill(nodes.bob!.pid, "SIGCONT");
      }
      write("primary", "2");
      await untilStatus(/primary on bob, 3 of 3/);
    });

    await test.step("a copy whose directory is lost is replaced only under a new ID", async () => {
      const before = await untilGreeting("ada", port + 3);
      assertMatch(await muster("volume delete db/data --node cat", 1), /is in use/);
      Deno.removeSync(`${folder}/cat/volumes/db`, { recursive: true });
      await untilStatus(/copy 3 on cat is stopped: .* is missing[^]*primary on bob/);
      await muster("volume move db/data cat --from cat");
      const after = await untilGreeting("cat", port + 3);
      assertMatch(after, /^copy3_/);
      assertNotEquals(after, before);
    });

    // With `muster volume adopt`, an operator chooses the copy from which the others are rebuilt.
    await test.step("adopt refuses an outdated copy, and keeps the others' files", async () => {
      assertMatch(await muster("volume adopt db/data cat", 1), /primary runs on bob/);
      await muster("undeploy db");
      assertMatch(await muster("volume adopt db/data bob", 1), /cat may have later writes.*byte 3/);
      await muster("volume adopt db/data cat");
      takeStarts();
      write("primary", "1");
      await deploy(3);
      await untilStatus(/primary on cat, 3 of 3/);
      assertMatch(takeStarts(), /^1! \d \d$/);
      await retried(async () =>
        assertMatch(await muster("volume list"), /ada +previous[^]*bob +previous/)
      );
    });

    await test.step("after --force-new-cluster, no copy runs until one is adopted", async () => {
      for (const node of cluster.nodes.toReversed()) {
        await cluster.leave(node);
      }
      await start("ada", "--force-new-cluster");
      await untilStatus(/does not know which copy is the latest/);
      assertMatch(await muster("volume adopt db/data ada", 1), /cat: not seen/);
      assertMatch(await muster("volume adopt db/data ada --force"), /1 +ada +primary/);
      assertMatch(await untilGreeting("ada"), /^copy1_/);
    });

    await test.step("moving a volume's only copy transfers its files", async () => {
      await deploy(3, 0, { host: "ada" });
      await start("dan");
      await secondsUntil("dan reports", async () => /dan/.test(await muster("why db/main")), 60);
      write("ada/volumes/db/data/data/rows", "42");
      assertMatch(await muster("volume move db/data dan --from dan", 1), /name one of ada/);
      assertMatch(await muster("volume move db/data dan"), /an "on" that matches/);
      await deploy(3, 0, { host: "dan" });
      await untilStatus(/primary on dan, 1 of 3/);
      assertEquals(Deno.readTextFileSync(`${folder}/dan/volumes/db/data/data/rows`), "42");
    });
  }));
