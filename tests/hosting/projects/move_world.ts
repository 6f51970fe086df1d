import { assertEquals } from "@std/assert";
import type { Wanted } from "../../../lib/cli/commands/operations/mod.ts";
import { NameRelays } from "../../../lib/hosting/apps/agent/name_relays.ts";
import type { Application } from "../../../lib/hosting/apps/config/mod.ts";
import { ReleaseChecks } from "../../../lib/hosting/apps/master/requests/release_checks.ts";
import { ProxyPeers } from "../../../lib/hosting/apps/peers/mod.ts";
import type { ProjectView } from "../../../lib/hosting/apps/protocol/mod.ts";
import { type JsonObject, sleep } from "../../../lib/base/core/mod.ts";
import { MoveScript } from "../../../lib/hosting/projects/master/move_script.ts";
import { StepSession } from "../../../lib/hosting/projects/master/step_session.ts";
import type { Run } from "../../support/cli_harness.ts";
import { DAEMON, inject } from "../apps/deploy_world.ts";
import { inOrder, type Plan, ProjectWorld } from "./project_world.ts";

const WANTED = { project: "shop", program: "shop-db/app", server: "pg-shop-db" };
const VOLUMES = { data: { path: "data" } };
const COPY_MS = 4_000;

const SERVICE = { service: "shop-db", program: "app" };

/** The step that moves the data. */
export const MOVE = [WANTED.server, {
  type: "move",
  ...SERVICE,
  port: 5432,
  extensions: [] as string[],
}] as const;

/** The steps that a Compose deploy takes for a service with data. */
export const move: Plan = (): Wanted => ({
  kind: "deploy",
  steps: inOrder(MOVE, ["shop-web", { type: "resume" }]),
});

const redirect: Plan = () => ({
  kind: "deploy",
  steps: inOrder([WANTED.server, { type: "redirect", ...SERVICE }]),
});

/** What each application's file has. */
const FILES: Record<string, JsonObject> = {
  "shop-db": { volumes: VOLUMES, programs: { app: { ...DAEMON, on: { name: "node3" } } } },
  "pg-shop-db": { volumes: VOLUMES, programs: { app: { ...DAEMON, on: { name: "node2" } } } },
  "shop-web": { programs: { app: { ...DAEMON, command: ["writer"] } } },
};

/**
 * The project `shop`, whose web program writes rows on every member. Simulated machines have
 * neither images nor a proxy, so `names` and `tcp` are added after validation, and a writer looks
 * up in its member's saved state which database it reaches.
 */
export class MoveWorld extends ProjectWorld {
  /** The rows of the two databases. */
  readonly rows = { old: [] as number[], server: [] as number[] };
  /** How many rows have been acknowledged. */
  written = 0;
  /** The database that each machine has last written to. */
  readonly writers = new Map<number, "old" | "server">();
  /** Called once the copy has begun, and once it has ended. */
  onCopy: (stage: "begun" | "ended", session: StepSession) => unknown = () => {};
  /** The version of each writer that has started. */
  readonly writerStarts: string[] = [];

  static async start(seed = 1): Promise<MoveWorld> {
    const world = new MoveWorld(seed);
    world.#simulateNames();
    world.#simulateCopy();
    return await world.startHosts();
  }

  writeFile(name: string, version = name, more: JsonObject = {}): void {
    const hookless = { install: undefined, migrate: undefined } as never as JsonObject;
    this.writeApp(name, { version }, { ...hookless, ...FILES[name], ...more });
  }

  deployApp(name: string, more: JsonObject = {}, ...flags: string[]): Promise<Run> {
    this.writeFile(name, name, more);
    return this.run("deploy", `/${name}`, ...flags);
  }

  async deployAll(names = Object.keys(FILES)): Promise<void> {
    for (const name of names) {
      const { code, out, err } = await this.deployApp(name);
      assertEquals(code, 0, `${out}\n${err}`);
    }
  }

  move(how: "move" | "redirect" = "move", ...flags: string[]): Promise<Run> {
    return this.operate(how === "move" ? move : redirect, ...flags);
  }

  async isRedirected(): Promise<boolean> {
    const body = JSON.stringify({ op: "project", project: "shop" });
    const view: ProjectView = JSON.parse(await this.succeed("call", "node1", "muster.apps", body));
    return view.apps.some((app) => app.redirect);
  }

  /** Waits until these machines write, and checks that only `database` gets rows, and has all. */
  async writesTo(database: "old" | "server", machines = [1, 2, 3]): Promise<void> {
    this.writers.clear();
    await this.until(
      () => machines.every((machine) => this.writers.has(machine)),
      () => `Only ${[...this.writers.keys()]} write`,
    );
    await this.machines.pass(2_000);
    assertEquals([...this.writers].sort(), machines.map((machine) => [machine, database]));
    assertEquals(this.rows[database], Array.from({ length: this.written }, (_, at) => at));
  }

  #simulateNames(): void {
    const { machines, machines: { scriptsOf } } = this;
    const hold = { problem: undefined, bound: () => hold, [Symbol.dispose]() {} };
    this.injected.use(inject(NameRelays.prototype, "hold", () => () => Promise.resolve(hold)));
    this.injected.use(inject(ProxyPeers.prototype, "follow", () => () => {}));
    const checks = ReleaseChecks.prototype;
    this.injected.use(
      inject(checks, "stored", (stored) =>
        function (this: ReleaseChecks, application) {
          return withAddresses(stored.call(this, application));
        }),
    );
    machines.scriptsOf = (process) => ({
      ...scriptsOf(process),
      writer: (script) => {
        const plan = machines.fileSystem(process.number).text(`${script.start.cwd}/plan`);
        this.writerStarts.push(JSON.parse(plan!).version);
        const write = () => {
          if (process.isDead) return;
          const database = this.#savedRedirects(process.number) ? "server" : "old";
          this.rows[database].push(this.written++);
          this.writers.set(process.number, database);
          script.after(200, write);
        };
        script.after(100, write);
        // It goes on writing while it shuts down.
        const terminated = () => script.after(500, () => script.exit(0));
        return { line() {}, inputEnded() {}, terminated };
      },
    });
  }

  /** Whether a member has stored a redirect. */
  #savedRedirects(machine: number): boolean {
    return this.savedState(machine).redirects !== undefined;
  }

  savedState(machine: number): { format: number; redirects?: unknown } {
    return JSON.parse(
      this.machines.fileSystem(machine).text(`/data${machine}/apps/state.json`) ?? "{}",
    );
  }

  #simulateCopy(): void {
    let session: StepSession;
    this.injected.use(
      inject(StepSession.prototype, "say", (say) =>
        function (this: StepSession, text) {
          say.call(session = this, text);
        }),
    );
    this.injected.use(inject(MoveScript.prototype, "run", () => async () => {
      const own = session;
      const rows = [...this.rows.old];
      this.rows.server = [];
      await this.onCopy("begun", own);
      await sleep(own.clock, COPY_MS, own.signal);
      own.signal.throwIfAborted();
      this.rows.server = rows;
      await this.onCopy("ended", own);
      return { databases: 1, tables: 1, rows: rows.length };
    }));
  }
}

function withAddresses(application: Application): Application {
  const { name, programs } = application;
  if (name === "shop-web") return { ...application, names: { db: { program: WANTED.program } } };
  if (name !== WANTED.server) return application;
  const postgres = { command: ["app"], tcp: { port: 15_432 }, on: { name: "nowhere" } };
  return { ...application, programs: { ...programs, postgres } };
}
