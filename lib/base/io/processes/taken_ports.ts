/**
 * Explains a confusing "address in use" error. In a container image's private network, some ports
 * are already taken, because Muster forwards them to the node and to other programs.
 */
import type { OwnNetwork } from "../../core/mod.ts";

/** How servers report `EADDRINUSE`. */
const BIND_FAILURE =
  /\bin use\b|EADDRINUSE|AddrInUse|(?:not|n't|failed to|unable to) (?:bind|listen)/i;

/** A hint for the program's log, if this line of its output may report such a conflict. */
export function takenPortNote(line: string, network: OwnNetwork): string | undefined {
  if (!BIND_FAILURE.test(line)) return undefined;
  const taken = network.reachable()
    .map(({ port, inside = port, program = "the node" }) => ({ inside, program }))
    .filter(({ inside }) => inside !== network.listen);
  const numbers = line.match(/\d+/g)?.map(Number) ?? [];
  const named = taken.filter(({ inside }) => numbers.includes(inside));
  // Some servers do not print the port, so any forwarded port may be the cause.
  const suspects = named.length === 0 && /addr/i.test(line) ? taken : named;
  if (suspects.length === 0) return undefined;
  const list = suspects.map(({ inside, program }) => `port ${inside} leads to ${program}`);
  return `muster: in this image, ${list.join(", and ")}. To serve on such a port, set "listen" ` +
    "to it; for any other use, configure another port";
}
