/** `proxyProtocol` applies to a whole port, so the applications that share one must agree on it. */
import { ClusterError } from "../../../../base/core/mod.ts";
import { disagreeOnProxyProtocol } from "../../../workers/configuration/mod.ts";
import { type Application, type AppProgram, programsOf } from "../../config/mod.ts";
import { isEligible } from "../../placement/mod.ts";
import type { AppRecord } from "../../records.ts";
import type { Host } from "../members/mod.ts";
import { webPrograms } from "./forwarders.ts";
import { declaredByOthers } from "./neighbors.ts";

/**
 * Refuses an application that comes to a port whose other programs disagree with it. One that has
 * the port already gets a note instead, since applications are deployed one at a time, and so could
 * otherwise never change the setting.
 *
 * @throws {ClusterError} `BAD_REQUEST`, naming both programs.
 */
export function checkSharedProxyProtocol(
  application: Application,
  live: Application | undefined,
  all: Iterable<AppRecord>,
  hosts: readonly Host[],
): string[] {
  const neighbors = declaredByOthers(application.name, all);
  const sites = [application, ...neighbors].flatMap(webPrograms);
  if (!sites.some(({ http }) => http.proxyProtocol)) return [];
  const livePorts = live === undefined ? [] : webPrograms(live).map(({ http }) => http.port);
  const others = neighbors.flatMap((other) =>
    programsOf(other).map((program) => ({ app: other.name, program }))
  );
  return programsOf(application).flatMap((own) => {
    const { name, http } = own.plan;
    const other = others.find(({ program }) =>
      disagreeOnProxyProtocol(http, program.plan.http) &&
      hosts.some((host) => mayServe(host, own) && mayServe(host, program))
    );
    if (http === undefined || other === undefined) return [];
    const rival = `${other.app}/${other.program.plan.name}`;
    const fault = `${application.name}/${name} and ${rival} share port ${http.port}, but ` +
      'only one has "proxyProtocol", which applies to the whole port';
    if (livePorts.includes(http.port)) return `${fault}: change ${rival} next`;
    throw new ClusterError("BAD_REQUEST", `${fault}: set it in both, or use another port`, {
      details: { rivals: [other.app] },
    });
  });
}

function mayServe({ tags }: Host, program: AppProgram): boolean {
  return program.plan.http?.forward === true || isEligible(program, tags);
}
