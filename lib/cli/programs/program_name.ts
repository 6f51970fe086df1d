/** Resolves what a user calls a deployed program: `APP/PROGRAM`, or `PROGRAM` if that is unique. */
import { ClusterError } from "../../base/core/mod.ts";
import {
  type ClusterPrograms,
  clusterPrograms,
  programsNamed,
  splitWorker,
} from "../../messaging/client/surveys/mod.ts";
import type { ClusterAccess } from "../access/with_client.ts";

/** A program, by its application and its name within that. */
export interface DeployedProgram {
  readonly app: string;
  readonly program: string;
}

/** Ignores a worker's number. The members are asked only if `text` names no application. */
export async function findDeployedProgram(
  access: ClusterAccess,
  text: string,
): Promise<DeployedProgram> {
  const { name } = splitWorker(text);
  const [, app, program] = /^([^/]+)\/(.+)$/.exec(name) ?? [];
  if (app !== undefined && program !== undefined) return { app, program };
  return deployedProgramIn(await clusterPrograms(access), name);
}

/** Throws `UnknownProgram` if nothing has that name, and `BAD_REQUEST` if it is not deployed. */
export function deployedProgramIn(running: ClusterPrograms, name: string): DeployedProgram {
  const [{ app, program = "" } = {}] = programsNamed(running, name, undefined);
  if (app !== undefined) return { app, program: program.slice(app.length + 1) };
  const reason = `${program} is a node's own program, and this command needs a deployed one`;
  throw new ClusterError("BAD_REQUEST", reason);
}
