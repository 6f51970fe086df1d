import { ClusterError, type Millis, sleep } from "../../../base/core/mod.ts";
import type { AppRecord } from "../../apps/mod.ts";
import type { Operator } from "../../apps/master/mod.ts";
import { KEPT_OPERATIONS, OPERATIONS_BYTES } from "../limits.ts";
import { bytesOf, type OperationRecord, type OperationTable, viewOf } from "../operation_table.ts";
import { isRestoring, type OperationView, type ProjectRequest } from "../protocol/mod.ts";
import { isHalfRestored } from "./pauses.ts";
import { OperationRun } from "./run.ts";
import type { MasterDependencies } from "./step_session.ts";

/**
 * Starts, follows and cancels *operations*: the deploys, rollbacks and restores of whole projects.
 * Each is a list of steps in a replicated table, and gets an `OperationRun` while this node is the
 * master. `projects_part.ts` passes the requests in.
 */
export class Operations {
  readonly #dependencies: MasterDependencies;
  /** The number of the last operation that has started on this master. */
  #started = 0;
  readonly #runs = new Map<number, OperationRun>();

  /** Works until `over` aborts. */
  constructor(dependencies: MasterDependencies) {
    this.#dependencies = dependencies;
  }

  /** Runs every operation in progress that this master does not run yet. */
  async takeOver(): Promise<void> {
    for (const { number } of (await this.#dependencies.table.read()).running()) {
      if (this.#runs.has(number)) continue;
      const run = new OperationRun(this.#dependencies, number, number !== this.#started);
      this.#runs.set(number, run);
      void run.run().finally(() => this.#runs.delete(number));
    }
  }

  /** See `OperationRun.idleMs`. */
  idleMs(number: number): Millis | undefined {
    return this.#runs.get(number)?.idleMs;
  }

  /** Serves a request, and returns the operation as it is afterwards. */
  async serve(request: ProjectRequest, operator: Operator): Promise<OperationView | null> {
    const { table } = this.#dependencies;
    await this.takeOver();
    const number = request.op === "start"
      ? await this.#start(request, operator)
      : request.number ?? table.copy.latest(request.project)?.number ?? 0;
    if (table.copy.operations.get(number)?.project !== request.project) return null;
    if (request.op === "cancel") await this.#cancel(request, operator);
    if (request.op === "follow") await this.#awaitChange(number, request, operator.signal);
    const operation = table.copy.operations.get(number);
    const activity = this.#runs.get(number)?.activity;
    return operation ? { ...viewOf(operation), ...activity && { activity } } : null;
  }

  /** Runs under the rollout driver's lock (`inTurn`), so no command can stage secrets meanwhile. */
  async #start(request: ProjectRequest<"start">, operator: Operator): Promise<number> {
    const { table, apps, node: { ports: { clock } } } = this.#dependencies;
    const { driver } = await apps.onMaster();
    return await driver.inTurn(async (records) => {
      const earlier = table.copy.operations.values().find(({ id }) => id === request.id);
      if (earlier !== undefined) return earlier.number;
      this.#checkNotOvertaken(request);
      if (operator.isRestricted) checkOwnApps(request, records);
      const operation = recordOf(request, operator, table.copy, Math.floor(clock.wallTime()));
      const drop = operationsToDrop(operation, table.copy);
      this.#started = operation.number;
      await table.propose({ type: "operations-start", operation, drop });
      await this.takeOver();
      return operation.number;
    });
  }

  /** Refuses a stale plan: an operation began since `after`, or a staged secret has changed. */
  #checkNotOvertaken({ project, after, staged = {} }: ProjectRequest<"start">): void {
    const { table, data } = this.#dependencies;
    const { number = 0, endedAt } = table.copy.latest(project) ?? {};
    const isStaged = Object.entries(staged).every(([app, versions]) => {
      const latest = data()?.secrets.latest(app) ?? {};
      return Object.entries(versions).every(([name, version]) => latest[name] === version);
    });
    if (number <= after && endedAt !== null && isStaged) return;
    throw new ClusterError("ROLLOUT_CONFLICT", `Another command has changed ${project} meanwhile`, {
      details: { isOvertaken: true },
    });
  }

  /** Runs under the driver's lock, so a restore cannot begin to replace data meanwhile. */
  async #cancel(request: ProjectRequest<"cancel">, { principal }: Operator): Promise<void> {
    const { project, number, user = null, halfRestored } = request;
    const { table, apps } = this.#dependencies;
    const { driver } = await apps.onMaster();
    await driver.inTurn(async (records) => {
      const operation = table.copy.operations.get(number);
      if (operation?.endedAt !== null) return;
      const hasDataLeft = operation.steps.some((step) =>
        isRestoring(step) && step.state !== "done"
      );
      if (halfRestored === undefined && hasDataLeft && isHalfRestored(project, records)) {
        throw new ClusterError("BAD_REQUEST", `The data of ${project} may be half restored`, {
          details: { isHalfRestored: true },
        });
      }
      const canceled = { by: { principal, user }, ...halfRestored && { halfRestored } };
      await table.propose({ type: "operations-update", number, fields: { canceled } });
      this.#runs.get(number)?.cancel();
    });
  }

  async #awaitChange(
    number: number,
    { seen, waitMs = 0 }: ProjectRequest<"follow">,
    signal: AbortSignal,
  ): Promise<void> {
    const { table, over, node: { ports: { clock } } } = this.#dependencies;
    const run = this.#runs.get(number);
    if (run === undefined || table.copy.operations.get(number)?.version !== seen) return;
    await sleep(clock, waitMs, run.nextChange, signal, over);
  }
}

/** A deploy token must not keep a project busy that none of its applications is in. */
function checkOwnApps(
  { project, steps, needs, staged }: ProjectRequest<"start">,
  records: ReadonlyMap<string, AppRecord>,
): void {
  const apps = [...steps.map(({ app }) => app), ...Object.keys({ ...needs, ...staged })];
  const foreign = apps.find((app) => records.get(app)?.project !== project);
  if (foreign === undefined) return;
  throw new ClusterError(
    "FORBIDDEN",
    `An admin must make the first deploy of ${foreign} in ${project}`,
  );
}

function recordOf(
  { project, id, kind, steps, user, needs = {}, restore }: ProjectRequest<"start">,
  { principal, isRestricted = false }: Operator,
  table: OperationTable,
  now: number,
): OperationRecord {
  if (steps.some(({ after }, at) => after.some((earlier) => earlier >= at))) {
    throw new ClusterError("BAD_REQUEST", "A step can wait only for earlier ones");
  }
  if (restore === undefined && steps.some(({ action }) => isRestoring(action))) {
    throw new ClusterError("BAD_REQUEST", 'A step that restores data needs "restore"');
  }
  // `number + version` then grows with every change, which makes it a fencing token.
  const used = [...table.operations.values()].map(({ number, version }) => number + version);
  return {
    project,
    number: Math.max(now, ...used) + 1,
    version: 0,
    id,
    kind,
    by: { principal, user: user ?? null },
    isRestricted,
    startedAt: now,
    endedAt: null,
    needs,
    ...restore && { restore },
    steps: steps.map((step) => ({
      ...step,
      type: step.action.type,
      ..."name" in step.action && { name: step.action.name },
      state: "pending",
    })),
  };
}

/** The numbers of the oldest ended operations that must be dropped for the new one to fit. */
function operationsToDrop(operation: OperationRecord, table: OperationTable): number[] {
  const all = [...table.operations.values()];
  const ended = all.filter(({ endedAt }) => endedAt !== null);
  let bytes = [...all, operation].reduce((sum, each) => sum + bytesOf(each), 0);
  const drop: number[] = [];
  for (const oldest of ended) {
    if (bytes <= OPERATIONS_BYTES && ended.length - drop.length < KEPT_OPERATIONS) break;
    drop.push(oldest.number);
    bytes -= bytesOf(oldest);
  }
  if (bytes <= OPERATIONS_BYTES) return drop;
  const advice = all.length > ended.length
    ? "try again once those of other projects have ended"
    : "deploy fewer services at a time";
  throw new ClusterError(
    "NO_SPACE",
    `The operations would exceed ${OPERATIONS_BYTES} bytes: ${advice}`,
  );
}
