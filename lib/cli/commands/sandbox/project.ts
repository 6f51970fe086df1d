import { resolve } from "node:path";
import {
  type Application,
  type ApplicationFile,
  type AppProgram,
  checkSchedules,
  checkWrittenFile,
  DEFAULT_TCP_HOST,
  outputsOf,
  type PrivatePort,
  programsOf,
  readApplication,
  withDefaults,
  withTcpHost,
} from "../../../hosting/apps/config/mod.ts";
import { namedPaths } from "../../../hosting/apps/files/mod.ts";
import { declare } from "../../../hosting/apps/master/mod.ts";
import { type Clock, diskMessageOf, isJsonObject, messageOf } from "../../../base/core/mod.ts";
import type { FurtherPart, NodeOptions, OwnParts } from "../../../node/mod.ts";
import { parseFile } from "../../arguments/json_body.ts";
import type { CommandContext } from "../../context.ts";
import { UsageError } from "../../exit_code.ts";
import { sanitize } from "../../terminal/mod.ts";

/** Options for a node on loopback that dials nobody, and ignores a cluster that dials it. */
export function isolatedNode(port: number): NodeOptions {
  return { port, host: "127.0.0.1", join: [], makeMasterOnError: true };
}

/** Refuses voters: a node started with the exported variables would bind its data to this one. */
export const observersOnly: FurtherPart = {
  name: "observers-only",
  supplies: {
    voterRefusal:
      "That is the throwaway node of muster dev or of a test, which only observers may join: " +
      "name another node with --clusterip, or unset MUSTER_CLUSTERIP",
  },
};

/**
 * Reads a `services.json` as an application. A file without a name is called `app`.
 *
 * @throws {UsageError} naming the file, the field and the rule that it breaks.
 */
export async function readProject(
  path: string,
  context: Pick<CommandContext, "readFile">,
): Promise<Application> {
  const given = parseFile(path, await context.readFile(path));
  try {
    const file: unknown = isJsonObject(given) ? { name: "app", ...given } : given;
    const application = readApplication(file);
    checkWrittenFile(file as ApplicationFile, application);
    await checkSchedules(application);
    if (application.image !== undefined) {
      throw new TypeError(
        'an "image" runs only in a cluster: use muster deploy, or run it here with docker run',
      );
    }
    return withDefaults(application);
  } catch (error) {
    throw new UsageError(`${sanitize(path)}: ${sanitize(messageOf(error))}`, { cause: error });
  }
}

/**
 * The variables that point a project's processes at the node at `address`, even without `allow`:
 * `connect()` would otherwise find another cluster.
 */
export function projectVariables({ name }: Application, address: string): Record<string, string> {
  return {
    MUSTER_APP: name,
    MUSTER_RELEASE: "0",
    MUSTER_CLUSTERIP: address,
    MUSTER_CONTEXT: "none",
    MUSTER_TOKEN: "",
  };
}

const ONLY_COPY = {
  MUSTER_COPY: "1",
  MUSTER_COPY_ID: "copy1",
  MUSTER_GENERATION: "0",
  MUSTER_FIRST_COPY: "1",
};

/** All of a project's programs, whatever their placement, to run in `directory`. */
export function projectPrograms(
  application: Application,
  directory: string,
  address: string,
): AppProgram[] {
  const needed = [...namedPaths(application), ...outputsOf(application)];
  return programsOf(application).map(({ plan, ...program }) => {
    const env = {
      ...withTcpHost(application, plan.env),
      ...projectVariables(application, address),
      ...plan.tcp?.primary && ONLY_COPY,
    };
    const cwd = resolve(directory, plan.cwd ?? ".");
    const site = plan.static && { static: { ...plan.static, needed } };
    return { ...program, plan: { ...plan, ...site, cwd, env } };
  });
}

/** Binds a project's private ports, or throws `ADDRESS_TAKEN`. */
export async function bindPorts(
  { workers }: Pick<OwnParts, "workers">,
  ports: readonly PrivatePort[],
): Promise<Disposable | undefined> {
  if (ports.length === 0) return undefined;
  const { relays } = await workers.proxy();
  return (await relays.hold(ports.map((port) => ({ ...port, host: DEFAULT_TCP_HOST })))).bound();
}

/**
 * Creates a plain directory at each volume's path. One that exists is kept, as is a link.
 *
 * @throws {Error} naming the volume.
 */
export async function createVolumes(
  { volumes = {} }: Application,
  directory: string,
): Promise<void> {
  for (const [name, { path }] of Object.entries(volumes)) {
    await Deno.mkdir(resolve(directory, path), { recursive: true }).catch((cause) => {
      const reason = `Cannot create the directory ${path} for the volume ${name}`;
      throw new Error(`${reason}: ${diskMessageOf(cause)}`, { cause });
    });
  }
}

/**
 * Declares a project's queues and schedules as a deploy does. `before` is what was declared last.
 *
 * @throws {Error} naming the queue or schedule.
 */
export function declareProject(
  { queues }: Pick<OwnParts, "queues">,
  clock: Clock,
  before: Application | undefined,
  after: Application,
  signal: AbortSignal,
): Promise<void> {
  return declare(clock, queues, { principal: undefined, before, after, spared: [] }, signal);
}
