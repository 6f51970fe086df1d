/** Who may make which request of `muster.serving`. */
import {
  ClusterError,
  isJsonObject,
  type Json,
  type Need,
  OPERATE_NEEDS,
  SEE_NEEDS,
} from "../../base/core/mod.ts";
import type { Programs } from "./programs/mod.ts";

/** What a request acts on, if its `app` limits it to one application. */
interface Scope {
  readonly app: string;
  readonly name: string;
  readonly isGroup: boolean;
}

/** Logs may contain anything, so only `ps` is open to viewers. */
export function needsOfServing(request: Json): readonly Need[] {
  if (isJsonObject(request) && request["op"] === "ps") return SEE_NEEDS;
  const scope = scopeOf(request);
  return scope ? [{ action: "operate", or: { action: "deploy", name: scope.app } }] : OPERATE_NEEDS;
}

/** Throws unless the programs are those of the request's `app`: any name may have a slash. */
export function checkScope(programs: Pick<Programs, "find" | "findGroup">, request: Json): void {
  const scope = scopeOf(request);
  if (scope === undefined) return;
  const { app, name, isGroup } = scope;
  const found = isGroup ? programs.findGroup(name) : [programs.find(name)];
  if (found.every((program) => program.view().app === app)) return;
  throw new ClusterError("FORBIDDEN", `"${name}" is not part of the application ${app}`);
}

/** The name must show the application too, so that a deploy token cannot probe others' names. */
function scopeOf(request: Json): Scope | undefined {
  if (!isJsonObject(request)) return undefined;
  const { op, app, program, group } = request;
  const isGroup = group !== undefined;
  if (isGroup && (program !== undefined || op === "logs")) return undefined;
  const name = isGroup ? group : program;
  const isScoped = typeof app === "string" && typeof name === "string" &&
    name.startsWith(`${app}/`);
  return isScoped ? { app, name, isGroup } : undefined;
}
