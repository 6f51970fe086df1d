/** The rules between a program's `tcp`, `ports` and `listen`. */
import type { PortsPlan } from "../program_options.ts";
import type { FieldReader } from "./field_reader.ts";
import type { ProgramEntry } from "./fields.ts";

/** Throws if another field conflicts with `tcp` or `ports`. */
export function checkPortFields(fields: FieldReader<ProgramEntry>): void {
  const { http, tcp, ports, protocol } = fields.given;
  if (tcp && http) {
    const rule = 'a program has one $PORT: use "tcp" or "http"';
    throw fields.wrong("tcp", `${rule}; with "image", further ports go in "ports"`);
  }
  if ((tcp || (ports && !http)) && (protocol ?? "none") !== "none") {
    throw fields.wrong("protocol", `a program with "${tcp ? "tcp" : "ports"}" is a daemon`);
  }
}

/** The ports inside a program's image that get routes, if it has any. */
export function portsPlanOf({ tcp, ports, listen }: ProgramEntry): PortsPlan | undefined {
  if (ports === undefined && (tcp === undefined || listen === undefined)) return undefined;
  const listed = (ports ?? []).map((port) => typeof port === "number" ? port : port.listen);
  if (listen === undefined) return { numbers: [...new Set(listed)] };
  return { numbers: [...new Set([listen, ...listed])], listen };
}
