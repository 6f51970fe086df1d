/** `muster undeploy --project`. It keeps no state: a repeated run acts on what is left. */
import { ClusterError } from "../../../base/core/mod.ts";
import {
  type AppView,
  type ProjectApp,
  type ProjectView,
  uses,
} from "../../../hosting/apps/protocol/mod.ts";
import { contextSuffix } from "../../arguments/context_flag.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import type { CommandContext } from "../../context.ts";
import { EXIT } from "../../exit_code.ts";
import { jsonLine, sanitize } from "../../terminal/mod.ts";
import { type AppSession, findProject, isOver } from "../apps/mod.ts";
import { ProjectOperation } from "../operations/mod.ts";
import { ProjectPurge } from "./project_purge.ts";
import { stopOrder } from "./stop_order.ts";

/** One run of the command. */
export class ProjectUndeploy {
  readonly #session: AppSession;
  readonly #args: ParsedArguments;
  readonly #context: CommandContext;
  readonly #project: string;
  readonly #undeployed: string[] = [];
  /** The applications that have yet to be undeployed, in order. */
  #remaining: AppView[] = [];

  constructor(
    session: AppSession,
    args: ParsedArguments,
    context: CommandContext,
    project: string,
  ) {
    this.#session = session;
    this.#args = args;
    this.#context = context;
    this.#project = project;
  }

  /** Undeploys every application, and lists the volumes that stay. Returns the exit code. */
  async undeploy(): Promise<number> {
    const view = await findProject(this.#session, this.#project);
    const planned = await this.#session.attempt(() => this.#plan());
    if (planned !== EXIT.done) return planned;
    const outcome = view.apps.some(({ isDeployed }) => isDeployed)
      ? "undeployed"
      : "already undeployed";
    const code = await this.#session.attempt(() => this.#stopAll());
    const volumes = view.apps.flatMap(volumesOf);
    this.#report(code === EXIT.done ? outcome : this.#unfinished(code, ""), { volumes });
    if (code === EXIT.done && !this.#args.isOn("json")) await this.#sayWhatStays(view);
    return code;
  }

  /** Lists the data, asks once, undeploys every application, and deletes. Returns the exit code. */
  async purge(): Promise<number> {
    const view = await findProject(this.#session, this.#project);
    const planned = await this.#session.attempt(() => this.#plan());
    if (planned !== EXIT.done) return planned;
    const purge = await ProjectPurge.plan(this.#session, this.#project, view);
    const hasWork = await purge.confirm(this.#args, this.#context);
    const code = await this.#session.attempt(async () => {
      await this.#stopAll((app) => purge.undeploy(app));
      await purge.deleteData();
    });
    const outcome = hasWork ? "purged" : "there is nothing to delete";
    this.#report(code === EXIT.done ? outcome : this.#unfinished(code, " --purge"), purge.facts);
    return code;
  }

  /** Waits for the project's operation and for any undeploy, and orders the applications. */
  async #plan(): Promise<void> {
    await new ProjectOperation(this.#session, this.#args, this.#context, this.#project).awaitIdle();
    for (const { rollout } of (await findProject(this.#session, this.#project)).apps) {
      if (rollout?.kind === "undeploy") await this.#session.awaitRollout(rollout);
    }
    const { apps } = await this.#session.ask({ op: "list" });
    const own = apps.filter(({ project }) => project === this.#project);
    const others = apps.filter((app) => !own.includes(app));
    for (const app of own) checkStoppable(app, others);
    this.#remaining = stopOrder(own);
  }

  async #stopAll(stop = (app: AppView) => this.#stop(app)): Promise<void> {
    for (const app of [...this.#remaining]) {
      await stop(app);
      this.#remaining.shift();
      this.#undeployed.push(app.name);
      this.#session.say(`${app.name}: Undeployed`);
    }
    const { apps } = await this.#session.ask({ op: "project", project: this.#project });
    const late = apps.find(({ isDeployed }) => isDeployed);
    if (late) throw new ClusterError("ROLLOUT_CONFLICT", `${late.name} was deployed meanwhile`);
  }

  /** With `after`, the master refuses if a deploy since then may have changed the app's project. */
  #stop({ name: app, rollout }: AppView): Promise<void> {
    return this.#session.branch(app).rollOut({ op: "undeploy", app, after: rollout?.number ?? 0 });
  }

  #report(outcome: string, facts: object): void {
    const project = this.#project;
    if (!this.#args.isOn("json")) return this.#session.say(`${project}: ${outcome}`);
    const remaining = this.#remaining.map(({ name }) => name);
    this.#context.output.out(
      jsonLine({ project, undeployed: this.#undeployed, remaining, ...facts }),
    );
  }

  /** The outcome of a run that has failed. `flags` are those that the next run needs. */
  #unfinished(code: number, flags: string): string {
    if (code === EXIT.refused && this.#undeployed.length === 0 && !flags) {
      return "nothing has changed";
    }
    const names = this.#remaining.map(({ name }) => name).join(", ");
    const left = names && ` (${names} may still run)`;
    return `not finished${left}; to continue, run ${this.#command(flags)}`;
  }

  /** This goes to stderr, because scripts read the last line of stdout. */
  async #sayWhatStays({ apps }: ProjectView): Promise<void> {
    const { output } = this.#context;
    // No deploy uses the volumes of an application that a server has replaced.
    const volumes = apps.filter(({ redirect }) => !redirect).flatMap(volumesOf);
    // A purge cannot ask an undeployed server whose databases it holds, and so refuses it.
    const servers = apps.filter((app) =>
      app.volumes.length > 0 && apps.some(({ redirect }) => redirect?.server === app.name)
    );
    const deletions = servers.flatMap(volumesOf).map((volume) =>
      `muster volume delete ${volume}${contextSuffix(this.#args)}`
    );
    const commands = [...deletions, this.#command(" --purge")].join(", and then ");
    await output.flush();
    const lines = [
      ...volumes.length > 0 ? ["These volumes stay, and the next deploy uses them again:"] : [],
      ...volumes.map((volume) => `  ${volume}`),
      `Its data, secrets and certificates stay until you run ${commands}`,
      ...servers.map(({ name }) =>
        `Warning: ${name} may also hold the databases of applications that you have linked to ` +
        "it, and volume delete deletes those too. A purge checks that only while the server runs"
      ),
    ];
    for (const line of lines) output.err(sanitize(line));
  }

  #command(flags: string): string {
    return `muster undeploy --project ${this.#project}${flags}${contextSuffix(this.#args)}`;
  }
}

function volumesOf({ name: app, volumes }: ProjectApp): string[] {
  return volumes.map(({ name }) => `${app}/${name}`);
}

/**
 * Throws if an application is in a rollout, or one outside the project uses it. The master checks
 * that too, but by then half of the project may have stopped.
 */
function checkStoppable(app: AppView, others: readonly AppView[]): void {
  const { name, rollout } = app;
  if (rollout !== null && !isOver(rollout)) {
    throw new ClusterError(
      "ROLLOUT_CONFLICT",
      `${name} is in a rollout, so nothing was undeployed: wait, or run muster rollback ${name} ` +
        "--cancel",
    );
  }
  const user = others.find((other) => uses(other, app))?.name;
  if (user === undefined) return;
  throw new ClusterError(
    "BAD_REQUEST",
    `${name} is used by ${user}, which is outside the project, so nothing was undeployed: first ` +
      `deploy ${user} without it in "uses", or undeploy ${user}`,
  );
}
