/**
 * Divides the data directory into paths with one use each. It lists only directories that the node
 * itself writes, so no name that an isolated program has chosen reaches a command or a report.
 */
import { posix } from "node:path";
import { isAppName } from "../config/mod.ts";
import { LAYER_DIRECTORIES } from "../images/mod.ts";
import type { DiskUse, DiskUseKind } from "../protocol/mod.ts";
import type { DiskDependencies } from "./dependencies.ts";

/** A file or a whole directory, and what it is used for. */
export interface UsedPath {
  /** Relative to the data directory. */
  readonly path: string;
  readonly use: DiskUse;
  /** The listed path that contains this one, and from whose size this one's is subtracted. */
  readonly inside?: string;
}

/** The directories that have an entry for each application. Each may be on a disk of its own. */
export const APP_ROOTS: readonly string[] = ["volumes", "apps", "logs"];

const BACKUPS = "muster.backups";

const NODE_FILES: readonly (readonly [name: RegExp, kind: DiskUseKind])[] = [
  [/^muster\.reserve$/, "reserve"],
  [/^muster\.isolation$/, "temporary"],
  [/^muster\.history$/, "history"],
  [/^muster\.|\.token$/, "state"],
];

/** Lists the paths. A file with several hard links counts for the first path that has it. */
export async function usedPaths(dependencies: DiskDependencies): Promise<UsedPath[]> {
  const layout = new Layout(dependencies);
  return [
    ...await Array.fromAsync(layout.volumes()),
    ...await Array.fromAsync(layout.releases()),
    ...await Array.fromAsync(layout.logs()),
    ...await Array.fromAsync(layout.nodeFiles()),
    ...layout.writableLayers(),
    ...await Array.fromAsync(layout.images()),
  ];
}

class Layout {
  readonly #dependencies: DiskDependencies;

  constructor(dependencies: DiskDependencies) {
    this.#dependencies = dependencies;
  }

  /** `volumes/APP` has each volume, its replaced contents (`previous`), and a standby's files. */
  async *volumes(): AsyncIterable<UsedPath> {
    for (const app of (await this.#list("volumes")).filter(isAppName)) {
      const apps = [app];
      const entries = await this.#list(`volumes/${app}`);
      // Volumes come first, because a standby's copy has hard links to their files.
      for (const name of entries.filter(isAppName)) yield* this.#volume(app, name);
      for (const entry of entries.filter((each): boolean => !isAppName(each))) {
        const path = `volumes/${app}/${entry}`;
        const [name, suffix = ""] = entry.split(".");
        if (suffix.startsWith("previous")) yield { path, use: { kind: "previous", apps, name } };
        else if (suffix === "standby-in") yield { path, use: { kind: "standby", apps } };
        else yield { path, use: { kind: "temporary", apps } };
      }
    }
  }

  *#volume(app: string, name: string): Iterable<UsedPath> {
    const apps = [app];
    const inside = `volumes/${app}/${name}`;
    yield { path: inside, use: { kind: "volume", apps, name } };
    // A `muster postgres` volume lists its WAL separately, unless a program has made `pg` a link.
    if (this.#info(`${inside}/data/pg`)?.kind !== "directory") return;
    if (this.#info(`${inside}/data/patroni.json`) === undefined) return;
    yield { path: `${inside}/data/pg/pg_wal`, inside, use: { kind: "wal", apps } };
    yield { path: `${inside}/data/archive`, inside, use: { kind: "wal-archive", apps } };
  }

  /** `apps/APP` has files by hash (`objects`), release directories, and the programs' `home`. */
  async *releases(): AsyncIterable<UsedPath> {
    const kept = Map.groupBy(this.#dependencies.releases(), ({ app }) => app);
    for (const app of (await this.#list("apps")).filter(isAppName)) {
      const apps = [app];
      const count = new Set(kept.get(app)?.map(({ release }) => release)).size;
      yield { path: `apps/${app}/objects`, use: { kind: "releases", apps, count } };
      yield { path: `apps/${app}/releases`, use: { kind: "releases", apps, count } };
      yield { path: `apps/${app}/home`, use: { kind: "home", apps } };
    }
  }

  async *logs(): AsyncIterable<UsedPath> {
    for (const app of (await this.#list("logs")).filter(isAppName)) {
      yield { path: `logs/${app}`, use: { kind: "logs", apps: [app] } };
    }
  }

  async *nodeFiles(): AsyncIterable<UsedPath> {
    for (const path of ["volumes/.muster-tmp", "apps/.tmp"]) {
      yield { path, use: { kind: "temporary", apps: [] } };
    }
    for (const name of await this.#list(BACKUPS)) {
      // The node denies itself a listing of `keys`, which `du` would report as an error.
      if (name !== "keys") yield { path: `${BACKUPS}/${name}`, use: { kind: "backups", apps: [] } };
    }
    for (const path of await this.#list(".")) {
      // Only root can read `lost+found`.
      if (APP_ROOTS.includes(path) || path === BACKUPS || path === "lost+found") continue;
      const kind = NODE_FILES.find(([name]) => name.test(path))?.[1] ?? "other";
      yield { path, use: { kind, apps: [] } };
    }
  }

  *writableLayers(): Iterable<UsedPath> {
    const { processes, files: { data } } = this.#dependencies;
    for (const [directory, owner] of processes.writableLayers?.() ?? []) {
      const [app = owner, name] = owner.split("/");
      const use = { kind: "layer", apps: [app], name } as const;
      yield { path: posix.relative(data, directory), inside: "muster.isolation", use };
    }
  }

  /** Each layer is on the disk twice: as an archive among a release's objects, and unpacked. */
  async *images(): AsyncIterable<UsedPath> {
    const { files, images } = this.#dependencies;
    const claims = [];
    for (const release of this.#dependencies.releases()) {
      // A member need not have the files of every release that it would keep.
      const layers = await files.layersOf(release.app, release.files).catch(() => []);
      claims.push(...layers.map((layer) => ({ ...release, layer })));
    }
    // The unpacked layers that no kept release uses, which count as temporary.
    const unclaimed = new Set<string>();
    for (const directory of Object.values(LAYER_DIRECTORIES)) {
      for (const name of await this.#list(directory)) unclaimed.add(`${directory}/${name}`);
    }
    for (const [hash, users] of Map.groupBy(claims, ({ layer }) => layer[0])) {
      const apps = [...new Set(users.map(({ app }) => app))].sort();
      const use: DiskUse = {
        kind: users.every(({ isOld }) => isOld) ? "old-images" : "image",
        apps,
      };
      for (const inside of apps.map((app) => `apps/${app}/objects`)) {
        yield { path: `${inside}/${hash}`, inside, use };
      }
      for (const name of images.layersOf({ layers: users.map(({ layer }) => layer) }).names) {
        for (const directory of Object.values(LAYER_DIRECTORIES)) {
          const path = `${directory}/${name}`;
          unclaimed.delete(`${path}.json`);
          if (unclaimed.delete(path)) yield { path, use };
        }
      }
    }
    for (const path of unclaimed) yield { path, use: { kind: "temporary", apps: [] } };
  }

  async #list(path: string): Promise<string[]> {
    const { system, data } = this.#dependencies.files;
    return (await system.list(`${data}/${path}`).catch(() => [])).sort();
  }

  #info(path: string): { readonly kind: string } | undefined {
    const { system, data } = this.#dependencies.files;
    try {
      return system.info(`${data}/${path}`);
    } catch {
      // A program can take away the permission to look into its volume.
      return undefined;
    }
  }
}
