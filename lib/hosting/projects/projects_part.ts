import { ClusterError, lacksAdmin, type NodeId } from "../../base/core/mod.ts";
import {
  boolean,
  integer,
  nullable,
  object,
  reply,
  shape,
  singleService,
  string,
} from "../../base/core/shapes/mod.ts";
import {
  MasterRole,
  type NodeContext,
  type Part,
  type SystemServices,
} from "../../base/part/mod.ts";
import type { ServedCall } from "../../base/rpc/mod.ts";
import type { AgreedTable } from "../../cluster/state/mod.ts";
import type { OperationProgress } from "../apps/protocol/mod.ts";
import type { ProjectDependencies } from "./dependencies.ts";
import { MASTER_CALL_MS } from "./limits.ts";
import type { Operations } from "./master/mod.ts";
import { OPERATION_TABLE, type OperationCommand, type OperationTable } from "./operation_table.ts";
import {
  needOfStep,
  type OperationView,
  PROJECT_OPERATIONS,
  type ProjectRequest,
  PROJECTS_SERVICE,
  type StepView,
  withOutputOf,
} from "./protocol/mod.ts";

/** The master's service for operators' requests, whose rights the calling member has checked. */
const MASTER_SERVICE = singleService("muster.projects-master", { from: "member" }, {
  request: object({
    request: shape<ProjectRequest>({}, (request) => void PROJECTS_SERVICE.parse(request)),
    principal: nullable(string),
    isRestricted: boolean,
    /** It marks the call as a long poll. */
    waitMs: integer(0),
  }),
  reply: reply<OperationView | null>(),
});

/**
 * The node's component for *operations*: the deploys, rollbacks and restores of whole projects. Any
 * member checks a request's rights and relays it to the master, whose code loads on first use.
 */
export class Projects implements Part {
  /** The part's name. */
  readonly name = "projects";
  /** The services for operators, and for the members that pass their requests on. */
  readonly services: SystemServices = {
    ...PROJECTS_SERVICE.offer((request, call: ServedCall) => this.#relay(request, call)),
    ...MASTER_SERVICE.offer(async ({ request, ...operator }, { from, signal }: ServedCall) => {
      // A member that may not vote is not believed about its client's rights.
      const mayVote = this.#dependencies.consensus.electorate.mayVote(from as NodeId);
      if (!mayVote && request.op !== "follow") {
        throw new ClusterError("FORBIDDEN", "Ask a member that may vote");
      }
      const view = await (await this.#master.begin()).serve(request, {
        ...operator,
        seesOutput: mayVote,
        signal,
      });
      return view && withOutputOf(view, () => mayVote);
    }),
  };
  readonly #node: NodeContext;
  readonly #dependencies: ProjectDependencies;
  readonly #table: AgreedTable<OperationTable, OperationCommand>;
  readonly #master: MasterRole<Operations>;

  /** Sets no timer and sends nothing until an operation starts. */
  constructor(node: NodeContext, below: ProjectDependencies) {
    const { consensus, state } = below;
    this.#node = node;
    this.#dependencies = below;
    this.#table = state.table(OPERATION_TABLE);
    this.#master = new MasterRole(consensus, async (over) => {
      const { Operations } = await import("./master/mod.ts");
      return new Operations({ ...below, node, table: this.#table, over });
    });
  }

  /** Whether a project has an operation in progress, by the local copy. */
  isOperating(project: string): boolean {
    return this.#table.copy.latest(project)?.endedAt === null;
  }

  /** On the master: how that operation is getting on. */
  progressOf(project: string): OperationProgress | undefined {
    const operation = this.#table.copy.latest(project);
    if (operation?.endedAt !== null) return undefined;
    const running = operation.steps.filter(({ state }) => state === "running");
    return {
      isRestore: operation.kind === "restore",
      isFailing: running.some(({ failures }) => failures),
      idleMs: this.#master.current?.idleMs(operation.number) ?? 0,
      rollingOut: running.find(({ rollout }) => rollout !== undefined)?.app,
    };
  }

  /** On the master: goes on with the operations that an earlier master has left. */
  async takeOver(): Promise<void> {
    if ((await this.#table.read()).running().length > 0) {
      await (await this.#master.begin()).takeOver();
    }
  }

  /** Ends the master's work. */
  stop(): void {
    this.#master.stop();
  }

  async #relay(request: ProjectRequest, call: ServedCall): Promise<OperationView | null> {
    const { rights, principal = null } = call;
    const mayChange = ({ type, app }: StepView) => rights?.allows(needOfStep(type, app)) !== false;
    await this.#dependencies.version.require(9, "A command on a project");
    if (request.op === "cancel") {
      const { project, number } = request;
      const view = await this.#askMaster({ op: "follow", project, number }, call);
      if (view === null) return null;
      if (view.steps.length === 0 ? lacksAdmin(rights) : !view.steps.every(mayChange)) {
        throw new ClusterError(
          "FORBIDDEN",
          `This token may not cancel the ${view.kind} of ${project}`,
        );
      }
    }
    if (PROJECT_OPERATIONS[request.op].audited) {
      const action = `project ${request.project} ${request.op}`;
      this.#node.events.emit({ event: "action", principal, request: action, status: 202 });
    }
    const view = await this.#askMaster(request, call);
    return view && withOutputOf(view, mayChange);
  }

  #askMaster(
    request: ProjectRequest,
    { rights, principal, signal }: ServedCall,
  ): Promise<OperationView | null> {
    const { leaderCalls } = this.#dependencies.state;
    const waitMs = request.op === "follow" ? request.waitMs ?? 0 : 0;
    return MASTER_SERVICE.call(
      { request, principal: principal ?? null, isRestricted: lacksAdmin(rights), waitMs },
      (service, body) =>
        leaderCalls.call(service, body, MASTER_CALL_MS, signal, /* isRepeatable */ true),
    );
  }
}
