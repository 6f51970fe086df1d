/**
 * Validates `image` and `runtime`, the fields of `services.json` that name a container image: in a
 * registry, in an archive, or built from a Dockerfile.
 */
import { adviceFor, messageOf, type Mistake, REGISTRY_LOGIN } from "../../../base/core/mod.ts";
import { type Field, string } from "../../workers/configuration/mod.ts";
import { parseReference } from "./image_reference.ts";
import { IMAGE_SOURCE_CHARACTERS } from "./limits.ts";

/** A reference like `node:24`, or an archive's or Dockerfile's path relative to `services.json`. */
export type ImageSource = string | LocalImageSource;

/** An image on the machine that deploys. It has either `archive` or `dockerfile`. */
export interface LocalImageSource {
  /** A file from `docker save`, or an OCI archive. */
  readonly archive?: string;
  /** The Dockerfile to build. Its path is relative to `services.json`, not to `context`. */
  readonly dockerfile?: string;
  /** The directory that the build can copy from. */
  readonly context?: string;
  /** The stage to build. */
  readonly target?: string;
  /** The build arguments. `null` takes the value from the environment of `muster deploy`. */
  readonly args?: Readonly<Record<string, string | null>>;
}

/** An application has at most one of `image` and `runtime`. */
export type ImageFields = {
  /** An image that contains the whole application. */
  readonly image?: ImageSource;
  /** An image on which the uploaded files run. It replaces the host's system directories. */
  readonly runtime?: ImageSource;
  /** With `image`: whether it has the image's users. A validated application omits `"one"`. */
  readonly users?: "image" | "one";
};

const PATH = string("the path of a file", { maxLength: IMAGE_SOURCE_CHARACTERS });

/** The definition that `image` and `runtime` share in the table of fields (`fields.ts`). */
export const IMAGE_SOURCE_FIELD: Omit<Field<ImageSource>, "description"> = {
  schema: { ...PATH.schema, type: ["string", "object"], minProperties: 1 },
  expected: 'a reference like "node:24", or an object with either "archive" or "dockerfile"',
  isApplicationOnly: true,
  fields: {
    archive: { ...PATH, description: "A file from `docker save`, or an OCI archive." },
    dockerfile: {
      ...PATH,
      description: "A Dockerfile, which `docker` or `podman` builds where `muster deploy` runs.",
    },
    context: {
      ...PATH,
      expected: "the path of a directory",
      description: "With `dockerfile`: the directory that the build can copy from.",
      default: ".",
    },
    target: {
      ...string('the name of a stage, like "production"', { pattern: "^\\w[\\w.-]{0,127}$" }),
      description: "With `dockerfile`: the stage to build.",
      whenAbsent: "the last",
    },
    args: {
      schema: {
        type: "object",
        propertyNames: { pattern: "^[A-Za-z_][\\w.-]{0,127}$" },
        additionalProperties: { type: ["string", "null"], pattern: "^[^\\u0000]*$" },
      },
      expected: 'an object of strings or null, like {"VERSION": "2"}',
      hiddenValueAdvice: "write numbers and booleans in quotes",
      description: "With `dockerfile`: the build arguments. `null` takes the value from the " +
        "environment of `muster deploy`, and keeps it out of the release.",
      default: {},
    },
  },
  fault: (source) => typeof source === "string" ? referenceFault(source) : localFault(source),
};

function localFault(
  { archive, dockerfile, context, target, args }: LocalImageSource,
): string | undefined {
  if (archive !== undefined && dockerfile !== undefined) {
    return `expected ${IMAGE_SOURCE_FIELD.expected}`;
  }
  if (dockerfile !== undefined || (context ?? target ?? args) === undefined) return undefined;
  return '"context", "target" and "args" need "dockerfile"';
}

/**
 * Common mistakes in a reference. They are tested before parsing, because some, like `app.tar`, are
 * well-formed references that no registry could serve.
 */
const MISTAKES: readonly Mistake[] = [
  {
    pattern: /^[^:]*\.(tar|tar\.gz|tgz)$|^(docker|oci)-archive:(?!\d+\/)/,
    advice: 'for a file, write {"archive": PATH} in services.json',
  },
  {
    pattern: /^[^:]*(Docker|Container)file|^\.+(\/|$)/,
    advice: 'for a file, write {"dockerfile": PATH} in services.json',
  },
  {
    pattern: /^(https?:\/\/)?(hub\.docker\.com|github\.com)\//,
    advice: "that is a web page; give the name that follows docker pull there",
  },
  {
    pattern: /^(sha256:)?([\da-f]{12}|[\da-f]{64})$|^docker-daemon:(?!\d+\/)/,
    advice: 'members cannot pull a local image; push it, or use docker save and {"archive": PATH}',
  },
  {
    pattern: /^(docker|podman|FROM) |^\s|\s$/,
    advice: "give only the name, without a command or spaces",
  },
  { pattern: /@[\w.:-]+\//, advice: `a login goes in the secret ${REGISTRY_LOGIN}` },
  { pattern: /\$/, advice: "variables are not expanded; give the result to muster deploy --image" },
];

/** Why a string is not a reference to an image, if it is not. */
export function referenceFault(given: string): string | undefined {
  const advice = adviceFor(given, MISTAKES);
  if (advice !== undefined) return advice;
  try {
    parseReference(given);
    return undefined;
  } catch (error) {
    return messageOf(error);
  }
}

/** An application's `image` or `runtime`, whichever it has. */
export function imageSourceOf({ image, runtime }: ImageFields): ImageSource | undefined {
  return image ?? runtime;
}

/** Whether processes and files have the image's real users, mapped to a range of host IDs. */
export function hasImageUsers(application: ImageFields | undefined): boolean {
  return application?.users === "image";
}

/** What a release records of a source: the full reference, or the path. */
export function imageSourceName(source: ImageSource): string {
  if (typeof source === "string") return parseReference(source).full;
  return String(source.archive ?? source.dockerfile);
}

/**
 * Rejects the fields that do not go with `image`, and any attempt to give programs the secret that
 * holds the registry's login.
 *
 * @param secrets all secrets that the file names.
 */
export function checkImageSource(
  application: ImageFields & { readonly install?: unknown; readonly build?: unknown },
  secrets: readonly string[],
): void {
  if (secrets.includes(REGISTRY_LOGIN)) {
    throw new TypeError(`No program gets the secret ${REGISTRY_LOGIN}: remove it from the file`);
  }
  if (application.image === undefined) return;
  const other = (["runtime", "install", "build"] as const).find((field) => application[field]);
  if (other === undefined) return;
  throw new TypeError(
    `"${other}" does not go with "image", which is the whole application: to run your own files ` +
      'on an image, use only "runtime"',
  );
}
