import { ClusterError, isInteger, isJsonObject, utf8Bytes } from "../../base/core/mod.ts";
import {
  boolean,
  integer,
  matching,
  object,
  type Shape,
  shape,
  tagged,
  type TypeOf,
} from "../../base/core/shapes/mod.ts";
import type { SecretValues, SecretVersions, Staging } from "./app_secrets.ts";
import { SECRET_BYTES, SECRET_NAME_CHARACTERS, SECRETS } from "./limits.ts";

/** The service through which a client sets, lists and deletes secrets. */
export const SECRETS_SERVICE = "muster.secrets";
/** The service through which a voter passes those requests to the master. */
export const SECRETS_MASTER_SERVICE = "muster.secrets-master";
/** The service through which members get values from a holder of the key. */
export const SECRET_VALUES_SERVICE = "muster.secret-values";

const NAME = new RegExp(`^[A-Za-z_]\\w{0,${SECRET_NAME_CHARACTERS - 1}}$`);

/** One secret, as `muster secret list` shows it. */
export interface SecretView {
  /** Its application. */
  readonly app: string;
  /** Its name. */
  readonly name: string;
  /** The latest version. */
  readonly version: number;
  /** When that was set, in milliseconds since 1970. */
  readonly setAt: number;
  /** The version that programs get, also after a restart; `null` if the live release needs none. */
  readonly liveVersion: number | null;
  /** Whether a rollout of the latest version is in progress. */
  readonly isRolling: boolean;
  /** Whether it was set before `ca --rotate --stolen`. */
  readonly isExposed: boolean;
  /** Set if the latest value is the empty string. */
  readonly isEmpty?: true;
  /** Set if the latest version was set without `admin`. Only members that isolate get it. */
  readonly needsIsolation?: true;
  /** Set while the latest version waits for a deploy of its project to replace `liveVersion`. */
  readonly isStaged?: true;
  /** Set if it has been deleted, but programs still get `liveVersion`. */
  readonly isDeleted?: true;
  /** Set if the application takes it through `"*"`, but no version of it is live yet. */
  readonly isWanted?: true;
}

/** The reply to `set`, and part of that to `delete`. */
export interface SecretsSet {
  /** The version of each secret in the request. */
  readonly versions: SecretVersions;
  /** The names that got a new version. The others had that value already. */
  readonly changed: readonly string[];
  /** The names whose version the live release lacks, and which are now rolled out. */
  readonly rolling: readonly string[];
  /** If nothing is `rolling`: the members that have missed an earlier rollout of these versions. */
  readonly behind?: readonly string[];
  /** What is doubtful about the values that the application uses for `basicAuth`. */
  readonly warnings?: readonly string[];
}

/** An amount of space in the table of secrets. */
export interface SecretsGrowth {
  /** The number of new secrets. */
  readonly count: number;
  /** By how much the latest values grow, encrypted. */
  readonly bytes: number;
}

/** The reply to `stage` and `compare`. */
export interface SecretsStaged {
  /** The names of which the next deploy takes another version than the live one. */
  readonly changed: readonly string[];
  /** The names whose latest value is another, live or not. */
  readonly added: readonly string[];
  /** What the values add to the table. */
  readonly growth: SecretsGrowth;
}

/** Throws `BAD_REQUEST` for an invalid name. The error omits it, since it may be `NAME=value`. */
export function checkSecretName(name: unknown): void {
  if (typeof name === "string" && NAME.test(name)) return;
  throw new ClusterError(
    "BAD_REQUEST",
    `A secret's name must be an environment variable name: up to ${SECRET_NAME_CHARACTERS} ` +
      "letters, digits and underscores, not starting with a digit",
  );
}

function checkValue(value: unknown, name: string): void {
  if (typeof value !== "string" || value.includes("\0") || !value.isWellFormed()) {
    const reason = `The value of ${name} must be text without NUL: encode binary data as base64`;
    throw new ClusterError("BAD_REQUEST", reason);
  }
  if (utf8Bytes(value) > SECRET_BYTES) {
    throw new ClusterError("TOO_LARGE", `The value of ${name} is over ${SECRET_BYTES} bytes`);
  }
}

function checkVersion(version: unknown, name: string): void {
  if (isInteger(version, 1)) return;
  throw new ClusterError("BAD_REQUEST", `The version of ${name} must be a positive integer`);
}

function byName<Value>(check: (value: unknown, name: string) => void): Shape<Value> {
  return shape({ type: "object" }, (given, field) => {
    if (!isJsonObject(given) || Object.keys(given).length > SECRETS) {
      const reason = `"${field}" must be an object of at most ${SECRETS} secrets`;
      throw new ClusterError("BAD_REQUEST", reason);
    }
    for (const [name, value] of Object.entries(given)) {
      checkSecretName(name);
      check(value, name);
    }
  });
}

const app: Shape<string> = matching(
  "an application name: up to 63 lowercase letters, digits, - and _",
  /^[a-z0-9][a-z0-9_-]{0,62}$/,
);
const name: Shape<string> = shape({ type: "string" }, checkSecretName);
const values: Shape<SecretValues> = byName(checkValue);
const versions: Shape<SecretVersions> = byName(checkVersion);

/** An admin's request. */
export type SecretsRequest =
  | { op: "set"; app: string; values: SecretValues; keep?: boolean }
  | {
    op: "stage";
    app: string;
    project: string;
    values: SecretValues;
    replace?: boolean;
    lock?: NonNullable<Staging["lock"]>;
  }
  | {
    op: "compare";
    app: string;
    project: string;
    values: SecretValues;
    replace?: boolean;
    alongside?: SecretsGrowth;
  }
  | { op: "delete"; app: string; name: string }
  | { op: "list"; app?: string }
  | { op: "rolled"; app: string; versions: SecretVersions };

/** Validates an admin's request. No error quotes a value. */
export const SECRETS_REQUEST: Shape<SecretsRequest> = tagged("op", {
  set: object({ app, values }, { keep: boolean }),
  stage: object({ app, project: app, values }, {
    replace: boolean,
    lock: object({ project: app, lease: integer(1) }),
  }),
  compare: object({ app, project: app, values }, {
    replace: boolean,
    alongside: object({ count: integer(0), bytes: integer(0) }),
  }),
  delete: object({ app, name }),
  list: object({}, { app }),
  rolled: object({ app, versions }),
});

/** Validates a member's request for values. */
export const VALUES_REQUEST: Shape<{ app: string; versions: SecretVersions; isolates?: boolean }> =
  object({ app, versions }, { isolates: boolean });

/** Returns a request that has that shape, or throws `BAD_REQUEST`. */
export function checked<Of extends Shape>(check: Of, body: unknown): TypeOf<Of> {
  check(body, "request");
  return body as TypeOf<Of>;
}
