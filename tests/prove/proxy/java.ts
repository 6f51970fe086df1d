/** Java's `HttpClient`, which by default asks for an upgrade to h2c, even with a body. */
import { HTTP, HTTPS } from "./ports.ts";
import type { Check } from "./site.ts";

export function java(): Check[] {
  const source = `${import.meta.dirname}/Client.java`;
  return [{
    name: "Java",
    run: (site) =>
      site.withProxy(() => site.shell(`java "$1" ${HTTP} ${HTTPS} ${site.checksum}`, source)),
  }];
}
