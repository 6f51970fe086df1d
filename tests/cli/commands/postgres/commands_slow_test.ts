/** `muster postgres` against real nodes, and a server whose script prints prepared replies. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { existsSync } from "node:fs";
import { POSTGRES_MARK, POSTGRES_MESSAGE } from "../../../../lib/hosting/apps/config/mod.ts";
import { LINK_KEY } from "../../../../lib/hosting/postgres/mod.ts";
import { eventually } from "../../../support/eventually.ts";
import { freeRange } from "../../../support/free_ports.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { SecuredCluster } from "../../../support/secured_cluster.ts";
import { run } from "../../../support/cli_harness.ts";

/** A measurement waits for the program's lock, so it lasts until the program has stopped. */
const SCRIPT = `
import fcntl, json, sys
json.dump(sys.argv[1:], open("data/words", "w"))
if sys.argv[1] == "usage":
    open("data/measuring", "w")
    fcntl.flock(open("data/lock"), fcntl.LOCK_EX)
    open("data/measured", "w")
print(open("data/reply").read())
`;
const URLS = {
  url: "postgresql://worker@db/shop",
  further: { queue: "postgresql://worker@db/shop_queue" },
  owner: "shop",
  others: ["shop"],
};

async function deployServer(
  site: SecuredCluster,
  port: number,
  env: object,
  message: string,
): Promise<void> {
  const project = `${site.folder}/db`;
  const postgres = {
    command:
      "exec flock -F data/lock /usr/bin/python3 -m http.server -b 127.0.0.1 $PORT 2>data/log",
    tcp: { port, primary: "http://127.0.0.1:$PORT/" },
    minHealthyMs: 0,
  };
  const volumes = { data: { path: "data", copies: 1 } };
  const application = { name: "db", secrets: [LINK_KEY], env, volumes, programs: { postgres } };
  Deno.mkdirSync(project, { recursive: true });
  Deno.writeTextFileSync(`${project}/admin.py`, SCRIPT);
  Deno.writeTextFileSync(`${project}/services.json`, JSON.stringify(application));
  const access = ["--clusterip", site.first.address, "--token", site.admin];
  const { code, err } = await run(["deploy", project, "--message", message, ...access]);
  assertEquals(code, 0, err);
}

Deno.test("muster postgres links, unlinks and measures", {
  ignore: Deno.build.os !== "linux",
  timeout: 300_000,
}, (test) =>
  inFolder(async (folder) => {
    await using site = new SecuredCluster(folder, "--deploys");
    site.cluster.hasAllPermissions = true;
    await site.found();
    const port = freeRange(1);
    await site.ok(`secret set db ${LINK_KEY}`, "the-link-key");
    await deployServer(site, port, {}, "muster postgres 0.7.0, scripts 3");
    const volume = `${folder}/ada/volumes/db/data/data`;
    const reply = (value: object) =>
      Deno.writeTextFileSync(`${volume}/reply`, JSON.stringify(value));
    const lastWords = () => JSON.parse(Deno.readTextFileSync(`${volume}/words`));

    await test.step("old scripts are run only by the commands that an update may need", async () => {
      const refused = [
        "link db shop",
        "unlink db shop",
        "import db shop -",
        "copy db shop staging",
        "drop db shop",
        "restore db shop --at 1m",
        "set db work_mem=8MB",
      ];
      for (const command of refused) {
        const { code, err } = await site.run(`postgres ${command}`);
        assertMatch(err, /first run muster postgres update db/, command);
        assertEquals([code, existsSync(`${volume}/words`)], [4, false]);
      }
      reply({});
      await site.ok("postgres set db --accept-one-copy");
      await deployServer(site, port, POSTGRES_MARK, POSTGRES_MESSAGE);
    });

    await test.step("a plain link stores one URL", async () => {
      reply({ ...URLS, further: {}, works: true });
      assertMatch(await site.ok("postgres link db shop"), /"secrets": \["DATABASE_URL"\]/);
      assertEquals(lastWords(), ["links", "link", "shop", '{"suffixes":[],"extensions":[]}']);
    });

    await test.step("link passes its flags on, and overwrites no other value", async () => {
      for (const flag of ["--also primary", "--also A", "--with worker"]) {
        assertMatch((await site.run(`postgres link db worker ${flag}`)).err, /Invalid --/);
      }
      reply({ ...URLS, works: true });
      const link = "postgres link db worker --with shop --also queue --extension cube,seg --json";
      assertEquals(JSON.parse(await site.ok(link)).secrets, ["DATABASE_URL", "QUEUE_DATABASE_URL"]);
      const options = { partner: "shop", suffixes: ["queue"], extensions: ["cube", "seg"] };
      assertEquals(lastWords(), ["links", "link", "worker", JSON.stringify(options)]);
      await site.ok("secret set worker QUEUE_DATABASE_URL", "postgresql://elsewhere");
      const refused = await site.run(link);
      assertMatch(refused.out + refused.err, /QUEUE_DATABASE_URL.*--replace/s);
    });

    await test.step("unlink deletes only its own URLs, and warns of a changed login", async () => {
      reply({ ...URLS, databases: ["shop", "shop_queue"], prepared: 0, changedLogins: ["shop"] });
      const out = await site.ok("postgres unlink db worker");
      assertMatch(out, /stays in use by shop/);
      assertMatch(out, /muster postgres link db shop/);
      assertMatch(out, /Deleted the secret DATABASE_URL\nKept the secret QUEUE_DATABASE_URL/);
      assertMatch(await site.ok("secret list worker"), /QUEUE_DATABASE_URL/);
    });

    await test.step("a measurement does not prevent a move of the volume", async () => {
      await site.join("bob", "--voter", "--tcp-host", "127.0.0.2");
      const status = site.run("postgres status db --timeout 1m");
      await eventually("it measures", () => existsSync(`${volume}/measuring`), [], 60_000);
      // This is refused until bob has reported to the master.
      await site.until("volume move db/data bob", /is on bob|cron run/);
      assert(existsSync(`${folder}/bob/volumes/db/data/data/measured`), site.shown.at(-1));
      await status;
    });
  }));
