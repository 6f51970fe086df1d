/** How `image` changes the programs of a file. The rules that need the image are the master's. */
import { isJsonObject, type JsonObject } from "../../../base/core/mod.ts";
import type { FieldReader, ProgramEntry } from "../../workers/configuration/mod.ts";
import type { ImageFields } from "./image_source.ts";

/** Stands in for the image's `CMD` during validation, which demands a command. */
const IMAGE_COMMAND: readonly string[] = ["CMD"];
/** Part of a word: in single quotes, in double quotes, escaped or plain. Else, one character. */
const PIECE = /'([^']*)'|"((?:[^"\\]|\\.)*)"|\\(.)|([^\s'"\\]+)|./gs;
/** What a shell would expand, except the port, which Muster does. */
const EXPANSION = /`|\$(?!PORT\b|\{PORT\})[\w({]/;

/**
 * Splits a command into words by a shell's rules for quoting.
 *
 * @throws {TypeError} naming `place`, if it seems to count on a shell.
 */
export function splitCommand(command: string, place: string): string[] {
  const words: string[] = [];
  let isInWord = false;
  for (const [piece, single, double, escaped, plain] of command.matchAll(PIECE)) {
    const text = single ?? double?.replaceAll(/\\([$`"\\])/g, "$1") ?? escaped ?? plain;
    if (text === undefined && piece.trim() !== "") {
      throw new TypeError(`${place} has an unfinished ${piece}`);
    }
    const isScript = /^-\w*c$/.test(words.at(isInWord ? -2 : -1) ?? "");
    const expanded = plain ?? (isScript ? "" : double?.replaceAll(/\\./gs, "")) ?? "";
    if (/[|&;<>]/.test(plain ?? "") || EXPANSION.test(expanded)) {
      throw new TypeError(
        `${place} has ${piece}, but with "image" no shell runs it: write ["sh", "-c", "…"]`,
      );
    }
    if (text !== undefined) words.push(isInWord ? words.pop() + text : text);
    isInWord = text !== undefined;
  }
  if (words.length === 0) throw new TypeError(`${place} is empty`);
  return words;
}

/** The programs of an `image` with a `command` each, as words. What is invalid is left as it is. */
export function withImageCommands(programs: JsonObject): JsonObject {
  const entries = Object.entries(programs).map(([name, entry]) => {
    if (!isJsonObject(entry) || "static" in entry) return [name, entry];
    const { command = IMAGE_COMMAND } = entry;
    const place = `programs.${name}.command`;
    return [name, {
      ...entry,
      command: typeof command === "string" ? splitCommand(command, place) : command,
    }];
  });
  return Object.fromEntries(entries);
}

/** Rejects the fields of a program that need an image, or do not work in one. */
export function checkImageFields(
  fields: FieldReader<ProgramEntry>,
  { image, runtime }: ImageFields,
): void {
  const { listen, user, http, tcp, etcd } = fields.given;
  if (user !== undefined && (image ?? runtime) === undefined) {
    throw fields.wrong("user", 'it applies only with "image" or "runtime"');
  }
  if (listen !== undefined && image === undefined) {
    throw fields.wrong("listen", 'it applies only with "image"; other programs listen on $PORT');
  }
  if (listen !== undefined && !http && !tcp) {
    throw fields.wrong("listen", 'add "http" for a public port, or "tcp" for a private one');
  }
  if (image !== undefined && (etcd || tcp?.primary !== undefined)) {
    const rule = 'a replicated program needs the host\'s network: use "runtime", not "image"';
    throw fields.wrong(etcd ? "etcd" : "tcp", rule);
  }
}
