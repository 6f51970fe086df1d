import { SAXParser } from "npm:sax@2.0.3";
import { SETTINGS, XML_DEPTH } from "./limits.ts";
import { faultAt } from "./reader.ts";
import type { Setting } from "./report.ts";

/** The name of a reference to an entity that the document declares. */
export const ENTITY_REFERENCE = "&entity;";

/** Hints for the parser's messages, which name only the symptom. */
const ADVICE: Readonly<Record<string, string>> = {
  "Invalid character in entity name": "write & as &amp;",
  "Invalid character entity": "write & as &amp; (entities of the DOCTYPE are not expanded)",
  "Unencoded <": "in text, write < as &lt;",
  "Unquoted attribute value": 'expected name="value"',
};

/** An element that is being read. */
interface OpenElement extends Setting {
  value: string;
  readonly parts: Setting[];
}

/**
 * Parses an XML document, and returns its root. An element has a name like `<server>`, and its
 * trimmed text as its value. Its parts are its attributes, then its children. A DOCTYPE is skipped:
 * no file is read, and a reference to one of its entities becomes a part, unexpanded.
 *
 * @throws {SyntaxError} starting with `line N:`. It never quotes a value.
 */
export function parseXml(text: string): Setting {
  const options = { locations: true, strictEntities: true, maxBufferLength: Infinity };
  const parser = new SAXParser(true, options);
  const document: OpenElement = { name: "", value: "", line: 1, parts: [] };
  const open: OpenElement[] = [];
  const current = () => open.at(-1) ?? document;
  let isInTag = false;
  let settings = 0;

  /** The parser counts lines from 0. */
  function add(name: string, value: string, lineIndex: number = parser.line): OpenElement {
    const setting = { name, value, line: lineIndex + 1, parts: [] };
    if (++settings > SETTINGS) {
      throw faultAt(setting.line, `a file may have at most ${SETTINGS} settings`);
    }
    current().parts.push(setting);
    return setting;
  }

  parser.onopentagstart = ({ name, start }: { name: string; start?: { line: number } }) => {
    isInTag = true;
    if (open.push(add(`<${name}>`, "", start?.line)) <= XML_DEPTH) return;
    throw faultAt(current().line, `elements may be nested at most ${XML_DEPTH} deep`);
  };
  parser.onattribute = (attribute: { name: string; value: string; start?: { line: number } }) =>
    add(attribute.name, attribute.value, attribute.start?.line);
  parser.onopentag = () => isInTag = false;
  parser.ontext = parser.oncdata = (piece: string) => current().value += piece;
  parser.onclosetag = () => {
    current().value = current().value.trim();
    open.pop();
  };
  parser.onerror = ({ message }: Error) => {
    // After a colon or a line break, the message quotes the document.
    const [symptom = ""] = message.split(/[:\n]/);
    if (symptom === "Invalid character entity" && !isInTag && open.length > 0) {
      add(ENTITY_REFERENCE, "");
      parser.resume();
      return;
    }
    const token = parser.tokenStart;
    if (token !== null && /^<!--(?![^]*-->)/.test(text.slice(token.position))) {
      throw faultAt(token.line + 1, "the comment is never closed");
    }
    const place = open.length === 0 ? "" : `, in ${current().name} from line ${current().line}`;
    throw faultAt(parser.line + 1, `${ADVICE[symptom] ?? `invalid XML (${symptom})`}${place}`);
  };
  parser.write(text).close();
  const [root] = document.parts;
  if (root === undefined) throw faultAt(1, "expected an element");
  return root;
}
