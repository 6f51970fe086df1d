import { clusterPrograms, type MemberProgram } from "../../messaging/client/surveys/mod.ts";
import { withClient } from "../access/with_client.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import type { CommandContext } from "../context.ts";
import { OVERRIDES_MS } from "../limits.ts";
import { webWarnings } from "./web_warnings.ts";

/** A `stop` or `scale` that is in effect. */
export type Override =
  & { readonly program: string; readonly members: string[] }
  & ({ readonly state: "stopped" } | {
    readonly state: "scaled";
    readonly scaledWorkers: string;
    readonly configuredWorkers: string;
  });

/** The overrides of these programs. Members that have the same one share an entry. */
export function overridesIn(programs: readonly MemberProgram[]): Override[] {
  const overrides = new Map<string, Override>();
  for (const { program, member, state, workers, configuredWorkers, scaledWorkers } of programs) {
    const add = (override: Override) => {
      const key = JSON.stringify(override);
      overrides.set(key, overrides.get(key) ?? override).get(key)?.members.push(member.name);
    };
    if (state === "stopped") add({ program, state, members: [] });
    if (configuredWorkers === undefined) continue;
    const scaled = { scaledWorkers: scaledWorkers ?? `${workers.length}`, configuredWorkers };
    add({ program, state: "scaled", ...scaled, members: [] });
  }
  return [...overrides.values()];
}

/** Describes an override. The line is not sanitized. */
export function overrideLine(override: Override, verb: "is" | "stays"): string {
  const { program, members } = override;
  const where = `on ${members.join(", ")}`;
  return override.state === "stopped"
    ? `${program} ${verb} stopped ${where}, until muster start ${program}`
    : `${program} ${verb} scaled to ${override.scaledWorkers} ${where}; ` +
      `its configuration says ${override.configuredWorkers}`;
}

/**
 * What a rollout of an application has kept, the lines that say so, and warnings about its
 * programs. It never throws.
 */
export async function keptOverrides(
  args: ParsedArguments,
  context: CommandContext,
  app: string,
): Promise<{ overrides: Override[]; lines: string[]; warnings: string[] }> {
  try {
    const { programs } = await withClient(args, context, clusterPrograms, {
      wholeMs: OVERRIDES_MS,
    });
    const own = programs.filter((program) => program.app === app);
    const overrides = overridesIn(own);
    const lines = overrides.map((override) => overrideLine(override, "stays"));
    return { overrides, lines, warnings: webWarnings(own) };
  } catch {
    const lines = ["Programs may still be stopped or scaled: see muster ps"];
    return { overrides: [], lines, warnings: [] };
  }
}
