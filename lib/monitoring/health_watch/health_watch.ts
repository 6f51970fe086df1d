import { type Metric, type Millis, Signal, type Timer } from "../../base/core/mod.ts";
import { boolean, object, reply, singleService } from "../../base/core/shapes/mod.ts";
import {
  MasterRole,
  type NodeContext,
  type Part,
  type SystemServices,
} from "../../base/part/mod.ts";
import type { SharedState } from "../../cluster/state/mod.ts";
import type { Health, HealthMemory, OutageChange } from "../health/mod.ts";
import { HEALTH_TABLE } from "./health_table.ts";
import {
  AWAKE_MS,
  MEMORY_CALL_MS,
  SLOW_SURVEY_MS,
  SURVEY_MS,
  SURVEY_MS_PER_APP,
} from "./limits.ts";
import type { Surveyor, SurveyParts } from "./surveyor.ts";

/** Returns the master's memory, and wakes its watch. `isAlarm` skips the delay before a survey. */
const HEALTH_SERVICE = singleService("muster.health", { from: "anyone" }, {
  request: object({}, { isAlarm: boolean, isRelayed: boolean }),
  reply: reply<HealthMemory>(),
  rights: ["see"],
});

/**
 * Schedules the master's *surveys* (health checks of the whole cluster). Every member serves the
 * *memory*: when each open problem began. Alerts call `survey` themselves. Otherwise the watch is:
 *
 * - awake while a program is down, and for `AWAKE_MS` after a health request, a metrics scrape or
 *   an `alarm`. It surveys every `SURVEY_MS`, or less often with many applications.
 * - slow while only other problems are open. It surveys every `SLOW_SURVEY_MS`.
 * - asleep the rest of the time, with no surveys.
 */
export class HealthWatch implements Part {
  /** The part's name. */
  readonly name = "health";
  /** Its service. */
  readonly services: SystemServices = HEALTH_SERVICE.offer((request) => this.#fetchMemory(request));
  /** Emitted on the master when a program's outage is confirmed, and when it has ended. */
  readonly onOutage: Signal<[OutageChange]> = new Signal();
  readonly #parts: SurveyParts;
  readonly #state: SharedState;
  readonly #role: MasterRole<Surveyor>;
  #surveying: Promise<Health> | undefined;
  #surveyedAt: Millis = -Infinity;
  #wokenAt: Millis = -Infinity;
  #next: { readonly at: Millis; readonly timer: Timer } | undefined;
  #isStopped = false;

  /** Surveys nothing until it is woken, or takes over open problems from another master. */
  constructor(
    node: NodeContext,
    below: Omit<SurveyParts, "node" | "table"> & { readonly state: SharedState },
  ) {
    this.#parts = { ...below, node, table: below.state.table(HEALTH_TABLE) };
    this.#state = below.state;
    this.#role = new MasterRole(below.consensus, async (over) => {
      const { Surveyor } = await import("./surveyor.ts");
      return new Surveyor(this.#parts, (await this.#parts.table.read()).memory, over);
    });
    below.consensus.onLeading.subscribe(() => this.#planNext());
  }

  /** How many programs no member serves. Only the master knows. */
  get programsDown(): number | undefined {
    if (!this.#parts.consensus.isLeading) return undefined;
    return this.#memory.outages.filter(({ isConfirmed }) => isConfirmed).length;
  }

  /** The cluster's health now. Throws unless this node is a master with a quorum. */
  survey(): Promise<Health> {
    return this.#surveying ??= this.#survey().finally(() => {
      this.#surveying = undefined;
      this.#surveyedAt = this.#now;
      this.#planNext();
    });
  }

  /** Asks the master for a survey soon, because this member sees a possible outage. */
  alarm(): void {
    void this.#fetchMemory({ isAlarm: true });
  }

  /** Keeps the watch awake, and plans a survey in `delayMs`, but not too soon after the last. */
  wake(delayMs: Millis = SURVEY_MS): void {
    this.#wokenAt = this.#now;
    this.#planNoLaterThan(Math.max(this.#now + delayMs, this.#surveyedAt + this.#awakeIntervalMs));
  }

  /** The master's last result, unless the watch has slept since. */
  metrics(): Iterable<Metric> {
    const health = this.#role.current?.health;
    return health && this.#now - this.#surveyedAt < AWAKE_MS ? healthMetrics(health) : [];
  }

  /** Any member may become the master. */
  preload(): Promise<unknown> {
    return import("./surveyor.ts");
  }

  /** Ends the master's work. */
  stop(): void {
    this.#isStopped = true;
    this.#next?.timer.cancel();
    this.#role.stop();
  }

  get #now(): Millis {
    return this.#parts.node.ports.clock.now();
  }

  get #memory(): HealthMemory {
    return this.#role.current?.memory ?? this.#parts.table.copy.memory;
  }

  get #awakeIntervalMs(): Millis {
    return Math.max(SURVEY_MS, this.#parts.apps.records.size * SURVEY_MS_PER_APP);
  }

  /** Without a master, a member answers from its own copy of the table. */
  async #fetchMemory(request: { isAlarm?: boolean; isRelayed?: boolean }): Promise<HealthMemory> {
    const { isLeading, leader } = this.#parts.consensus;
    if (isLeading) this.wake(request.isAlarm ? 0 : SURVEY_MS);
    if (isLeading || leader === undefined || request.isRelayed) return this.#memory;
    return await HEALTH_SERVICE.call(
      { ...request, isRelayed: true },
      (service, body) => this.#state.leaderCalls.call(service, body, MEMORY_CALL_MS),
    ).catch(() => this.#memory);
  }

  async #survey(): Promise<Health> {
    const { health, changes } = await (await this.#role.begin()).survey();
    for (const change of changes) this.onOutage.emit(change);
    return health;
  }

  #planNext(): void {
    this.#next?.timer.cancel();
    this.#next = undefined;
    const { open, outages } = this.#memory;
    const isAwake = this.#now - this.#wokenAt < AWAKE_MS || outages.length > 0;
    if (isAwake) this.#planNoLaterThan(this.#now + this.#awakeIntervalMs);
    else if (open.length > 0) this.#planNoLaterThan(this.#now + SLOW_SURVEY_MS);
  }

  #planNoLaterThan(at: Millis): void {
    const { consensus, node: { ports: { clock } } } = this.#parts;
    if (this.#isStopped || !consensus.isLeading || at >= (this.#next?.at ?? Infinity)) return;
    this.#next?.timer.cancel();
    // A survey fails during an election, and the next one is planned either way.
    const timer = clock.setTimer(at - this.#now, () => void this.survey().catch(() => {}));
    this.#next = { at, timer };
  }
}

/** The gauges that render a cluster's health. */
export function* healthMetrics({ problems, apps }: Health): Iterable<Metric> {
  for (const severity of ["critical", "warning", "advice"]) {
    const roots = problems.filter((each) => each.severity === severity && each.cause === undefined);
    yield ["muster_problems", roots.length, { severity }];
  }
  for (const { name: app, state } of apps) {
    yield ["muster_app_state", 1, { app, state: state.text }];
  }
}
