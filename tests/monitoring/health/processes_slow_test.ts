/**
 * Freezes the real processes of a database's host, and checks that the list of problems shows that
 * member as the single root cause, with the failing site that uses the database as an effect.
 */
import { assertEquals, assertStringIncludes } from "@std/assert";
import type { Health } from "../../../lib/monitoring/health/mod.ts";
import { installedMain } from "../../../scripts/package/installed.ts";
import { secondsUntil } from "../../support/polling.ts";
import { childrenOf } from "../../support/process_use.ts";
import { run } from "../../support/cli_harness.ts";
import { ECHO_COMMAND } from "../../support/echo_server.ts";
import { ETCD_VERSION, EtcdServer } from "../../support/etcd_server.ts";
import { freePort } from "../../support/free_ports.ts";
import { inFolder } from "../../support/in_folder.ts";
import { ProcessCluster, type ProcessNode } from "../../support/process_cluster.ts";

/** Problems that the test ignores, because the machine that runs it may really have them. */
const IGNORED_CODES = ["LOOP_LAG", "MEMORY_LOW", "DISK_LOW"];

/** A site that is healthy only while its database answers. */
const WEB = `Deno.serve({ hostname: "127.0.0.1", port: +process.env.PORT }, async () => {
  using db = await Deno.connect({ hostname: "127.0.0.2", port: +process.env.DB_PORT });
  await db.write(new Uint8Array(1));
  const late = new Promise((resolve) => setTimeout(resolve, 1000));
  const size = await Promise.race([db.read(new Uint8Array(1)), late]);
  return new Response("", { status: size ? 200 : 503 });
})`;

Deno.test("a database's frozen host is the only root cause, with etcd if that is installed", {
  ignore: Deno.build.os !== "linux",
  timeout: 300_000,
}, () =>
  inFolder(async (folder) => {
    await using etcd = ETCD_VERSION === undefined ? undefined : await EtcdServer.start();
    await using cluster = new ProcessCluster(await installedMain());
    const start = (name: string, seed: ProcessNode | undefined, ...flags: string[]) => {
      flags.push("--deploys", "--host", "127.0.0.1", "--data", `${folder}/${name}`);
      flags.push("--tag", `name=${name}`, "--proxy-listen", "0");
      if (etcd !== undefined) flags.push("--state", `etcd://${etcd.addresses[0]}`);
      return cluster.start(name, seed, ...flags);
    };
    const http = `127.0.0.1:${freePort()}`;
    const ada = await start(
      "ada",
      undefined,
      "--tcp-host",
      "127.0.0.2",
      "--http",
      http,
      "--secure",
    );
    const admin = Deno.readTextFileSync(`${folder}/ada/admin.token`).trim();
    const muster = async (...words: string[]) => {
      const result = await run([...words, "--clusterip", ada.address, "--token", admin]);
      assertEquals(result.code, 0, result.err);
      return result;
    };
    const newToken = async (...flags: string[]) => (await muster("token", "create", ...flags)).out;
    const bob = await start(
      "bob",
      ada,
      "--tcp-host",
      "127.0.0.3",
      "--token",
      await newToken("--voter"),
    );
    const deploy = (file: object) => {
      Deno.mkdirSync(`${folder}/app`, { recursive: true });
      Deno.writeTextFileSync(`${folder}/app/services.json`, JSON.stringify(file));
      return muster("deploy", `${folder}/app`);
    };
    const headers = { authorization: `Bearer ${await newToken("--role", "read-only")}` };
    const waitForRootCauses = async (roots: string[], effect?: string): Promise<void> => {
      let list!: Health;
      await secondsUntil(`${roots}`, async () => {
        list = await (await fetch(`http://${http}/api/v1/problems`, { headers })).json();
        const found = list.problems.filter(({ code, severity, cause }) =>
          !cause && severity !== "advice" && !IGNORED_CODES.includes(code)
        );
        return found.map(({ id }) => id).join() === roots.join() &&
          (effect === undefined || list.problems.some(({ id }) => id === effect));
      }, 90).catch((cause) =>
        Promise.reject(
          new Error(list.problems.map((each) => `${each.message} (${each.cause})`).join("\n"), {
            cause,
          }),
        )
      );
    };

    const tcp = { port: freePort() };
    const main = { command: ECHO_COMMAND, tcp, on: { name: "bob" }, minHealthyMs: 0 };
    const on = { name: "ada" };
    const web = {
      command: [Deno.execPath(), "eval", "--no-config", WEB],
      env: { DB_PORT: `${tcp.port}` },
      http: { port: 0, health: "/" },
      on,
      minHealthyMs: 0,
    };
    const signalProcessTree = (pid: number, signal: Deno.Signal): void => {
      try {
        Deno.kill(pid, signal);
        for (const child of childrenOf(pid)) signalProcessTree(child, signal);
      } catch {
        // A short-lived child has ended meanwhile.
      }
    };
    try {
      await deploy({ name: "db", volumes: { data: { path: "data" } }, programs: { main } });
      await deploy({ name: "shop", uses: ["db/main"], programs: { web } });
      await waitForRootCauses([]);

      signalProcessTree(bob.pid, "SIGSTOP");
      await waitForRootCauses(["MEMBER_DOWN:bob"], "PROGRAM_FAILING:shop/web");
      assertStringIncludes((await muster("status")).out, "    - shop uses db/main, which is down");
      signalProcessTree(bob.pid, "SIGCONT");
      await waitForRootCauses([]);
    } finally {
      signalProcessTree(bob.pid, "SIGCONT");
      for (const node of [bob, ada]) await cluster.leave(node);
    }
  }));
