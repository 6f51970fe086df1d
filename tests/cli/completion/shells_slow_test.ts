import { assertEquals, assertMatch } from "@std/assert";
import { SHELLS } from "../../../lib/cli/completion/mod.ts";
import { eventually } from "../../support/eventually.ts";
import { Child, PROGRAM } from "../../support/child.ts";
import { found, run } from "../../support/cli_harness.ts";
import { isInstalled } from "../../support/is_installed.ts";
import { onTerminal, WHY_NOT } from "../terminal.ts";

/** What a terminal is told between two characters. */
const CONTROLS = /\p{Cc}(?:\[[\d;?]*[A-Za-z]|[=>])?/gu;
/** How often TAB is pressed for names: on a busy machine the cluster may answer too late. */
const TRIES = 20;
/** Milliseconds that one TAB may take on a busy machine, with the start of the program. */
const TRY_MS = 3_000;

/** Why the tests of a shell are ignored; a machine of CI has them all. */
function whyNot(shell: string): string {
  if (Deno.env.get("CI") === "true") return "";
  return isInstalled(shell) ? WHY_NOT : ` (ignored: there is no ${shell})`;
}

/** A folder with the program under its name, and the script of a shell. */
async function install(shell: string): Promise<string> {
  const folder = await Deno.makeTempDir({ prefix: "muster-completion-" });
  const program = PROGRAM.map((word) => `'${word}'`).join(" ").replace(
    "--allow-net",
    "--allow-all",
  );
  await Deno.writeTextFile(`${folder}/muster`, `#!/bin/sh\nexec ${program} "$@"\n`, {
    mode: 0o755,
  });
  const { out } = await run(["completions", shell]);
  await Deno.writeTextFile(`${folder}/script`, `${out}\n`);
  const start = `PS1='ready> '\neval "$(cat '${folder}/script')"\n`;
  await Deno.writeTextFile(`${folder}/.bashrc`, start);
  await Deno.writeTextFile(`${folder}/.zshrc`, `autoload -U compinit; compinit -D -u\n${start}`);
  return folder;
}

/** The variables of a shell that finds the program, and by it the cluster. */
function variables(folder: string, address: string): string[] {
  return [
    "env",
    "TERM=xterm",
    `PATH=${folder}:${Deno.env.get("PATH")}`,
    `HOME=${folder}`,
    `ZDOTDIR=${folder}`,
    `MUSTER_CLUSTERIP=${address}`,
  ];
}

for (const shell of SHELLS) {
  const why = whyNot(shell);
  Deno.test({
    name: `${shell} completes commands, flags and names of the cluster${why}`,
    ignore: why !== "",
    fn: async () => {
      await using node = await found({ name: "ada" });
      node.handle("greet", () => null);
      await node.kv.put("a$(touch $HOME/harm)", 1);
      const folder = await install(shell);
      const environment = variables(folder, node.address);
      const complete = shell === "fish" ? completeInFish : completeOnTerminal;
      const table: [typed: string, completed: string][] = [
        ["muster me", "muster members"],
        ["muster --tok", "muster --token"],
        ["muster kv get --st", "muster kv get --stale"],
        ["muster call gr", "muster call greet"],
        [`muster call --clusterip ${node.address} gr`, `--clusterip ${node.address} greet`],
        ["muster ps --node=a", "muster ps --node=ada"],
        ["muster leave --clusterip 127.0.0.1:", `leave --clusterip ${node.address}`],
        ["muster kv get a", shell === "fish" ? "a$(touch" : "a\\$\\(touch"],
      ];
      await complete(folder, environment, table);
      const files = [...Deno.readDirSync(folder)].map(({ name }) => name);
      assertEquals(files.includes("harm"), false);
      await Deno.remove(folder, { recursive: true });
    },
  });
}

/** Types on a terminal, presses TAB, and looks at the line. */
async function completeOnTerminal(
  folder: string,
  environment: readonly string[],
  table: readonly (readonly [typed: string, completed: string])[],
): Promise<void> {
  const isBash = (await Deno.readTextFile(`${folder}/script`)).includes("COMPREPLY");
  const shell = isBash ? ["bash", "--rcfile", `${folder}/.bashrc`, "-i"] : ["zsh", "-i"];
  const child = onTerminal(...environment, ...shell);
  const shown = () => child.out.replaceAll(CONTROLS, "");
  await child.printed(/ready> /);
  for (const [typed, completed] of table) {
    await child.type(typed);
    let isThere = false;
    for (let tries = 0; !isThere && tries < TRIES; tries++) {
      await child.type("\t");
      isThere = await eventually(completed, () => shown().includes(completed), [], TRY_MS)
        .then(() => true, () => false);
    }
    assertEquals(isThere, true, `${typed}: no ${completed} in ${shown()}`);
    // Ctrl-U takes the line away.
    await child.type("\x15");
  }
  await child.type("exit\n");
  await child.ended();
}

/** Fish says by itself what it would offer. */
async function completeInFish(
  folder: string,
  environment: readonly string[],
  table: readonly (readonly [typed: string, completed: string])[],
): Promise<void> {
  for (const [typed, completed] of table) {
    const word = completed.slice(completed.lastIndexOf(" ") + 1);
    const script = `source '${folder}/script'; complete -C '${typed}'`;
    let out = "";
    for (let tries = 0; out === "" && tries < TRIES; tries++) {
      ({ out } = await new Child([...environment, "fish", "--no-config", "-c", script]).ended());
    }
    assertMatch(out, new RegExp(`^${RegExp.escape(word)}`, "m"), typed);
  }
}
