/**
 * The Compose project of the upgrade scenario. The last release deploys it, and this one takes it
 * over. One of its sites keeps notes in a file, the other in a PostgreSQL container, and both
 * volumes have a standby.
 *
 * @module
 */
import { assertEquals, assertMatch } from "@std/assert";
import { LOGIN } from "../../support/registry.ts";
import { createProject, withoutRestarts, workersOn } from "../compose/projects.ts";
import { request } from "../compose/visitor.ts";
import type { Machine } from "../machines/machine.ts";
import type { Site } from "../machines/site.ts";
import { awaitRounds, holderOf } from "../machines/volumes.ts";
import { postgres } from "./catalog.ts";
import type { Fleet } from "./fleet.ts";
import type { Visitors } from "./visitors.ts";

/** The site with the file. */
export const UPLOADS = "uploads.example.org";
/** The site with the database. */
export const ORDERS = "orders.example.org";
/** The server that gets both volumes. */
export const PROJECT_HOLDER = "alan";

const APPS_WITH_VOLUMES = ["shop-web", "shop-db"];

function composeFile(registry: string): string {
  return `services:
  web:
    image: ${registry}/notes:v1
    environment: { PORT: 8000, MOTTO: unchanged }
    volumes: ["uploads:/storage"]
  api:
    image: ${registry}/notes:v1
    deploy: { replicas: 2 }
    environment: &client
      PORT: 8000
      DATABASE_URL: postgres://postgres:\${DB_PASSWORD}@db/postgres
    depends_on:
      migrate: { condition: service_completed_successfully }
  migrate:
    image: ${registry}/notes:v1
    environment: *client
    command:
      - python3
      - -c
      - |
        import os, psycopg2
        with psycopg2.connect(os.environ["DATABASE_URL"]) as connection:
            connection.cursor().execute("CREATE TABLE IF NOT EXISTS notes (note text)")
    depends_on:
      db: { condition: service_healthy }
  db:
    image: ${registry}/postgres:17
    environment:
      POSTGRES_PASSWORD: \${DB_PASSWORD}
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck: { test: pg_isready -h 127.0.0.1 -U postgres, interval: 3s, retries: 20 }
volumes:
  uploads:
  data:
x-muster:
  web: { domain: ${UPLOADS}, standby: true }
  api: { domain: ${ORDERS} }
  db: { standby: true }
`;
}

/** The project's steps in the scenario, in their order. */
export class OldProject {
  readonly #fleet: Fleet;
  readonly #servers: readonly Machine[];
  readonly #site: Site;
  readonly #visitors: Visitors;

  constructor(fleet: Fleet, servers: readonly Machine[], site: Site, visitors: Visitors) {
    this.#fleet = fleet;
    this.#servers = servers;
    this.#site = site;
    this.#visitors = visitors;
  }

  /** Deploys it for the first time. The registry must have the image `notes:v1`. */
  async install(): Promise<void> {
    const { laptop, registry } = this.#fleet;
    this.#fleet.push("postgres:17", postgres());
    await createProject(laptop, "shop");
    laptop.machine.write("/srv/shop/compose.yaml", composeFile(registry.address));
    await this.#deploy(`--volume-on ${PROJECT_HOLDER}`);
    await awaitRounds(laptop, APPS_WITH_VOLUMES);
  }

  /** The notes of both sites. */
  notes(): Promise<string[][]> {
    return Promise.all([UPLOADS, ORDERS].map(async (host) => {
      const site = { ...this.#site, hosts: [host] };
      return (await request(this.#holder, site, "/notes")).split("\n").sort();
    }));
  }

  /** Runs the project's commands while the cluster has only the last release's records of it. */
  async operate(): Promise<void> {
    const { lab, laptop } = this.#fleet;
    for (const command of ["ps", "releases", "logs --lines 1000"]) {
      assertMatch(await laptop.run(`muster ${command} --project shop`), /shop-db/);
    }
    await laptop.run("muster stop --project shop");
    assertEquals(await workersOn(this.#servers, "databases"), []);
    await laptop.run("muster start --project shop; muster restart --project shop");
    await this.#visitors.verify(this.#servers);
    lab.passed("the old project stops, starts and restarts as a whole, with every note");
  }

  /** Deploys the same file, then a change, and rolls back to what the last release has deployed. */
  async redeploy(): Promise<void> {
    const { lab, laptop } = this.#fleet;
    const page = (): Promise<string> => this.#visitors.page(UPLOADS, this.#holder);
    await withoutRestarts(this.#servers, "all", async () => {
      assertEquals(await this.#deploy(), { migrate: "runs again" });
    });
    await laptop.run("sed -i s/notes:v1/notes:v2/ /srv/shop/compose.yaml");
    await withoutRestarts(this.#servers, "databases", async () => {
      await this.#deploy();
      assertEquals(await page(), "v2 unchanged");
      await laptop.run("muster rollback --project shop");
    });
    assertEquals(await page(), "v1 unchanged");
    await this.#visitors.verify(this.#servers);
    lab.passed("an unchanged deploy only migrates again, and a changed one is rolled back");
  }

  /** Cuts the holder's power once the standbys have every note, and then brings it back. */
  async failOver(): Promise<void> {
    const { lab, laptop } = this.#fleet;
    const holder = this.#holder;
    const volumes = await awaitRounds(laptop, APPS_WITH_VOLUMES);
    for (const app of APPS_WITH_VOLUMES) {
      assertEquals(holderOf(this.#servers, volumes, app).name, holder.name);
    }
    const heal = lab.network.cut(holder.address);
    await holder.powerOff();
    await this.#visitors.verify(this.#servers.filter((each) => each !== holder));
    heal();
    await holder.boot();
    await this.#visitors.verify(this.#servers);
    await laptop.run("muster health --wait --may-fail 1 --copies --timeout 2m");
    lab.passed("the standbys have followed, and take over with every note");
  }

  /** Restores the last backup before `time`, which must have exactly `notes`. Ends the visits. */
  async restore(time: string, notes: string[][]): Promise<void> {
    const { lab, laptop } = this.#fleet;
    for (const host of [UPLOADS, ORDERS]) this.#visitors.hosts.delete(host);
    await laptop.run(`muster volume restore --project shop --at ${time} --yes`);
    assertEquals(await this.notes(), notes);
    lab.passed("the project returns to the backup that the last release has made");
  }

  get #holder(): Machine {
    return this.#servers.find(({ name }) => name === PROJECT_HOLDER) as Machine;
  }

  /** Returns the changes of each service that has any. */
  async #deploy(flags = ""): Promise<Record<string, string>> {
    const { laptop, registry } = this.#fleet;
    const login = `MUSTER_REGISTRY_LOGIN=${LOGIN.user}:${LOGIN.password}@${registry.address}`;
    const output = await laptop.run(`${login} muster deploy /srv/shop --json ${flags}`);
    const services: { name: string; changes: string[] }[] = JSON.parse(output).services;
    const changed = services.filter(({ changes }) => changes.length > 0);
    return Object.fromEntries(changed.map(({ name, changes }) => [name, changes.join()]));
  }
}
