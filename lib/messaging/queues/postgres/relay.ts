import {
  ClusterError,
  type ErrorData,
  type Json,
  type Millis,
  type NodeId,
  OPERATE_NEEDS,
  OUTCOME_UNKNOWN,
  randomBetween,
} from "../../../base/core/mod.ts";
import { array, openObject, reply, singleService, string } from "../../../base/core/shapes/mod.ts";
import type { MembershipService } from "../../../cluster/membership/mod.ts";
import type { NodeContext } from "../../../base/part/mod.ts";
import type { MemberCalls, ServedCall, SystemServices } from "../../../base/rpc/mod.ts";
import { queueOpsWhere } from "../protocol/mod.ts";
import type { Database } from "./database.ts";
import { type Operation, SILENCE_MS } from "./session.ts";

/** Members that are asked at once whether they reach the database. */
const CANDIDATES = 4;
/** How long they may take to answer. */
const PROBE_MS = 1_000;
/** The pause before others are asked, when none of them does. */
const REST_MS = 250;
/** The operations that need no right to operate, and the engine's own steps for them. */
const UNPRIVILEGED: ReadonlySet<unknown> = new Set([
  ...queueOpsWhere(({ rights }) => !rights.includes("operate") && !rights.includes("admin")),
  ...["now", "notify", "bindings", "ended", "queue-names"],
]);

type Relayed = Pick<Operation, "op" | "fields" | "lines">;
/** What the database has said. */
type Answer = { reply: Json } | { error: ErrorData };

const RELAY = singleService<Relayed, Answer>("muster.queue-relay", { from: "member" }, {
  request: openObject({
    op: string,
    fields: openObject({}),
    lines: array(string, Number.MAX_SAFE_INTEGER),
  }),
  reply: reply(),
  rights: [{
    description: "`operate` for the operations that need it",
    // With a target, a retry is a move.
    needs: ({ op, fields }) =>
      UNPRIVILEGED.has(op) && !(op === "retry" && "to" in fields) ? [] : OPERATE_NEEDS,
  }],
});

/** Has another member execute this one's operations while it cannot reach the database. */
export class Relay {
  /** What other members call. A request is relayed only once. */
  readonly services: SystemServices = RELAY.offer((request, { deadline }: ServedCall) =>
    this.#serve({ ...request, giveUpAt: deadline })
  );
  /** The member that it uses. */
  member: NodeId | undefined;
  readonly #database: Database;
  readonly #node: NodeContext;
  readonly #membership: MembershipService;
  readonly #rpc: MemberCalls;
  #search: Promise<void> | undefined;
  #restsUntil: Millis = -Infinity;

  /** Sends nothing until it is needed. */
  constructor(
    database: Database,
    node: NodeContext,
    membership: MembershipService,
    rpc: MemberCalls,
  ) {
    this.#database = database;
    this.#node = node;
    this.#membership = membership;
    this.#rpc = rpc;
  }

  /** Executes an operation once. If no member can, it throws this node's own `failure`. */
  async call({ op, fields, lines, giveUpAt }: Operation, failure: ClusterError): Promise<Json> {
    const { clock } = this.#node.ports;
    if (this.member === undefined && clock.now() >= this.#restsUntil) {
      await (this.#search ??= this.#find().finally(() => this.#search = undefined));
    }
    const { member } = this;
    const timeoutMs = Math.floor(Math.min(SILENCE_MS, giveUpAt - clock.now()));
    if (member === undefined || timeoutMs < 1) throw failure;
    const answer = await this.#ask(member, { op, fields, lines }, timeoutMs)
      .catch(({ code }: ClusterError) => {
        // A client can still try another member, and a group of puts can be split.
        if (code === "FORBIDDEN") throw failure;
        const isTooLarge = code === "TOO_LARGE";
        if (!isTooLarge && this.member === member) this.member = undefined;
        const more = isTooLarge ? { obstacle: "size" } : OUTCOME_UNKNOWN.details;
        const details = { ...failure.details, ...more };
        throw new ClusterError("UNAVAILABLE", failure.message, { details });
      });
    if ("error" in answer) throw ClusterError.from(answer.error);
    return answer.reply;
  }

  async #find(): Promise<void> {
    const { id: self, ports: { clock, random } } = this.#node;
    const others = this.#membership.members().filter(({ id, state }) =>
      id !== self && state === "alive"
    );
    const first = Math.floor(randomBetween(random, 0, others.length));
    const candidates = [...others.splice(first), ...others].slice(0, CANDIDATES);
    this.member = await Promise.any(candidates.map(async ({ id }) => {
      const answer = await this.#ask(id, { op: "now", fields: {}, lines: [] }, PROBE_MS);
      return "reply" in answer ? id : Promise.reject();
    })).catch(() => undefined);
    if (this.member === undefined) this.#restsUntil = clock.now() + REST_MS;
  }

  #ask(member: NodeId, request: Relayed, timeoutMs: Millis): Promise<Answer> {
    return RELAY.call(
      request,
      (service, body) => this.#rpc.call(member, { service, body, timeoutMs }),
    );
  }

  /** What the database says is an answer; not reaching it is an error. */
  async #serve({ op, fields, lines, giveUpAt }: Operation): Promise<Answer> {
    try {
      return { reply: await this.#database.call(op, fields, { lines, giveUpAt, isRelayed: true }) };
    } catch (error) {
      if ("error" in this.#database.status) throw error;
      return { error: (error as ClusterError).toJSON() };
    }
  }
}
