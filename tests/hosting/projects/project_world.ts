import { assertEquals } from "@std/assert";
import type { JsonObject } from "../../../lib/base/core/mod.ts";
import { AppSession, loadDeploySteps } from "../../../lib/cli/commands/apps/mod.ts";
import { ProjectOperation, type Wanted } from "../../../lib/cli/commands/operations/mod.ts";
import { copyCommand } from "../../../lib/cli/commands/postgres/copy.ts";
import {
  type OperationRecord,
  OperationTable,
} from "../../../lib/hosting/projects/operation_table.ts";
import type { Action } from "../../../lib/hosting/projects/protocol/mod.ts";
import { DESK, type MachineProgram } from "../../cli/simulated_machines.ts";
import type { Run } from "../../support/cli_harness.ts";
import { type Behaviour, DeployWorld, inject } from "../apps/deploy_world.ts";
// Loading takes real time, in which simulated minutes would pass.
import "../../../lib/cli/commands/project/mod.ts";
import "../../../lib/cli/commands/project/restore.ts";
import "../../../lib/cli/commands/project/rollback.ts";
import "../../../lib/cli/projects/deploy/mod.ts";
import "../../../lib/hosting/projects/master/mod.ts";

const deploySteps = await loadDeploySteps();

/** Makes an operation. `upload` sends an application's directory, and returns its action. */
export type Plan = (upload: (app: string) => Promise<Action>) => Wanted | Promise<Wanted>;

/**
 * Three hosts with the project `shop`. Simulated machines have no images, so a stand-in for the
 * deploy of a Compose file starts and follows the operations.
 */
export class ProjectWorld extends DeployWorld {
  /** The newest state of the latest operation that any replica has. */
  operation: OperationRecord | undefined;
  /** Called when the first replica has applied a change of it. */
  onOperation: (operation: OperationRecord) => void = () => {};
  protected readonly injected = new DisposableStack();
  readonly #plans: Plan[] = [];

  async startHosts(count = 3): Promise<this> {
    this.#watchTable();
    this.#addCommand();
    const flagsOf = (machine: number) => ["--deploys", "--isolate", "--tag", `name=node${machine}`];
    await this.found(1, flagsOf(1));
    for (const machine of [2, 3].slice(0, count - 1)) {
      await this.add(machine, "--voter", flagsOf(machine));
    }
    await this.machines.pass(3_000);
    return this;
  }

  /** Writes the directory of one of the project's applications. */
  writeApp(name: string, behaviour: Behaviour, file: JsonObject = {}): void {
    this.write(behaviour, { name, project: "shop", ...file }, `/${name}`);
  }

  /** Starts the command, by default on a machine of its own. */
  startOperation(plan: Plan, flags: readonly string[] = [], desk = DESK + 1): MachineProgram {
    return this.start(
      ["postgres", "copy", `${this.#plans.push(plan) - 1}`, "a", "b", ...flags],
      desk,
    );
  }

  operate(plan: Plan, ...flags: string[]): Promise<Run> {
    return this.machines.until(this.startOperation(plan, flags, DESK).done);
  }

  /** Waits for the end of the latest operation, and returns the state of each step. */
  async ended(): Promise<string> {
    const what = () => JSON.stringify(this.operation);
    await this.until(() => typeof this.operation?.endedAt === "number", what, 600_000);
    return this.operation!.steps.map(({ state }) => state).join(" ");
  }

  /** The flags for a new token with this rule. */
  async tokenFor(rule: string): Promise<string[]> {
    const role = rule.replace(/\W/g, "");
    await this.succeed("role", role, rule);
    return ["--token", (await this.succeed("token", "create", "--role", role)).trim()];
  }

  /**
   * Starts an operation, and kills the command and the master once it has changed `version` times.
   * Returns the master's machine, or `undefined` if the operation had no such change.
   */
  async killAt(version: number, plan: Plan): Promise<number | undefined> {
    const master = await this.master();
    const earlier = this.operation?.number;
    const reached = new Promise<OperationRecord>((resolve) => {
      this.onOperation = (each) =>
        each.number !== earlier && each.version === version && resolve(each);
    });
    const command = this.startOperation(plan);
    const killed = reached.then(({ endedAt }) => {
      if (endedAt !== null) return undefined;
      command.process.kill();
      this.process(master).kill();
      return master;
    });
    const early = command.done.then(({ code, out, err }) => {
      assertEquals(code, 0, `${out}\n${err}`);
      return undefined;
    });
    early.catch(() => {});
    return await this.machines.until(Promise.race([killed, early.then(() => killed)]));
  }

  override [Symbol.dispose](): void {
    this.injected.dispose();
    super[Symbol.dispose]();
  }

  #watchTable(): void {
    const see = (latest: OperationRecord | undefined) => {
      const progressOf = (each?: OperationRecord) => each ? each.number + each.version : 0;
      if (progressOf(latest) > progressOf(this.operation)) {
        this.onOperation(this.operation = latest!);
      }
    };
    this.injected.use(
      inject(
        OperationTable.prototype,
        "apply",
        (apply) =>
          function (this: OperationTable, command) {
            const result = apply.call(this, command);
            see(this.latest("shop"));
            return result;
          },
      ),
    );
  }

  /** Takes over a command, since only a command gets a simulated machine's network and clock. */
  #addCommand(): void {
    this.injected.use(inject(copyCommand, "run", () => async (args, context) => {
      await using session = await AppSession.open(args, context);
      const operation = new ProjectOperation(session, args, context, "shop");
      const upload = async (app: string): Promise<Action> => {
        const local = await deploySteps.LocalFiles.open(`/${app}`, context, undefined);
        const request = { application: { ...local.application }, approve: [] };
        const plan = await session.ask({ op: "plan", ...request });
        const release = {
          request,
          plan,
          packed: await local.pack(session.signal),
          prepared: undefined,
        };
        return {
          type: "deploy",
          request: await deploySteps.uploadRelease(session, context, local, release, ""),
        };
      };
      return await session.attempt(async () => {
        await operation.awaitIdle();
        await operation.start(await this.#plans[Number(args.positionals[0])]!(upload));
        operation.checkSucceeded();
      });
    }));
  }
}

/** Steps that follow each other. */
export function inOrder(...steps: (readonly [app: string, action: Action])[]): Wanted["steps"] {
  return steps.map(([app, action], at) => ({ app, action, after: at === 0 ? [] : [at - 1] }));
}
