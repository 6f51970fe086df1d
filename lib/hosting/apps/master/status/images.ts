/** The parts of an application's status that concern container images. */
import { portsPlanOf, type ProgramEntry } from "../../../workers/configuration/mod.ts";
import type { Application } from "../../config/mod.ts";
import type { AppView, PortView } from "../../protocol/mod.ts";

/** The host names, the ports and the programs that run only `once`. Omits empty fields. */
export function imageView(application: Application): Pick<AppView, "names" | "ports" | "once"> {
  const programs = Object.entries(application.programs);
  const names = Object.entries(application.names ?? {})
    .map(([name, { program, ports = [] }]) => ({ name, program, ports }));
  const ports = programs.flatMap(([name, entry]) => portsOf(name, entry as ProgramEntry));
  const once = programs.filter(([, entry]) => entry["once"]).map(([name]) => name);
  return {
    ...names.length > 0 && { names },
    ...ports.length > 0 && { ports },
    ...once.length > 0 && { once },
  };
}

function portsOf(program: string, entry: ProgramEntry): PortView[] {
  const { tcp, ports = [], listen: main = null } = entry;
  const published = [
    ...tcp?.bind === undefined ? [] : [{ listen: main, port: tcp.port, bind: tcp.bind }],
    ...ports.filter((each) => typeof each === "object"),
  ];
  const inner = [...portsPlanOf(entry)?.numbers ?? [], ...published.map(({ listen }) => listen)];
  return [...new Set(inner)].map((listen) => ({
    program,
    listen,
    published: published.filter((each) => each.listen === listen)
      .map(({ bind, port }) => ({ bind, port })),
  }));
}
