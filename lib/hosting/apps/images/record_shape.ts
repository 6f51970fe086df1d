/** Validates the record of an image that a client sends. */
import { isJsonObject } from "../../../base/core/mod.ts";
import {
  array,
  boolean,
  expect,
  integer,
  matching,
  object,
  type Shape,
} from "../../../base/core/shapes/mod.ts";
import { DIGEST } from "../config/mod.ts";
import { areLayers } from "../files/mod.ts";
import { IMAGE_RECORD_BYTES } from "../protocol/mod.ts";

const isCString = (value: unknown) => typeof value === "string" && !value.includes("\0");
const cString = expect("a string without NUL", isCString);
const argv = array(cString, IMAGE_RECORD_BYTES);
const path = matching("a normalized absolute path", /^(\/?|(\/(?!\.\.?(\/|$))[^/\0]+)+)$/);

const isCommand = (value: unknown) => [value].flat().every(isCString);
const healthcheck = object({}, {
  command: expect("a string or an array of strings, without NUL", isCommand),
  shell: argv,
  intervalMs: integer(1),
  timeoutMs: integer(1),
  retries: integer(1),
  startPeriodMs: integer(1),
});

/** Throws `BAD_REQUEST` unless a client's record of an image is well-formed. */
export const checkImageRecord: Shape<unknown> = object({
  source: cString,
  digest: matching("a SHA-256 digest", DIGEST),
  architecture: matching("an architecture", /^\w{1,16}$/),
  layers: expect("an array of hashes with sizes", (value) => areLayers(value) && value.length > 0),
  config: object({
    entrypoint: argv,
    cmd: argv,
    env: expect(
      "an object of strings",
      (value) => isJsonObject(value) && Object.entries(value).flat().every(isCString),
    ),
    workingDir: path,
    user: cString,
    stopSignal: cString,
    ports: array(integer(1, 65_535), IMAGE_RECORD_BYTES),
    volumes: array(path, IMAGE_RECORD_BYTES),
    hasHealthcheck: boolean,
  }, { healthcheck }),
});
