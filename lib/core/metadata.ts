import { METADATA_BYTES, NAME_CHARACTERS } from "./limits.ts";
import { utf8Bytes } from "./text.ts";
import { isNonEmptyString } from "./json.ts";

/** What the tags begin with that only the program itself may set. */
export const RESERVED_TAG_PREFIX = "muster.";

/** Tags that a user may give a node. Version 0.1.0 counts the reserved ones too. */
export const USER_TAGS = 64;

/** Bytes of a node's tags and services as JSON: what `METADATA_BYTES` bounds. */
export function metadataBytes(
  tags: Readonly<Record<string, string>>,
  services: readonly string[],
): number {
  if (services.length === 0 && Object.keys(tags).length === 0) return 4;
  return utf8Bytes(JSON.stringify(tags) + JSON.stringify(services));
}

/** Whether others take a node with these tags and services. */
export function isMetadataInBounds(
  tags: Readonly<Record<string, string>>,
  services: readonly string[],
): boolean {
  return metadataBytes(tags, services) <= METADATA_BYTES;
}

/**
 * Checks the tags that a node is to have.
 *
 * @throws {TypeError} when it cannot have them.
 */
export function checkTags(tags: Readonly<Record<string, string>>): void {
  const reserved = Object.keys(tags).find((key) => key.startsWith(RESERVED_TAG_PREFIX));
  if (reserved !== undefined) {
    throw new TypeError(
      `Invalid tag "${reserved}": the prefix ${RESERVED_TAG_PREFIX} is reserved`,
    );
  }
  if (Object.keys(tags).length > USER_TAGS) {
    throw new TypeError(`Invalid tags: a node has at most ${USER_TAGS}`);
  }
  if (utf8Bytes(JSON.stringify(tags)) > METADATA_BYTES / 2) {
    throw new TypeError(`Invalid tags: together they are over ${METADATA_BYTES / 2} bytes`);
  }
}

/**
 * A name as it is kept and compared: in Unicode's composed form (NFC), so that names which look
 * alike, é as one character and e with an accent, are one name.
 */
export function composedName(text: string): string {
  return text.normalize("NFC");
}

/** Whether a name would be taken for what it is not: "master" means the node that leads. */
export function isReservedName(name: string): boolean {
  return composedName(name).toLowerCase() === "master";
}

/**
 * Checks the name that a node is to have.
 *
 * @throws {TypeError} when it cannot have it.
 */
export function checkNodeName(name: string): void {
  if (!isNonEmptyString(name, NAME_CHARACTERS) || /[\p{Cc}\s]/u.test(name)) {
    throw new TypeError(
      `Invalid name "${name}": expected 1 to ${NAME_CHARACTERS} characters without spaces`,
    );
  }
  if (isReservedName(name)) {
    throw new TypeError(`Invalid name "${name}": it is reserved for the current master`);
  }
}
