/** Deploys a small Compose file to a real node, with BusyBox images from a local registry. */
import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { ProgressLine } from "../../../../lib/cli/terminal/mod.ts";
import type { AppList, ProjectApp } from "../../../../lib/hosting/apps/protocol/mod.ts";
import { Host } from "../../../hosting/apps/host.ts";
import { succeeds } from "../../../hosting/apps/images/needs.ts";
import { giveOwnTun, NEEDS_OWN_TUN } from "../../../hosting/apps/images/own_tun.ts";
import { freePort } from "../../../support/free_ports.ts";
import {
  busyboxLayer,
  hasCommands,
  layer,
  ociArchive,
  type TestImage,
} from "../../../support/images.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { secondsUntil } from "../../../support/polling.ts";
import { LOGIN, Registry } from "../../../support/registry.ts";
import { NEEDS_USER_POOL, NOBODY, UserPool } from "../../../support/user_pool.ts";
import { run, type RunningProgram, startProgram } from "../../../support/cli_harness.ts";
import { testPullQuota } from "./pull_quota.ts";

const NEEDS_PARSER = { ignore: !succeeds("docker-compose version || docker compose version") };
const NEEDS = {
  ignore: NEEDS_PARSER.ignore || NEEDS_OWN_TUN.ignore ||
    !hasCommands("skopeo", "docker-registry", "nft"),
};

/** `db` has the port of Redis, so it counts as a data store, which other edits do not restart. */
const COMPOSE_FILE = `
services:
  db:
    image: REGISTRY/store:1
    volumes: [rows:/data]
    healthcheck: { test: "wget -qO- 127.0.0.1:6379/starts" }
  migrate:
    image: REGISTRY/store:1
    command: wget -qO- http://db:6379/starts
    depends_on: [db]
  web:
    image: REGISTRY/site:1
    environment: { PASSWORD: "\${PASSWORD}" }
    depends_on: { migrate: { condition: service_completed_successfully } }
volumes: { rows: {} }
x-muster:
  db: { minHealthyMs: 0 }
  web: { minHealthyMs: 0, http: { port: PORT, bind: 127.0.0.1 } }
`;

/** A server whose page shows its version, its secret, and a line for each start of `db`. */
function image(version: string, script = "exec httpd -f -h /www", port = 80): TestImage {
  const contents =
    `#!/bin/sh\nprintf '\\r\\n'; echo ${version} $PASSWORD $(wget -qO- http://db:6379/starts)`;
  return {
    layers: [busyboxLayer(), layer([{ path: "www/cgi-bin/page", contents }])],
    config: { Cmd: ["sh", "-c", script], ExposedPorts: { [`${port}/tcp`]: {} } },
  };
}

/** The project `shop` on a host. */
class Shop {
  readonly #port = freePort();
  file = COMPOSE_FILE;
  password = "hunter2-a";
  token: string;

  constructor(readonly host: Host, readonly registry: Registry) {
    this.token = host.token;
  }

  /** `onProgress` learns of each step that has a progress line. */
  start(flags: string[], onProgress?: (work: string) => void): RunningProgram {
    const { host, registry: { address } } = this;
    host.write(
      "shop/compose.yaml",
      this.file.replaceAll("REGISTRY", address).replace("PORT", `${this.#port}`),
    );
    host.write("shop/.env", `PASSWORD=${this.password}`);
    const access = ["--clusterip", host.node.address, "--token", this.token];
    const environment = {
      MUSTER_REGISTRY_LOGIN: `${LOGIN.user}:${LOGIN.password}@${address}`,
      // These must have no effect.
      MUSTER_PRUNE: "true",
      MUSTER_REPLACE_SECRETS: "not a boolean",
      MUSTER_ALLOW_EMPTY: "store",
    };
    const progress = (work: string) => {
      onProgress?.(work);
      return new ProgressLine(undefined, performance, work);
    };
    return startProgram(["deploy", `${host.folder}/shop`, ...flags, ...access], {
      environment,
      machine: { progress },
    });
  }

  deploy(code: number, ...flags: string[]): Promise<string> {
    return outputOf(this.start(flags), code);
  }

  /** Presses Ctrl-C when a step with that name begins, or such a line is printed. */
  async interrupt(at: string | RegExp, ...flags: string[]): Promise<string> {
    const program: RunningProgram = this.start(flags, (work) => work === at && program.signal());
    if (at instanceof RegExp) await program.line(at).then(() => program.signal());
    return await outputOf(program, 130);
  }

  async page(): Promise<string> {
    const url = `http://127.0.0.1:${this.#port}/cgi-bin/page`;
    return (await (await fetch(url, { headers: { connection: "close" } })).text()).trim();
  }

  async liveReleases(): Promise<Record<string, number | null>> {
    const { apps }: AppList = JSON.parse(await this.host.muster("releases --json"));
    return Object.fromEntries(apps.map(({ name, live }) => [name.replace("shop-", ""), live]));
  }
}

async function outputOf(program: RunningProgram, expectedCode: number): Promise<string> {
  const { code, out, err } = await program.done;
  const output = `${err}\n${out}`;
  assertEquals(code, expectedCode, output);
  assertNotMatch(output, new RegExp(`hunter2|${LOGIN.password}`));
  return output;
}

Deno.test(
  "a Compose project is deployed, changed and pruned",
  NEEDS,
  (t) =>
    Host.with(async (host) => {
      giveOwnTun(host);
      await host.start("--isolate");
      await using registry = await Registry.start({ hasLogin: true });
      registry.push(
        "store:1",
        image("", "echo started >>/data/starts; exec httpd -f -p 6379 -h /data", 6379),
      );
      registry.push("site:1", image("one"));
      const shop = new Shop(host, registry);

      await t.step("a dry run prints the plan, and stores nothing", async () => {
        const plan = await shop.deploy(0, "--dry-run");
        assertMatch(plan, /^db +\S+store:1 +db:6379 +new +stops$/m);
        assertMatch(plan, /^New volumes on ada: shop-db\/rows$/m);
        assertMatch(plan, /Failover takes three hosts/);
        assertEquals(await shop.liveReleases(), {});
        assertNotMatch(await host.muster("secret list"), /shop/);
      });

      await t.step("an interrupted deploy goes on, and the same command follows it", async () => {
        assertMatch(await shop.interrupt("pull"), /nothing has changed$/);
        assertMatch(await shop.interrupt(/^New volumes/), /db, migrate, web not started/);
        assertMatch(
          await shop.interrupt(/^db: .* has started/),
          /db still rolling out; migrate, web not started. The master goes on with the deploy/,
        );
        const followed = await shop.deploy(0);
        assertMatch(followed, /Following the deploy of shop.*db, migrate, web deployed$/s);
        assertEquals(await shop.liveReleases(), { db: 1, migrate: 1, web: 1 });
        assertEquals(await shop.page(), "one hunter2-a started");
      });

      await t.step("status counts the data store among what the site may need", async () => {
        const { risks } = JSON.parse(await host.muster("why shop-web/web --json"));
        assertEquals(
          risks[0].text,
          "shop-web/web stops; shop-web may need shop-db/db, which stops",
        );
      });

      await t.step("a failed migration holds back the services that wait for it", async () => {
        registry.push("site:1", image("two"));
        shop.file = COMPOSE_FILE.replace("http://db:6379/starts", "http://db:6379/missing");
        assertMatch(await shop.deploy(1), /404.*db unchanged; migrate failed; web not started/s);
        assertEquals(await shop.page(), "one hunter2-a started");
      });

      await t.step("a deploy token takes a moved tag, except one that has a volume", async () => {
        await host.muster("role ci deploy:shop-*");
        shop.token = /muster-1-\S+/.exec(await host.muster("token create --role ci"))![0];
        registry.push("store:1", image("newer"));
        shop.file = COMPOSE_FILE;
        const { services: [db, migrate, web] } = JSON.parse(await shop.deploy(0, "--json"));
        assertEquals([db.changes, web.changes, migrate.digest], [[], ["image"], db.digest]);
        assertEquals(await shop.page(), "two hunter2-a started");
      });
      shop.token = host.token;

      await t.step("a new secret waits for the repeated deploy, which also prunes", async () => {
        shop.file = COMPOSE_FILE.replace(/ {2}migrate:\n( {4}.*\n)+|.*completed.*\n/g, "");
        shop.password = "hunter2-b";
        assertMatch(await shop.interrupt("upload"), /shop-migrate .* until --prune/);
        assertEquals(await shop.page(), "two hunter2-a started");
        assertMatch(await shop.deploy(0, "--prune"), /secrets.*web deployed.*migrate undeployed$/s);
        assertEquals(await shop.page(), "two hunter2-b started");
      });

      await t.step("an undone edit of a secret leaves no staged value", async () => {
        shop.password = "hunter2-c";
        shop.file = shop.file.replace("web: {", "web: { startTimeoutMs: 1,");
        await shop.deploy(1);
        shop.file = shop.file.replace(" startTimeoutMs: 1,", "");
        assertMatch(await host.muster("secret list"), /waits for a deploy/);
        shop.password = "hunter2-b";
        assertMatch(await shop.deploy(0), /db, web unchanged$/);
        assertEquals(await shop.liveReleases(), { db: 1, web: 3 });
        assertNotMatch(await host.muster("secret list"), /waits for a deploy/);
      });

      await t.step("no rename starts a service on empty data unasked", async () => {
        const { file } = shop;
        shop.file = file.replaceAll("rows", "lines");
        const [, advice] = /add (volumes: .*\}) to the service/.exec(await shop.deploy(2))!;
        shop.file = file.replace(/x-muster.*/s, "");
        assertMatch(await shop.deploy(2), /web: it would lose its site.*--allow-change web/s);
        assertMatch(await shop.deploy(0, "--dry-run", "--project", "other"), /use --project shop/);
        shop.file = file.replaceAll("db:", "store:");
        assertMatch(await shop.deploy(2), /application: shop-db.*--allow-empty store/s);
        assertMatch(
          await shop.deploy(0, "--dry-run", "--allow-empty", "store"),
          /Warning: store: .* empty/,
        );
        shop.file = shop.file.replaceAll("rows", "lines").replace(
          "store: {",
          `store: { application: shop-db, ${advice},`,
        );
        await shop.deploy(0);
        assertEquals(
          await host.shell("shop-web", "echo $(wget -qO- http://store:6379/starts)"),
          "started started\n",
        );
      });

      await t.step("on three hosts, no new volume is left on one by omission", async () => {
        await host.addVoter("grace", "--isolate");
        await host.addVoter("alan", "--isolate");
        await host.node.voters(3);
        assertMatch(await shop.deploy(0, "--dry-run"), /^store: No standby has a copy/m);
        const { file } = shop;
        const other = ["--dry-run", "--project", "other"];
        shop.file = COMPOSE_FILE.replace(/, http: \{.*?\}/, "");
        assertMatch(await shop.deploy(2, ...other), /volumes of db would be on one host only/);
        // An adopted volume, like a restored one, belongs to no project until its next deploy.
        host.write("data/volumes/found-db/rows/data/starts", "started");
        succeeds(`cd ${host.folder}/data && chown -R --reference=muster.db volumes`);
        await host.muster("volume adopt found-db/rows ada");
        await shop.deploy(0, "--dry-run", "--project", "found");
        shop.file += "  failover: false\n";
        await shop.deploy(0, ...other);
        shop.file = `${file}  failover: true\n`;
        assertMatch(
          await shop.deploy(0, "--dry-run"),
          /settings[^]*^store: An asynchronous standby/m,
        );
      });
    }),
);

const LIBRARY_FILE = `
services:
  learner:
    image: REGISTRY/tools:1
    command: httpd -f -p 3003 -h /bin
  server:
    image: REGISTRY/tools:1
    env_file: .env
    command: [sh, -c, 'echo "FATAL: $$DB_USER:$$PASSWORD at $$DB_HOST $$REGION"; exec sleep 9999']
x-muster:
  learner: { minHealthyMs: 0 }
  server: { minHealthyMs: 0, secrets: [REGION] }
`;

Deno.test(
  "a project's logs are readable, and its deploys take turns",
  NEEDS,
  (t) =>
    Host.with(async (host) => {
      giveOwnTun(host);
      await host.start("--isolate");
      await t.step("deploys spare a registry's quota", (t) => testPullQuota(t, host));
      await using registry = await Registry.start({ hasLogin: true });
      registry.push("tools:1", { layers: [busyboxLayer()] });
      const shop = new Shop(host, registry);
      shop.file = LIBRARY_FILE;
      shop.password = "hunter2\nDB_USER=clerk\nDB_HOST=archive";
      host.write("region", "north");
      await host.muster("secret set shop-server REGION", "north");
      const output = await shop.deploy(0);
      const logged = (line: string) =>
        secondsUntil(line, async () => (await host.muster("logs --project shop")).includes(line));

      await t.step("an image that two services share is pulled once", () => {
        assertEquals(output.match(/Pulled/g)?.length, 1);
      });

      await t.step("only the password and the operator's secret are masked", async () => {
        await logged("FATAL: ");
        assertMatch(await host.muster("logs shop-server"), /FATAL: clerk:\*{3} at archive \*{3}/);
      });

      await t.step("a port that only a client knows is named, and expose opens it", async () => {
        assertMatch(output, /learner.* \(expose\): .*add expose/);
        await logged("expose: [3003]");
        shop.file = LIBRARY_FILE.replace("command: httpd", "expose: [3003]\n    command: httpd");
        await shop.deploy(0);
        await host.shell("shop-server", "wget -qO /dev/null http://learner:3003/busybox");
      });

      await t.step("a second deploy waits for the first", async () => {
        const { file } = shop;
        shop.file = file.replace("learner: { minHealthyMs: 0", "learner: { minHealthyMs: 100000")
          .replace("command: httpd", "command: httpd -v");
        const first = shop.start([]);
        await first.line(/^learner: .* has started/);
        shop.file = file.replace("9999", "9998");
        const second = shop.start([]);
        await second.line(/^Following the deploy of shop/);
        await host.muster("rollback shop-learner --cancel");
        await outputOf(first, 1);
        assertMatch(await outputOf(second, 0), /server deployed; learner unchanged$/);
      });

      await t.step("a file as a volume's source is refused as that", async () => {
        shop.file = shop.file.replace("expose:", "volumes: [/conf]\n    expose:").replace(
          "learner: {",
          `learner: { volumes: { /conf: { source: ${host.folder}/region } },`,
        );
        assertMatch(
          await shop.deploy(1),
          /region: a volume's source must be an existing directory/,
        );
      });
    }),
);

const SHARING_FILE = `
services:
  front:
    image: REGISTRY/front:1
    volumes: ["site:/www:ro"]
    ports: ["80:80"]
    depends_on: [back]
  back:
    image: REGISTRY/back:1
    volumes: ["site:/code"]
    tmpfs: [/spool/new, /bin]
volumes: { site: {} }
x-muster:
  back: { minHealthyMs: 0 }
  front: { minHealthyMs: 0, http: { port: PORT, bind: 127.0.0.1, shutdownDelayMs: 0 } }
`;

/** Stands in for Docker: it logs each command, and saves the archive that lies beside it. */
const BUILDER = '#!/bin/sh\necho $1 >>"$0.log"; [ $1 != save ] || cp "$0.tar" "$3"';

/** It starts as root, and writes its page as www. Only its HEALTHCHECK tells when that is done. */
function backImage(version: string): TestImage {
  const page = `#!/bin/sh\nprintf '\\r\\n'; echo $(cat /www/*.txt; stat -c %u /www/back.txt)`;
  const script = `su www -c 'echo ${version} >/code/back.txt'; trap exit TERM; sleep 9999 & wait`;
  const files = [{ path: "code/", uid: 33 }, { path: "code/cgi-bin/page", contents: page }];
  const check = { Test: ["CMD-SHELL", `grep ${version} /code/back.txt && touch /code/checked`] };
  return {
    layers: [busyboxLayer(), layer(files)],
    config: { Cmd: ["sh", "-c", script], Healthcheck: check },
  };
}

Deno.test("two images share a volume, and only new services get real users", {
  ignore: NEEDS.ignore || NEEDS_USER_POOL.ignore,
}, async (t) => {
  await using pool = await UserPool.create({ owner: NOBODY });
  await using registry = await Registry.start({ hasLogin: true });
  await Host.with(async (host) => {
    giveOwnTun(host);
    await host.start("--isolate");
    const server = ["sh", "-c", "trap exit TERM; httpd -f -h /www & wait"];
    const config = { Cmd: server, ExposedPorts: { "80/tcp": {} } };
    registry.push("front:1", { layers: [busyboxLayer()], config });
    registry.push("back:1", backImage("one"));
    const shop = new Shop(host, registry);
    const early = (file: string) =>
      file.replace("services:", "services:\n  early: { image: REGISTRY/front:1, volumes: [/www] }")
        .replace("x-muster:", "x-muster:\n  early: { minHealthyMs: 0 }");

    await t.step("without the pool, the plan says what differs", async () => {
      shop.file = early("services:\nx-muster:");
      assertMatch(await shop.deploy(0), /early \(user\): it will run as one user.* on ada\./);
    });

    await t.step(
      "with it, new services have their users and check, in one application",
      async () => {
        await host.cluster.leave(host.node);
        await host.start("--isolate", "--user-pool", pool.path);
        shop.file = early(SHARING_FILE);
        assertNotMatch(await shop.deploy(0), /one user/);
        assertEquals(await shop.page(), "one 33");
        assertEquals(await host.shell("shop-front", "ls /www/checked"), "/www/checked\n");
        assertEquals(await host.shell("shop-early", "id -u"), "1000\n");
        assertEquals(Object.keys(await shop.liveReleases()), ["early", "front"]);
      },
    );

    await t.step("a new image for one service keeps the other's, and the volume", async () => {
      registry.push("front:1", { layers: [busyboxLayer()], config: { ...config, Cmd: ["false"] } });
      registry.push("back:2", backImage("two"));
      assertMatch(await shop.deploy(0), /early, front, back unchanged$/);
      shop.file = shop.file.replace("back:1", "back:2");
      assertMatch(await shop.deploy(0), /^back +\S+back:2 +\S+ +image /m);
      assertEquals(await shop.page(), "two 33");
    });

    await t.step("a volume does not move for one service unasked", async () => {
      const { file } = shop;
      shop.file = file.replace("site:/code", "site:/app");
      assertMatch(await shop.deploy(2), /back would no longer have site at \/code/);
      shop.file = file;
    });

    await t.step("the choices outlast an undeploy", async () => {
      await host.muster("undeploy shop-front");
      const view = await host.muster('call muster.apps {"op":"project","project":"shop"}');
      assertEquals(JSON.parse(view).apps.map(({ choices }: ProjectApp) => choices), [
        { hasImageUsers: false, imageChecks: { early: true } },
        { hasImageUsers: true, imageChecks: { front: true, back: true } },
      ]);
    });

    await t.step("a service's own image is built, once for all that share the build", async () => {
      const builder = `${host.folder}/builder`;
      Deno.writeTextFileSync(builder, BUILDER, { mode: 0o755 });
      Deno.writeFileSync(`${builder}.tar`, ociArchive(backImage("three")));
      host.write("shop/Dockerfile", "FROM scratch");
      registry.push("front:1", { layers: [busyboxLayer()], config });
      shop.file = shop.file.replace("image: REGISTRY/back:2", "build: .")
        .replace("services:", "services:\n  job: { build: ., command: 'true' }")
        .replace("x-muster:", "x-muster:\n  job: { once: true }");
      await shop.deploy(0, "--pull", "--builder", builder);
      assertEquals(await shop.page(), "three 33");
      assertEquals(Deno.readTextFileSync(`${builder}.log`), "build\nsave\nrmi\n");
    });

    await t.step("a user can write to a tmpfs at a path that the image lacks", async () => {
      const script = "stat -c %a /spool/new /bin; su www -c 'touch /spool/new/file'";
      assertEquals(await host.shell("shop-front --program back", script), "1777\n755\n");
    });
  });
});

Deno.test(
  "refusals and the conversion need no cluster",
  NEEDS_PARSER,
  () =>
    inFolder(async (folder) => {
      const deploy = (...args: string[]) =>
        run(["deploy", ...args, "--project", "shop", "--clusterip", nowhere]);
      const nowhere = `127.0.0.1:${freePort()}`;
      const file = `${folder}/compose.yaml`;
      const override = `${folder}/more.yaml`;
      Deno.writeTextFileSync(file, "services: { db: { image: localhost/db, expose: [5432] } }");
      Deno.writeTextFileSync(override, "services: { db: { privileged: true } }");
      const dryRun = await deploy(file, "--dry-run");
      assertMatch(dryRun.out, /db:5432.*dry run without a cluster/s);
      assertEquals(dryRun.code, 3);
      assertMatch(
        (await deploy("-f", file, "-f", override)).err,
        /Cannot deploy shop.*privileged/s,
      );
      assertMatch((await deploy(file, "--environment", "staging")).err, /use another --project/);
      Deno.writeTextFileSync(`${folder}/services.json`, "{}");
      assertMatch((await deploy(folder)).err, /--project is for a Compose file/);
    }),
);
