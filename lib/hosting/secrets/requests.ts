import {
  APPLIED_SECRET,
  ClusterError,
  isInteger,
  isJsonObject,
  type JsonObject,
  needToDeploy,
  utf8Bytes,
  WANTED_SECRET,
} from "../../base/core/mod.ts";
import {
  boolean,
  integer,
  matching,
  object,
  reply,
  type ReplyIn,
  type RequestOf,
  type Shape,
  shape,
  singleService,
  tableService,
} from "../../base/core/shapes/mod.ts";
import type { SecretValues, SecretVersions } from "./app_secrets.ts";
import { SECRET_BYTES, SECRET_NAME_CHARACTERS, SECRETS } from "./limits.ts";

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
  /** After `stage`: the latest version of each of these secrets. */
  readonly versions: SecretVersions;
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

const rights = [{
  description: "`deploy` for the `app`, or `admin` without one",
  needs: (request: unknown) => [needToDeploy(request)],
}];

/** What a client may ask. No error quotes a value. */
export const SECRET_OPERATIONS = {
  set: { request: object({ app, values }, { keep: boolean }), reply: reply<SecretsSet>(), rights },
  stage: {
    request: object({ app, project: app, values }, { replace: boolean }),
    reply: reply<SecretsStaged>(),
    rights,
  },
  compare: {
    request: object({ app, project: app, values }, {
      replace: boolean,
      alongside: object({ count: integer(0), bytes: integer(0) }),
    }),
    reply: reply<SecretsStaged>(),
    rights,
  },
  delete: {
    request: object({ app, name }),
    reply: reply<{ app: string; deleted: string } & Partial<SecretsSet>>(),
    rights,
  },
  list: {
    request: object({}, { app }),
    reply: reply<{ secrets: SecretView[]; lost?: Record<string, readonly string[]> }>(),
    rights,
  },
  rolled: {
    request: object({ app, versions }),
    reply: reply<{ isLive: boolean; behind?: string[] }>(),
    rights,
  },
};

/** @internal The service through which a client sets, lists and deletes secrets. */
export const SECRETS_SERVICE = tableService(
  "muster.secrets",
  { from: "anyone", token: "direct" },
  SECRET_OPERATIONS,
);

/** A client's request. */
export type SecretsRequest = RequestOf<typeof SECRETS_SERVICE>;

/** @internal The reply to it. */
export type SecretsReply<Op extends SecretsRequest["op"] = SecretsRequest["op"]> = ReplyIn<
  typeof SECRET_OPERATIONS[Op]
>;

/** The service through which a voter passes those on. `isRestricted`: the token lacks `admin`. */
export const SECRETS_MASTER_SERVICE = singleService("muster.secrets-master", { from: "voter" }, {
  request: shape<SecretsRequest & { isRestricted?: boolean }>({ type: "object" }, (body) => {
    const { isRestricted: _vouchedFor, ...request } = { ...body as JsonObject };
    SECRETS_SERVICE.parse(request);
  }),
  reply: reply<SecretsReply>(),
});

/** The service through which members get values from a holder of the key. */
export const SECRET_VALUES_SERVICE = singleService("muster.secret-values", { from: "member" }, {
  request: object({ app, versions }, { isolates: boolean }),
  reply: reply<SecretValues>(),
});

/** Whether a secret holds a server's settings, which the master applies as its superuser. */
export function isPrivileged(name: string): boolean {
  return name === APPLIED_SECRET || name === WANTED_SECRET;
}

/** Throws if the request writes such a secret. */
export function checkUnprivileged(request: SecretsRequest): void {
  const written = request.op === "delete"
    ? [request.name]
    : request.op === "set" || request.op === "stage"
    ? Object.keys(request.values)
    : [];
  const name = written.find(isPrivileged);
  if (name !== undefined) throw new ClusterError("FORBIDDEN", `Only an admin may change ${name}`);
}
