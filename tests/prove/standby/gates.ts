/**
 * Most steps of a round take milliseconds. To hit them from outside, each host has wrappers of the
 * round's tools in its `/usr/local/bin`. A wrapper waits at a *gate* if a FIFO of that name exists.
 */
import { dirname } from "node:path";
import type { IsolatedHost } from "../support/isolated_host.ts";

/** The application has the gates `start`, `stop` and `migrate`. `TOOLS` has the others. */
export type Gate =
  | "scan"
  | "pause"
  | "send"
  | "sync"
  | "commit"
  | "download"
  | "start"
  | "stop"
  | "migrate";

/** Lets a process that is held at a step go on. */
export type Release = () => void;

const BIN = "/usr/local/bin";

/** What each wrapper does before it runs its tool. Each round has a new, private `/tmp`. */
const TOOLS = {
  find: `[ "$PWD" != /run/volumes ] || [ -e /tmp/listed ] || { : >/tmp/listed; gate scan; }`,
  tar: `[ "$2" != /run/volumes ] || gate pause`,
  // This holds a transfer after its first 20 kB.
  rsync: `[ "$1" != --server ] || [ ! -p ${BIN}/send.gate ] || exec bash -c \\
    'exec /usr/bin/rsync "$@" < <(stdbuf -o0 head -c 20000; gate send; exec cat)' bash "$@"`,
  sync: `[ ! -e round.json ] || { : >/tmp/synced; gate sync; }`,
  // The standby deletes the old round after it has committed the new one, and before it confirms.
  rm: `[ ! -e round.json ] || [ ! -e /tmp/synced ] || gate commit`,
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
export function installGates(host: IsolatedHost): Disposable {
  const install = (name: string, script: string): void =>
    Deno.writeTextFileSync(`${gatesOf(host)}/${name}`, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  Deno.mkdirSync(gatesOf(host));
  install("gate", `[ ! -p ${BIN}/$1.gate ] || read -r _ <${BIN}/$1.gate; exit 0`);
  for (const [tool, first] of Object.entries(TOOLS)) {
    install(tool, `${first}\nexec /usr/bin/${tool} "$@"`);
  }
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
