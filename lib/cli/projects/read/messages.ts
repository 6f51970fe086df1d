/** Turns the warnings and errors of `docker compose config` into messages without secrets. */
import { type JsonObject, Masker } from "../../../base/core/mod.ts";
import { deployedServicesOf, sectionOf } from "./parser_output.ts";
import { variablesIn } from "./variables.ts";

const UNSET = /The \\?"(\w+)\\?" variable is not set/g;
const WARNING = /^time=\S+ level=warning |^WARN\[/;
/** After its path, an error about an environment file quotes that file's contents. */
const ENV_FILE_ERROR = /failed to (?:read|load) (?:env file )?(.+?): (line \d+)?/;
/** A key of the specification that an older parser refuses. Its words depend on its version. */
const NEW_KEY = /additional propert(?:y|ies) .*?\b(umask|use_service_name_alias|jobs)\b/i;

/**
 * Why the parser has failed.
 *
 * @param values the values of the files' variables. They are masked, since an error may quote them.
 */
export function failureText(stderr: string, values: readonly string[]): string {
  const text = stderr.split("\n").filter((line) => !WARNING.test(line)).join("\n").trim();
  const [, path, line = "a line"] = ENV_FILE_ERROR.exec(text) ?? [];
  const quotesFile = path !== undefined && !/^[^\n]*: (open|stat) \//.test(text);
  if (quotesFile) return `${line} of ${path} is not NAME=VALUE, or has an unfinished quote or \${`;
  if (/^cannot override x-muster\S*$/.test(text)) {
    return `${text}: write !override before its value`;
  }
  const [, key] = NEW_KEY.exec(text) ?? [];
  const advice = key ? `. If it is in the right place, upgrade Docker Compose: 5.8 has ${key}` : "";
  // After this advice, the parser quotes the whole value, which may be a password with a `$`.
  const unquoted = text.replace(/(?<=escape any \$ with another \$)[^]*/, "");
  // Parts are masked too: the parser splits a port or volume at its colons, and quotes one part.
  const parts = values.flatMap((value) => [value, ...value.split(":")]);
  const masked = new Masker(parts).mask(unquoted).replaceAll(/\s*\n\s*/g, " ");
  return masked ? masked + advice : "Docker Compose has failed";
}

/** The texts in which a variable can be used. */
export interface VariableSources {
  /** The interpolated project. */
  readonly json: JsonObject;
  /** The same before interpolation, if the parser can give that. */
  readonly raw: JsonObject | undefined;
  /** The text of the Compose files. */
  readonly text: string;
}

/**
 * Explains the unset variables that the parser has warned of, unless nothing deployed uses them.
 */
export function unsetText(stderr: string, sources: VariableSources): string | undefined {
  const unset = new Set(Array.from(stderr.matchAll(UNSET), ([, name]) => String(name)));
  const known = variablesIn(`${sources.text} ${JSON.stringify(sources.raw)}`);
  const needed = unset.intersection(known).difference(unusedVariables(sources));
  if (needed.size > 0) {
    const names = [...needed].sort();
    return `it uses variables that are not set: ${names.join(", ")}. Set them in .env or in the ` +
      `environment; ${names[0]}= sets an empty value. Write $$ for a $ that the program should see`;
  }
  if (unset.isSubsetOf(known)) return undefined;
  // The variable is not named here, because its name is probably the end of a password with a `$`.
  return "a value in .env or an env_file uses a variable that is not set. If a password has a $, " +
    "put it in single quotes. docker compose config shows the name";
}

/** The variables that occur only in services that are not deployed. */
function unusedVariables({ json, raw }: VariableSources): Set<string> {
  const deployed = new Map(deployedServicesOf(json));
  const services = sectionOf(raw, "services");
  const skipped = services.filter(([name]) => !deployed.has(name));
  const rest = { ...raw, services: services.filter(([name]) => deployed.has(name)) };
  return variablesIn(JSON.stringify(skipped)).difference(variablesIn(JSON.stringify(rest)));
}
