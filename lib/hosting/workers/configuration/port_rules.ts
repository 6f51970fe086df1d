/** The rules between a program's `tcp`, `ports` and `listen`. */
import { isLoopback } from "../../../base/core/mod.ts";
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

/**
 * The ports inside a program's image to which the proxy relays connections, if it has any. `listen`
 * is the main one, and a `bind` address other than loopback publishes a port to outside clients.
 */
export function portsPlanOf({ tcp, ports, listen }: ProgramEntry): PortsPlan | undefined {
  if (ports === undefined && (!tcp || (listen ?? tcp.bind) === undefined)) return undefined;
  const listed = (ports ?? []).map((port) => typeof port === "number" ? port : port.listen);
  const published = [tcp, ...ports ?? []].filter((each) => typeof each === "object")
    .filter(({ bind }) => bind !== undefined && !isLoopback(bind));
  if (listen === undefined) return { numbers: [...new Set(listed)], published };
  return { numbers: [...new Set([listen, ...listed])], published, listen };
}
