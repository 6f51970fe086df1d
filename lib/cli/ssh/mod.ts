/**
 * Reaching machines through the system's `ssh`, with the user's configuration and host keys.
 *
 * | owns                                         | file             |
 * |----------------------------------------------|------------------|
 * | valid destinations, and quoting              | `destination.ts` |
 * | shared connections, commands and forwarding  | `ssh.ts`         |
 * | one process, and what its failure means      | `ssh_process.ts` |
 * | choosing between a direct connection and SSH | `route.ts`       |
 * | the host that forwards, and failover         | `gateway.ts`     |
 * | `ssh -W` as a connection                     | `tunnel.ts`      |
 * | `muster login HOST`                          | `login.ts`       |
 * | limits                                       | `limits.ts`      |
 *
 * @module
 */
export * from "./destination.ts";
export * from "./login.ts";
export * from "./route.ts";
export * from "./ssh.ts";
export * from "./ssh_process.ts";
