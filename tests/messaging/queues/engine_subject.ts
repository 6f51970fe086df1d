import type { ErrorData, Json } from "../../../lib/base/core/mod.ts";
import type {
  Delivery,
  NewJob,
  QueueEngine,
  QueueOperations,
  QueueOptions,
  Settlement,
} from "../../../lib/messaging/queues/protocol/mod.ts";
import { failureOf } from "../../support/local_cluster.ts";

type Fields<Op extends keyof QueueOperations> = Omit<QueueOperations[Op][0], "queue">;

interface Consumer {
  readonly consumer: string;
  take(max?: number, waitMs?: number): Promise<[Delivery, Delivery, ...Delivery[]]>;
  next(): Promise<Delivery>;
}

/** One queue of an engine under test. */
export class Subject {
  constructor(readonly engine: QueueEngine, readonly name: string) {}

  ask<Op extends keyof QueueOperations>(
    op: Op,
    fields?: Fields<Op>,
  ): Promise<QueueOperations[Op][1]> {
    const queue = op === "list" || op.startsWith("schedule-") ? {} : { queue: this.name };
    const request = { op, ...queue, ...fields } as never;
    return this.engine.execute(request, { timeoutMs: 30_000 }) as Promise<QueueOperations[Op][1]>;
  }

  async refusal<Op extends keyof QueueOperations>(op: Op, fields?: Fields<Op>): Promise<string> {
    return (await failureOf(this.ask(op, fields))).code;
  }

  async put(...jobs: NewJob[]): Promise<[string, ...string[]]> {
    return (await this.ask("put", { jobs })).jobs.map(({ id }) => id) as [string, ...string[]];
  }

  async counts(): Promise<Record<string, number>> {
    return Object.fromEntries(
      Object.entries((await this.ask("show")).counts).filter(([, n]) => n > 0),
    );
  }

  async settle(
    { token }: Delivery,
    action: Settlement["action"],
    fields = {},
  ): Promise<ErrorData | undefined> {
    return (await this.ask("settle", { settle: [{ token, action, ...fields } as Settlement] }))
      .refused[token];
  }

  /** With `workflows`, the consumer says that it can read records. */
  async open(workflows = false): Promise<Consumer> {
    const { consumer } = await this.ask("open");
    let cursor = 0;
    const take = async (max = 1_000, waitMs = 0) => {
      const reply = await this.ask("take", {
        consumer,
        cursor,
        max,
        waitMs,
        ...workflows && { workflows },
      });
      cursor = reply.cursor;
      return reply.jobs as [Delivery, Delivery, ...Delivery[]];
    };
    const next = async () => {
      for (let polls = 0; polls < 5; polls++) for (const job of await take(1, 5_000)) return job;
      throw new Error(`No job arrived in ${this.name}`);
    };
    return { consumer, take, next };
  }
}

export const bodies = (jobs: { body?: Json }[]): (Json | undefined)[] =>
  jobs.map(({ body }) => body);
export const numbered = (count: number): { body: number }[] =>
  Array.from({ length: count }, (_, body) => ({ body }));
export const HOUR = 3_600_000;

/** Creates a queue for one case. */
export type Create = (options?: Partial<QueueOptions>) => Promise<Subject>;
