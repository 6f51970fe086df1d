import type { ProgramPlan } from "../../workers/mod.ts";
import type { Placeable } from "../placement/mod.ts";
import type { VolumeOptions } from "./fields.ts";

/** Rejects `replicas` for a program that must run on one member, or beside another count. */
export function checkReplicas(
  programs: readonly (Placeable & { readonly plan: ProgramPlan })[],
  volumes: Readonly<Record<string, VolumeOptions>> = {},
): void {
  const [volume] = Object.entries(volumes).find(([, each]) => !each.perMember && !each.source) ??
    [];
  for (const { plan: { name, after, group, isSingleton }, replicas } of programs) {
    const other = programs.find((each) =>
      after.includes(each.plan.name) && each.replicas !== replicas
    )?.plan.name;
    if (other !== undefined) {
      throw new TypeError(
        `programs.${name} starts after ${other}, so they run on the same members: give both the ` +
          'same "replicas"',
      );
    }
    if (replicas === undefined) continue;
    const wrong = (why: string) =>
      new TypeError(`programs.${name}.replicas is ${replicas}: ${why}`);
    if (isSingleton) throw wrong('a singleton runs once; use "replicas" or "singleton"');
    if (group !== undefined) throw wrong(`its group ${group} runs on one member`);
    if (volume === undefined) continue;
    throw wrong(
      `all programs run on the one member that has the volume ${volume}. Move the volume and ` +
        'its program to another application, or give it a shared "source" or "perMember"',
    );
  }
}
