import { endOfString } from "../../../base/core/mod.ts";

/** The fields that say what a worker's message is about. */
export interface Envelope {
  /** Its first `type`. */
  type: string | undefined;
  /** Its first `id`, also if that is in quotes. */
  id: number | undefined;
}

const FIELD = /"type"\s*:\s*"([^"]{1,64})"|"id"\s*:\s*"?(\d{1,15})\b/y;
/** Both fields at the end of a line, where they are whatever is wrong before them. */
const TRAILING_FIELDS = /(?:,\s*(?:"type"\s*:\s*"\w+"|"id"\s*:\s*\d+)\s*){1,2}\}\s*$/;
const TRAILING_CHARACTERS = 100;

/** Finds the top-level `type` and `id` of the first object in a line, which need not be JSON. */
export function envelopeOf(line: string): Envelope {
  const found = scan(line);
  if (found.type !== undefined && found.id !== undefined) return found;
  const tail = scan(`{${TRAILING_FIELDS.exec(line.slice(-TRAILING_CHARACTERS))?.[0] ?? ""}`);
  return { type: found.type ?? tail.type, id: found.id ?? tail.id };
}

function scan(line: string): Envelope {
  const found: Envelope = { type: undefined, id: undefined };
  for (let at = line.search(/\{\s*[",]/), depth = 0; at >= 0 && at < line.length; at++) {
    const sign = line[at];
    if (sign === "{" || sign === "[") depth++;
    else if (sign === "}" || sign === "]") {
      if (--depth === 0) break;
    } else if (sign === '"') {
      FIELD.lastIndex = at;
      const [, type, id] = (depth === 1 && FIELD.exec(line)) || [];
      found.type ??= type;
      if (id !== undefined) found.id ??= Number(id);
      if (found.type !== undefined && found.id !== undefined) break;
      at = endOfString(line, at);
    }
  }
  return found;
}
