import { assert } from "@std/assert";
import { buildBundle } from "../machines/images.ts";
import { enterLab, Lab } from "../machines/lab.ts";
import { isInLab } from "../support/network_lab.ts";
import { Fleet, type RegistryAccess } from "./fleet.ts";
import { buildLayers } from "./layers.ts";

/** The parts of a proof, by name. Each gets a new fleet without servers. */
export type Scenarios = Record<string, (fleet: Fleet) => Promise<void>>;

/**
 * Runs the scenarios that the command line names, or else all, and exits.
 *
 * @param builds what only one scenario needs to be built, by the name of that scenario.
 */
export async function runScenarios(
  scenarios: Scenarios,
  access: RegistryAccess,
  builds: Record<string, () => Promise<void>> = {},
): Promise<never> {
  const all = Object.keys(scenarios);
  const named = Deno.args.filter((word) => word !== "--verbose");
  assert(named.every((name) => all.includes(name)), `The scenarios are ${all.join(", ")}`);
  const chosen = named.length === 0 ? all : named;

  // The builds cannot download anything from inside the lab's isolated network.
  if (!isInLab()) {
    await Promise.all([buildBundle(), buildLayers(), ...chosen.map((name) => builds[name]?.())]);
  }
  const network = await enterLab();
  const failed: string[] = [];

  for (const [name, prove] of Object.entries(scenarios)) {
    if (!chosen.includes(name)) continue;
    await using fleet = await Fleet.open(new Lab(network, name, 1 + all.indexOf(name)), access);
    try {
      await prove(fleet);
    } catch (error) {
      failed.push(name);
      await fleet.lab.printJournals();
      console.error(`${name} FAILED:`, error);
    }
  }

  console.log(failed.length === 0 ? "All passed" : `Failed: ${failed.join(", ")}`);
  Deno.exit(failed.length === 0 ? 0 : 1);
}
