import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { childrenOf } from "../../../support/process_use.ts";
import { freePort } from "../../../support/free_ports.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { Host } from "../host.ts";

/** It has what SQL, a shell or a configuration file would misread. */
const PASSWORD = `it's "a" $$ \\x; #é`;

/** PostgreSQL settings that could keep the start script from setting the password, or log it. */
const AWKWARD_SETTINGS = [
  "default_transaction_read_only = on",
  "password_encryption = md5",
  "synchronous_standby_names = absent",
  "log_transaction_sample_rate = 1",
];

function needingCommands(test: string, ...commands: string[]): { name: string; ignore: boolean } {
  const missing = commands.find((command) =>
    !new Deno.Command("sh", { args: ["-c", `command -v ${command}`] }).outputSync().success
  );
  const ignore = missing !== undefined && Deno.env.get("CI") !== "true";
  return { name: ignore ? `${test} (ignored: there is no ${missing})` : test, ignore };
}

/** Deploys a recipe, and returns its port. `before` is shell code to run ahead of `start.sh`. */
async function deployRecipe(
  host: Host,
  recipe: string,
  before = "",
  port = freePort(),
): Promise<number> {
  const read = (name: string) =>
    Deno.readTextFileSync(
      new URL(`../../../../scripts/examples/${recipe}/${name}`, import.meta.url),
    );
  const file = JSON.parse(read("services.json").replaceAll(/15432|16379/g, `${port}`));
  file.programs[recipe].minHealthyMs = 0;
  host.write(`${file.name}/start.sh`, read("start.sh"));
  await host.muster(`secret set ${file.name} ${file.secrets[0]}`, PASSWORD);
  await host.deploy(file.name, { ...file, ...before && { migrate: before } });
  return port;
}

function postmasterUnder(pid: number): number | undefined {
  if (Deno.readTextFileSync(`/proc/${pid}/comm`) === "postgres\n") return pid;
  return childrenOf(pid).map(postmasterUnder).find(Boolean);
}

Deno.test(
  needingCommands("the PostgreSQL recipe keeps its data and password", "bwrap", "pg_ctlcluster"),
  () =>
    Host.with(async (host) => {
      await host.start("--isolate");
      // This kills a first start in the middle of initdb.
      const interrupted = "setsid sh start.sh & until test -e data/new/global/pg_control; " +
        "do sleep 0.01; done; kill -9 -$!; test ! -e data/pg";
      await deployRecipe(host, "postgres", interrupted);
      const sql = async (text: string) => (await host.shell("db", `psql -Atc '${text}'`)).trim();
      await sql("create table notes as select 42");
      const refusal = await host.shell("db", "! PGPASSWORD=wrong psql -l 2>&1");
      assertStringIncludes(refusal, "password authentication failed");

      // With SIGTERM, the server would wait for this session.
      const session = host.shell(
        "db",
        "! psql -c 'do $$ begin raise log $x$busy$x$; " +
          "perform pg_sleep(600); end $$' 2>&1",
      );
      // The log also has the command line, from before psql connects.
      await host.shown("logs db", /(LOG: +busy)/);
      await host.muster("secret set db PGPASSWORD", "another one");
      assertStringIncludes(await session, "administrator command");
      assertEquals(await sql("table notes"), "42");
      assert(!/not properly shut down/.test(await host.muster("logs db")));

      await sql("insert into notes values (43)");
      for (const setting of AWKWARD_SETTINGS) await sql(`alter system set ${setting}`);
      Deno.kill(postmasterUnder(await host.pid())!, "SIGKILL");
      await host.shown("logs db", /(not properly shut down).*ready to accept connections/s);
      assertEquals(await sql("table notes"), "42\n43");
      assertEquals(await sql("show default_transaction_read_only"), "on");
      assert(!/ALTER ROLE/.test(await host.muster("logs db")));
    }),
);

Deno.test(
  needingCommands("a node runs the database of its own queues and resources", "pg_ctlcluster"),
  () =>
    Host.with(async (host) => {
      const port = freePort();
      const url = `postgres://app:secret@127.0.0.1:${port}/app`;
      host.write("resources.json", JSON.stringify({ db: url }));
      const start = () =>
        host.start("--queues", url, "--resources", `${host.folder}/resources.json`);
      const sql = (text: string) => host.shell("db", `psql -c "${text}"`);
      await start();
      await deployRecipe(host, "postgres", "", port);
      await host.shown("status --json", /(login was refused)/);

      await host.cluster.kill(host.node);
      await start();
      await host.shown("status --json", /(login was refused)/);
      await sql("create user app password 'secret'");
      await host.shown("status --json", /(check the database name)/);
      await host.deploy("other", {
        programs: { idle: { command: "sleep 600", protocol: "none", minHealthyMs: 0 } },
      });

      await sql("create database app owner app");
      await host.shown("status --json", /("primary")/);
      await host.muster("queue create mail");
      await host.shell(
        "db",
        "timeout 40 sh -c 'until psql app -c \"table muster_branches\"; do sleep 0.1; done'",
      );
    }),
);

Deno.test(
  needingCommands("the Redis recipe keeps its data and password", "bwrap", "redis-server"),
  () =>
    Host.with(async (host) => {
      await host.start("--isolate");
      const cli = `redis-cli -p ${await deployRecipe(host, "redis")}`;
      await host.shell("kv", `${cli} -e set answer 42`);
      assertStringIncludes(await host.shell("kv", `env -u REDISCLI_AUTH ${cli} ping`), "NOAUTH");
      await host.muster("secret set kv REDISCLI_AUTH", "another one");
      assertEquals((await host.shell("kv", `${cli} get answer`)).trim(), "42");
    }),
);

Deno.test("the Redis recipe names a server that is too old", () =>
  inFolder(async (folder) => {
    const script = new URL("../../../../scripts/examples/redis/start.sh", import.meta.url).pathname;
    const env = { PATH: `${folder}:/usr/bin:/bin`, PORT: "0", REDISCLI_AUTH: PASSWORD };
    const isTooOldByVersion = { "5.0.7": true, "6.0.16": true, "6.2.0": false, "10.0.1": false };
    for (const [version, isTooOld] of Object.entries(isTooOldByVersion)) {
      const server = `#!/bin/sh\necho Redis server v=${version} sha=00000000:0 bits=64`;
      // A child process writes the script. If this process did, another test's fork could inherit
      // the open file, and running it would fail with ETXTBSY.
      const args = ["-c", 'echo "$0" > valkey-server; chmod +x valkey-server', server];
      await new Deno.Command("sh", { args, cwd: folder }).output();
      const { success, stderr } = await new Deno.Command("sh", { args: [script], env }).output();
      assertEquals(success, !isTooOld, version);
      if (isTooOld) assertStringIncludes(new TextDecoder().decode(stderr), `${version} is too old`);
    }
  }));
