/**
 * Measures the paths of `layout.ts`. One `du` gets all of them, so that it counts hard links once.
 * It follows no symbolic link, and writes nothing, so it works on a full disk.
 */
import type { Isolation } from "../../../base/core/mod.ts";
import type { DiskReport, DiskRow, DiskView } from "../protocol/mod.ts";
import { runTool } from "../volumes/mod.ts";
import type { DiskDependencies } from "./dependencies.ts";
import { APP_ROOTS, type UsedPath, usedPaths } from "./layout.ts";
import { MEASURED_PATHS } from "./limits.ts";

/** As root of a user namespace, `du` can also read directories that a program has made private. */
const AS_OWNER = ["unshare", "--user", "--map-root-user"];
/** A line of `df -P`: device, size, used and free KiB, a percentage, and the mount point. */
const DF_LINE = /^(.+?) +(\d+) +(\d+) +(-?\d+) +(?:\d+%|-) +(.+)$/m;

type Sizes = ReadonlyMap<string, number>;

/**
 * Measures the data directory and its disks.
 *
 * @param usedInodes the inodes in use on its disk. Without them, no inodes are counted.
 */
export async function measure(
  dependencies: DiskDependencies,
  signal: AbortSignal,
  usedInodes?: number,
): Promise<Omit<DiskReport, "ageMs">> {
  const tools = new Tools(dependencies, signal);
  const all = await usedPaths(dependencies);
  const paths = all.slice(0, MEASURED_PATHS);
  const byRoot = await tools.disks();
  const kibibytes = await tools.sizes(paths, "-k");
  const inodes = usedInodes === undefined ? undefined : await tools.sizes(paths, "--inodes");
  const main = byRoot.get(".");
  if (main === undefined) throw new Error("df has failed");
  const byDisk = Map.groupBy(paths, ({ path }) => byRoot.get(path.split("/")[0] ?? "") ?? main);
  const disks = [...new Set(byRoot.values())].map((disk) => {
    const rows = rowsOf(byDisk.get(disk) ?? [], kibibytes, inodes);
    rows.push(outsideRow(rows, disk.usedBytes, disk === main ? usedInodes : undefined));
    const used = rows.filter((row) => row.bytes > 0 || row.inodes);
    return { ...disk, rows: used.sort((a, b) => b.bytes - a.bytes) };
  });
  return { disks, isPartial: tools.wasDenied || all.length > paths.length };
}

/** Adds up the paths that have the same use. */
function rowsOf(paths: readonly UsedPath[], kibibytes: Sizes, inodes?: Sizes): DiskRow[] {
  const groups = Map.groupBy(paths, ({ use }) => JSON.stringify([use.kind, use.apps, use.name]));
  return [...groups.values()].map((group) => {
    const sum = (sizes: Sizes) => group.reduce((all, { path }) => all + (sizes.get(path) ?? 0), 0);
    const { use } = group[0] as UsedPath;
    return { ...use, bytes: 1_024 * sum(kibibytes), ...inodes && { inodes: sum(inodes) } };
  });
}

/** What the file system has in use beyond these rows. */
function outsideRow(rows: readonly DiskRow[], usedBytes: number, usedInodes?: number): DiskRow {
  const rest = (used: number, unit: "bytes" | "inodes") =>
    Math.max(0, rows.reduce((left, row) => left - (row[unit] ?? 0), used));
  return {
    kind: "outside",
    apps: [],
    bytes: rest(usedBytes, "bytes"),
    ...usedInodes !== undefined && { inodes: rest(usedInodes, "inodes") },
  };
}

/** Runs `du` and `df` in the data directory. */
class Tools {
  /** Whether a directory could not be read. */
  wasDenied = false;
  /** Set by `disks`. An overlay's files may report other devices, which `du -x` would skip. */
  #isOverlay = false;
  readonly #dependencies: DiskDependencies;
  readonly #signal: AbortSignal;

  constructor(dependencies: DiskDependencies, signal: AbortSignal) {
    this.#dependencies = dependencies;
    this.#signal = signal;
  }

  /** The size of each path, without the listed paths inside it. */
  async sizes(paths: readonly UsedPath[], unit: "-k" | "--inodes"): Promise<Sizes> {
    // Versions of `du` differ in how they count nested arguments, so those get a run of their own.
    const nested = paths.filter(({ inside }) => inside !== undefined);
    const sizes = await this.#du(paths.filter(({ inside }) => inside === undefined), unit);
    if (sizes.size === 0) throw new Error(`du ${unit} has failed`);
    const nestedSizes = await this.#du(nested, unit);
    for (const { path, inside = "" } of nested) {
      const outer = sizes.get(inside) ?? 0;
      const size = Math.min(outer, nestedSizes.get(path) ?? 0);
      sizes.set(path, size).set(inside, outer - size);
    }
    return sizes;
  }

  /** The file systems of `.` and `APP_ROOTS`. Directories on the same one get the same object. */
  async disks(): Promise<Map<string, Omit<DiskView, "rows">>> {
    const byDevice = new Map<string, Omit<DiskView, "rows">>();
    const byRoot: typeof byDevice = new Map();
    for (const root of [".", ...APP_ROOTS]) {
      const printed = await this.#run(["df", "-Pk", root]);
      const [, device, size, used, free, mount] = DF_LINE.exec(printed) ?? [];
      if (mount === undefined) continue;
      if (root === ".") this.#isOverlay = device?.startsWith("overlay") === true;
      // A bind mount has another mount point, and virtual file systems share a device name.
      const key = `${device} ${size}`;
      const disk = byDevice.get(key) ?? {
        mount,
        bytes: 1_024 * Number(size),
        usedBytes: 1_024 * Number(used),
        freeBytes: 1_024 * Math.max(0, Number(free)),
      };
      byDevice.set(key, disk);
      byRoot.set(root, disk);
    }
    return byRoot;
  }

  async #du(paths: readonly UsedPath[], unit: string): Promise<Map<string, number>> {
    if (paths.length === 0) return new Map();
    const { system, data } = this.#dependencies.files;
    const flags = this.#isOverlay ? "-s" : "-sx";
    const command = ["du", flags, unit, "--", ...paths.map(({ path }) => path)];
    // Root can read more without a namespace, and a host may allow namespaces only to bubblewrap.
    const triesNamespace = system.confinedTo && system.info(`${data}/apps/.tmp`)?.owner !== 0;
    let printed = await this.#runInPool(command).catch(() => "");
    if (triesNamespace) printed ||= await this.#run([...AS_OWNER, ...command]).catch(() => "");
    printed ||= await this.#run(command);
    const lines = printed.matchAll(/^(\d+)\t(.+)$/gm);
    return new Map(lines.map(([, size, path = ""]) => [path, Number(size)]));
  }

  /** Runs as root of the node's subordinate user IDs, to read images' files. Throws without any. */
  async #runInPool(command: readonly string[]): Promise<string> {
    const { processes, files: { system, data } } = this.#dependencies;
    if (!system.confinedTo) return "";
    await processes.enableImages?.("users");
    const home = `${data}/apps/.tmp`;
    // An operator may have linked one of these to another disk.
    const linked = APP_ROOTS.map((root) => `${data}/${root}`)
      .filter((path) => system.info(path)?.kind === "link")
      .map((path) => system.resolve(path, "read"));
    const mounts = [data, ...linked].map((path) => ({ from: path, to: path, isReadOnly: true }));
    const isolation = { release: home, home, volumes: [], mounts, hasImageUsers: true };
    return await this.#run(command, isolation);
  }

  /** Ignores the exit code: `du` fails if a file is deleted meanwhile, but prints its totals. */
  async #run(command: readonly string[], isolation?: Isolation): Promise<string> {
    const { processes, files: { data } } = this.#dependencies;
    const decoder = new TextDecoder();
    let printed = "";
    let isDenied = false;
    const start = { command, cwd: data, env: { LC_ALL: "C" }, isolation };
    await runTool(processes, start, this.#signal, {
      output(bytes) {
        printed += decoder.decode(bytes, { stream: true });
      },
      errors(bytes) {
        isDenied ||= new TextDecoder().decode(bytes).includes("Permission denied");
      },
    });
    this.wasDenied ||= isDenied && printed !== "";
    return printed;
  }
}
