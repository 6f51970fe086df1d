/** `muster undeploy --project --purge`: one list and one confirmation for all applications. */
import { ClusterError, Semaphore } from "../../../base/core/mod.ts";
import type { AppView, ProjectView } from "../../../hosting/apps/protocol/mod.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import { appNamesOf, type AppSession } from "../apps/mod.ts";
import type { CommandContext } from "../../context.ts";
import { type Inventory, takeInventory } from "./inventory.ts";
import { isDeletable, type Item } from "./item.ts";
import { INVENTORIES_AT_ONCE } from "./limits.ts";
import { checkPurgeable, confirmPurge, Deletion } from "./purge.ts";

/** One application's part in the purge. */
interface AppPurge {
  readonly app: string;
  readonly plan: Inventory;
  readonly deletion: Deletion;
}

/** Deletes exactly what the operator has confirmed, once all applications have stopped. */
export class ProjectPurge {
  readonly #session: AppSession;
  readonly #project: string;
  readonly #parts: readonly AppPurge[];

  private constructor(session: AppSession, project: string, parts: readonly AppPurge[]) {
    this.#session = session;
    this.#project = project;
    this.#parts = parts;
  }

  /** Lists what each application has. It throws if any of them must not be purged. */
  static async plan(
    session: AppSession,
    project: string,
    view: ProjectView,
  ): Promise<ProjectPurge> {
    const alongside = appNamesOf(view);
    const parts = await mapBounded(alongside, async (app) => {
      const plan = await takeInventory(session, app, { alongside });
      checkPurgeable(app, plan);
      return { app, plan, deletion: new Deletion(session.branch(app), app, plan, alongside) };
    });
    return new ProjectPurge(session, project, parts);
  }

  /** Asks the operator, and checks that the list is unchanged. Returns whether there is work. */
  async confirm(args: ParsedArguments, context: CommandContext): Promise<boolean> {
    const hasWork = await confirmPurge(args, context, {
      name: this.#project,
      title: `the project ${this.#project}`,
      deployed: this.#parts.filter(({ plan }) => plan.isDeployed).map(({ app }) => app),
      items: this.#items(({ plan }) => plan.items),
      unknown: [...new Set(this.#parts.flatMap(({ plan }) => plan.unknown))],
    });
    const view = await this.#session.ask({ op: "project", project: this.#project });
    if (appNamesOf(view).join() !== this.#parts.map(({ app }) => app).join()) {
      const reason = "The project's applications have changed meanwhile, so nothing was deleted";
      throw new ClusterError("ROLLOUT_CONFLICT", reason);
    }
    await mapBounded(this.#parts, ({ deletion }) => deletion.checkUnchanged());
    return hasWork;
  }

  /** Undeploys one application, unless it has had a rollout since the list. */
  async undeploy({ name }: AppView): Promise<void> {
    await this.#parts.find(({ app }) => app === name)?.deletion.undeploy();
  }

  /**
   * Deletes what was confirmed. Applications with volumes or databases go first, so that no data is
   * left without the secrets that it needs if the purge is interrupted.
   */
  async deleteData(): Promise<void> {
    const hasData = ({ plan }: AppPurge) =>
      Number(plan.items.some(({ kind }) => kind === "volume" || kind === "database"));
    const left = new Set<string>();
    for (const { deletion } of this.#parts.toSorted((a, b) => hasData(b) - hasData(a))) {
      for (const line of await deletion.deleteData()) left.add(line);
    }
    if (left.size > 0) throw new ClusterError("FAILED", [...left].join("; "));
  }

  /** The fields of the JSON report. */
  get facts(): { deleted: Item[]; kept: Item[] } {
    return {
      deleted: this.#items(({ deletion }) => deletion.deleted),
      kept: this.#items(({ plan }) => plan.items.filter((item) => !isDeletable(item))),
    };
  }

  #items(select: (part: AppPurge) => readonly Item[]): Item[] {
    return this.#parts.flatMap((part) => select(part).map((item) => ({ app: part.app, ...item })));
  }
}

function mapBounded<From, To>(
  items: readonly From[],
  map: (item: From) => Promise<To>,
): Promise<To[]> {
  const slots = new Semaphore(INVENTORIES_AT_ONCE);
  return Promise.all(items.map((item) => slots.run(() => map(item))));
}
