/**
 * Reads and validates the programs of a `services.json` that has a container `image`. The checks
 * that need the image's own configuration run later, in `master/checks/image_use.ts`.
 */
import { isJsonObject, type JsonObject } from "../../../base/core/mod.ts";
import type { FieldReader, ProgramEntry } from "../../workers/configuration/mod.ts";
import type { ImageFields } from "./image_source.ts";

/** The fields that say how a program runs in its image. */
const PROCESS_FIELDS = [
  "entrypoint",
  "substitute",
  "setPort",
  "stopGroup",
  "processOne",
  "umask",
  "healthcheck",
  "network",
] as const;
/** Stands in for the image's `CMD` during validation, which demands a command. */
const IMAGE_COMMAND: readonly string[] = ["CMD"];
/**
 * Matches the next piece of a command. Its groups capture single-quoted, double-quoted, escaped and
 * plain text. A match without a group is whitespace, or an unfinished quote or escape.
 */
const PIECE = /'([^']*)'|"((?:[^"\\]|\\.)*)"|\\(.)|([^\s'"\\]+)|./gs;
/** A variable or command substitution, which needs a shell. Muster expands only `$PORT` itself. */
const EXPANSION = /`|\$(?!PORT\b|\{PORT\})[\w({]/;

/**
 * Splits a command into words by a shell's rules for quoting.
 *
 * @param substituted the names whose `${NAME}` needs no shell, because a secret replaces it.
 * @throws {TypeError} if the command seems to need a shell. `place` names the field in the message.
 */
export function splitCommand(
  command: string,
  place: string,
  substituted: readonly unknown[] = [],
): string[] {
  const withoutSecrets = (text: string | undefined) =>
    text?.replaceAll(/\$\{(\w+)\}/g, (whole, name) => substituted.includes(name) ? "-" : whole);
  const words: string[] = [];
  let isInWord = false;
  for (const [piece, single, double, escaped, plain] of command.matchAll(PIECE)) {
    const text = single ?? double?.replaceAll(/\\([$`"\\])/g, "$1") ?? escaped ?? plain;
    if (text === undefined && piece.trim() !== "") {
      throw new TypeError(`${place} has an unfinished ${piece}`);
    }
    const previousWord = words.at(isInWord ? -2 : -1) ?? "";
    if (
      needsShell({ plain: withoutSecrets(plain), double: withoutSecrets(double) }, previousWord)
    ) {
      throw new TypeError(
        `${place} has ${piece}, but with "image" no shell runs it: write ["sh", "-c", "…"]`,
      );
    }
    if (text !== undefined) {
      const wordSoFar = isInWord ? words.pop() : "";
      words.push(wordSoFar + text);
    }
    isInWord = text !== undefined;
  }
  if (words.length === 0) throw new TypeError(`${place} is empty`);
  return words;
}

/** Whether a plain or double-quoted piece of a command has syntax that only a shell interprets. */
function needsShell(
  { plain, double }: Record<"plain" | "double", string | undefined>,
  previousWord: string,
): boolean {
  if (plain !== undefined) return /[|&;<>]/.test(plain) || EXPANSION.test(plain);
  // In `sh -c "…"`, the command starts its own shell, which expands the quoted script.
  const isScript = /^-\w*c$/.test(previousWord);
  if (double === undefined || isScript) return false;
  const withoutEscapes = double.replaceAll(/\\./gs, "");
  return EXPANSION.test(withoutEscapes);
}

/**
 * Gives each program of an `image` its `command` and `entrypoint` as arrays of words. Invalid
 * entries are left as they are, for validation to report.
 */
export function withImageCommands(programs: JsonObject): JsonObject {
  const entries = Object.entries(programs).map(([name, entry]) => {
    if (!isJsonObject(entry) || "static" in entry) return [name, entry];
    const { command = IMAGE_COMMAND } = entry;
    const split = ["command", "entrypoint"].flatMap((field) => {
      const given = entry[field];
      if (typeof given !== "string") return [];
      const substituted = [entry["substitute"]].flat();
      return [[field, splitCommand(given, `programs.${name}.${field}`, substituted)]];
    });
    return [name, { ...entry, command, ...Object.fromEntries(split) }];
  });
  return Object.fromEntries(entries);
}

/** Rejects the fields of a program that need an image, or do not work in one. */
export function checkImageFields(
  fields: FieldReader<ProgramEntry>,
  { image, runtime, users }: ImageFields,
): void {
  const { listen, user, http, tcp, ports, etcd } = fields.given;
  const needsImage = PROCESS_FIELDS.find((field) => fields.given[field] !== undefined);
  if (needsImage !== undefined && image === undefined) {
    throw new TypeError(`${fields.placeOf(needsImage)} applies only with "image"`);
  }
  if (user !== undefined && (image ?? runtime) === undefined) {
    throw fields.wrong("user", 'it applies only with "image" or "runtime"');
  }
  for (const name of ["userGroups", "directories", "hostname"] as const) {
    if (fields.given[name] === undefined || users === "image") continue;
    throw fields.wrong(name, 'it applies only with "users": "image"');
  }
  if (listen !== undefined && image === undefined) {
    throw fields.wrong("listen", 'it applies only with "image"; other programs listen on $PORT');
  }
  if (ports !== undefined && image === undefined) {
    throw fields.wrong("ports", 'it applies only with "image"; use "http" or "tcp"');
  }
  if (tcp?.bind !== undefined && image === undefined) {
    throw fields.wrong("tcp", '"bind" applies only with "image"');
  }
  if (listen !== undefined && !http && !tcp && !ports) {
    throw fields.wrong("listen", 'add "http" for a public port, or "tcp" for a private one');
  }
  if (image !== undefined && (etcd || tcp?.primary !== undefined)) {
    const rule = 'a replicated program needs the host\'s network: use "runtime", not "image"';
    throw fields.wrong(etcd ? "etcd" : "tcp", rule);
  }
}
