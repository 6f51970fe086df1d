/** The commands on a whole Compose project, on a real node with BusyBox images and restic. */
import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { Host } from "../../../hosting/apps/host.ts";
import { succeeds } from "../../../hosting/apps/images/needs.ts";
import { giveOwnTun, NEEDS_OWN_TUN } from "../../../hosting/apps/images/own_tun.ts";
import { createCheapRepository } from "../../../support/cheap_repository.ts";
import { type RunningProgram, startProgram } from "../../../support/cli_harness.ts";
import { freePort } from "../../../support/free_ports.ts";
import { busyboxLayer, hasCommands, layer } from "../../../support/images.ts";
import { LOGIN, Registry } from "../../../support/registry.ts";

const NEEDS = {
  ignore: !succeeds("docker-compose version || docker compose version") || NEEDS_OWN_TUN.ignore ||
    !hasCommands("skopeo", "docker-registry", "nft", "restic"),
};
const REPOSITORY_PASSWORD = "given by the user";

/** `gate` has no port, so only its `depends_on` can make it stop before `web`. */
const COMPOSE_FILE = `
services:
  db:
    image: IMAGE
    command: httpd -f -p 6379 -h /data
    expose: [6379]
    volumes: [rows:/data]
  web:
    image: IMAGE
    command: httpd -f -h /www
    environment: { PASSWORD: "\${PASSWORD}", VERSION: "\${VERSION}" }
    expose: [80]
    volumes: [uploads:/uploads]
    depends_on: [db]
  gate:
    image: IMAGE
    command: httpd -f -p 81
    environment: { VERSION: "\${VERSION}" }
    depends_on: [web]
volumes: { rows: {}, uploads: {} }
x-muster:
  db: { minHealthyMs: 0 }
  gate: { minHealthyMs: 0 }
  web: { minHealthyMs: 0, http: { port: PORT, bind: 127.0.0.1 } }
`;

const PAGE = "#!/bin/sh\nprintf '\\r\\n'; " +
  "echo $VERSION $PASSWORD $(wget -qO- http://db:6379/row) $(cat /uploads/file)";

/** The project `shop` on a host. */
class Shop {
  readonly #port = freePort();
  token: string;

  constructor(readonly host: Host, readonly registry: Registry) {
    this.token = host.token;
    const file = COMPOSE_FILE.replaceAll("IMAGE", `${registry.address}/tools:1`);
    host.write("shop/compose.yaml", file.replace("PORT", `${this.#port}`));
  }

  start(words: string): RunningProgram {
    const access = ["--clusterip", this.host.node.address, "--token", this.token];
    const environment = {
      MUSTER_REGISTRY_LOGIN: `${LOGIN.user}:${LOGIN.password}@${this.registry.address}`,
      RESTIC_PASSWORD: REPOSITORY_PASSWORD,
    };
    return startProgram([...words.split(" "), ...access], { environment });
  }

  /** Runs a command, with Ctrl-C once it prints `interruptAt`. */
  async run(words: string, expectedCode = 0, interruptAt?: RegExp): Promise<string> {
    const program = this.start(words);
    if (interruptAt) void program.line(interruptAt).then(() => program.signal(), () => {});
    const { code, out, err } = await program.done;
    const output = `${err}\n${out}`.trim();
    assertEquals(code, expectedCode, output);
    assertNotMatch(output, /hunter2/);
    return output;
  }

  deploy(version: string, expectedCode = 0, flags = ""): Promise<string> {
    this.host.write("shop/.env", `VERSION=${version}\nPASSWORD=hunter2-${version}`);
    return this.run(`deploy ${this.host.folder}/shop${flags}`, expectedCode);
  }

  async store(value: string): Promise<void> {
    await this.host.shell("shop-db", `echo ${value} >/data/row`);
    await this.host.shell("shop-web", `echo ${value} >/uploads/file`);
  }

  /** The page, or else the status of the error. */
  async page(): Promise<string | number> {
    const url = `http://127.0.0.1:${this.#port}/cgi-bin/page`;
    const response = await fetch(url, { headers: { connection: "close" } });
    const text = await response.text();
    return response.ok ? text.trim() : response.status;
  }
}

/** The services of the lines that end with `word`, in their order. */
function orderIn(output: string, word: string): string | undefined {
  return output.match(new RegExp(`(?<=^shop-)\\w+(?=: ${word}$)`, "gm"))?.join(" ");
}

Deno.test(
  "a project is stopped, rolled back and restored as a whole",
  NEEDS,
  (t) =>
    Host.with(async (host) => {
      giveOwnTun(host);
      await host.start("--isolate");
      await using registry = await Registry.start({ hasLogin: true });
      const page = layer([{ path: "www/cgi-bin/page", contents: PAGE }]);
      registry.push("tools:1", { layers: [busyboxLayer(), page] });
      const shop = new Shop(host, registry);
      await shop.deploy("one");
      await shop.store("old");
      await host.muster("role ci deploy:shop-*");
      shop.token = /muster-1-\S+/.exec(await host.muster("token create --role ci"))![0];

      await t.step("stop and start follow depends_on", async () => {
        assertMatch(await shop.run("stop --project shp", 1), /did you mean "shop"/);
        assertEquals(orderIn(await shop.run("stop --project shop"), "stopped"), "gate web db");
        assertEquals(orderIn(await shop.run("start --project shop"), "started"), "db web gate");
        assertEquals(await shop.page(), "one hunter2-one old old");
      });

      await t.step("an interrupted rollback undoes one deploy, with its secrets", async () => {
        await shop.deploy("two");
        await shop.deploy("three");
        const first = await shop.run(
          "rollback --project shop",
          130,
          /^shop-web: Release 2 is live/,
        );
        assertMatch(first, /shop-web returns from release 3 to 2, with the earlier PASSWORD/);
        assertNotMatch(first, /shop-db/);
        assertNotMatch(await shop.run("rollback --project shop"), /returns from/);
        assertMatch(await shop.run("rollback --project shop"), /nothing of that deploy is left/);
        assertEquals(await shop.page(), "two hunter2-two old old");
        assertMatch(await shop.deploy("two"), /db, web, gate unchanged/);
      });
      shop.token = host.token;

      const repository = `${host.folder}/repository`;
      createCheapRepository(repository, REPOSITORY_PASSWORD);
      if (Deno.uid() === 0) assertEquals(succeeds(`chown -R 65534 ${repository}`), true);
      await shop.run(`backups setup ${repository}`);
      await host.shown("status --json", /"completeAt":(\d).*"progress":null/);
      await shop.store("new");

      await t.step(
        "an interrupted restore goes on after a restart, and keeps the replaced data",
        async () => {
          assertMatch(await shop.run("volume restore --project shop", 2), /confirm with --yes/);
          assertEquals(await shop.page(), "two hunter2-two new new");
          await shop.run("volume restore --project shop --yes", 130, /: Restored /);
          await host.cluster.leave(host.node);
          await host.start("--isolate");
          await shop.run("start --project shop");
          assertEquals(await shop.page(), "two hunter2-two old old");
          const { volumes } = JSON.parse(await host.muster("volume list --json"));
          for (const { previousCopies } of volumes) assert(previousCopies.length > 0);
        },
      );

      await t.step("a purged project comes back", async () => {
        const undeployed = await shop.run("undeploy --project shop --purge --yes");
        assertEquals(orderIn(undeployed, "Undeployed"), "gate web db");
        await shop.run("volume restore --project shop --yes");
        assertNotMatch(await shop.deploy("four", 0, " --pull"), /starts without data/);
        assertEquals(await shop.page(), "four hunter2-four old old");
      });
    }),
);
