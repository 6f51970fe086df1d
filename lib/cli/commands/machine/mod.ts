/**
 * `muster machine`: sets up, upgrades, reboots and removes servers over SSH.
 *
 *     inspect all hosts ──► checks and plan (pure) ──► steps on the hosts, requests to the cluster
 *
 * A command keeps no record of its progress. It derives what is left to do from the hosts, so it
 * can be repeated after any interruption, also from another computer.
 *
 * Requests to the cluster go through a typed client. A restore precedes the cluster, so a step runs
 * `muster restore --json` on the host.
 *
 * | owns                                          | file                                |
 * |-----------------------------------------------|-------------------------------------|
 * | flags, help and valid arguments               | `command.ts`                        |
 * | `init` and `add`                              | `set_up.ts`                         |
 * | `init --from`                                 | `recovery.ts`, `recovery_plan.ts`   |
 * | `upgrade`, and `remove`                       | `upgrade.ts`, `remove.ts`           |
 * | `reboot`                                      | `reboot.ts`, `reboot_plan.ts`       |
 * | the order of restarts, and when one is safe   | `restarts.ts`                       |
 * | what these mean for standbys                  | `standbys.ts`                       |
 * | what replaces a dead member's volumes         | `lost_volumes.ts`                   |
 * | asking about that, and doing it               | `volume_rescue.ts`                  |
 * | everything that runs on a host                | `steps/`                            |
 * | running a step, and progress                  | `session.ts`, `step_protocol.ts`    |
 * | what is known of a host                       | `host.ts`                           |
 * | the checks before any change                  | `checks.ts`, `ports.ts`             |
 * | whether apt's Patroni is safe                 | `patroni.ts`                        |
 * | hosts that are too far behind to upgrade      | `outdated.ts`                       |
 * | live passwords that are a variable's name     | `passwords.ts`                      |
 * | the first node, names, addresses and settings | `plan.ts`, `addresses.ts`           |
 * | builds, packages, AppArmor and the user pool  | `software.ts`                       |
 * | requests to the cluster                       | `cluster.ts`                        |
 * | the progress of a new host's images           | `arrivals.ts`                       |
 * | credentials                                   | `logins.ts`, `admin_tokens.ts`      |
 * | the members' hosts, and the lists on them     | `inventory.ts`                      |
 * | limits                                        | `limits.ts`                         |
 *
 * @module
 */
export { machineCommand } from "./command.ts";
