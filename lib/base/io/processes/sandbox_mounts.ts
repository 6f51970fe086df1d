import { ClusterError, isWithin } from "../../core/mod.ts";
import type { SandboxHost } from "./sandbox_host.ts";

/**
 * There is no `--new-session`: the outer shell leads a session without a terminal, and the sandbox
 * must stay in its process group. Nor `--die-with-parent`, which would cut a graceful stop short.
 */
export const CONFINEMENT: readonly string[] = ["--unshare-ipc", "--cap-drop", "ALL"];
/** The user root could write the kernel's settings even without capabilities. */
export const OWN_PROCESSES: readonly string[] = [
  ...["--unshare-pid", "--proc", "/proc"],
  ...["--ro-bind", "/proc/sys", "/proc/sys"],
];

/** Where a sandbox has its application's home directory. */
export const HOME = "/run/home";
/** Precedes a path that is covered if it exists when a sandbox starts. */
export const HIDE = "hide:";
/** What each sandbox has of its own. */
const OWN: readonly string[] = ["/proc", "/dev", "/tmp", HOME];
/** The links that every sandbox has. */
export const LINKS: readonly (readonly [string, string])[] = [["/var/run", "/run"]];

/**
 * The options of `bwrap` for the mounts that all sandboxes of a node share. Later ones cover
 * earlier ones. Only resolved paths are mounted, so that a hidden file has no second name.
 *
 * @throws {ClusterError} `NOT_PERMITTED` for a visible path that would undo the isolation.
 */
export function sharedMounts(host: SandboxHost): string[] {
  const hidden = outermost([...host.hidden.values()]);
  for (const [given, path] of host.visible) {
    const conflict = OWN.find((own) => isWithin(own, path)) ??
      ["/proc", HOME, ...hidden].find((top) => isWithin(path, top));
    if (conflict === undefined) continue;
    const reason = `--isolate-path ${given} overlaps ${conflict}, which must stay private`;
    throw new ClusterError("NOT_PERMITTED", `${reason}: name only what the programs need`);
  }
  const system = outermost([...host.system.values()]);
  const visible = outermost([...host.visible.values()]);
  const isMounted = (path: string) => [...system, ...visible].some((top) => isWithin(path, top));
  const links = new Map([...LINKS, ...host.system, ...host.visible]);
  const hide = (paths: Iterable<string>) => [...paths].filter(isMounted).map((each) => HIDE + each);
  return [
    ...["--dev", "/dev", "--tmpfs", "/tmp", "--tmpfs", "/var/tmp"],
    ...system.flatMap((path) => ["--ro-bind-try", path, path]),
    ...hide(outermost([...host.private.values()])),
    ...visible.flatMap((
      path,
    ) => [`--${isWithin(path, "/dev") ? "dev" : "ro"}-bind-try`, path, path]),
    ...outermost([...links.keys()].filter((path) => !isMounted(path)))
      .flatMap((path) => ["--symlink", links.get(path) as string, path]),
    ...hide(hidden),
  ];
}

/**
 * Throws unless a sandbox may write a directory. No mount can protect a path in there: a program
 * could rename its parent, and so uncover a hidden file or replace a visible path with a link.
 */
export function checkWritable({ hidden, visible }: SandboxHost, directory: string): void {
  const top = directory.replace(/(?<=.)\/+$/, "");
  const inner = [...[...hidden].flat(), ...visible.values().filter((path) => path !== top)]
    .find((path) => isWithin(path, top));
  if (inner === undefined) return;
  throw new Error(`with --isolate, ${top} must not contain ${inner}, which the node uses`);
}

/** The paths that are not inside another of them. */
export function outermost(paths: readonly string[]): string[] {
  return [...new Set(paths)]
    .filter((path) => !paths.some((top) => top !== path && isWithin(path, top)));
}
