/**
 * Runs the subprocess in `consistency/`, which copies the files that change during a backup and
 * merges them after a restore. Answers its questions, such as a request to pause the programs.
 */
import type { Accepting } from "../../apps/agent/mod.ts";
import { ownProgram } from "../../apps/volumes/mod.ts";
import { formatAge, onAbort, type ProgramStart } from "../../../base/core/mod.ts";
import { CONSISTENCY_MS } from "../limits.ts";
import { lineReader, type ResticHost } from "../repository/mod.ts";
import { CONSISTENCY_PROGRAM, type ConsistencyReports, type Question } from "./consistency/mod.ts";

/** Where a step runs. */
export interface StepSetting {
  readonly host: ResticHost;
  readonly member: Accepting;
  readonly signal: AbortSignal;
  /** What it can write. The first is its working directory. */
  readonly directories: readonly string[];
  readonly hasImageUsers: boolean | undefined;
  /** Must not reject. */
  readonly answer?: (question: Question) => Promise<unknown>;
}

/** Returns the mode's report. */
export async function runConsistencyStep<Mode extends keyof ConsistencyReports>(
  { host: { clock, processes }, member, signal, directories, hasImageUsers, answer }: StepSetting,
  mode: Mode,
  ...args: unknown[]
): Promise<ConsistencyReports[Mode]> {
  const [cwd = "", ...volumes] = directories;
  await using cache = member.isolates ? undefined : await member.held.disk.scratch();
  const purpose = "the backup of a volume";
  const { command, env, mounts } = ownProgram(CONSISTENCY_PROGRAM, purpose, cache?.path);
  const start: ProgramStart = {
    command: [...command, mode, ...args.map(String)],
    cwd,
    env: { ...env, ...member.isolates && { PATH: "/usr/bin:/bin" } },
    isolation: member.isolates
      ? { release: cwd, home: cwd, volumes, mounts, hasImageUsers }
      : undefined,
    // The paused programs wait for it.
    priority: mode === "stage" ? "program" : "background",
  };
  let report: unknown;
  let failure = "";
  const readOutput = lineReader((line) => {
    const message = JSON.parse(line);
    if (message.ask === undefined) return void (report = message.report);
    answer?.(message)
      .then((value) => process.write(new TextEncoder().encode(`${JSON.stringify(value)}\n`)))
      .catch(() => process.stop());
  });
  const readErrors = lineReader((line) => failure ||= line);
  const process = await processes.startCommand(start, {
    bytes: (stream, bytes) => Promise.try(stream === "out" ? readOutput : readErrors, bytes),
  });
  const stopListening = onAbort(signal, () => process.stop());
  const limit = clock.setTimer(CONSISTENCY_MS, () => {
    failure = `its changing files were not copied within ${formatAge(CONSISTENCY_MS)}`;
    process.stop();
  });
  const { code } = await process.ended;
  limit.cancel();
  stopListening();
  signal.throwIfAborted();
  if (code === 0) return report as ConsistencyReports[Mode];
  throw new Error(failure || `the copy of its changing files ended with status ${code}`);
}
