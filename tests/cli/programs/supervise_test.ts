import { assertEquals } from "@std/assert";
import { supervise, type SupervisingContext } from "../../../lib/cli/programs/supervise.ts";
import { shutdownSignal } from "../../../lib/cli/programs/shutdown_signal.ts";
import { ManualClock } from "../../support/manual_clock.ts";

Deno.test("a signal that comes while the program is being started is passed on to it", async () => {
  const listeners = new Set<(signal: string) => void>();
  const ended = Promise.withResolvers<number>();
  const passed: string[] = [];
  const context = {
    output: { closed: new Promise(() => {}) },
    onEndSignal: (listener: (signal: string) => void) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    startProgram: () => {
      // It reaches those who listen at this moment, in the next turn.
      const hearing = [...listeners];
      queueMicrotask(() => {
        for (const listener of hearing) listener("SIGTERM");
        ended.resolve(143);
      });
      return {
        onEnd: (callback: (code: number) => void) => void ended.promise.then(callback),
        signal: (signal: string) => void passed.push(signal),
      };
    },
  } as unknown as SupervisingContext;
  const end = shutdownSignal(context, undefined, "every");
  assertEquals(await supervise(context, ["sh"], {}, end, new AbortController().signal), 143);
  assertEquals(passed, ["SIGTERM"]);
  // To one that has ended nothing is sent.
  for (const listener of listeners) listener("SIGTERM");
  assertEquals([passed.length, end.signal.aborted], [1, true]);
  end[Symbol.dispose]();
  assertEquals(listeners.size, 0);
});

Deno.test("a program that is to end is killed after five seconds, unless it has ended by then", async () => {
  const clock = new ManualClock();
  const ended = Promise.withResolvers<number>();
  const sent: [signal: string, at: number][] = [];
  const context = {
    ports: () => ({ clock }),
    startProgram: () => ({
      onEnd: (callback: (code: number) => void) => void ended.promise.then(callback),
      signal: (signal: string) => {
        sent.push([signal, clock.now()]);
        if (signal === "SIGKILL") ended.resolve(137);
      },
    }),
  } as unknown as SupervisingContext;
  const heard = { passTo: () => () => {} };
  const over = new AbortController();
  const running = supervise(context, ["job"], {}, heard, over.signal);
  clock.advance(100);
  over.abort();
  clock.advance(5_099);
  clock.advance(5_100);
  assertEquals([await running, sent], [137, [["SIGTERM", 100], ["SIGKILL", 5_100]]]);
  // It was over before the program had begun, which has ended at once.
  sent.length = 0;
  assertEquals(await supervise(context, ["job"], {}, heard, over.signal), 137);
  assertEquals([sent, clock.due], [[["SIGTERM", 5_100]], []]);
});
