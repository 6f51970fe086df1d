import {
  type Clock,
  ClusterError,
  firstWords,
  type Json,
  type JsonObject,
  type NodeId,
  type Rights,
  Signal,
} from "../../../base/core/mod.ts";
import type { NodeContext } from "../../../base/part/mod.ts";
import type { OutgoingRequest } from "../../../base/rpc/mod.ts";
import type { AgreedTable } from "../../../cluster/state/mod.ts";
import { clusterPrograms, type MemberProgram } from "../../../messaging/client/surveys/mod.ts";
import type { AppReply, AppRequest } from "../../apps/protocol/mod.ts";
import type { Activity, Session } from "../../procedures/mod.ts";
import type { ProjectData, ProjectDependencies } from "../dependencies.ts";
import { LINE_CHARACTERS, MASTER_CALL_MS, STEP_LINES } from "../limits.ts";
import type {
  OperationCommand,
  OperationRecord,
  OperationTable,
  StepRecord,
} from "../operation_table.ts";
import type { StepLine } from "../protocol/mod.ts";

/** What the master works with. */
export interface MasterDependencies extends ProjectDependencies {
  readonly node: NodeContext;
  readonly table: AgreedTable<OperationTable, OperationCommand>;
  /** Aborts once this node is no longer the master. */
  readonly over: AbortSignal;
}

/** Where a step reports. */
interface StepReport {
  save(fields: Partial<StepRecord>): Promise<void>;
  show(activity: Activity | undefined): void;
}

/**
 * What one step of a project's operation uses to call the cluster and to report progress. The
 * rights to all steps were checked when the operation started, so it goes on if that token expires.
 */
export class StepSession implements Session {
  readonly dependencies: MasterDependencies;
  /** The step's position. */
  readonly index: number;
  readonly signal: AbortSignal;
  readonly client: Session["client"] = { call: (request) => this.#call(request) };
  /** Stores some of the step's fields. */
  readonly save: StepReport["save"];
  readonly show: StepReport["show"];
  readonly #number: number;
  #lines: readonly StepLine[];

  constructor(
    dependencies: MasterDependencies,
    number: number,
    index: number,
    signal: AbortSignal,
    { save, show }: StepReport,
  ) {
    this.dependencies = dependencies;
    this.#number = number;
    this.index = index;
    this.signal = signal;
    this.save = save;
    this.show = show;
    this.#lines = this.step.lines ?? [];
  }

  get clock(): Clock {
    return this.dependencies.node.ports.clock;
  }

  /** The operation, as it is stored now. */
  get operation(): OperationRecord {
    return this.dependencies.table.copy.operations.get(this.#number) as OperationRecord;
  }

  /** The step, likewise. */
  get step(): StepRecord {
    return this.operation.steps[this.index] as StepRecord;
  }

  get data(): ProjectData {
    const data = this.dependencies.data();
    if (data !== undefined) return data;
    throw new ClusterError("NOT_SUPPORTED", "This needs a secured cluster (--secure)");
  }

  async ask<Request extends AppRequest>(request: Request): Promise<AppReply<Request["op"]>> {
    const { signal, operation: { number, by: { principal }, isRestricted } } = this;
    signal.throwIfAborted();
    const operator = { principal, isRestricted, seesOutput: false, signal, operation: number };
    return await this.dependencies.apps.serve(request, operator) as AppReply<Request["op"]>;
  }

  async programs(member?: NodeId): Promise<readonly MemberProgram[]> {
    const ask = () => Promise.resolve(this.dependencies.members.all() as unknown as JsonObject);
    const access = { client: this.client, timeoutMs: MASTER_CALL_MS, ask };
    return (await clusterPrograms(access, member)).programs;
  }

  say(text: string): void {
    this.#add({ text });
  }

  warn(warnings: readonly string[]): void {
    for (const text of warnings) this.#add({ text, isWarning: true });
  }

  #add(line: Omit<StepLine, "number">): void {
    const number = (this.#lines.at(-1)?.number ?? 0) + 1;
    const text = firstWords(line.text, LINE_CHARACTERS);
    this.#lines = [...this.#lines, { ...line, text, number }].slice(-STEP_LINES);
    this.show(undefined);
    this.save({ lines: this.#lines }).catch(() => {});
  }

  /** Calls a service as the operation's author. A deploy token's steps never need this. */
  #call(request: OutgoingRequest): Promise<Json> {
    const { rpc, node } = this.dependencies;
    if (request.node !== undefined) return rpc.client.call(request.node as NodeId, request);
    const { by, isRestricted } = this.operation;
    const principal = by.principal ?? "";
    const rights: Rights = {
      principal,
      allows: () => !isRestricted,
      over: undefined,
      onChange: new Signal(),
      leave(): void {},
    };
    return rpc.client.call(node.id, { ...request, principal, rights });
  }
}
