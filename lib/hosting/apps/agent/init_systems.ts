/** Recognizes the programs in an image that refuse to run unless they are process 1. */
import { posix } from "node:path";
import { isWithin } from "../../../base/core/mod.ts";
import { type Application, mountsOf, programsOf } from "../config/mod.ts";
import { INIT_SCRIPT_BYTES } from "../limits.ts";
import { type ImageConfig, throughEntrypoint } from "../protocol/mod.ts";
import { type ImageFiles, readStart, resolveInImage } from "./image_files.ts";

/** The paths by which init systems are started. Other commands need no look into the image. */
const INIT_PATH = /^\/(?:.*[/-])?(?:init|systemd)$/;
/** What such a command can be a link to. BusyBox has an init system of its own. */
const BINARIES: readonly string[] = ["busybox", "systemd", "openrc-init", "runit-init"];
/** The `/init` script of s6-overlay 3 hands over to this program, which checks its process id. */
const S6_OVERLAY = "s6-overlay-suexec";

/**
 * The absolute path with which a program, or else `migrate`, starts, if an init system could have
 * that name. A mounted file does not count: it hides whatever the image has there.
 */
export function possibleInitOf(
  application: Application,
  config: ImageConfig,
  program: string | undefined,
): string | undefined {
  const plan = programsOf(application).find(({ plan }) => plan.name === program)?.plan;
  const command = plan?.command ?? application.migrate;
  if (command === undefined) return undefined;
  const [first = ""] = throughEntrypoint(config, command, plan?.entrypoint);
  const isMounted = mountsOf(application, program).some(({ target }) => isWithin(first, target));
  return INIT_PATH.test(first) && !isMounted ? first : undefined;
}

/**
 * Which of these absolute paths start an init system. A name alone is not enough: `/init` may be
 * tini or somebody's own script, which work as they are, and would get other signals as process 1.
 */
export async function findInitSystems(
  image: ImageFiles,
  paths: readonly string[],
): Promise<string[]> {
  const found: string[] = [];
  for (const [path, realPath] of await resolveInImage(image, paths)) {
    const isInitSystem = BINARIES.includes(posix.basename(realPath)) ||
      (await readStart(image, realPath, INIT_SCRIPT_BYTES)).includes(S6_OVERLAY);
    if (isInitSystem) found.push(path);
  }
  return found;
}
