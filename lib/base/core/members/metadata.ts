import { METADATA_BYTES, NAME_CHARACTERS } from "../limits.ts";
import { utf8Bytes } from "../text/text.ts";
import { isNonEmptyString } from "../json/json.ts";

/** The prefix of tags that only Muster may set. */
export const RESERVED_TAG_PREFIX = "muster.";
/** Set while a replica's disk is stalled, so that it cannot count towards the quorum of a write. */
export const BLOCKED_TAG = "muster.blocked";
/** The version of a member's service list, if that does not fit in its record. */
export const SERVICES_TAG = "muster.services";

/** Tags that a user may give a node. */
export const USER_TAGS = 64;

/** Bytes of a node's tags and services as JSON: what `METADATA_BYTES` bounds. */
export function metadataBytes(
  tags: Readonly<Record<string, string>>,
  services: readonly string[],
): number {
  if (services.length === 0 && Object.keys(tags).length === 0) return 4;
  return utf8Bytes(JSON.stringify(tags) + JSON.stringify(services));
}

/** Whether other members accept a record with these tags and services. */
export function isMetadataInBounds(
  tags: Readonly<Record<string, string>>,
  services: readonly string[],
): boolean {
  return metadataBytes(tags, services) <= METADATA_BYTES;
}

/** Throws a `TypeError` if a node's tags are invalid. */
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

/** Normalizes a name to Unicode NFC, so that composed and decomposed accents compare equal. */
export function composedName(text: string): string {
  return text.normalize("NFC");
}

/** Whether a name is "master", which always refers to the current master. */
export function isReservedName(name: string): boolean {
  return composedName(name).toLowerCase() === "master";
}

/** Throws a `TypeError` if a node's name is invalid. */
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
