import { TextLineStream } from "@std/streams/text-line-stream";
import { MUSTER } from "./idle.ts";
import { median } from "./statistics.ts";

/** The official NATS client for Node.js. */
export const NATS_CLIENT = "@nats-io/transport-node@3.5.0";
/** The command of a node that founds a cluster. */
export const FROM_SOURCE = [Deno.execPath(), "run", "--allow-net", ...MUSTER];
/** The line in which a member tells its address. */
export const READY = /^ready .*?(127\.0\.0\.1:\d+)/;

/** Starts a program and waits for a line; `found` is the pattern's first group. */
export async function start(
  [program = "", ...args]: readonly string[],
  cwd: string | URL,
  pattern: RegExp,
  stream: "stdout" | "stderr" = "stdout",
): Promise<{ found: string; pid: number } & AsyncDisposable> {
  const child = new Deno.Command(program, { args, cwd, stdin: "null", [stream]: "piped" }).spawn();
  const lines = child[stream].pipeThrough(new TextDecoderStream()).pipeThrough(
    new TextLineStream(),
  );
  for await (const line of lines.values({ preventCancel: true })) {
    const found = pattern.exec(line)?.[1];
    if (found === undefined) continue;
    return { found, pid: child.pid, [Symbol.asyncDispose]: () => child[Symbol.asyncDispose]() };
  }
  throw new Error(`${program} ended before it printed ${pattern}`);
}

/** Takes the measurements in turns, and prints each median with its ratio to the first. */
export async function compare(
  unit: string,
  rounds: number,
  contenders: Record<string, () => Promise<number>>,
): Promise<void> {
  const rows = Object.entries(contenders).map(([name, measure]) => ({
    name,
    measure,
    samples: [] as number[],
  }));
  for (let round = 0; round < rounds; round++) {
    for (const { measure, samples } of rows) samples.push(await measure());
  }
  const base = median(rows[0]?.samples ?? []);
  for (const { name, samples } of rows) {
    const value = median(samples);
    console.log(
      `${name.padEnd(44)}${value.toFixed(0).padStart(8)} ${unit}  ${(value / base).toFixed(2)}x`,
    );
  }
  console.log();
}

/** Starts a NATS server on a free port; `found` is its address. */
export function startNats(): ReturnType<typeof start> {
  const command = ["nats-server", "--addr", "127.0.0.1", "--port", "-1"];
  return start(command, ".", /client connections on (\S+)/, "stderr");
}
