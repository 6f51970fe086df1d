/**
 * Tells which values have come from variables. A value is *written* if the Compose files alone give
 * it, with no variable set. Any other counts as secret, so a mistake here errs on the safe side.
 */
import type { JsonObject } from "../../../base/core/mod.ts";
import { itemsOf, objectOf, type VariableUse } from "../model/mod.ts";

/** An escaped `$`, the start of `${NAME` with its operator, a plain `$NAME`, or a brace. */
const TOKEN = /(\$\$|\$\{\w+(?::?[-+?])?|\$[A-Za-z_]\w*|[{}])/;
/** An item of a YAML list that is only a name. */
const BARE_NAME = /(?:-\s|[[,])\s*["']?([\w.-]+)["']?(?=\s*(?:[#,\]]|$))/gm;

/** What a string of a Compose file gives if no variable is set: only the defaults are left. */
export function withDefaults(template: string): string {
  /** The tokens that have opened a brace, outermost first. */
  const open: string[] = [];
  let result = "";
  const append = (text: string) => {
    if (open.every((token) => token === "{" || token.endsWith("-"))) result += text;
  };
  for (const token of template.split(TOKEN)) {
    if (token === "}") {
      const opener = open.pop() ?? "{";
      if (opener === "{") append(token);
    } else if (token === "{") {
      append(token);
      open.push(token);
    } else if (token.startsWith("${")) open.push(token);
    else if (token === "$$") append("$");
    else if (!/^\$[A-Za-z_]/.test(token)) append(token);
  }
  return result;
}

/** The names of the variables that a string uses. */
export function variablesIn(text: string): Set<string> {
  const matches = text.replaceAll("$$", " ").matchAll(/\$\{?([A-Za-z_]\w*)/g);
  return new Set(Array.from(matches, ([, name]) => String(name)));
}

/**
 * Even without interpolation, the parser gives a bare `- NAME` its value: Compose 2.26 always, and
 * later versions in an included file. This removes such entries, which are not written.
 *
 * @param text the contents of the Compose files, but not of the files that they include or extend.
 */
export function withoutPassedValues(raw: JsonObject, text: string): JsonObject {
  const { environment } = raw;
  if (!Array.isArray(environment)) return raw;
  const bareNames = new Set(Array.from(text.matchAll(BARE_NAME), ([, name]) => name));
  const usesOtherFiles = /\b(include|extends)["']? *:/.test(text);
  const isWritten = (line: string) => {
    const [name = ""] = line.split("=");
    if (bareNames.has(name)) return text.includes(line);
    return !usesOtherFiles || text.includes(line.slice(name.length + 1));
  };
  return { ...raw, environment: environment.map(String).filter(isWritten) };
}

/**
 * Finds the values of a service that variables have supplied.
 *
 * @param raw the service before interpolation. If the parser cannot print that, this is the text of
 * the files, and the whole environment counts as secret.
 */
export function variableUseOf(service: JsonObject, raw: JsonObject | string): VariableUse {
  const sourceOf = (pick: (service: JsonObject) => unknown) =>
    typeof raw === "string" ? raw : pick(raw);
  const names = (pick: (service: JsonObject) => unknown) =>
    unwrittenNames(pick(service), sourceOf(pick));
  const words = (pick: (service: JsonObject) => unknown) =>
    unwrittenWords(pick(service), sourceOf(pick));
  return {
    environment: names(({ environment }) => environment),
    buildArgs: names(({ build }) => objectOf(build)["args"]),
    command: words(({ command }) => command),
    entrypoint: words(({ entrypoint }) => entrypoint),
    // Word 0 is no secret: it is `CMD` or `CMD-SHELL`, which the parser may have added itself.
    healthcheck: words(({ healthcheck }) => objectOf(healthcheck)["test"]).filter((at) => at > 0),
  };
}

/** `source` is an object, or an array of `NAME=VALUE`. An empty value has nothing to hide. */
function unwrittenNames(variables: unknown, source: unknown): string[] {
  const lines = Array.isArray(source)
    ? source.map(String)
    : Object.entries(objectOf(source)).map(([name, value]) => `${name}=${value ?? ""}`);
  const written = new Set(lines.map(withDefaults));
  return Object.entries(objectOf(variables))
    .filter(([name, value]) => value !== null && value !== "" && !written.has(`${name}=${value}`))
    .map(([name]) => name);
}

/** `source` is an array of words, or a string that the parser has split after interpolation. */
function unwrittenWords(command: unknown, source: unknown): number[] {
  const templates = itemsOf(source).map(String);
  if (templates.length > 0 && variablesIn(templates.join(" ")).size === 0) return [];
  const written = withoutSyntax(templates.map(withDefaults).join(" "));
  return itemsOf(command).flatMap((word, at) =>
    word === "" || written.includes(withoutSyntax(String(word))) ? [] : at
  );
}

/** Removes quoting, and puts one space around each word, so that only whole words match. */
function withoutSyntax(text: string): string {
  return ` ${text.replaceAll(/["'\\]/g, "")} `.replaceAll(/[\s,[\]]+/g, " ");
}
