import { assert, assertEquals } from "@std/assert";
import {
  ClusterError,
  type Handlers,
  type Json,
  type Node,
  type Stream,
} from "../../../lib/mod.ts";
import { failureOf } from "../../support/local_cluster.ts";

type Caller = Pick<Node, "stream"> & {
  call(service: string, body?: unknown): Promise<Json>;
};
type Progress = { chunks: number; running: boolean };
type Target = { service: string; body: Json };
type Cases = Record<string, (caller: Caller) => Promise<void>>;

/** The services that the cases call. tests/clients/library has them in each language. */
export function streamServices(): Handlers {
  const produced = { chunks: 0, running: false };
  return {
    *count(n: number) {
      yield* Array(n).keys();
      return "done";
    },
    async *endless() {
      Object.assign(produced, { chunks: 0, running: true });
      try {
        while (++produced.chunks) yield "é".repeat(511);
      } finally {
        produced.running = false;
      }
    },
    progress: () => produced,
    async *broken(how) {
      yield 1;
      if (how === "large") yield "x".repeat(65_536);
      throw ClusterError.from({ code: "SOLD_OUT", message: "No more" });
    },
    handover: ({ service, body }: Target, context) => context.forward(service, body),
    mirror: (_, context) => context.incoming,
    async *nested({ service, body }: Target, context) {
      const stream = context.stream(service, await context.call("echo", body));
      yield* stream;
      return await stream.result;
    },
  };
}

/** Offers them on a node, and returns what withdraws them. */
export function handleAll(node: Node): () => void {
  const stops = Object.entries(streamServices()).map(([name, each]) => node.handle(name, each));
  return () => stops.forEach((stop) => stop());
}

/** A stream's chunks, followed by its result or by the code that iterating throws. */
export async function outcomeOf(stream: Stream): Promise<Json[]> {
  const seen: Json[] = [];
  try {
    for await (const chunk of stream) seen.push(chunk);
  } catch (error) {
    assertEquals(await failureOf(stream.result), error);
    return [...seen, (error as ClusterError).code];
  }
  return [...seen, await stream.result];
}

/** Asks until `endless` has reached a state. */
export async function progressWhen(
  caller: Caller,
  holds: (progress: Progress) => boolean,
): Promise<Progress> {
  for (const giveUpAt = performance.now() + 20_000;;) {
    const progress = await caller.call("progress") as Progress;
    if (holds(progress)) return progress;
    assert(performance.now() < giveUpAt, JSON.stringify(progress));
  }
}

export const OUTPUT_CASES: Cases = {
  async "chunks arrive in order, then the result"(caller) {
    assertEquals(await outcomeOf(caller.stream("count", 5_000)), [...Array(5_000).keys(), "done"]);
    assertEquals(await outcomeOf(caller.stream("count", 0)), ["done"]);
  },
  async "a plain call collects up to 1 MiB"(caller) {
    assertEquals(await caller.call("count", 3), [0, 1, 2]);
    assertEquals(await caller.call("count", 0), []);
    assertEquals((await failureOf(caller.call("endless"))).code, "TOO_LARGE");
  },
  async "the handler stays one window ahead, and ends when the loop is left"(caller) {
    for await (const _ of caller.stream("endless")) {
      await progressWhen(caller, ({ chunks }) => chunks > 256);
      assertEquals(await caller.call("progress"), { chunks: 257, running: true });
      break;
    }
    await progressWhen(caller, ({ running }) => !running);
  },
  async "an error follows the chunks before it"(caller) {
    assertEquals(await outcomeOf(caller.stream("broken")), [1, "SOLD_OUT"]);
    assertEquals(await outcomeOf(caller.stream("broken", "large")), [1, "TOO_LARGE"]);
  },
  async "calls and streams are forwarded up to 8 times, never to a system service"(caller) {
    const via = (hops: number): Target =>
      hops === 1 ? { service: "count", body: 2 } : { service: "handover", body: via(hops - 1) };
    assertEquals(await caller.call("handover", via(8)), [0, 1]);
    assertEquals(await outcomeOf(caller.stream("handover", via(2))), [0, 1, "done"]);
    assertEquals((await failureOf(caller.call("handover", via(9)))).code, "HANDLER_FAILED");
    const system = caller.call("handover", { service: "muster.stats", body: null });
    assertEquals((await failureOf(system)).code, "BAD_REQUEST");
  },
};

export const INPUT_CASES: Cases = {
  async "both ends send at full speed, also after a forward"(caller) {
    const stream = caller.stream("handover", { service: "mirror", body: null });
    const chunks = Array.from({ length: 60 }, (_, i) => `${i}`.padEnd(20_000));
    const sending = chunks.map((chunk) => stream.send(chunk));
    stream.end();
    assertEquals(await outcomeOf(stream), [...chunks, null]);
    await Promise.all(sending);
    assertEquals(await caller.call("mirror"), []);
  },
  async "an idle stream times out"(caller) {
    assertEquals(await outcomeOf(caller.stream("mirror", null, { idleMs: 20 })), ["TIMEOUT"]);
    assertEquals(await outcomeOf(caller.stream("mirror", null, { timeoutMs: 20 })), ["TIMEOUT"]);
  },
  async "a handler opens a stream, which is cancelled with it"(caller) {
    const nested = (service: string, body: Json) => caller.stream("nested", { service, body });
    assertEquals(await outcomeOf(nested("count", 2)), [0, 1, "done"]);
    assertEquals(await outcomeOf(nested("broken", null)), [1, "SOLD_OUT"]);
    let read = 0;
    for await (const _ of nested("endless", null)) if (++read > 300) break;
    await progressWhen(caller, ({ running }) => !running);
  },
};
