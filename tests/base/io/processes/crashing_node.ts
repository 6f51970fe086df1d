/** Recovers and starts a program as a node does, and is killed at the moment that it is told. */
import type { ProgramStart } from "../../../../lib/base/core/mod.ts";
import { startChildProgram, SystemProcesses } from "../../../../lib/base/io/processes/mod.ts";
import { RECORD_WAIT_MS } from "../../../../lib/base/io/processes/spawner.ts";

/** The argument, as JSON. */
export interface Crash {
  readonly start: ProgramStart;
  readonly way?: "program" | "command" | "lock";
  readonly data?: string;
  /** Die as soon as the process exists. */
  readonly atSpawn?: boolean;
  /** Stop waiting for the record as soon as a real node does. */
  readonly isImpatient?: boolean;
}

const { start, way = "program", data, atSpawn, isImpatient }: Crash = JSON.parse(Deno.args[0]!);
// Without a node's listener, programs would inherit the ignored SIGINT of a background job.
Deno.addSignalListener("SIGINT", () => Deno.exit(1));
if (!isImpatient) {
  // A busy machine must not pass for a stalled disk, which costs a program its graceful stop.
  const setTimer = setTimeout;
  Object.assign(globalThis, {
    setTimeout: (run: () => void, ms: number) => setTimer(run, ms === RECORD_WAIT_MS ? 60_000 : ms),
  });
}
const processes = new SystemProcesses();
if (data) await new Promise<void>((done) => processes.recover(data, console.error, done));
if (atSpawn) {
  Deno.Command = class extends Deno.Command {
    constructor(program: string | URL, readonly options?: Deno.CommandOptions) {
      super(program, options);
    }
    override spawn() {
      const child = super.spawn();
      if (this.options?.stderr === "null") return child;
      console.log(child.pid);
      Deno.kill(Deno.pid, "SIGKILL");
      return child;
    }
  };
}
const [line, ignore] = [(text: string) => console.log(text), () => {}];
if (way === "lock") startChildProgram(start.command, {});
else if (way === "command") await processes.startCommand(start, { line });
else {
  const handler = { line, errorLine: line, tooLong: ignore, writable: ignore, ended: ignore };
  processes.spawn(start, handler);
}
