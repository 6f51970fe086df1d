// The program, with a wall clock on which a minute takes four seconds after SIGUSR2.
import { main } from "../../../lib/cli/mod.ts";

const realNow = Date.now;
Deno.addSignalListener("SIGUSR2", () => {
  const start = realNow();
  Date.now = () => start + 15 * (realNow() - start);
});
Deno.exit(await main(Deno.args, { take: () => [] }));
