/**
 * Opens a shell beside four empty servers and a laptop, or runs a Bash script there. It needs root.
 *
 *     deno run -A tests/prove/machines/explore.ts [SCRIPT]
 *
 * `laptop 'muster machine init ada grace alan'` types a command on the laptop, in a copy of this
 * working tree. `ada 'journalctl -u muster'` runs one as root on a server; the fourth is `edsger`.
 *
 * @module
 */
import { enterLab, Lab } from "./lab.ts";

const lab = new Lab(await enterLab(), "explore", 1);
const [servers, laptop] = await Promise.all([
  lab.boot("ada", "grace", "alan", "edsger"),
  lab.laptop(),
]);
await laptop.skipNpx();
Deno.mkdirSync("/run/bin");
for (const { name, console } of [...servers, { name: "laptop", console: laptop.console }]) {
  const script = `#!/bin/sh\nexec ${console.join(" ")} bash -c "$*"\n`;
  Deno.writeTextFileSync(`/run/bin/${name}`, script, { mode: 0o755 });
}
const env = { PATH: `/run/bin:${Deno.env.get("PATH")}` };
Deno.exit((await new Deno.Command("bash", { args: Deno.args, env }).spawn().status).code);
