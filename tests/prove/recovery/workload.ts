/**
 * The applications, and the writes that they have acknowledged.
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals, assertMatch } from "@std/assert";
import type { RunReport } from "../../../lib/hosting/backups/protocol/mod.ts";
import { until } from "../support/host_nodes.ts";
import { ADMIN } from "../real_apps/application.ts";
import { gitea } from "../real_apps/gitea.ts";
import { redmine } from "../real_apps/redmine.ts";
import { Site } from "../real_apps/site.ts";
import type { Visitors } from "../real_apps/visitors.ts";
import type { Generation } from "./generation.ts";

const OFFICE_URL = "https://office.example.com/";
/** The writers leave restic, which has a low priority, some of the processor. */
const PAUSE_MS = 750;
const OFFICE = {
  name: "office",
  uses: ["db/postgres"],
  secrets: ["PGPASSWORD"],
  migrate: "python3 office.py migrate",
  queues: { orders: {} },
  programs: {
    web: {
      command: "python3 office.py web",
      http: { port: 443, bind: "0.0.0.0", hosts: [new URL(OFFICE_URL).host], tls: "auto" },
    },
    orders: { command: "python3 office.py orders", protocol: "none", allow: ["consume:orders"] },
    tick: { command: "python3 office.py tick", cron: "*/10 * * * * *" },
  },
};

/** A file that was uploaded to a site, or else a row in PostgreSQL. */
interface Write {
  readonly site: Site | undefined;
  readonly path: string;
  readonly text: string;
  readonly acknowledgedAt: number;
}

/** Redmine, Gitea, PostgreSQL and `office.py`. */
export class Workload {
  readonly #sites: readonly Site[];
  readonly #visitors: Visitors;
  readonly #password = crypto.randomUUID();
  #cluster: Generation;
  #writes: Write[] = [];
  #order = "";

  constructor(cluster: Generation, visitors: Visitors) {
    this.#cluster = cluster;
    this.#visitors = visitors;
    this.#sites = [
      new Site(redmine, cluster.laptop, cluster.host("grace")),
      new Site(gitea, cluster.laptop, cluster.host("alan")),
    ];
  }

  async deploy(): Promise<void> {
    const sites = this.#sites.map(async (site) => {
      const { project, application, browser, host } = site;
      await site.create();
      await project.type(`${application.firstDeploy.trim()} --volume-on ${host.name}`);
      await application.createAdmin(project, browser);
    });
    await Promise.all([...sites, this.#deployOffice()]);
  }

  /** Leaves a workflow waiting, and makes a backup while every application is written to. */
  async backUp(): Promise<void> {
    const id = this.#order = crypto.randomUUID();
    await this.#cluster.type(`muster queue put orders '"${id}"' --id ${id}`);
    await this.#untilOrder(/waits for the signal/);
    const targets = [...this.#sites, undefined];
    await Promise.all(targets.map((site) => this.#write(site)));
    const run = this.#cluster.laptop.start("muster backups run --json --timeout 10m");
    const ended = run.ended.then(() => true);
    await Promise.all(targets.map(async (site) => {
      while (!await Promise.race([ended, delay(PAUSE_MS, false)])) await this.#write(site);
    }));
    assertEquals(run.code, 0, run.lines.join("\n"));
    const report: RunReport = JSON.parse(run.lines.at(-1) ?? "");
    // Busy applications may change files in every read. Databases and Git must not be torn.
    for (const note of report.notes) console.log(`  ${note}`);
    const notes = report.notes.filter((note) =>
      !note.endsWith("may be torn or absent") ||
      /\.db\b|sqlite|\.git\/(refs|packed-refs|HEAD)/.test(note)
    );
    assertEquals([report.state, report.leftOut, notes], ["complete", [], []]);
    const during = this.#writes.filter(({ acknowledgedAt }) => acknowledgedAt >= report.startedAt);
    assertEquals(new Set(during.map(({ site }) => site)).size, targets.length);
    this.#writes = this.#writes.filter((write) => !during.includes(write));
    console.log(
      `  the backup took ${report.endedAt - report.startedAt} ms, under ${during.length} writes`,
    );
  }

  /** Checks a cluster that was restored from the last backup and resumed, and moves to it. */
  async verify(cluster: Generation): Promise<void> {
    this.#cluster = cluster;
    for (const site of this.#sites) site.host = cluster.host(site.host.name);
    const notes = await this.notes();
    for (const { site, path, text } of this.#writes) {
      // Redmine's files need the session from before, and so its secret.
      if (site) assertEquals(`${await site.browser.send(path)}`, text);
      else assert(notes.includes(text), `PostgreSQL has lost ${text}`);
    }
    console.log(`  all ${this.#writes.length} earlier writes are there`);
    await this.#checkIntegrity();
    await Promise.all([...this.#sites, undefined].map((site) => this.#write(site)));

    const id = this.#order;
    await cluster.type(`muster queue signal orders ${id} approval true`);
    await this.#untilOrder(/^state +done/m);
    const steps = (await this.notes()).filter((note) => note.endsWith(id));
    assertEquals(steps.sort(), [`charged ${id}`, `shipped ${id}`]);
  }

  /** Waits until the cron program has run on these hosts. */
  async untilCronRuns(since: number): Promise<void> {
    const isNew = (note: string) => Number(/^tick (.*)/.exec(note)?.[1]) * 1_000 > since;
    await until("cron runs", async () => (await this.notes()).some(isNew), 1_000);
  }

  /** The rows in PostgreSQL, as each host serves them over HTTPS. */
  async notes(): Promise<string[]> {
    const pages = this.#cluster.hosts.map((host) => this.#visitors.send(host, OFFICE_URL));
    return JSON.parse((await Promise.all(pages))[0] ?? "");
  }

  async #checkIntegrity(): Promise<void> {
    const exec = (app: string, command: string) =>
      this.#cluster.type(`muster exec ${app} -- ${command}`);
    await exec("forge", `git -C data/gitea-repositories/${ADMIN.name}/notes.git fsck --strict`);
    const check = (file: string) =>
      `sqlite3 -cmd '.timeout 10000' ${file} 'PRAGMA integrity_check'`;
    assertMatch(await exec("forge", check("data/gitea.db")), /^ok$/m);
    assertMatch(await exec("tracker", check("storage/production.sqlite3")), /^ok$/m);
    assertEquals(await exec("db", "printenv PGPASSWORD"), this.#password);
  }

  async #deployOffice(): Promise<void> {
    const cluster = this.#cluster;
    await deployPostgres(cluster, this.#password);
    cluster.laptop.write("office", {
      "services.json": JSON.stringify(OFFICE),
      "office.py": read("office.py"),
      "muster.py": read("../../../scripts/clients/muster.py"),
    });
    await cluster.type(`echo ${this.#password} | muster secret set office PGPASSWORD
      muster deploy office`);
    await until("HTTPS works", () => this.notes().then(() => true, () => false), 1_000);
  }

  async #write(site: Site | undefined): Promise<void> {
    const text = crypto.randomUUID();
    const path = await (site?.application.upload(site.browser, new File([text], `${text}.txt`)) ??
      this.#visitors.send(this.#cluster.hosts[0], OFFICE_URL, text));
    this.#writes.push({ site, path, text, acknowledgedAt: Date.now() });
  }

  #untilOrder(state: RegExp): Promise<void> {
    const show = () => this.#cluster.type(`muster queue job orders ${this.#order}`);
    return until(`the workflow matches ${state}`, async () => state.test(await show()), 500);
  }
}

/** Deploys the example on the first host, with some fields of its `services.json` replaced. */
export async function deployPostgres(
  cluster: Generation,
  password: string,
  fields: object = {},
): Promise<void> {
  const services = {
    ...JSON.parse(read("../../../scripts/examples/postgres/services.json")),
    ...fields,
  };
  cluster.laptop.write("db", {
    "services.json": JSON.stringify(services),
    "start.sh": read("../../../scripts/examples/postgres/start.sh"),
  });
  await cluster.type(`echo ${password} | muster secret set db PGPASSWORD
    muster deploy db --volume-on ${cluster.hosts[0].name}`);
}

function read(path: string): string {
  return Deno.readTextFileSync(new URL(path, import.meta.url));
}
