import { assertEquals } from "@std/assert";
import { AppSession, lockProject } from "../../../../../lib/cli/commands/apps/mod.ts";
import { copyCommand } from "../../../../../lib/cli/commands/postgres/copy.ts";
import { moveDatabase, redirect } from "../../../../../lib/cli/projects/deploy/database_move.ts";
import { NameRelays } from "../../../../../lib/hosting/apps/agent/name_relays.ts";
import type { Application } from "../../../../../lib/hosting/apps/config/mod.ts";
import { ReleaseChecks } from "../../../../../lib/hosting/apps/master/requests/release_checks.ts";
import { ProxyPeers } from "../../../../../lib/hosting/apps/peers/mod.ts";
import type { ProjectView } from "../../../../../lib/hosting/apps/protocol/mod.ts";
import type { JsonObject } from "../../../../../lib/base/core/mod.ts";
import { DESK, type MachineProgram } from "../../../../cli/simulated_machines.ts";
import type { Run } from "../../../../support/cli_harness.ts";
import { DAEMON, DeployWorld, inject } from "../../deploy_world.ts";

const WANTED = { project: "shop", program: "shop-db/app", server: "pg-shop-db" };
const VOLUMES = { data: { path: "data" } };
const COPY_MS = 4_000;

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
export class RedirectWorld extends DeployWorld {
  /** The rows of the two databases. */
  readonly rows = { old: [] as number[], server: [] as number[] };
  /** How many rows have been acknowledged. */
  written = 0;
  /** The database that each machine has last written to. */
  readonly writers = new Map<number, "old" | "server">();
  /** Called once the copy has begun, and once it has ended. */
  onCopy: (stage: "begun" | "ended", session: AppSession) => unknown = () => {};
  readonly #injected = new DisposableStack();

  static async start(seed = 1): Promise<RedirectWorld> {
    const world = new RedirectWorld(seed);
    world.#simulateNames();
    world.#addCommand();
    const flagsOf = (machine: number) => ["--deploys", "--isolate", "--tag", `name=node${machine}`];
    await world.found(1, flagsOf(1));
    for (const machine of [2, 3]) await world.add(machine, "--voter", flagsOf(machine));
    await world.machines.pass(3_000);
    return world;
  }

  deployApp(name: string, more: JsonObject = {}, ...flags: string[]): Promise<Run> {
    const hookless = { install: undefined, migrate: undefined } as never as JsonObject;
    const file = { name, project: "shop", ...hookless, ...FILES[name], ...more };
    this.write({ version: name }, file, `/${name}`);
    return this.run("deploy", `/${name}`, ...flags);
  }

  async deployAll(names = Object.keys(FILES)): Promise<void> {
    for (const name of names) {
      const { code, out, err } = await this.deployApp(name);
      assertEquals(code, 0, `${out}\n${err}`);
    }
  }

  /** Starts the steps that a Compose deploy takes, on a machine of its own. */
  startMove(
    how: "move" | "redirect" = "move",
    desk = DESK + 1,
    ...flags: string[]
  ): MachineProgram {
    return this.start(["postgres", "copy", how, "a", "b", ...flags], desk);
  }

  move(how: "move" | "redirect" = "move", ...flags: string[]): Promise<Run> {
    return this.machines.until(this.startMove(how, DESK, ...flags).done);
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

  override [Symbol.dispose](): void {
    this.#injected.dispose();
    super[Symbol.dispose]();
  }

  #simulateNames(): void {
    const { machines, machines: { scriptsOf } } = this;
    const hold = { problem: undefined, bound: () => hold, [Symbol.dispose]() {} };
    this.#injected.use(inject(NameRelays.prototype, "hold", () => () => Promise.resolve(hold)));
    this.#injected.use(inject(ProxyPeers.prototype, "follow", () => () => {}));
    const checks = ReleaseChecks.prototype;
    this.#injected.use(
      inject(checks, "stored", (stored) =>
        function (this: ReleaseChecks, application) {
          return withAddresses(stored.call(this, application));
        }),
    );
    machines.scriptsOf = (process) => ({
      ...scriptsOf(process),
      writer: (script) => {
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

  /** Takes over a command, since only a command gets a simulated machine's network and clock. */
  #addCommand(): void {
    this.#injected.use(inject(copyCommand, "run", () => async (args, context) => {
      await using session = await AppSession.open(args, context);
      const copy = async () => {
        const rows = [...this.rows.old];
        this.rows.server = [];
        await this.onCopy("begun", session);
        await new Promise<void>((done) => session.clock.setTimer(COPY_MS, done));
        this.rows.server = rows;
        await this.onCopy("ended", session);
      };
      return await session.attempt(async () => {
        const view = await session.ask({ op: "project", project: "shop" });
        await using _ = await lockProject(session, "shop", view);
        if (args.positionals[0] === "redirect") await redirect(session, WANTED);
        else await moveDatabase({ session, args, context }, WANTED, copy);
      });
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
