// Runs the `muster` CLI with a wall clock that goes 15 times as fast after SIGUSR2, so that a test
// waits four seconds instead of a minute for an alert.
import { main } from "../../../lib/cli/mod.ts";

const realNow = Date.now;
Deno.addSignalListener("SIGUSR2", () => {
  const start = realNow();
  Date.now = () => start + 15 * (realNow() - start);
});
Deno.exit(await main(Deno.args, { take: () => [] }));
