/** The field `names`: host names that lead from an image's network to programs of its project. */
import { suggestion } from "../../../base/core/shapes/mod.ts";
import { portRoute } from "../../routes/mod.ts";
import type { ForwardAuthPlan, HttpOptions } from "../../web/mod.ts";
import {
  type Field,
  type FieldTable,
  type ProgramEntry,
  string,
} from "../../workers/configuration/mod.ts";
import type { ImageFields } from "./image_source.ts";
import { NAMED_PORTS, NAMES } from "./limits.ts";
import type { PortFields } from "./private_ports.ts";

/** Where a host name leads. */
export interface NameOptions {
  /** The program, as `APP/PROGRAM`. */
  readonly program: string;
  /** The ports that the program listens on, and that the name leads to. */
  readonly ports?: readonly number[];
}

/** An application's `names`, by host name. */
export type Names = Readonly<Record<string, NameOptions>>;

/** The fields of a validated application that the rules for `names` read. */
export interface NameFields extends PortFields, ImageFields {
  /** The project within which its names lead. */
  readonly project?: string;
  /** Its host names. */
  readonly names?: Names;
}

const NAME_FIELDS: FieldTable<NameOptions> = {
  program: {
    ...string('a program with its application, like "shop-db/db"', {
      pattern: "^[a-z0-9][a-z0-9_-]{0,62}/[^\\s\\u0000-\\u001f]{1,128}$",
    }),
    description: "The program that it leads to, in an application of the same `project`.",
    isRequired: true,
  },
  ports: {
    schema: {
      type: "array",
      items: { type: "integer", minimum: 1, maximum: 65_535 },
      maxItems: NAMED_PORTS,
    },
    expected: `at most ${NAMED_PORTS} ports, like [5432]`,
    description: "Which of that program's ports it leads to. Others are refused.",
    default: [],
  },
};

/** The entry of `names` in the table of fields. */
export const NAMES_FIELD: Field<Names | undefined> = {
  schema: { type: "object", maxProperties: NAMES },
  expected: `an object with a field for each host name, at most ${NAMES}`,
  description: "With `image`: host names that lead to programs of its `project`.",
  default: {},
  isApplicationOnly: true,
  each: "value",
  names: {
    ...string('letters, digits, "_", "-" and ".", like "db", but no IP address or "localhost"', {
      pattern: "^(?![0-9.]+$|localhost$)[A-Za-z0-9_][A-Za-z0-9_.-]{0,252}$",
    }),
    noun: "host name",
  },
  fields: NAME_FIELDS,
};

/** A program that `names` leads to. All its names share one address, and so all its ports. */
export interface NamedProgram {
  /** The program, as `APP/PROGRAM`. */
  readonly program: string;
  /** Its host names. */
  readonly names: readonly string[];
  /** The ports of those names, without duplicates. */
  readonly ports: readonly number[];
}

/** An application's `names`, grouped by program. */
export function namedPrograms({ names = {} }: NameFields): NamedProgram[] {
  const groups = Map.groupBy(Object.entries(names), ([, { program }]) => program);
  return Array.from(groups, ([program, entries]) => ({
    program,
    names: entries.map(([name]) => name),
    ports: [...new Set(entries.flatMap(([, { ports = [] }]) => ports))],
  }));
}

/** Whether any program has `network`. */
export function limitsNetwork({ programs }: NameFields): boolean {
  return Object.values(programs).some(({ network }) => network !== undefined);
}

/** A program's `http`, plus where its `forwardAuth.url` leads if that host is in `names`. */
export function withLoginRoute(application: NameFields, http: HttpOptions): HttpOptions {
  if (http.forwardAuth === undefined) return http;
  const target = loginTargetOf(application, http.forwardAuth.url);
  if (target === undefined) return http;
  const relayRoute = portRoute(target.program, application.project, target.port);
  const forwardAuth: ForwardAuthPlan = { ...http.forwardAuth, relayRoute };
  return { ...http, forwardAuth };
}

/** The program and the port to which a URL leads, if its host is in `names`. */
function loginTargetOf(
  application: NameFields,
  url: string,
): NamedProgram & { port: number } | undefined {
  const { hostname, port, protocol } = new URL(url);
  const target = namedPrograms(application).find(({ names }) =>
    names.some((name) => name.toLowerCase() === hostname)
  );
  return target && { ...target, port: Number(port) || (protocol === "https:" ? 443 : 80) };
}

/** Validates the rules that span several names or fields, which `NAMES_FIELD` cannot express. */
export function checkNames(application: NameFields): void {
  const { names, image, project } = application;
  checkNetworks(application);
  if (names === undefined) return;
  if (!image) throw new TypeError('"names" applies only with "image"');
  if (project === undefined) {
    throw new TypeError('"names" needs "project": a name leads to a program of the same project');
  }
  checkCase(names);
  checkOwnPrograms(application);
  checkLoginPorts(application);
  const count = namedPrograms(application).flatMap(({ ports }) => ports).length;
  if (count <= NAMED_PORTS) return;
  throw new TypeError(`"names" leads to ${count} ports; the limit is ${NAMED_PORTS}`);
}

function checkNetworks({ names = {}, programs }: NameFields): void {
  for (const [program, entry] of Object.entries(programs)) {
    const { network, allow } = entry as ProgramEntry;
    const place = `programs.${program}.network`;
    if (network?.outbound === false && allow !== undefined) {
      throw new TypeError(`${place}.outbound is false, so it cannot reach the cluster for "allow"`);
    }
    const unknown = network?.names?.find((name) => !Object.hasOwn(names, name));
    if (unknown === undefined) continue;
    const hint = suggestion(unknown, Object.keys(names));
    throw new TypeError(`${place}.names has "${unknown}", which "names" lacks${hint}`);
  }
}

function checkCase(names: Names): void {
  const targets = new Map([["localhost", "the process itself"]]);
  for (const [name, { program }] of Object.entries(names)) {
    const other = targets.get(name.toLowerCase()) ?? program;
    if (other !== program) {
      throw new TypeError(`names.${name} already leads to ${other}: host names ignore case`);
    }
    targets.set(name.toLowerCase(), program);
  }
}

function checkOwnPrograms({ name: app, names = {}, programs }: NameFields): void {
  const own = Object.keys(programs).map((name) => `${app}/${name}`);
  for (const [name, { program }] of Object.entries(names)) {
    if (!program.startsWith(`${app}/`) || own.includes(program)) continue;
    const hint = suggestion(program, own);
    throw new TypeError(`names.${name}.program is "${program}": there is no such program${hint}`);
  }
}

function checkLoginPorts(application: NameFields): void {
  for (const [name, { http }] of Object.entries(application.programs)) {
    const url = (http as Partial<HttpOptions> | undefined)?.forwardAuth?.url;
    const target = url === undefined ? undefined : loginTargetOf(application, url);
    if (target === undefined || target.ports.includes(target.port)) continue;
    throw new TypeError(
      `programs.${name}.http.forwardAuth.url has port ${target.port}: add it to ` +
        `names.${target.names[0]}.ports`,
    );
  }
}
