/**
 * Generates a `services.json` from a Dockerfile's `EXPOSE` and `VOLUME` instructions, for `muster
 * init`. The base image is not pulled, so its ports and volumes are unknown until a deploy.
 */
import { posix } from "node:path";
import { isInteger, isWithin, type JsonObject } from "../../../base/core/mod.ts";

/** What a stage of a Dockerfile sets. */
interface Stage {
  readonly ports: Set<number>;
  readonly volumes: Set<string>;
  readonly variables: Map<string, string>;
}

/** The usual file names of a Dockerfile. */
export const DOCKERFILES: readonly string[] = ["Dockerfile", "Containerfile"];

/** The public port if the Dockerfile exposes no port, or a privileged one (below 1024). */
const PUBLIC_PORT = 3_000;

/** Characters that are kept of a variable: a path fits, and `A=$A$A` cannot grow for ever. */
const VALUE_CHARACTERS = 4_096;

/** An escaped character, or a string in quotes. */
const QUOTED = String.raw`\\.|'[^']*'|"(?:\\.|[^"\\])*"`;
/** `$NAME`, `${NAME}`, `${NAME:-WORD}` or `${NAME:+WORD}`. */
const VARIABLE = String.raw`\$(?:\w+|\{\w+(?::?[-+][^}]*)?\})`;
const WORD = new RegExp(String.raw`(?:${QUOTED}|\S)+`, "g");
const SPECIAL = new RegExp(`${QUOTED}|${VARIABLE}`, "g");
const SPECIAL_IN_QUOTES = new RegExp(String.raw`\\["$\\]|${VARIABLE}`, "g");

/** Returns an application with one web program, and notes on what the user should check. */
export function dockerfileApplication(
  name: string,
  dockerfile: string,
  text: string,
  domain?: string,
): { file: JsonObject; notes: string[] } {
  const stage = lastStage(text);
  const [listen, ...others] = stage.ports;
  const port = listen !== undefined && listen >= 1_024 ? listen : PUBLIC_PORT;
  const volumes = volumesAt([...stage.volumes]);
  const web = { ...listen !== undefined && { listen }, http: { port, forward: true } };
  const place = domain === undefined ? `on port ${port}` : `at ${domain}`;
  const notes = [
    `The program web is served ${place}. If it is no web server, replace its "http"`,
  ];
  if (listen === undefined) {
    notes.push(
      `${dockerfile} exposes no port: set "listen" to the server's, unless the base image exposes it`,
    );
  }
  if (others.length > 0) {
    notes.push(`"listen" is ${listen}, but ${dockerfile} also exposes ${others.join(", ")}`);
  }
  if (stage.volumes.size > 0) notes.push('With "volumes", it runs on one member');
  else {
    notes.push(
      "Every restart discards the files that it writes. To keep a database or uploads, add " +
        '"volumes": {"data": {"path": "/app/storage"}} with their directory',
    );
  }
  const file = {
    name,
    image: { dockerfile },
    ...stage.volumes.size > 0 && { volumes },
    programs: { web },
  };
  return { file, notes };
}

/** The settings of the final build stage, including those inherited from earlier stages. */
function lastStage(text: string): Stage {
  const stages = new Map<string, Stage>();
  const beforeFrom: Stage = { ports: new Set(), volumes: new Set(), variables: new Map() };
  let stage = beforeFrom;
  for (const line of instructionsOf(text)) {
    const [, instruction = "", rest = ""] = /^(\S*)\s*(.*)/.exec(line.trim()) ?? [];
    // As in Docker, an instruction does not see the variables that it sets itself.
    const variables = new Map(stage.variables);
    const words = wordsOf(rest).map((word) => expanded(word, variables));
    switch (instruction.toUpperCase()) {
      case "FROM": {
        const [base = "", , alias] = words.filter((word) => !word.startsWith("--"));
        stage = structuredClone(stages.get(base.toLowerCase()) ?? beforeFrom);
        if (alias !== undefined) stages.set(alias.toLowerCase(), stage);
        break;
      }
      case "ARG":
      case "ENV":
        for (const [name, value] of assignmentsOf(rest)) {
          stage.variables.set(name, expanded(value, variables).slice(0, VALUE_CHARACTERS));
        }
        break;
      case "EXPOSE":
        for (const word of words.flatMap((word) => word.split(/\s+/))) {
          const port = Number(word.replace(/\/tcp$/i, ""));
          if (isInteger(port, 1, 65_535)) stage.ports.add(port);
        }
        break;
      case "VOLUME":
        for (const path of words.filter((word) => !word.includes("$"))) {
          stage.volumes.add(posix.resolve("/", path));
        }
    }
  }
  return stage;
}

/** Parses `NAME=VALUE …`, or the older form `NAME VALUE`. The values are not expanded yet. */
function assignmentsOf(text: string): [name: string, value: string][] {
  const [, name, value = ""] = /^([^\s=]+)\s+(.*)/.exec(text) ?? [];
  if (name !== undefined) return [[name, value]];
  return wordsOf(text).filter((word) => word.includes("=")).map((word) => {
    const equals = word.indexOf("=");
    return [word.slice(0, equals), word.slice(equals + 1)];
  });
}

/** Splits a Dockerfile into instructions, one string each. */
function instructionsOf(text: string): string[] {
  const withoutComments = text.replaceAll("\r", "").replace(/^[ \t]*#.*\n?/gm, "");
  const withoutHeredocs = withoutComments.replace(/<<-?["']?(\w+)["']?.*\n[^]*?^\t*\1$/gm, "");
  const withJoinedLines = withoutHeredocs.replace(/\\[ \t]*\n+/g, "");
  return withJoinedLines.split("\n");
}

/** Splits arguments in shell or JSON form into words, which keep their quotes and escapes. */
function wordsOf(text: string): string[] {
  if (!/^\[.*\]$/.test(text)) return text.match(WORD) ?? [];
  try {
    return (JSON.parse(text) as unknown[]).map(String);
  } catch {
    // Such as `['/a', '/b']`, whose meaning is clear.
    return text.slice(1, -1).replaceAll(",", " ").match(WORD) ?? [];
  }
}

/** Removes a word's quoting, and expands the known variables. Their values are taken literally. */
function expanded(word: string, variables: ReadonlyMap<string, string>): string {
  const valueOf = (reference: string): string => {
    const [, name = "", colon, operator, other = ""] = /(\w+)(?:(:?)([-+])(.*)\}$)?/
      .exec(reference) ?? [];
    const value = variables.get(name);
    const isSet = value !== undefined && (value !== "" || !colon);
    if (operator === "+") return isSet ? expanded(other, variables) : "";
    return operator === "-" && !isSet ? expanded(other, variables) : value ?? reference;
  };
  return word.replace(SPECIAL, (part) => {
    if (part.startsWith("$")) return valueOf(part);
    if (part.startsWith("\\")) return part.slice(1);
    if (part.startsWith("'")) return part.slice(1, -1);
    return part.slice(1, -1)
      .replace(SPECIAL_IN_QUOTES, (each) => each.startsWith("$") ? valueOf(each) : each.slice(1));
  });
}

/** Declares a volume for each path that is not inside another, named after its last component. */
function volumesAt(paths: readonly string[]): JsonObject {
  const volumes = new Map<string, JsonObject>();
  for (const path of paths) {
    if (paths.some((top) => top !== path && isWithin(path, top))) continue;
    const stem = posix.basename(path).toLowerCase().match(/[a-z0-9]+/g)?.join("-").slice(0, 40) ??
      "data";
    volumes.set(volumes.has(stem) ? `${stem}_${volumes.size + 1}` : stem, { path });
  }
  return Object.fromEntries(volumes);
}
