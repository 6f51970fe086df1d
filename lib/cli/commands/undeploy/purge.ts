/** `muster undeploy --purge`: deletes exactly what the operator has seen and confirmed. */
import { ClusterError, messageOf } from "../../../base/core/mod.ts";
import { confirm } from "../../arguments/confirm.ts";
import { contextSuffix } from "../../arguments/context_flag.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import { projectAdvice } from "../../arguments/project_flag.ts";
import type { CommandContext } from "../../context.ts";
import { sanitize } from "../../terminal/mod.ts";
import { appNamesOf, type AppSession } from "../apps/mod.ts";
import { Link } from "./databases.ts";
import {
  type Inventory,
  inventoryLines,
  itemsIn,
  silentLines,
  takeInventory,
} from "./inventory.ts";
import { isDeletable, type Item, titleOf } from "./item.ts";
import { PURGE_MS } from "./limits.ts";

/** Shows the plan, asks, undeploys and deletes. Returns the exit code. */
export async function purge(
  session: AppSession,
  args: ParsedArguments,
  context: CommandContext,
  app: string,
): Promise<number> {
  const plan = await takeInventory(session, app);
  if (wasNeverDeployed(plan)) await refuseProjectName(session, app);
  checkPurgeable(app, plan);
  const deployed = plan.isDeployed ? [app] : [];
  const hasWork = await confirmPurge(args, context, { ...plan, name: app, title: app, deployed });

  const deletion = new Deletion(session, app, plan);
  await deletion.checkUnchanged();
  const kept = plan.items.filter((item) => !isDeletable(item));
  Object.assign(session.facts, { deleted: deletion.deleted, kept });
  let outcome = `not finished; to continue, run muster undeploy ${app} --purge` +
    contextSuffix(args);
  return await session.report(app, async () => {
    await deletion.undeploy();
    const left = await deletion.deleteData();
    if (left.length > 0) throw new ClusterError("FAILED", left.join("; "));
    outcome = hasWork ? "purged" : "there is nothing to delete";
  }, () => `${app}: ${outcome}`);
}

/** What the operator agrees to, for an application or a project. */
interface Proposal extends Pick<Inventory, "items" | "unknown"> {
  /** What the operator must type. */
  readonly name: string;
  /** What is purged, like `the project shop`. */
  readonly title: string;
  /** The applications that are undeployed first. */
  readonly deployed: readonly string[];
}

/** Prints the list, and throws unless the operator agrees. Returns whether there is work to do. */
export async function confirmPurge(
  args: ParsedArguments,
  context: CommandContext,
  { name, title, deployed, items, unknown }: Proposal,
): Promise<boolean> {
  const stream = args.isOn("json") ? "err" : "out";
  for (const line of inventoryLines({ items, unknown }, `A purge of ${title} deletes:`)) {
    context.output[stream](sanitize(line));
  }
  const actions = [
    ...deployed.length > 0 ? [`undeploy ${deployed.join(", ")}`] : [],
    ...items.some(isDeletable) ? [`permanently delete that data of ${title}`] : [],
  ];
  if (actions.length > 0) await confirm(args, context, actions.join(" and "), name);
  return actions.length > 0;
}

function wasNeverDeployed({ after, items }: Inventory): boolean {
  return after === 0 && items.length === 0;
}

async function refuseProjectName(session: AppSession, name: string): Promise<void> {
  const apps = await session.ask({ op: "project", project: name }).then(appNamesOf, () => []);
  if (apps.length === 0) return;
  throw new ClusterError("APP_NOT_FOUND", `${projectAdvice("undeploy", name)} --purge`);
}

/** Throws if there is no such application, or if it stores the data of others. */
export function checkPurgeable(app: string, inventory: Inventory): void {
  const { unknown, obstacle } = inventory;
  if (wasNeverDeployed(inventory)) {
    const reason = `No application "${app}" is deployed, and no data of one was found`;
    throw new ClusterError("APP_NOT_FOUND", [reason, ...unknown].join("; "));
  }
  if (obstacle === undefined) return;
  throw new ClusterError(
    "BAD_REQUEST",
    `Cannot purge ${app}, because ${obstacle}. Only if nothing needs that data: undeploy it ` +
      "without --purge, run muster volume delete, and then purge the rest",
  );
}

/** Carries out a confirmed plan. */
export class Deletion {
  /** What it has deleted so far. */
  readonly deleted: Item[] = [];
  readonly #session: AppSession;
  readonly #app: string;
  readonly #plan: Inventory;
  /** The applications purged with this one. */
  readonly #scope: { alongside?: string[] };
  /** The number that the latest rollout must have. Any other means that somebody has deployed. */
  #after: number;

  constructor(session: AppSession, app: string, plan: Inventory, alongside?: string[]) {
    this.#session = session;
    this.#app = app;
    this.#plan = plan;
    this.#scope = alongside === undefined ? {} : { alongside };
    this.#after = plan.after;
  }

  /** Undeploys the application, if the plan says that it is deployed. */
  async undeploy(): Promise<void> {
    if (!this.#plan.isDeployed) return;
    await this.#session.rollOut({ op: "undeploy", app: this.#app, after: this.#after });
    this.#after++;
  }

  /** Deletes the plan's items, after `undeploy`. Returns sentences about what may be left. */
  async deleteData(): Promise<string[]> {
    if (this.#pending("login", "database").length > 0) {
      // Undeploys take a while, in which the plan may have become outdated.
      if (this.#plan.isDeployed || this.#scope.alongside) await this.#checkAfterUndeploy();
      await this.#deleteDatabases();
    }
    return [...new Set([...await this.#deleteOnMaster(), ...this.#plan.unknown])];
  }

  /** Throws after a deploy, a new link, or if anything in the plan is replaced or now shared. */
  async checkUnchanged(): Promise<void> {
    const current = await takeInventory(this.#session, this.#app, this.#scope);
    if (current.after !== this.#after) {
      const reason = `${this.#app} has had another rollout meanwhile, so no data was deleted`;
      throw new ClusterError("ROLLOUT_CONFLICT", reason);
    }
    checkPurgeable(this.#app, current);
    const added = current.items.find((item) =>
      item.server !== undefined && !this.#plan.items.some((each) => isSame(each, item))
    );
    const changed = added ?? this.#pending("login", "database", "secret")
      .find((item) => !current.items.some((each) => isSame(each, item) && isDeletable(each)));
    if (changed === undefined) return;
    const reason = `The ${titleOf(changed)} has changed meanwhile, so no data was deleted`;
    throw new ClusterError("FAILED", [reason, ...current.unknown].join("; "));
  }

  /**
   * Like `checkUnchanged`, but a project's applications that are deployed again now count as users
   * of the shared data, which must then stay.
   */
  async #checkAfterUndeploy(): Promise<void> {
    const { alongside } = this.#scope;
    if (alongside !== undefined) {
      const { apps } = await this.#session.ask({ op: "list" });
      this.#scope.alongside = alongside.filter((app) => !apps.some(({ name }) => name === app));
    }
    await this.checkUnchanged();
  }

  /**
   * Drops the databases. Their server cannot refuse because of a concurrent deploy, so the order
   * matters: disable the login, check for a deploy once more, and only then drop. A release that
   * starts after that check cannot log in, and so cannot write anything that the drop would lose.
   */
  async #deleteDatabases(): Promise<void> {
    const linkOf = ({ server = "" }: Item) => new Link(this.#session, server, this.#app);
    const logins = this.#pending("login");
    for (const login of logins) {
      await linkOf(login).disable();
      this.#record(login);
    }
    await this.#checkAfterUndeploy().catch((cause) => {
      if (logins.length === 0) throw cause;
      const reason = `${messageOf(cause)}. To enable the login again, repeat muster postgres link`;
      throw new ClusterError("FAILED", reason, { cause });
    });
    for (const database of this.#pending("database")) {
      await linkOf(database).drop(database);
      this.#record(database);
    }
  }

  /** Deletes the volumes, secrets and certificates. Returns sentences about what is left. */
  async #deleteOnMaster(): Promise<string[]> {
    const leftovers = await this.#session.ask({
      op: "purge",
      app: this.#app,
      after: this.#after,
      volumes: this.#pending("volume").map(({ name }) => name),
      secrets: this.#pending("secret").map(({ name, id = 0 }) => ({ name, version: id })),
      hosts: this.#pending("certificate").map(({ name }) => name),
      ...this.#scope,
    }, PURGE_MS);
    const left = itemsIn(leftovers);
    for (const item of this.#pending("volume", "secret", "certificate")) {
      if (!left.some((each) => titleOf(each) === titleOf(item))) this.#record(item);
    }
    const lines = left.filter(isDeletable).map((item) => `The ${titleOf(item)} is still there`);
    return [...lines, ...silentLines(leftovers)];
  }

  /** The items of these kinds that have yet to be deleted. */
  #pending(...kinds: Item["kind"][]): Item[] {
    return this.#plan.items.filter((item) =>
      kinds.includes(item.kind) && isDeletable(item) && !this.deleted.includes(item)
    );
  }

  #record(item: Item): void {
    this.deleted.push(item);
    this.#session.say(`${item.kind === "login" ? "Disabled" : "Deleted"} the ${titleOf(item)}`);
  }
}

function isSame(one: Item, other: Item): boolean {
  return titleOf(one) === titleOf(other) && one.id === other.id;
}
