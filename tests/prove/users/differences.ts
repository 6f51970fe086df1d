/** What an image sees differently under Muster and under rootless Podman. */

/** The page that lists the differences. */
export const MANUAL = "docs/reference/image-users.md";

/** Each fact that differs, with the first cell of its row in the manual's table. */
export const DIFFERENCES: Readonly<Record<string, string>> = {
  "/dev/shm size": "Size of `/dev/shm`",
  "exec: groups": "Further groups of `exec --worker`",
  "has an account": "A user ID without an account",
  "host name": "Host name, without `hostname`",
  "listen on port 80": "Ports below 1024",
  "no new privileges": "Setuid programs",
  "owner /": "Mode of `/`",
  "owner /new": "Mode of a missing parent of a mount",
  "owner /run": "`/run`, if the image lacks it",
  "standard input": "Standard input of a daemon",
  "variables": "Added variables",
};
