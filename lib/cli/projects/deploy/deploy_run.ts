/** The stages of a project's deploy, in order. */
import { ClusterError, REGISTRY_LOGIN } from "../../../base/core/mod.ts";
import type { ProjectView } from "../../../hosting/apps/protocol/mod.ts";
import { unguardedError } from "../../commands/apps/mod.ts";
import { ProjectOperation } from "../../commands/operations/mod.ts";
import type { ConvertedApplication } from "../convert/mod.ts";
import { deployedNameOf, type Deployment, errorAbout, labelOf } from "./deployment.ts";
import { type Logins, ProjectImages } from "./images.ts";
import { isRepetition, prepareOperation } from "./operation_steps.ts";
import { planProject, type ProjectPlan } from "./plan.ts";
import { planLines, type PlanReport, planReport } from "./plan_report.ts";

/** Plans a deploy, hands it to the master, and follows it. */
export class DeployRun {
  /** Set once planning has finished, so that the caller can report on it after a failure too. */
  plan: ProjectPlan | undefined;
  report: PlanReport | undefined;
  /** The operation that it starts or follows. */
  readonly operation: ProjectOperation;
  readonly #deployment: Deployment;
  readonly #logins: Logins;
  readonly #message: string;

  constructor(deployment: Deployment, logins: Logins, message: string) {
    const { session, args, context, project } = deployment;
    this.#deployment = deployment;
    this.#logins = logins;
    this.#message = message;
    this.operation = new ProjectOperation(session, args, context, project.name, (name) => {
      const app = this.#appNamed(name);
      return app === undefined ? name : labelOf(app);
    });
  }

  /** Throws unless all that the file asks for is live, or this is a dry run. */
  async deploy(): Promise<void> {
    const { operation } = this;
    while (true) {
      try {
        await this.#planAndRun();
        break;
      } catch (error) {
        if (operation.view !== undefined || !await operation.wasOvertaken(error)) throw error;
        this.#deployment.session.say("Another command has come first, so this one plans again");
      }
    }
    if (operation.view === undefined) return await this.#checkUnchanged();
    await this.#checkPorts();
    operation.checkSucceeded((error, name) => {
      const app = this.#appNamed(name);
      return app === undefined ? error : errorAbout(app, error);
    });
    await this.#checkUnchanged();
  }

  async #planAndRun(): Promise<void> {
    const deployment = this.#deployment;
    const { operation } = this;
    const { args, session, project } = deployment;
    const isDryRun = args.isOn("dry-run");
    this.plan = this.report = undefined;
    const followed = await operation.awaitIdle();
    operation.view = undefined;
    const view = await this.#readIdleProject();
    checkLoginsAreSafe(this.#logins, view);
    await using images = new ProjectImages(deployment, this.#logins);
    const plan = this.plan = await planProject(deployment, view, images);
    this.report = planReport(project, plan, { isDryRun, prunes: args.isOn("prune") });
    if (followed !== undefined && !isDryRun && await isRepetition(deployment, plan, followed)) {
      operation.view = followed;
      return;
    }
    for (const line of planLines(this.report)) session.say(line);
    if (isDryRun) return;
    const wanted = await prepareOperation(deployment, plan, images, this.#message);
    if (wanted !== undefined) await operation.start({ kind: "deploy", ...wanted });
  }

  /** Reads the project once the rollouts of other commands have ended. */
  async #readIdleProject(): Promise<ProjectView> {
    const { session, project } = this.#deployment;
    while (true) {
      const view = await session.ask({ op: "project", project: project.name });
      const rollout = view.apps.find((app) => app.rollout)?.rollout;
      if (rollout === undefined) return view;
      await session.awaitRollout(rollout);
    }
  }

  /** A firewall may also be why a hook or program did not reach its database. */
  async #checkPorts(): Promise<void> {
    const { session, steps } = this.#deployment;
    const started = this.plan?.apps.filter(({ name }) => this.operation.rolloutOf(name)) ?? [];
    await steps.checkPorts(
      session,
      started.map(({ local, release: { plan } }) => ({ local, plan })),
    );
  }

  /** Reports operators' overrides of unchanged services, and throws if one lacks an access rule. */
  async #checkUnchanged(): Promise<void> {
    const { args, session } = this.#deployment;
    if (this.plan === undefined || args.isOn("dry-run")) return;
    const unchanged = [
      ...this.plan.servers.filter(({ change }) => change === undefined),
      ...this.plan.apps.filter(({ changes }) => changes.length === 0),
    ];
    const { view } = this.operation;
    const reported = typeof view === "object" ? view.steps.map(({ app }) => app) : [];
    for (const app of unchanged.filter((each) => !reported.includes(deployedNameOf(each)))) {
      await session.branch(labelOf(app)).sayOverrides(deployedNameOf(app));
    }
    for (const app of this.plan.apps.filter(({ changes }) => changes.length === 0)) {
      const { unguarded } = app.release.plan;
      if (unguarded) throw errorAbout(app, unguardedError(unguarded));
    }
  }

  #appNamed(name: string): ConvertedApplication | undefined {
    return this.plan?.conversion.applications.find((app) => deployedNameOf(app) === name);
  }
}

function checkLoginsAreSafe(logins: Logins, { canStoreSecrets }: ProjectView): void {
  if (logins.size === 0 || canStoreSecrets) return;
  const reason =
    `${REGISTRY_LOGIN} would travel unencrypted: it needs a secured cluster (--secure)`;
  throw new ClusterError("NOT_SUPPORTED", reason);
}
