/**
 * Sandboxes whose root is a container image. They need no daemon and no privileges: overlayfs
 * stacks the layers, bubblewrap (`bwrap`) isolates the process, and pasta gives it a network in
 * user space.
 *
 * | owns                                               | file                 |
 * |----------------------------------------------------|----------------------|
 * | starting a sandbox; checking the host's support    | `image_sandbox.ts`   |
 * | the overlay, its mount points and its removal      | `root.ts`            |
 * | mounted files and secrets; nested mounts           | `mount_tree.ts`      |
 * | where writable layers are, and whose they are      | `writable_layers.ts` |
 * | the host's shell and tools inside an image         | `host_tools.ts`      |
 * | the variables, the terminal and the command        | `entry.ts`           |
 * | secrets in arguments and variables                 | `substitution.ts`    |
 * | checks and commands inside a running worker        | `exec_shell.ts`      |
 * | their two ends: in the sandbox, and on the host    | `exec_*.sh`          |
 * | the terminals' path for the node                   | `terminals.ts`       |
 * | faking the success of `chown` and `setuid`         | `seccomp.ts`         |
 * | the image's real users instead                     | `users.ts`           |
 * | the pool of ids that those users come from         | `user_pool.ts`       |
 * | a program that is process 1                        | `process_one.ts`     |
 * | a private network, through pasta                   | `network.ts`         |
 * | host names that lead to other programs             | `host_names.ts`      |
 * | the host's loopback addresses other than 127.0.0.1 | `bridges.ts`         |
 * | whether a program listens in that network          | `listeners.ts`       |
 *
 * @module
 */
export { SYSTEM_PATH } from "./host_tools.ts";
export { ImageSandbox } from "./image_sandbox.ts";
export { checkListening, listeningPorts } from "./listeners.ts";
export { enterPool, TOOL_CAPABILITIES } from "./user_pool.ts";
