/** `muster undeploy --purge`: deletes exactly what the operator has seen and confirmed. */
import { ClusterError, messageOf } from "../../base/core/mod.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import type { AppSession } from "../commands/apps/mod.ts";
import type { CommandContext } from "../context.ts";
import { confirm, contextSuffix } from "../postgres/mod.ts";
import { sanitize } from "../terminal/mod.ts";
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
  checkPurgeable(app, plan);
  const stream = args.isOn("json") ? "err" : "out";
  for (const line of inventoryLines(plan, `A purge of ${app} deletes:`)) {
    context.output[stream](sanitize(line));
  }
  const actions = [
    ...plan.isDeployed ? [`undeploy ${app}`] : [],
    ...plan.items.some(isDeletable) ? [`permanently delete that data of ${app}`] : [],
  ];
  if (actions.length > 0) await confirm(args, context, actions.join(" and "), app);

  const deletion = new Deletion(session, app, plan);
  await deletion.checkUnchanged();
  const kept = plan.items.filter((item) => !isDeletable(item));
  Object.assign(session.facts, { deleted: deletion.deleted, kept });
  let outcome = `not finished; to continue, run muster undeploy ${app} --purge` +
    contextSuffix(args);
  return await session.report(app, async () => {
    await deletion.run();
    outcome = actions.length > 0 ? "purged" : "there is nothing to delete";
  }, () => `${app}: ${outcome}`);
}

function checkPurgeable(app: string, { after, items, unknown, obstacle }: Inventory): void {
  if (after === 0 && items.length === 0) {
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
class Deletion {
  /** What it has deleted so far. */
  readonly deleted: Item[] = [];
  readonly #session: AppSession;
  readonly #app: string;
  readonly #plan: Inventory;
  /** The number that the latest rollout must have. Any other means that somebody has deployed. */
  #after: number;

  constructor(session: AppSession, app: string, plan: Inventory) {
    this.#session = session;
    this.#app = app;
    this.#plan = plan;
    this.#after = plan.after;
  }

  async run(): Promise<void> {
    const isLinked = this.#pending("login", "database").length > 0;
    if (this.#plan.isDeployed) {
      await this.#session.rollOut({ op: "undeploy", app: this.#app, after: this.#after });
      this.#after++;
      if (isLinked) await this.checkUnchanged();
    }
    if (isLinked) await this.#deleteDatabases();
    const left = new Set([...await this.#deleteOnMaster(), ...this.#plan.unknown]);
    if (left.size > 0) throw new ClusterError("FAILED", [...left].join("; "));
  }

  /** Throws after a deploy, a new link, or if anything in the plan is replaced or now shared. */
  async checkUnchanged(): Promise<void> {
    const current = await takeInventory(this.#session, this.#app);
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
   * A server knows nothing of deploys, so the login is disabled before the last check. A release
   * that starts after that check cannot write anything that the drop would lose.
   */
  async #deleteDatabases(): Promise<void> {
    const linkOf = ({ server = "" }: Item) => new Link(this.#session, server, this.#app);
    const logins = this.#pending("login");
    for (const login of logins) {
      await linkOf(login).disable();
      this.#record(login);
    }
    await this.checkUnchanged().catch((cause) => {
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
