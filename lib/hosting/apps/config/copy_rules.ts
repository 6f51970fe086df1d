/**
 * Validates a replicated volume in `services.json`. Such a volume has `copies` on several members,
 * and the program that replicates its files, such as a database, has `tcp.primary`.
 */
import type { Placeable } from "../placement/mod.ts";
import type { VolumeOptions } from "./fields.ts";

/** Requires one volume with `copies` and one program with `tcp.primary`, or neither. */
export function checkCopies(
  programs: readonly Placeable[],
  volumes: Readonly<Record<string, VolumeOptions>> = {},
): void {
  const [name, volume] = Object.entries(volumes).find(([, { copies }]) => copies) ?? [];
  const [replicator, second] = programs.filter(({ plan }) => plan.tcp?.primary !== undefined);
  if (volume === undefined) {
    if (replicator === undefined) return;
    throw new TypeError(
      `programs.${replicator.plan.name}.tcp.primary needs a volume with "copies"`,
    );
  }
  const wrong = (why: string) =>
    new TypeError(`volumes.${name}.copies is ${volume.copies}: ${why}`);
  if (volume.perMember || volume.source !== undefined) {
    throw wrong('it cannot be combined with "perMember" or "source"');
  }
  if (replicator === undefined || second !== undefined) {
    throw wrong('exactly one program must replicate the files, and have "primary" in "tcp"');
  }
  for (const [other, { perMember, source, copies }] of Object.entries(volumes)) {
    const isOnEveryMember = copies === undefined && (perMember || source !== undefined);
    if (other === name || isOnEveryMember) continue;
    throw wrong(`any other volume, like ${other}, needs "perMember" or "source"`);
  }
  for (const program of programs) {
    const isGrouped = program === replicator && program.plan.group !== undefined;
    if (program.replicas === undefined && !isGrouped) continue;
    const field = isGrouped ? '"singleton" or "group"' : '"replicas"';
    throw wrong(`${program.plan.name} runs beside each copy, so it cannot have ${field}`);
  }
}
