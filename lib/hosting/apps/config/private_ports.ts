/** The rules for `tcp`, `ports` and `uses` within one file. */
import type { JsonObject } from "../../../base/core/mod.ts";
import { copyRoute, portRoute, programOfRoute } from "../../routes/mod.ts";
import type { ProgramEntry } from "../../workers/configuration/mod.ts";
import { type TcpOptions, VOLUME_COPIES } from "../../workers/mod.ts";

/** The fields of a validated application that decide its ports. */
export interface PortFields {
  /** Its name. */
  readonly name: string;
  /** Its programs, as they were written. */
  readonly programs: Readonly<Record<string, JsonObject>>;
  /** The programs of others that it uses. */
  readonly uses?: readonly string[];
  /** Its project. */
  readonly project?: string;
  /** The host names that lead to programs of that project. */
  readonly names?: object;
}

/** A port at which members relay to a program. */
export interface PrivatePort {
  /** The program, as `APP/NAME`. */
  readonly program: string;
  /** Its `tcp.port`. */
  readonly port: number;
}

/** The private ports of an application's own programs. It does not parse the programs again. */
export function privatePortsOf({ name: app, programs }: PortFields): PrivatePort[] {
  return Object.entries(programs).flatMap(([name, { tcp }]) =>
    tcp ? { program: `${app}/${name}`, port: (tcp as TcpOptions).port } : []
  );
}

/** A port that every host publishes. */
export interface PublishedRoute extends PrivatePort {
  /** The address at which the hosts listen. */
  readonly bind: string;
  /** Where private clients go: the program's name for `tcp.bind`, and otherwise a `portRoute`. */
  readonly route: string;
}

/** The ports that an application publishes with `tcp.bind`, or with an object in `ports`. */
export function publishedPortsOf({ name: app, project, programs }: PortFields): PublishedRoute[] {
  return Object.entries(programs).flatMap(([name, entry]) => {
    const { tcp, ports = [] } = entry as ProgramEntry;
    const program = `${app}/${name}`;
    const listed = ports.filter((each) => typeof each === "object").map((
      { listen, port, bind },
    ) => (
      { program, port, bind, route: portRoute(program, project, listen) }
    ));
    if (tcp?.bind === undefined) return listed;
    return [{ program, port: tcp.port, bind: tcp.bind, route: program }, ...listed];
  });
}

/** Whether a program is a daemon that gets connections once it is found ready, like a database. */
export function isTcpServer({ tcp, http, ports, listen, check, healthcheck }: JsonObject): boolean {
  return Boolean(tcp ?? (ports && !http && (listen ?? check ?? healthcheck)));
}

/** The ports of `tcp.each`, for as many copies as there can be. Each has its `copyRoute`. */
export function copyPortsOf({ name: app, programs }: PortFields): PrivatePort[] {
  return Object.entries(programs).flatMap(([name, { tcp }]) =>
    Object.entries((tcp as TcpOptions | undefined)?.each ?? {}).flatMap(([variable, base]) =>
      Array.from({ length: VOLUME_COPIES }, (_, at) => (
        { program: copyRoute(`${app}/${name}`, at + 1, variable), port: base + at + 1 }
      ))
    )
  );
}

/** The ports that an application's web programs listen on, with port 80 for `"tls": "auto"`. */
export function publicPortsOf({ name: app, programs }: PortFields): PrivatePort[] {
  return Object.entries(programs).flatMap(([name, { http }]) => {
    if (!http) return [];
    const { port, tls } = http as { port: number; tls?: unknown };
    return (tls === "auto" ? [port, 80] : [port]).map((port) => (
      { program: `${app}/${name}`, port }
    ));
  });
}

/** Rejects a port that two programs have, and `uses` of the application's own programs. */
export function checkPrivatePorts(application: PortFields): void {
  const prefix = `${application.name}/`;
  const taken = publicPortsOf(application);
  for (const { program, port } of privatePortsOf(application)) {
    const other = taken.find((each) => each.port === port);
    if (other !== undefined) {
      const place = `programs.${program.slice(prefix.length)}.tcp.port`;
      throw new TypeError(`${place} is ${port}: ${other.program} has that port`);
    }
    taken.push({ program, port });
  }
  for (const { program, port } of copyPortsOf(application)) {
    if (taken.some((each) => each.port === port)) {
      const place = `programs.${programOfRoute(program).slice(prefix.length)}.tcp.each`;
      const rule = `each variable takes the ${VOLUME_COPIES} ports after its own`;
      throw new TypeError(`${place} needs port ${port}, which the file uses twice: ${rule}`);
    }
    taken.push({ program, port });
  }
  for (const { program, port, route } of publishedPortsOf(application)) {
    if (route === program) continue;
    const other = taken.find((each) => each.port === port);
    if (other !== undefined) {
      const place = `programs.${program.slice(prefix.length)}.ports`;
      throw new TypeError(`${place} publishes port ${port}: ${other.program} has that port`);
    }
    taken.push({ program, port });
  }
  const own = application.uses?.find((program) => program.startsWith(prefix));
  if (own === undefined) return;
  throw new TypeError(`uses has "${own}": an application always has its own ports, so remove it`);
}

/** The address of private ports, unless a node has `--tcp-host`. */
export const DEFAULT_TCP_HOST = "127.0.0.1";

/** Whether its processes need relays. */
export function needsRelays(application: PortFields): boolean {
  return (application.uses ?? application.names) !== undefined ||
    privatePortsOf(application).length > 0;
}

/** Adds `MUSTER_TCP_HOST` if the application needs relays, and expands it in the other values. */
export function withTcpHost(
  application: PortFields,
  env: Readonly<Record<string, string>>,
  host: string = DEFAULT_TCP_HOST,
): Readonly<Record<string, string>> {
  if (!needsRelays(application)) return env;
  const expanded = Object.entries(env).map(([name, value]) => [
    name,
    value.replaceAll(/\$MUSTER_TCP_HOST\b|\$\{MUSTER_TCP_HOST\}/g, host),
  ]);
  return { ...Object.fromEntries(expanded), MUSTER_TCP_HOST: host };
}
