import { isJsonObject } from "../../../base/core/mod.ts";
import type { SharedProgram } from "../../web/mod.ts";
import type { Application } from "./application.ts";

/** The programs that other members reach through the proxy port. */
export function proxiedPrograms(
  { name: app, programs }: Application,
): (Pick<SharedProgram, "kind" | "program"> & { hasCopies?: true })[] {
  return Object.entries(programs)
    .filter(([, { tcp, http }]) => tcp || (isJsonObject(http) && http["forward"] === true))
    .map(([name, { tcp }]) => ({
      kind: tcp ? "tcp" : "http",
      program: `${app}/${name}`,
      ...isJsonObject(tcp) && "primary" in tcp && { hasCopies: true },
    }));
}

/** Whether an application has such programs, or uses one. */
export function needsProxyPort(application: Application): boolean {
  return proxiedPrograms(application).length + (application.uses?.length ?? 0) > 0;
}
