/**
 * Lets the node open a sandbox's terminals, to resize them. A path through a process of the image
 * could lead to any file of the host, by `chroot` and a link. So the sandbox's first shell, which
 * the image cannot reach, mounts the terminals' file system. That can hold no links.
 */

/** Mounts it in the scratch directory, with the options that `bwrap` gives its own. */
export const CREATE_TERMINALS = `mkdir pts
mount -n -t devpts -o nosuid,noexec,newinstance,ptmxmode=0666,mode=620 devpts pts`;

/** The options of `bwrap` that make it the sandbox's. They follow the mount of `/dev`. */
export function terminalsMount(scratch: string): string[] {
  return ["--dev-bind", `${scratch}/pts`, "/dev/pts"];
}

/** Where the node finds it, if the sandbox's first shell is `leader`. */
export function terminalsOf(leader: number, scratch: string): string {
  return `/proc/${leader}/root${scratch}/pts`;
}
