import type { StandardStreams } from "../../../../lib/cli/terminal/standard_streams.ts";
import type { DeployWorld } from "../../../hosting/apps/deploy_world.ts";
import type { Run } from "../../../support/cli_harness.ts";
import { DESK } from "../../simulated_machines.ts";

/** Runs a command on a terminal, and does `meanwhile` before it answers the question. */
export async function runAnswering(
  { machines }: DeployWorld,
  args: string[],
  answers: string | readonly string[],
  meanwhile?: () => Promise<unknown>,
): Promise<Run> {
  const asked = Promise.withResolvers<void>();
  const typed = Promise.withResolvers<void>();
  const lines = [answers].flat();
  const streams: Partial<StandardStreams> = {
    isInteractive: () => true,
    write: () => Promise.resolve(true),
    async *read() {
      asked.resolve();
      await typed.promise;
      yield new TextEncoder().encode(`${lines.shift()}\n`);
    },
  };
  const machine = { standardStreams: () => streams as StandardStreams };
  const { done } = machines.start(DESK + 1, args, { machine });
  await machines.until(Promise.race([asked.promise, done]));
  await meanwhile?.();
  typed.resolve();
  return await machines.until(done);
}
