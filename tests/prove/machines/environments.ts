/**
 * A scenario of the machines proof. From a laptop, and without editing a file on a server, it
 * deploys an application to production and to a staging environment. Then it creates a CI token for
 * each, and checks that staging's token and programs cannot reach production.
 *
 * @module
 */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { CLIENT_HOST } from "../support/network_lab.ts";
import { httpsSite } from "./https.ts";
import type { Lab } from "./lab.ts";
import type { Laptop } from "./laptop.ts";
import type { Machine } from "./machine.ts";
import { sh, until } from "./shell.ts";

const SHOP_DOMAIN = "store.example.com";
const STAGING_DOMAIN = "staging.example.com";
const LOGIN = "tester:open-sesame";
const DEPLOY = "muster deploy /srv/shop";
const DEPLOY_STAGING = `${DEPLOY} --environment staging`;

/** A CGI script that answers with the name of its database. */
const PAGE = `#!/bin/sh
printf 'Content-Type: text/plain\\r\\n\\r\\n'
psql "$DATABASE_URL" -Atc 'select current_database()'
`;
const SERVICES = `{
  "name": "shop",
  "uses": ["db/postgres"],
  "secrets": ["DATABASE_URL"],
  "programs": {
    "web": { "command": "sh serve.sh", "http": { "domain": "${SHOP_DOMAIN}" } }
  }
}`;
const BASE = JSON.parse(SERVICES);
const PROTECTED = { domain: STAGING_DOMAIN, basicAuth: "TESTERS" };
const STAGING_OVERRIDES = { uses: ["db/postgres"], programs: { web: { http: PROTECTED } } };

/** Runs the scenario, and reports how many commands each environment took to set up. */
export async function proveEnvironments(lab: Lab): Promise<void> {
  const [nas, ...servers] = await lab.boot("nas", "ada", "grace", "alan");
  const laptop = await lab.laptop();
  const { site, certsSetup } = await httpsSite(laptop, servers[1], [SHOP_DOMAIN, STAGING_DOMAIN]);
  const alerts: string[] = [];
  await using chat = Deno.serve(
    { hostname: CLIENT_HOST, port: 0, onListen() {} },
    async (request) => {
      alerts.push(await request.text());
      return new Response();
    },
  );
  await laptop.machine.run("mkdir -p /srv/shop/cgi-bin");
  laptop.machine.write("/srv/shop/cgi-bin/index.cgi", PAGE, 0o755);
  laptop.machine.write("/srv/shop/serve.sh", "exec busybox httpd -f -p 127.0.0.1:$PORT\n");
  laptop.machine.write("/srv/shop/services.json", SERVICES);

  await laptop.run(
    "muster machine init ada grace alan --install busybox,postgresql,patroni,python3-etcd",
  );
  await laptop.run(`muster ${certsSetup}`);
  await laptop.run("muster postgres create db");
  await laptop.run("muster postgres link db shop");
  await laptop.run(DEPLOY);
  await laptop.run(
    `muster backups setup sftp:guest@${nas.address}:backups --sftp-key ~/.ssh/id_ed25519`,
  );
  await laptop.run(`echo http://${CLIENT_HOST}:${chat.addr.port}/ | muster alerts add team`);
  for (const server of servers) {
    await until(async () => assertEquals(await get(server, SHOP_DOMAIN), "shop"));
  }
  assert(alerts.length > 0);
  const productionCommands = laptop.history.length;
  lab.passed(
    `production takes ${productionCommands} commands and ${SERVICES.split("\n").length} lines`,
  );

  writeServices(laptop, { ...BASE, environments: { staging: STAGING_OVERRIDES } });
  await laptop.run("muster postgres link db shop-staging");
  await laptop.run(`echo ${LOGIN} | muster secret set shop-staging TESTERS`);
  await laptop.run(DEPLOY_STAGING);
  await until(visitBoth);
  lab.passed(`staging takes ${laptop.history.length - productionCommands} more`);

  await laptop.skipNpx();
  // Commands with a CI token connect straight to a node's port, not through SSH.
  lab.network.allow(laptop.machine.address, 8001);
  await proveTokens(laptop, servers[0]);
  await visitBoth();
  lab.passed("each CI token deploys its own, and staging reaches nothing of production's");

  const { databases } = JSON.parse(await laptop.run("muster postgres status --json"));
  assertEquals(databases[0].copies.filter((copy: { isReady: boolean }) => copy.isReady).length, 3);
  await until(() => laptop.run("muster backups verify"));
  lab.passed("the database has three copies and a backup");

  function get({ address }: Machine, host: string, flags = ""): Promise<string> {
    const curl = `ip netns exec ${laptop.machine.address} curl -sSf -m 20 --noproxy '*' ${flags}`;
    return sh(`${curl} --cacert ${site.rootFile} --connect-to ::${address}:443 https://${host}/`);
  }

  async function visitBoth(): Promise<void> {
    for (const server of servers) {
      assertEquals(await get(server, SHOP_DOMAIN), "shop");
      assertEquals(await get(server, STAGING_DOMAIN, `-u ${LOGIN}`), "shop-staging");
      await assertRejects(() => get(server, STAGING_DOMAIN), Error, "error: 401");
    }
  }
}

async function proveTokens(laptop: Laptop, server: Machine): Promise<void> {
  writeExtendedServices(laptop);
  await laptop.run(`${DEPLOY}; ${DEPLOY_STAGING}`);
  await laptop.refused(`${DEPLOY} --environment stagign`, /did you mean "staging"/);
  const production = await createCiLogin(laptop, server, "shop");
  const staging = await createCiLogin(laptop, server, "shop-staging");
  laptop.machine.write("/srv/shop/change.txt", "A new commit");
  assertMatch(await laptop.run(production + DEPLOY), /shop: release 3 is live/);
  assertMatch(await laptop.run(staging + DEPLOY_STAGING), /shop-staging: release 3 is live/);
  await laptop.refused(production + DEPLOY_STAGING, /does not let you/);
  const forbidden = [
    "deploy /srv/shop",
    "rollback shop",
    "secret list shop",
    "exec shop -- true",
    "postgres shell db shop",
    "queue put mail 1",
  ];
  for (const line of forbidden) {
    await laptop.refused(`${staging}muster ${line}`, /does not let you/);
  }

  const execIn = (app: string) => `muster exec ${app} --node ${server.name} --`;
  const upload = await laptop.run(`${execIn("shop")} sh -c 'touch files/a; realpath files/a'`);
  await server.run(`test -e ${upload}`);
  const run = staging + execIn("shop-staging");
  for (const path of [upload, "files/a"]) {
    await laptop.refused(`${run} cat ${path}`, /No such file/);
  }
  await laptop.run(`${run} muster queue put trial 1`);
  await laptop.refused(`${run} muster queue put mail 1`, /enqueue/);
  const psql = (query: string) => `${run} sh -c 'psql "$DATABASE_URL&${query}" -c select'`;
  await laptop.refused(psql("dbname=shop"), /permission denied for database/);
  await laptop.refused(psql("dbname=shop&user=shop"), /authentication failed/);

  // A CI token cannot go beyond what an admin has deployed. These edits add a permission, take
  // production's domain, and remove the password.
  const edits = [
    { allow: ["enqueue:*"] },
    { http: { ...PROTECTED, domain: SHOP_DOMAIN } },
    { http: { domain: STAGING_DOMAIN } },
  ];
  for (const edit of edits) {
    writeExtendedServices(laptop, edit);
    await laptop.refused(staging + DEPLOY_STAGING, /exceeds what an admin granted/);
  }
  // Even an admin cannot let staging share production's queues or domain.
  writeExtendedServices(laptop, { allow: ["enqueue:*"], http: {} });
  await laptop.refused(DEPLOY_STAGING, /must not share/, /enqueue:\*/, /the host "store/);
  writeServices(laptop, { ...BASE, name: "shop-staging" });
  await laptop.refused(staging + DEPLOY, /is an environment of shop/);
  assertMatch(await laptop.run("muster releases"), /shop +3 .*\nshop-staging +3 .*staging of shop/);
}

/** Creates a deploy token. Returns a shell prefix after which commands use only that token. */
async function createCiLogin(laptop: Laptop, { address }: Machine, app: string): Promise<string> {
  await laptop.run(`muster role ${app}-ci deploy:${app}`);
  await laptop.run(`muster token create --role ${app}-ci > ~/${app}.token`);
  return `export MUSTER_TOKEN="$(cat ~/${app}.token)" MUSTER_CLUSTERIP=${address} ` +
    "XDG_CONFIG_HOME=/tmp/no-login; ";
}

/** Adds a volume and a queue to each environment. `edit` changes staging's program. */
function writeExtendedServices(laptop: Laptop, edit: object = {}): void {
  const web = { http: PROTECTED, allow: ["enqueue:trial"], ...edit };
  writeServices(laptop, {
    ...BASE,
    volumes: { files: { path: "files", perMember: true } },
    queues: { mail: {} },
    programs: { web: { ...BASE.programs.web, allow: ["enqueue:mail"], minHealthyMs: 0 } },
    environments: {
      staging: { ...STAGING_OVERRIDES, queues: { mail: null, trial: {} }, programs: { web } },
    },
  });
}

function writeServices({ machine }: Laptop, file: object): void {
  machine.write("/srv/shop/services.json", JSON.stringify(file));
}
