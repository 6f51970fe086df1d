import { assertEquals } from "@std/assert";
import { exitCodeOfSignal, onEndSignal, type SignalChoice } from "../../lib/cli/process/mod.ts";
import { PlayedSignals } from "../support/played_runtime.ts";

Deno.test("a process that a signal ended has the exit code that shells tell", () => {
  const codes = ["SIGHUP", "SIGINT", "SIGTERM", "SIGBREAK", "SIGODD"].map(exitCodeOfSignal);
  assertEquals(codes, [129, 130, 143, 149, 128]);
});

Deno.test({
  name: "only the chosen signals are delivered, by name, until listening stops",
  ignore: Deno.build.os === "windows",
  fn() {
    const table: [which: SignalChoice | undefined, heard: string[]][] = [
      [undefined, ["SIGINT", "SIGTERM"]],
      ["with-hangup", ["SIGINT", "SIGTERM", "SIGHUP"]],
      ["every", ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGUSR1"]],
    ];
    for (const [which, wanted] of table) {
      using signals = new PlayedSignals();
      const heard: string[] = [];
      const stop = onEndSignal((signal) => heard.push(signal), which);
      for (const signal of ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGUSR1", "SIGCHLD"]) {
        signals.send(signal);
      }
      assertEquals(heard, wanted);
      stop();
      assertEquals(signals.heard, []);
    }
  },
});
