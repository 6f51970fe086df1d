/**
 * Finds the programs that Muster is compared with, and measures them in turns.
 *
 * @module
 */
import { medianSample } from "./statistics.ts";

/** Measures each target in turns, after one round to warm up. */
export async function inTurns<
  Target extends { name: string },
  Figures extends Record<keyof Figures, number>,
>(
  targets: readonly Target[],
  rounds: number,
  take: (target: Target) => Promise<Figures>,
): Promise<Record<string, Figures>> {
  const samples = new Map(targets.map((target) => [target, [] as Figures[]]));
  for (let round = 0; round <= rounds; round++) {
    for (const [target, list] of samples) list.push(await take(target));
  }
  return Object.fromEntries(
    [...samples].map(([{ name }, list]) => [name, medianSample(list.slice(1))]),
  );
}

/** Where a program is installed, if it is. */
export function programPath(name: string): string | undefined {
  const args = ["-c", 'PATH="$PATH:/usr/sbin" command -v "$0"', name];
  const { success, stdout } = new Deno.Command("sh", { args }).outputSync();
  return success ? new TextDecoder().decode(stdout).trim() : undefined;
}
