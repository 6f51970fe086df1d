/**
 * Most steps of a round take milliseconds. To hit them from outside, each host has wrappers of the
 * round's tools in its `/usr/local/bin`, and the round's program preloads `gates.c`. Each waits at
 * a *gate* if a FIFO of that name exists.
 */
import { dirname } from "node:path";
import { outputOf } from "../../support/output_of.ts";
import type { IsolatedHost } from "../support/isolated_host.ts";

/**
 * The application has the gates `start`, `stop` and `migrate`, and `TOOLS` the three before them.
 * `ROUND_STEPS` describes the others.
 */
export type Gate =
  | ("pass" | "pause" | "save" | "send" | "sync" | "synced" | "apply" | "commit")
  | ("rotate" | "replay" | "draft" | "drafted" | "download" | "start" | "stop" | "migrate");

/** Lets a process that is held at a step go on. */
export type Release = () => void;

const BIN = "/usr/local/bin";

/** What each wrapper does before it runs its tool. */
const TOOLS = {
  sh: `[ -z "$MUSTER_MODULE_journal" ] || export LD_PRELOAD=${BIN}/gates.so`,
  // An image gets the host's `sh` and the files that `ldd` names, which must be the real shell.
  ldd: `[ "$1" != ${BIN}/sh ] || { echo /usr/bin/sh; set -- /usr/bin/sh; }`,
  sync: `[ ! -e round.json ] || gate draft`,
  // The standby deletes the old round after it has committed the draft, and before it confirms.
  rm: `[ ! -e round.json ] || [ ! -d deleted/notes ] || gate drafted`,
  restic: `case " $* " in *" restore "*) ${BIN}/gate download; esac`,
};

/** The directory that a host's programs see as `/usr/local/bin`. No power cut affects it. */
export function gatesOf({ disk, name }: IsolatedHost): string {
  return `${dirname(disk)}-gates-${name}`;
}

/** The command that gives a host's node the wrappers. */
export function mountGates(host: IsolatedHost): string {
  return `mount --bind '${gatesOf(host)}' ${BIN}`;
}

/** Writes a host's wrappers, which stay until the result is disposed of. */
export async function installGates(host: IsolatedHost): Promise<Disposable> {
  const install = (name: string, script: string): void =>
    Deno.writeTextFileSync(`${gatesOf(host)}/${name}`, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  Deno.mkdirSync(gatesOf(host));
  install("gate", `[ ! -p ${BIN}/$1.gate ] || read -r _ <${BIN}/$1.gate; exit 0`);
  for (const [tool, first] of Object.entries(TOOLS)) {
    install(tool, `${first}\nexec /usr/bin/${tool} "$@"`);
  }
  const source = new URL("gates.c", import.meta.url).pathname;
  await outputOf(["cc", "-shared", "-fPIC", "-o", "gates.so", source], gatesOf(host));
  return { [Symbol.dispose]: () => Deno.removeSync(gatesOf(host), { recursive: true }) };
}

/** The error of a scenario that has not reached its step, and so has tested nothing. */
export class NotHit extends Error {}

/** Closes a gate at once, and resolves when a process waits at it. */
export async function holdAt(host: IsolatedHost, gate: Gate): Promise<Release> {
  const path = `${gatesOf(host)}/${gate}.gate`;
  new Deno.Command("mkfifo", { args: [path] }).outputSync();
  // Opening a FIFO for writing blocks until it has a reader. The timer ends that wait.
  let ownReader: Deno.FsFile | undefined;
  const timer = setTimeout(() => ownReader = Deno.openSync(path), 120_000);
  const writer = await Deno.open(path, { write: true });
  clearTimeout(timer);
  Deno.removeSync(path);
  if (ownReader === undefined) return () => writer.close();
  ownReader.close();
  writer.close();
  throw new NotHit(`nothing on ${host.name} has reached the gate "${gate}"`);
}
