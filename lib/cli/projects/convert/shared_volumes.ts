/**
 * Merges the volumes of the Compose services (`Draft`s) in one application. A volume's `identity`,
 * like `directory:./data`, says which files it stands for, and its `path` where it is mounted.
 *
 * Services with one image usually mount their volumes alike, and then every program gets all of
 * them. Otherwise each program lists its own, as the service does in Docker.
 */
import { isWithin } from "../../../base/core/mod.ts";
import { overlaps } from "../../../hosting/apps/config/mod.ts";
import { isSet, optionLine } from "../model/mod.ts";
import type { Draft } from "./drafts.ts";
import type { VolumeUse } from "./storage.ts";
import { safeName } from "./values.ts";

/** The volumes of an application. */
export interface GroupVolumes {
  /** Each volume once. */
  readonly volumes: readonly VolumeUse[];
  /** What each service's program mounts, unless every program has all `volumes`. */
  readonly ownVolumes?: ReadonlyMap<Draft, readonly VolumeUse[]>;
}

/**
 * The pairs of volumes with common files, which force two services into one application. If both
 * have a `source` (a directory that the operator mounts on the hosts), they do not.
 */
export function sharedVolumes(one: Draft, other: Draft): [VolumeUse, VolumeUse][] {
  return one.volumes.flatMap((mine) =>
    other.volumes.filter(({ identity }) => overlaps(identity, mine.identity))
      .filter(({ fields }) => !fields.source || !mine.fields.source)
      .map((theirs): [VolumeUse, VolumeUse] => [mine, theirs])
  );
}

/**
 * Merges the volumes of some services, and refuses those that cannot be shared as the file says.
 *
 * @param mainOf chooses the service that names the application, given the volumes.
 */
export function groupVolumes(
  drafts: readonly Draft[],
  mainOf: (volumes: readonly VolumeUse[]) => Draft,
): GroupVolumes & { readonly main: Draft } {
  if (canShareAll(drafts)) {
    const volumes = outermost(drafts);
    checkSharing(drafts, () => volumes);
    for (const draft of drafts) noteExtraAccess(draft, volumes);
    return { main: mainOf(volumes), volumes: withoutRepeats(volumes, drafts) };
  }
  const main = mainOf(drafts.flatMap((draft) => draft.volumes));
  // A volume that one service mounts by itself cannot become part of an outer one in another.
  const alone = drafts.flatMap(({ volumes }) =>
    volumes.filter(({ path }) => !volumes.some((outer) => path.startsWith(`${outer.path}/`)))
  );
  const separate = new Set(alone.map(({ identity }) => identity));
  const ownVolumes = new Map([main, ...drafts].map((draft) => {
    return [draft, outermost([draft], separate).map((use) => withOwnName(use, draft === main))];
  }));
  checkSharing(drafts, (draft) => ownVolumes.get(draft) ?? []);
  return { main, volumes: withoutRepeats([...ownVolumes.values()].flat(), drafts), ownVolumes };
}

/** Whether every program can have every volume at one path. */
function canShareAll(drafts: readonly Draft[]): boolean {
  const uses = drafts.flatMap(({ volumes }) => volumes);
  const clash = (one: VolumeUse, other: VolumeUse) =>
    one.identity === other.identity
      ? one.path !== other.path
      : one.path === other.path && !isUnnamed(one) && !isUnnamed(other);
  const stores = drafts.filter(({ isDataStore }) => isDataStore);
  const hasOwnData = (store: Draft) =>
    store.volumes.filter(({ path }) => !uses.some((outer) => path.startsWith(`${outer.path}/`)))
      .some(({ identity }) => !stores.every((other) => mounts(other, identity)));
  return new Set(drafts.map(({ image }) => image.identity)).size === 1 &&
    !uses.some((one) => uses.some((other) => clash(one, other))) && !stores.some(hasOwnData);
}

/** The volumes of some services, each path once. One inside another must be `separate` to stay. */
function outermost(drafts: readonly Draft[], separate?: ReadonlySet<string>): VolumeUse[] {
  const uses = drafts.flatMap(({ volumes }) => volumes).sort((one, other) => {
    if (one.path === other.path) return Number(isUnnamed(one)) - Number(isUnnamed(other));
    return one.path < other.path ? -1 : 1;
  });
  const merged = new Map<string, VolumeUse>();
  for (const use of uses) {
    const outer = separate?.has(use.identity)
      ? undefined
      : [...merged.values()].findLast(({ path }) => isWithin(use.path, path));
    const isNested = outer !== undefined && outer.path !== use.path;
    if (isNested) reportNested(use, outer, drafts);
    merged.set(
      outer?.path ?? use.path,
      outer === undefined ? use : {
        ...outer,
        fields: isNested ? outer.fields : { ...use.fields, ...outer.fields },
        isReadOnly: outer.isReadOnly && use.isReadOnly,
      },
    );
  }
  return [...merged.values()];
}

/** Two images may both have a `VOLUME` at one path, so the service's name tells them apart. */
function withOwnName(use: VolumeUse, isMain: boolean): VolumeUse {
  if (isMain || !isUnnamed(use) || use.name !== safeName(`at/${use.path}`)) return use;
  return { ...use, name: safeName(`${use.service.name}-${use.name}`) };
}

/** Each volume once, with the options of all its services. Refuses names that are ambiguous. */
function withoutRepeats(volumes: readonly VolumeUse[], drafts: readonly Draft[]): VolumeUse[] {
  const merged = new Map<string, VolumeUse>();
  for (const use of volumes) {
    const first = merged.get(use.identity) ?? use;
    const namesake = [...merged.values()].find((each) => each.name === use.name && each !== first);
    merged.set(use.identity, { ...first, fields: { ...use.fields, ...first.fields } });
    if (namesake === undefined) continue;
    const line = optionLine(use.service.name, `volumes: {${use.source}: {name: NAME}}`);
    const text = `${use.source} would have the same name as ${namesake.source}: add ${line}`;
    use.service.report("refused", "volumes", text);
  }
  for (const { identity, name, source, service } of drafts.flatMap((draft) => draft.volumes)) {
    const first = merged.get(identity);
    if (first === undefined || first.service === service || first.name === name) continue;
    const text = `has another "name" in x-muster for ${first.service.name}: give both the same`;
    service.report("refused", "volumes", `${source} ${text}`);
  }
  return [...merged.values()];
}

/**
 * Refuses two services that would not see the same files. A program cannot mount part of a volume.
 * So if one service mounts only `./a`, another's `./a/b` must become the directory `b` in that.
 *
 * @param volumesOf the volumes that a service's program gets.
 */
function checkSharing(
  drafts: readonly Draft[],
  volumesOf: (draft: Draft) => readonly VolumeUse[],
): void {
  const placeOf = (draft: Draft, use: VolumeUse) => {
    const outer = volumesOf(draft).findLast(({ path }) => isWithin(use.path, path)) ?? use;
    return `${outer.identity}\0${use.path.slice(outer.path.length)}`;
  };
  for (const draft of drafts) {
    for (const other of drafts.filter((each) => each !== draft)) {
      for (const [inner, outer] of sharedVolumes(draft, other)) {
        if (!isWithin(inner.identity, outer.identity)) continue;
        const rest = inner.identity.slice(outer.identity.length);
        if (rest !== "" && mounts(other, inner.identity)) continue;
        if (placeOf(draft, inner) === placeOf(other, outer) + rest) continue;
        const why = rest === "" ? "but inside different volumes" : `as part of ${outer.source}`;
        const text = `it shares ${inner.source} with ${other.service.name}, ${why}`;
        // Services that both mount the outer directory still share the rest of it.
        const kind = rest !== "" && mounts(draft, outer.identity) ? "note" : "refused";
        draft.service.report(kind, "volumes", `${text}: mount the same in both`);
      }
    }
  }
}

/** Notes what a program gets beyond what its service has in Docker. */
function noteExtraAccess(draft: Draft, volumes: readonly VolumeUse[]): void {
  const { report } = draft.service;
  for (const { source } of draft.volumes.filter(({ isReadOnly }) => isReadOnly)) {
    report("fact", "volumes", `${source} is writable here, despite :ro`);
  }
  for (const { path, service } of volumes.filter(({ identity }) => !mounts(draft, identity))) {
    report("fact", "volumes", `it also shares ${path} with ${service.name}, unlike in Docker`);
  }
}

function mounts({ volumes }: Draft, identity: string): boolean {
  return volumes.some((each) => each.identity === identity);
}

function reportNested(inner: VolumeUse, outer: VolumeUse, drafts: readonly Draft[]): void {
  const { report } = inner.service;
  const text = `${inner.source} becomes part of the volume at ${outer.path}`;
  const between = drafts.flatMap(({ mounts }) => mounts)
    .find(({ target }) => isWithin(inner.path, target) && isWithin(target, outer.path));
  const isDisposable = outer.fields.perMember || outer.fields.backup === false;
  if (between) report("refused", "volumes", `${text}, so the mount at ${between.target} hides it`);
  else if (isSet(inner.fields)) report("refused", "volumes", `${text}, so it cannot have options`);
  else if (isDisposable) report("refused", "volumes", `${text}, which is not backed up`);
  else if (outer.seeded && inner.kind !== "directory") {
    report("refused", "volumes", `${text}, so it would lack the image's files: remove it`);
  } else if (!isUnnamed(inner)) {
    report("fact", "volumes", `${text}, so its files do not follow a change of its target`);
  }
}

/** Whether a volume has no name in the file, and so belongs to one service. */
export function isUnnamed({ kind }: VolumeUse): boolean {
  return kind === "anonymous" || kind === "image";
}
