/** Carries out a project's plan, and says how far it got. */
import { ClusterError, messageOf } from "../../../base/core/mod.ts";
import { type AppSession, isOver } from "../../commands/apps/mod.ts";
import { type Deployment, errorAbout, forEachApp, labelOf, sendSecrets } from "./deployment.ts";
import type { ProjectImages } from "./images.ts";
import type { PlannedApp, ProjectPlan } from "./plan.ts";
import type { PlannedServer } from "./server_plan.ts";
import { rollOutServer } from "./server_rollout.ts";

/** The outcomes of an application, each with its words in the last line. */
const OUTCOMES = {
  deployed: "deployed",
  unchanged: "unchanged",
  undeployed: "undeployed",
  rolling: "still rolling out",
  unknown: "may be rolling out",
  failed: "failed",
  pending: "not started",
} as const;

type Outcome = keyof typeof OUTCOMES;

/** What has become of one application. */
export interface AppResult {
  readonly app: string;
  /** Empty for an application that `--prune` undeploys. */
  readonly services: readonly string[];
  readonly outcome: Outcome;
  /** The live release; `null` if there is none. */
  readonly live: number | null;
}

/** The rollouts of one deploy. */
export class ProjectRollouts {
  readonly #deployment: Deployment;
  readonly #plan: ProjectPlan;
  /** The session of each application whose turn has come. */
  readonly #sessions = new Map<string, AppSession>();
  readonly #failed = new Set<string>();
  /** A server's rollout is only the first of its steps, so that does not tell its outcome. */
  readonly #serverOutcomes = new Map<string, Outcome>();

  constructor(deployment: Deployment, plan: ProjectPlan) {
    this.#deployment = deployment;
    this.#plan = plan;
  }

  /** Pulls all images first, so that a registry's failure leaves every service as it is. */
  async run(images: ProjectImages, message: string): Promise<void> {
    const { apps, servers } = this.#plan;
    await images.pull(apps.filter(({ changes }) => changes.length > 0));
    // Nothing else may roll out during a move, since that stops the project's other applications.
    for (const server of servers) await this.#deployServer(server);
    // Unchanged applications take part, since one may link two others in the order.
    await forEachApp(apps, (app) => this.#deploy(app, images, message), ({ needs }) => needs);
    for (const { name: app } of this.#pruned) {
      await this.#branch(app, app).rollOut({ op: "undeploy", app });
    }
  }

  /** The outcome of each application so far. */
  get results(): AppResult[] {
    const deployed = this.#plan.apps.map(({ name, services, changes, before }) => ({
      ...this.#resultOf(name, before?.live?.release),
      ...changes.length === 0 && { outcome: "unchanged" as const },
      services,
    }));
    const servers = this.#plan.servers.map((
      { service: { server }, services, change, live },
    ) => ({
      ...this.#resultOf(server, live?.release),
      outcome: this.#serverOutcomes.get(server) ?? (change ? "pending" : "unchanged"),
      services,
    }));
    return [
      ...servers,
      ...deployed,
      ...this.#pruned.map(({ name, live }) => this.#resultOf(name, live?.release)),
    ];
  }

  /** Whether the server of a replicated service has failed. It depends on no other service. */
  get hasServerFailed(): boolean {
    return [...this.#serverOutcomes.values()].includes("failed");
  }

  get #pruned(): ProjectPlan["orphans"] {
    return this.#deployment.args.isOn("prune") ? this.#plan.orphans : [];
  }

  async #deployServer(app: PlannedServer): Promise<void> {
    const { server } = app.service;
    const session = this.#branch(server, server);
    if (app.change === undefined) return await session.sayOverrides(server);
    this.#serverOutcomes.set(server, "failed");
    await rollOutServer(this.#deployment, session, app).catch((error) => {
      if (session.signal.aborted) this.#serverOutcomes.set(server, "unknown");
      throw errorAbout(app, error);
    });
    this.#serverOutcomes.set(server, "deployed");
  }

  async #deploy(app: PlannedApp, images: ProjectImages, message: string): Promise<void> {
    const { context, steps } = this.#deployment;
    const session = this.#branch(app.name, labelOf(app));
    if (app.changes.length === 0) {
      // Secrets are *staged*: stored for the next rollout. Staging the unchanged values deletes
      // those that a failed deploy has left, if its edit has been undone since.
      await sendSecrets(this.#deployment, app, { op: "stage" });
      await storeNeeds(session, app);
      return await session.sayOverrides(app.name);
    }
    const release = { ...app.release, prepared: images.imagesOf(app) };
    steps.sayLeftOut(session, release.packed);
    try {
      await sendSecrets(this.#deployment, app, { op: "stage" });
      await steps.sendRelease(session, context, app.local, release, message);
    } catch (error) {
      if (session.signal.aborted) throw error;
      // The first failure becomes the command's error.
      if (this.#failed.add(app.name).size > 1) session.say(messageOf(error));
      throw error;
    }
    session.say(`Release ${release.plan.release} is live`);
    await storeNeeds(session, app);
    await this.#checkSecretsAreLive(app);
  }

  /** A rollout takes the latest staged values, which a concurrent deploy may have replaced. */
  async #checkSecretsAreLive(app: PlannedApp): Promise<void> {
    const { changed = [] } = await sendSecrets(this.#deployment, app, { op: "compare" }) ?? {};
    if (changed.length === 0) return;
    throw new ClusterError(
      "ROLLOUT_CONFLICT",
      `another deploy has changed ${changed.join(", ")} meanwhile`,
    );
  }

  #branch(app: string, label: string): AppSession {
    const session = this.#deployment.session.branch(label);
    this.#sessions.set(app, session);
    return session;
  }

  #resultOf(app: string, liveBefore: number | null = null): AppResult {
    const rollout = this.#sessions.get(app)?.rollout;
    const live = typeof rollout === "object" ? rollout.live : liveBefore;
    return { app, services: [], outcome: this.#outcomeOf(app, rollout), live };
  }

  #outcomeOf(app: string, rollout: AppSession["rollout"]): Outcome {
    if (rollout === undefined) return this.#failed.has(app) ? "failed" : "pending";
    if (rollout === "unknown") return "unknown";
    if (!isOver(rollout)) return "rolling";
    if (rollout.step === "failed") return "failed";
    return rollout.kind === "undeploy" ? "undeployed" : "deployed";
  }
}

/** Stores an application's place in the order, for `--project`. */
async function storeNeeds(session: AppSession, { name, needs, before }: PlannedApp): Promise<void> {
  const { lock } = session.fence;
  if (lock === undefined || before?.needs?.join() === needs.join()) return;
  await session.ask({ op: "set-needs", app: name, needs: [...needs], lock });
}

/**
 * Advice for a service that may have failed for want of a `depends_on`. Docker would restart it
 * until the others are up. Here its failure keeps them from starting, however often one deploys.
 */
export function orderAdvice(results: readonly AppResult[]): string | undefined {
  const [failed] = results.find(({ outcome }) => outcome === "failed")?.services ?? [];
  const isIncomplete = results.some(({ outcome, live }) => outcome === "pending" && live === null);
  if (failed === undefined || !isIncomplete) return undefined;
  return `If ${failed} needs a service that has not started, add that to its depends_on`;
}

/** The services by outcome, like `db, web deployed; cache unchanged`. */
export function resultsText(results: readonly AppResult[]): string {
  return Object.entries(OUTCOMES).flatMap(([outcome, words]) => {
    const names = results.filter((result) => result.outcome === outcome)
      .flatMap(({ app, services }) => services.length > 0 ? services : app);
    return names.length === 0 ? [] : `${names.join(", ")} ${words}`;
  }).join("; ");
}
