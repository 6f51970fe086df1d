const POSIX_CLASSES: ReadonlyMap<string, string> = new Map(Object.entries({
  alnum: "0-9A-Za-z",
  alpha: "A-Za-z",
  ascii: "\\x00-\\x7f",
  blank: "\\t ",
  cntrl: "\\x00-\\x1f\\x7f",
  digit: "0-9",
  graph: "!-~",
  lower: "a-z",
  print: " -~",
  punct: "!-\\/:-@\\[-`\\{-~",
  space: "\\t-\\r ",
  upper: "A-Z",
  word: "\\w",
  xdigit: "0-9A-Fa-f",
}));

const ESCAPE = String.raw`\\(?:[pPux]\{[^}]*\}|[pP][A-Z]|U[\da-fA-F]{8}|[^])`;
const POSIX = String.raw`\[:\^?[a-z]+:\]`;
/** A character class. As in Python, a leading `]` is a literal if another one closes the class. */
const CLASS = String.raw`\[\^?(?:\](?=[^[]*\]))?(?:${POSIX}(?=[^]*\])|\\[^]|[^\]\\])*\]`;
const TOKEN = String.raw`${ESCAPE}|${CLASS}|\(\?(?:P<|P=\w+\)|#[^)]*\))|\{(?:\d+,?\d*|,\d+)\}|[^]`;
const MEMBER = new RegExp(`${ESCAPE}|${POSIX}|[^]`, "gu");
const SET = /^(\\[dwsp]|\[:)/i;

/**
 * Rewrites a pattern for the validator, which compiles it with the `u` flag. One that is valid with
 * that flag is unchanged. Others are read as JavaScript without it (zod), or as Python or Rust
 * (pydantic).
 *
 * @throws {SyntaxError} with the reason, if it has no equivalent.
 */
export function unicodePattern(source: string): string {
  if (faultOf(source) === undefined) return source;
  const [prefix = "", flags = ""] = /^\(\?([aimsux]+)\)/.exec(source) ?? [];
  const isVerbose = flags.includes("x");
  const tokens = new RegExp(isVerbose ? `#.*|${TOKEN}` : TOKEN, "gu");
  const body = source.slice(prefix.length)
    .replace(tokens, (token) => isVerbose && /^[#\s]/.test(token) ? "" : translate(token));
  const modifiers = flags.replace(/[aux]/g, "");
  const pattern = modifiers === "" ? body : `(?${modifiers}:${body})`;
  const fault = faultOf(body) ?? faultOf(pattern);
  if (fault === undefined) return pattern;
  const hint = /\(\?>|[*+?}]\+/.test(body)
    ? "atomic groups and possessive quantifiers are not supported"
    : /\(\?[a-z-]+[:)]/.test(pattern) && /group|flag/i.test(fault)
    ? "inline flags must be at the start, and need Deno or Node.js 23"
    : fault;
  throw new SyntaxError(hint);
}

function faultOf(pattern: string): string | undefined {
  try {
    return void new RegExp(pattern, "u");
  } catch (error) {
    return (error as Error).message.replace(/^.*: /s, "").toLowerCase();
  }
}

function translate(token: string): string {
  if (token === "\\A") return "(?<![^])";
  if (token === "\\Z" || token === "\\z") return "(?![^])";
  if (token.startsWith("\\")) return translateEscape(token);
  if (token.startsWith("[") && token.length > 1) return translateClass(token);
  if (token.startsWith("(?#")) return "";
  if (token.startsWith("(?P=")) return `\\k<${token.slice(4, -1)}>`;
  return token.replace("(?P<", "(?<").replace("{,", "{0,").replace(/^[{}\]]$/, "\\$&");
}

function translateEscape(token: string): string {
  const [, letter = "", rest = ""] = /^\\(.)\{?(.*?)\}?$/su.exec(token) ?? [];
  if (letter === "") return token;
  if (letter === "a") return "\\x07";
  if (!/[a-z\d]/i.test(letter)) return `\\u{${letter.codePointAt(0)?.toString(16)}}`;
  if (rest === "") return token;
  if (!/p/i.test(letter)) return `\\u{${rest}}`;
  const property = `\\${letter}{${rest}}`;
  return faultOf(property) === undefined ? property : `\\${letter}{Script=${rest}}`;
}

function translateClass(token: string): string {
  if (/(&&|--|~~)\[/.test(token)) throw new SyntaxError("set operations are not supported");
  const start = token.startsWith("[^") ? "[^" : "[";
  const members: string[] = token.slice(start.length, -1).match(MEMBER) ?? [];
  const translated = members.map((member, at) => {
    if (member.startsWith("\\")) return translateEscape(member);
    if (member.startsWith("[:")) {
      const range = POSIX_CLASSES.get(member.slice(2, -2));
      if (range === undefined) throw new SyntaxError(`${member} is not supported`);
      return range;
    }
    const isBesideSet = SET.test(members[at - 1] ?? "") || SET.test(members[at + 1] ?? "");
    return member === "]" || (member === "-" && isBesideSet) ? `\\${member}` : member;
  });
  return `${start}${translated.join("")}]`;
}
