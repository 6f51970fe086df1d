/**
 * Django with two replicas uses PostgreSQL on a third host, where Gitea has its volume too. Every
 * host serves both, with certificates from Pebble. Under load, Django is deployed, and a host of it
 * is drained, killed and cut off. Then the database moves, the CA is rotated, and the node of a
 * singleton freezes.
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { type HostNodes, typeOn, until, untilHealthy } from "../support/host_nodes.ts";
import type { IsolatedHost } from "../support/isolated_host.ts";
import type { NetworkLab } from "../support/network_lab.ts";
import { TestCa } from "../support/test_ca.ts";
import { gitea } from "./gitea.ts";
import { Visitors } from "./visitors.ts";

const SIGNUPS = "https://signups.example.com/";
const CODE = "https://code.example.com/explore/repos";
/** The load runs for this long before and after each event. */
const MARGIN_MS = 2_000;
/** By when every proxy must have noticed a lost host. */
const NOTICED_MS = 4_000;

const SERVICES = {
  name: "signups",
  uses: ["db/postgres"],
  secrets: ["PGPASSWORD"],
  migrate: "python3 manage.py migrate",
  programs: {
    web: {
      command: "python3 -m gunicorn --bind 127.0.0.1:$PORT --threads 8 signups.wsgi",
      replicas: 2,
      http: publicly(SIGNUPS),
    },
  },
};
const SETTINGS = `
import os
DEBUG = False
ALLOWED_HOSTS = ["signups.example.com"]
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres",
    "USER": "postgres", "HOST": os.environ["MUSTER_TCP_HOST"], "PORT": 15432}}
`;

/** Runs on a cluster without applications, and leaves it so. */
export async function proveHostLoss(
  lab: NetworkLab,
  nodes: HostNodes,
  laptop: IsolatedHost,
  hosts: readonly [IsolatedHost, IsolatedHost, IsolatedHost],
  isShort: boolean,
): Promise<void> {
  const [ada, grace, alan] = hosts;
  const type = (command: string) => typeOn(laptop, command);
  const home = `${laptop.disk}/home`;
  const ca = new TestCa(home);
  // The CA reaches a host that has no Gitea.
  await Promise.all([ca.start(86_400), ca.point(ada.address)]);
  const visitors = new Visitors(Deno.readTextFileSync(`${home}/trusted.pem`));
  const acknowledged: string[] = [];

  const events = isShort
    ? [drain, kill]
    : [deployReplicas, drain, kill, silence, moveDatabase, rotateCa, freezeSingleton];
  for (const step of [threeApplications, ...events]) {
    await nodes.scenario(step);
    await everyHostServes();
  }
  if (!isShort) await type("muster undeploy beat");
  await type("for app in signups code db; do muster undeploy $app; done");

  async function threeApplications(): Promise<void> {
    await writeProjects(laptop);
    await type(`muster certs setup --email ops@example.com --directory ${ca.directory} \
        --directory-ca root.pem
      for app in db signups; do echo ${crypto.randomUUID()} | muster secret set $app PGPASSWORD; done
      muster deploy db --volume-on alan`);
    await type(`cd code\n${gitea.firstDeploy.replaceAll("forge", "code").trim()} --volume-on alan`);
    await type("muster deploy signups");
    await runsOn(ada, grace);
  }

  function deployReplicas(): Promise<void> {
    laptop.write("signups", { "edition.txt": "2" });
    return underLoad(() => type("muster deploy signups").then(() => runsOn(ada, grace)));
  }

  function drain(): Promise<void> {
    return underLoad(async () => {
      await type("muster drain ada");
      await runsOn(grace, alan);
      await type("muster drain ada --undo");
    });
  }

  async function kill(): Promise<void> {
    await type("muster transfer grace");
    const event = () => nodes.powerOff(grace).then(() => runsOn(ada, alan));
    await Promise.all([underLoad(event, grace), interruptedPosts(ada)]);
    await underLoad(() => nodes.powerOn(grace).then(() => settles(ada, alan)), grace, 0);
  }

  /** The host that is cut off keeps its copy until it returns. */
  async function silence(): Promise<void> {
    const event = () =>
      runsOn(ada, grace, alan).finally(lab.cut(ada.address)).then(() => settles(grace, alan));
    await Promise.all([underLoad(event, ada), interruptedPosts(grace)]);
  }

  /** Forwards slow POSTs, so that the lost host has carried out some that it never answers. */
  async function interruptedPosts(via: IsolatedHost): Promise<void> {
    const posts = Array.from({ length: 8 }, () => `slow-${crypto.randomUUID()}`);
    const failed = await Promise.all(
      posts.map((post) => visitors.send(via, SIGNUPS, post).then(() => [], () => [post])),
    );
    const names = await visitors.send(via, `${SIGNUPS}names`);
    assert(failed.flat().some((post) => names.includes(post)), "No POST was interrupted");
  }

  async function moveDatabase(): Promise<void> {
    const session = laptop.start(
      "muster exec signups -- python3 manage.py dbshell -- -c 'SELECT pg_sleep(600)'",
    );
    await until("a session is open", () => alan.runs("^postgres: .* SELECT"));
    await type("muster volume move db/data ada");
    await session.kill();
    await everyHostServes();
    assertEquals(hosts.filter((host) => host.runs("^postgres: checkpointer")), [ada]);
    const log = await type("muster logs db --since 1d --grep 'database system'");
    assertMatch(log, /alan.*database system is shut down/);
    assertNotMatch(log, /interrupted|not properly/);
  }

  function rotateCa(): Promise<void> {
    const hasRotated = async () =>
      JSON.parse(await type("muster ca --json")).authorities.length < 2;
    return underLoad(async () => {
      await type("muster ca --rotate");
      await until("the CA is rotated", hasRotated, 1_000);
    });
  }

  async function freezeSingleton(): Promise<void> {
    const beat = { command: ["sleep", "86400"], protocol: "none", singleton: true };
    laptop.write("beat", { "services.json": JSON.stringify({ name: "beat", programs: { beat } }) });
    await type("muster deploy beat");
    const hasCopy = (host: IsolatedHost) => host.runs("^\\S*sleep 86400");
    await until("the singleton runs", () => hosts.some(hasCopy));
    const holder = hosts.find(hasCopy) as IsolatedHost;
    const [node] = holder.processes(`^\\S*deno .* --name ${holder.name} `);
    assert(node !== undefined, `${holder.name} has no node`);
    Deno.kill(node, "SIGSTOP");
    try {
      await until(
        "it runs elsewhere",
        () => hosts.some((host) => host !== holder && hasCopy(host)),
      );
      assert(!hasCopy(holder), "The singleton runs twice");
    } finally {
      Deno.kill(node, "SIGCONT");
    }
    await untilHealthy(laptop);
  }

  /** Only POSTs may fail, and only those sent within `noticedMs` of losing a host. */
  async function underLoad(
    event: () => Promise<unknown>,
    lost?: IsolatedHost,
    noticedMs: number = lost ? NOTICED_MS : 0,
  ): Promise<void> {
    const elected = () => nodes.lines.filter((line) => line.includes(": elected by ")).length;
    const before = elected();
    const work = delay(MARGIN_MS).then(event).then(() => delay(MARGIN_MS));
    const visits = await visitors.during(hosts.filter((host) => host !== lost), SIGNUPS, work);
    const failed = visits.filter(({ error }) => error !== undefined);
    assertEquals(
      failed.filter(({ sentMs, posted }) => !posted || Math.abs(sentMs - MARGIN_MS) >= noticedMs),
      [],
    );
    acknowledged.push(...visits.flatMap(({ posted, error }) => posted && !error ? [posted] : []));
    const elections = elected() - before;
    console.log(`  ${failed.length} of ${visits.length} requests failed; elections: ${elections}`);
  }

  async function everyHostServes(): Promise<void> {
    for (const host of hosts) {
      for (const url of [SIGNUPS, CODE]) {
        const serves = () => visitors.send(host, url).then(() => true, () => false);
        await until(`${host.name} serves ${url}`, serves, 500);
      }
      const names: string[] = JSON.parse(await visitors.send(host, `${SIGNUPS}names`));
      assertEquals(new Set(names).size, names.length, "A POST was sent twice");
      assert(new Set(acknowledged).isSubsetOf(new Set(names)), "A POST was lost");
    }
  }

  async function settles(...expected: IsolatedHost[]): Promise<void> {
    await untilHealthy(laptop);
    await runsOn(...expected);
  }

  function runsOn(...expected: IsolatedHost[]): Promise<void> {
    return until(
      `Django runs on ${expected.map(({ name }) => name)}`,
      () => hosts.every((host) => host.runs("^python3 .*signups.wsgi") === expected.includes(host)),
      1_000,
    );
  }
}

async function writeProjects(laptop: IsolatedHost): Promise<void> {
  const read = (path: string) => Deno.readTextFileSync(new URL(path, import.meta.url));
  const home = `${laptop.disk}/home`;
  const type = (command: string) => typeOn(laptop, command);
  for (const name of ["services.json", "start.sh"]) {
    laptop.write("db", { [name]: read(`../../../scripts/examples/postgres/${name}`) });
  }

  const code = { ...JSON.parse(gitea.services), name: "code" };
  Object.assign(code.programs.web.http, publicly(CODE));
  laptop.write("code", { "services.json": JSON.stringify(code) });
  await gitea.create({ directory: `${home}/code`, type });

  await type("django-admin startproject signups");
  Deno.writeTextFileSync(`${home}/signups/signups/settings.py`, SETTINGS, { append: true });
  laptop.write("signups", {
    "services.json": JSON.stringify(SERVICES),
    "signups/urls.py": read("signups_urls.py"),
  });
}

function publicly(url: string): object {
  return { port: 443, bind: "0.0.0.0", hosts: [new URL(url).host], tls: "auto", forward: true };
}
