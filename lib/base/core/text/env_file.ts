import { decodeFile, NOT_TEXT } from "./file_text.ts";
import { ENV_FILE_BYTES } from "../limits.ts";
import { adviceFor, type Mistake } from "./mistakes.ts";

/** Blank space and comment lines. */
const SKIPPED = /\s+|#[^\n]*/y;
const ASSIGNMENT = /(?:export[ \t]+)?([A-Za-z_][\w.-]*)[ \t]*=/y;
/** A backslash in double quotes, or `${NAME}`. An opening `${` alone matches too, to be refused. */
const SUBSTITUTION = /\\([^])|\$\{(?:([A-Za-z_][\w.-]*)\})?/g;
const ESCAPES: Readonly<Record<string, string>> = {
  n: "\n",
  r: "\r",
  t: "\t",
  '"': '"',
  "\\": "\\",
  $: "$",
  "\n": "",
};

/** Lines of the other formats that variables are kept in. */
const OTHER_FORMATS: readonly Mistake[] = [
  { pattern: /^=== /, advice: "for Heroku, use the output of heroku config --shell" },
  { pattern: /^([\w.-]+:(\s|$)|- |---$)/, advice: "this looks like YAML" },
  { pattern: /^\[[\w -]+\]/, advice: "leave out the heading of the section" },
  { pattern: /^[{[]/, advice: "this looks like JSON" },
  { pattern: /^((setx?|env|declare|-e) |\$env:)/i, advice: "only export may come before the name" },
  { pattern: /^(export )?[A-Z_][A-Z\d_]*\s*$/, advice: "no value is taken from the environment" },
];

/**
 * Parses a `.env` file: `NAME=value` lines, with optional `export`, and `#` comments. Quoted values
 * may span lines. Single quotes and backticks keep their contents as written, and double quotes
 * have escapes. Outside of the former, `${NAME}` is an earlier variable of the file. The last
 * assignment to a name wins.
 *
 * `parseEnv` of `node:util` is not used: it silently skips bad lines and cuts `a#b` to `a`.
 *
 * @param content the file's bytes, or its text.
 * @throws {SyntaxError} starting with `line N:` if a line is at fault. It never quotes the file.
 */
export function parseEnvFile(content: Uint8Array | string): Record<string, string> {
  if (content.length > ENV_FILE_BYTES) throw tooLarge();
  const decoded = typeof content === "string" ? content : decodeFile(content);
  const text = decoded.replace(/\r\n?/g, "\n");
  const fault = (at: number, why: string) =>
    new SyntaxError(`line ${text.slice(0, at).split("\n").length}: ${why}`);
  // U+FFFD is what an editor leaves of a password that it read in the wrong encoding.
  const unreadable = text.search(/[\0\ufffd]/);
  if (unreadable !== -1) throw fault(unreadable, NOT_TEXT);

  const variables = new Map<string, string>();
  let size = text.length;
  /** `start` is the value's position in the text. */
  const substitute = (value: string, start: number, hasEscapes: boolean) =>
    value.replace(SUBSTITUTION, (all, escaped?: string, name?: string, offset = 0) => {
      if (escaped !== undefined) return (hasEscapes ? ESCAPES[escaped] : undefined) ?? all;
      const earlier = variables.get(name ?? "");
      if (earlier === undefined) {
        const advice = name === undefined
          ? "defaults are not supported, and single quotes keep a value as written"
          : "put the value in single quotes to keep it as written";
        throw fault(start + offset, `\${...} must name a variable set above; ${advice}`);
      }
      if ((size += earlier.length) > ENV_FILE_BYTES) throw tooLarge();
      return earlier;
    });

  for (let at = 0; at < text.length;) {
    const skipped = matchAt(SKIPPED, text, at);
    if (skipped !== null) {
      at += skipped[0].length;
      continue;
    }
    const [assignment, name] = matchAt(ASSIGNMENT, text, at) ?? [];
    if (assignment === undefined || name === undefined) {
      const advice = adviceFor(restOfLine(text, at), OTHER_FORMATS) ??
        "a value with several lines needs quotes";
      throw fault(at, `expected NAME=value; ${advice}`);
    }
    at += assignment.length;
    const rest = restOfLine(text, at);
    const open = at + rest.length - rest.trimStart().length;
    const quote = text.charAt(open);
    if (/[“‘]/.test(quote)) throw fault(at, "the value starts with a curly quote; use \" or '");
    if (!/["'`]/.test(quote)) {
      variables.set(name, substitute(withoutComment(rest), at, false));
      at += rest.length;
      continue;
    }
    const close = closingQuote(text, open);
    if (close === -1) throw fault(at, "the quote is never closed");
    const after = restOfLine(text, close + 1);
    if (!/^\s*(?:#|$)/.test(after)) {
      throw fault(at, "text follows the closing quote; is a quote missing, or one too many?");
    }
    const quoted = text.slice(open + 1, close);
    variables.set(name, quote === '"' ? substitute(quoted, open + 1, true) : quoted);
    at = close + 1 + after.length;
  }
  return Object.fromEntries(variables);
}

function matchAt(pattern: RegExp, text: string, at: number): RegExpExecArray | null {
  pattern.lastIndex = at;
  return pattern.exec(text);
}

function restOfLine(text: string, at: number): string {
  const end = text.indexOf("\n", at);
  return text.slice(at, end === -1 ? undefined : end);
}

/** As in a shell, `#` starts a comment only after a space, so passwords and URLs keep theirs. */
function withoutComment(line: string): string {
  const comment = line.search(/\s#/);
  return (comment === -1 ? line : line.slice(0, comment)).trim();
}

function closingQuote(text: string, open: number): number {
  for (let at = open + 1; at < text.length; at++) {
    if (text[at] === text[open]) return at;
    if (text[at] === "\\" && text[open] === '"') at++;
  }
  return -1;
}

function tooLarge(): SyntaxError {
  return new SyntaxError(`larger than ${ENV_FILE_BYTES / 2 ** 20} MiB`);
}
