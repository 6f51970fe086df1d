import { isJsonObject } from "../../../base/core/mod.ts";
import type { SharedProgram } from "../../web/mod.ts";
import type { Application } from "./application.ts";

/** The programs that other members' proxies reach. `hasCopies` marks a replicated one. */
export function proxiedPrograms(
  { name: app, programs }: Application,
): (Pick<SharedProgram, "kind" | "program"> & { hasCopies?: true })[] {
  return Object.entries(programs).flatMap(([name, { tcp, ports, http }]) => {
    const program = `${app}/${name}`;
    const kinds: SharedProgram["kind"][] = [];
    if (tcp ?? ports) kinds.push("tcp");
    if (isJsonObject(http) && http["forward"] === true) kinds.push("http");
    const hasCopies = isJsonObject(tcp) && "primary" in tcp;
    return kinds.map((kind) => ({ kind, program, ...hasCopies && { hasCopies } }));
  });
}

/** Whether an application has such programs, or uses or names one. */
export function needsProxyPort(application: Application): boolean {
  const { uses = [], names = {} } = application;
  return proxiedPrograms(application).length + uses.length + Object.keys(names).length > 0;
}
