/**
 * Reaching machines through the system's `ssh`, with the user's configuration and host keys.
 *
 * | owns                                         | file             |
 * |----------------------------------------------|------------------|
 * | valid destinations, and quoting              | `destination.ts` |
 * | shared connections, commands and forwarding  | `ssh.ts`         |
 * | one process, and what its failure means      | `ssh_process.ts` |
 * | limits                                       | `limits.ts`      |
 *
 * @module
 */
export * from "./destination.ts";
export * from "./ssh.ts";
export * from "./ssh_process.ts";
