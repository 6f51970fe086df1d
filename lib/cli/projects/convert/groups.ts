/** Groups the services that share a volume into one application, and names it. */
import { isWithin } from "../../../base/core/mod.ts";
import type { Draft } from "./drafts.ts";
import { type GroupVolumes, groupVolumes, isUnnamed, sharedVolumes } from "./shared_volumes.ts";
import { dependsOn, ownWordsOf, type Stack } from "./stack.ts";
import type { VolumeUse } from "./storage.ts";
import { safeName } from "./values.ts";

/** The services of one application. */
export interface Group extends GroupVolumes {
  /** The application's name. */
  readonly name: string;
  /** The service that it is named after. */
  readonly main: Draft;
  /** All of its services, `main` first. */
  readonly drafts: readonly Draft[];
}

/** Groups the services, and refuses volumes that cannot be shared as the file says. */
export function groupServices(drafts: readonly Draft[], stack: Stack): Group[] {
  // Each service merges the earlier sets with which it shares a volume.
  let sets: Draft[][] = [];
  for (const draft of drafts) {
    noteUnseenWrites(draft, drafts);
    const joined = sets.filter((set) =>
      set.some((other) => sharedVolumes(draft, other).length > 0)
    );
    sets = [...sets.filter((set) => !joined.includes(set)), [...joined.flat(), draft]];
  }
  const groups = sets.map((set) => groupOf(set, stack));
  for (const group of groups) {
    const first = groups.find(({ name }) => name === group.name) ?? group;
    if (first === group) continue;
    const text = `${first.main.service.name} is also the application ${group.name}: choose another`;
    group.main.service.report("refused", "x-muster.application", text);
  }
  return groups;
}

/** Notes a mounted directory in which, with Docker, this service would see another's writes. */
function noteUnseenWrites({ service, mounts, volumes }: Draft, drafts: readonly Draft[]): void {
  const unshared = drafts.filter(({ isDataStore }) => !isDataStore).flatMap((each) => each.volumes)
    .filter(({ identity }) => !volumes.some((own) => own.identity === identity));
  for (const { local, target } of mounts.filter((mount) => mount.type === "upload")) {
    const directory = local.relative === "." ? "." : `./${local.relative}`;
    for (const volume of unshared.filter(({ source }) => isWithin(source, directory))) {
      const text = `${target} lacks what ${volume.service.name} writes to ${volume.source}`;
      service.report("note", "volumes", text);
    }
  }
}

function groupOf(set: readonly Draft[], stack: Stack): Group {
  const { main, ...volumes } = groupVolumes(set, (uses) => mainOf(set, uses, stack));
  const name = main.service.options.application ?? defaultName(main, stack);
  const group = { name, main, drafts: [...new Set([main, ...set])], ...volumes };
  for (const draft of set) checkGrouped(draft, group);
  return group;
}

/** The service that names the application: the first one that meets the strongest preference. */
function mainOf(set: readonly Draft[], volumes: readonly VolumeUse[], stack: Stack): Draft {
  // Under another name, the application would not find its existing volumes.
  const owners = stack.existingVolumes
    .filter(({ name }) => volumes.some((volume) => volume.name === name))
    .map(({ application }) => application);
  const preferences: ((draft: Draft) => boolean)[] = [
    ({ service }) => service.options.application !== undefined,
    (draft) => owners.includes(defaultName(draft, stack)),
    ({ service }) => service.ports.length > 0,
    ({ service, runs }) => runs === "always" && ownWordsOf(service).length === 0,
    ({ runs }) => runs === "always",
  ];
  return preferences.map((test) => set.find(test)).find(Boolean) ?? set[0] as Draft;
}

function defaultName({ service }: Draft, { project }: Stack): string {
  return safeName(`${project.name}-${service.name}`);
}

/** Reports what changes for a service because it shares an application with others. */
function checkGrouped(draft: Draft, { name, main, drafts }: Group): void {
  const { service, service: { options, report } } = draft;
  if (draft !== main) {
    const text = `it shares a volume with ${main.service.name}, so it runs in ${name}`;
    report("fact", "volumes", text);
  }
  if ((options.application ?? name) !== name) {
    report("refused", "x-muster.application", `its volume is in ${name}, so it must be too`);
  }
  const awaited = drafts.find((other) =>
    other.runs === "always" && dependsOn(service, other.service)
  );
  if (draft.runs !== "once" || awaited === undefined) return;
  const text =
    `it shares a volume with ${awaited.service.name}, so it would run before that starts`;
  report("refused", "depends_on", `${text}: leave it out, and run its command with muster exec`);
}

/** The volumes that a service's program gets: its own list if it has one, or else all of them. */
export function volumesFor(draft: Draft, { volumes, ownVolumes }: Group): readonly VolumeUse[] {
  return ownVolumes?.get(draft) ?? volumes;
}

/** The named volumes and directories that have become part of an outer volume. */
export function nestedIn(group: Group): VolumeUse[] {
  return group.drafts.flatMap((draft) =>
    draft.volumes.filter((use) =>
      !isUnnamed(use) && !volumesFor(draft, group).some(({ path }) => path === use.path)
    )
  );
}

/** Whether a volume keeps all of the application's programs on one member. */
export function isPinned({ volumes }: Group): boolean {
  return volumes.some(({ fields }) => !fields.perMember && !fields.source);
}

/** The `standby` that one of the application's services asks for, if any does. */
export function standbyOf({ drafts }: Group): unknown {
  return drafts.map(({ service }) => service.options.applicationFields.standby).find(Boolean);
}
