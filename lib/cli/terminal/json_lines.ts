const UNPRINTABLE_IN_JSON = /[\u007f-\u009f\u200b-\u200f\u2028-\u202e\u2060-\u2069\ufeff]/g;

/** One line of JSON, with control and invisible characters escaped for a terminal. */
export function jsonLine(value: unknown): string {
  return escapeInJson(JSON.stringify(value));
}

/** Indented JSON. On a terminal, control and invisible characters are escaped. */
export function jsonLines(value: unknown, isTerminal: boolean): string {
  const text = JSON.stringify(value, null, 2);
  return isTerminal ? escapeInJson(text) : text;
}

function escapeInJson(text: string): string {
  return text.replace(
    UNPRINTABLE_IN_JSON,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
