import { assertEquals } from "@std/assert";
import type { CommandContext } from "../../../lib/cli/context.ts";
import { shutdownSignal } from "../../../lib/cli/programs/shutdown_signal.ts";
import { ManualClock } from "../../support/manual_clock.ts";

/** A command that runs on, for so long at the most. */
function running(forMs?: number) {
  const clock = new ManualClock();
  const listeners = new Set<(signal: string) => void>();
  const reader = Promise.withResolvers<void>();
  const context = {
    ports: () => ({ clock }),
    output: { closed: reader.promise },
    onEndSignal: (listener: (signal: string) => void) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
  };
  const end = shutdownSignal(context as unknown as CommandContext, forMs);
  const send = (signal: string) => listeners.forEach((listener) => listener(signal));
  return { end, clock, listeners, send, readerGoes: reader.resolve };
}

Deno.test("a command ends on a signal, a timeout or closed output", async () => {
  const signalled = running();
  assertEquals([signalled.end.signal.aborted, signalled.clock.due], [false, []]);
  signalled.send("SIGINT");
  assertEquals(signalled.end.signal.aborted, true);

  const timed = running(500);
  timed.clock.advance(499);
  assertEquals(timed.end.signal.aborted, false);
  timed.clock.advance(500);
  assertEquals(timed.end.signal.aborted, true);

  const unread = running(500);
  unread.readerGoes();
  await null;
  assertEquals(unread.end.signal.aborted, true);
  unread.end[Symbol.dispose]();
  assertEquals([unread.listeners.size, unread.clock.due], [0, []]);
});

Deno.test("every signal is forwarded to a child until it exits", () => {
  const { end, send } = running();
  const told: string[] = [];
  const ended = end.passTo({ signal: (name) => void told.push(name) });
  send("SIGTERM");
  send("SIGHUP");
  ended();
  send("SIGINT");
  assertEquals(told, ["SIGTERM", "SIGHUP"]);
});
