/**
 * The shell script that `muster machine` runs on a host. Each of its files says what it does.
 *
 * @module
 */
import apparmor from "./apparmor.sh" with { type: "text" };
import builds from "./builds.sh" with { type: "text" };
import inspect from "./inspect.sh" with { type: "text" };
import membership from "./membership.sh" with { type: "text" };
import migrations from "./migrations.sh" with { type: "text" };
import node from "./node.sh" with { type: "text" };
import packages from "./packages.sh" with { type: "text" };
import prelude from "./prelude.sh" with { type: "text" };
import reboot from "./reboot.sh" with { type: "text" };
import restore from "./restore.sh" with { type: "text" };
import runStep from "./run_step.sh" with { type: "text" };
import upgrade from "./upgrade.sh" with { type: "text" };
import userPool from "./user_pool.sh" with { type: "text" };
import workerPorts from "./worker_ports.sh" with { type: "text" };

/** The whole script. The files between the first and the last only define names. */
export const STEPS: string = [
  prelude,
  node,
  inspect,
  packages,
  builds,
  membership,
  apparmor,
  userPool,
  workerPorts,
  restore,
  migrations,
  upgrade,
  reboot,
  runStep,
].join("");
