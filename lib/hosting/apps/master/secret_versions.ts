/** Which versions of its secrets a rollout gives a release. */
import { ClusterError, REGISTRY_LOGIN } from "../../../base/core/mod.ts";
import type { AppSecrets, SecretVersions } from "../../secrets/mod.ts";
import type { Application } from "../config/mod.ts";
import { certifiedHosts } from "../../routes/mod.ts";
import { NAMED_SECRETS } from "../limits.ts";
import { type AppRecord, releaseOf } from "../records.ts";
import { isSharedSecret, namedSecrets } from "../secret_scope.ts";

/** The secrets of a deploy or rollback. */
export interface PinnedSecrets {
  /** The version of each that the release gets. */
  readonly versions: SecretVersions;
  /** Whether the live release runs with just these. */
  readonly areLive: boolean;
  /** What the operator may expect of `"*"` in vain. */
  readonly notes: string[];
}

/**
 * A deploy takes the latest versions. A rollback prefers the live ones, which have proven
 * themselves, and under `"*"` adds no secret that is staged, or whose rollout has failed.
 *
 * @param secrets absent in an open cluster.
 * @param assumed the secrets that a plan takes as set, and as equal to the live ones.
 * @param former the versions that a rollback prefers even to the live ones.
 * @throws {ClusterError} if a secret that the file names is not set.
 */
export async function pinSecrets(
  secrets: AppSecrets | undefined,
  record: AppRecord,
  application: Application,
  kind: "deploy" | "rollback",
  assumed: readonly string[] = [],
  former: SecretVersions = {},
): Promise<PinnedSecrets> {
  const { name: app } = application;
  const named = namedSecrets(application);
  const hasWildcard = application.secrets === "*";
  if (secrets === undefined && certifiedHosts(application).length > 0) {
    throw new ClusterError("NOT_SUPPORTED", '"tls": "auto" needs a secured cluster (--secure)');
  }
  if (secrets === undefined && named.length > 0) {
    const reason = `${app} names the secret ${named[0]}, and secrets need a secured cluster`;
    throw new ClusterError("NOT_SUPPORTED", `${reason} (--secure)`);
  }
  if (secrets === undefined || (named.length === 0 && !hasWildcard)) {
    const note = '"secrets" is "*", but only a secured cluster has secrets (--secure)';
    return { versions: {}, areLive: true, notes: hasWildcard ? [note] : [] };
  }
  await secrets.refresh();
  const withValues = (versions: SecretVersions) =>
    Object.entries(versions).filter(([name, at]) => !secrets.isDeletion(app, name, at));
  const [latest, live] = [withValues(secrets.latest(app)), withValues(record.live?.secrets ?? {})];
  const kept = live.filter(([name, at]) => secrets.has(app, { [name]: at }));
  const staged = stagedSecrets(secrets, app);
  const mayReturnWith = ([name, at]: [string, number]) =>
    named.includes(name) || (at !== record.failedSecrets[name] && !staged.has(name));
  // No secret has the version 0, so an assumed one that is not live counts as a change.
  const keptVersions = new Map(kept);
  const coming = assumed.map((name) => [name, keptVersions.get(name) ?? 0] as const);
  const candidates = kind === "deploy"
    ? [...latest, ...coming]
    : [...latest.filter(mayReturnWith), ...kept, ...Object.entries(former)];
  const isUsed = (name: string) => named.includes(name) || isSharedSecret(application, name);
  const versions = new Map(candidates.filter(([name]) => isUsed(name)));
  const missing = named.filter((name) => !versions.has(name));
  if (missing.length > 0) {
    const what = `${missing.length === 1 ? "secret" : "secrets"} ${missing.join(", ")}`;
    const link = missing[0] === "DATABASE_URL" ? `, or muster postgres link NAME ${app}` : "";
    const reason = `${app} lacks the ${what}: run muster secret set ${app} ${missing[0]}${link}`;
    throw new ClusterError("BAD_REQUEST", reason, { details: { missing } });
  }
  const unused = latest.map(([name]) => name).filter((name) =>
    hasWildcard && !isUsed(name) && name !== REGISTRY_LOGIN
  );
  return {
    versions: Object.fromEntries(versions),
    areLive: live.length === versions.size && live.every(([name, at]) => versions.get(name) === at),
    notes: unused.length === 0
      ? []
      : [`"*" leaves out ${unused.join(", ")}: the top-level "env" and Muster's variables win`],
  };
}

/**
 * The versions, from before its project's last deploy, of the secrets that this deploy has changed.
 * A value that an operator has set since then stays.
 *
 * @throws {ClusterError} if one of them is no longer stored.
 */
export async function secretsToUndo(
  secrets: AppSecrets | undefined,
  { name: app, live, change }: AppRecord,
): Promise<SecretVersions> {
  if (secrets === undefined || live === null || change === undefined) return {};
  await secrets.refresh();
  const staged = stagedSecrets(secrets, app);
  const isFromDeploy = (name: string) =>
    Object.hasOwn(live.secrets, name)
      ? secrets.staged(app, live.secrets).includes(name)
      : staged.has(name);
  const changed = Object.entries(change.secrets)
    .filter(([name, at]) => live.secrets[name] !== at && isFromDeploy(name));
  const [lost] = changed.find(([name, at]) => !secrets.has(app, { [name]: at })) ?? [];
  if (lost === undefined) return Object.fromEntries(changed);
  const reason = `The earlier value of the secret ${lost} of ${app} is no longer stored`;
  throw new ClusterError("BAD_REQUEST", `${reason}: deploy the earlier Compose file`);
}

/** The secrets that a restore has lost, and that have not been set since. */
export function lostSecrets(secrets: AppSecrets | undefined, record: AppRecord): string[] {
  if (!record.lostSecrets?.length) return [];
  const latest = secrets?.latest(record.name) ?? {};
  return record.lostSecrets.filter((name) => !Object.hasOwn(latest, name));
}

/** A line about those of them that a release would get, by default the live one. */
export function lostSecretNotes(
  secrets: AppSecrets | undefined,
  record: AppRecord,
  application: Application | undefined = releaseOf(record, record.live)?.application,
): string[] {
  const names = lostSecrets(secrets, record).filter((name) =>
    application && (isSharedSecret(application, name) || namedSecrets(application).includes(name))
  );
  if (names.length === 0) return [];
  const more = names.length > NAMED_SECRETS ? ` and ${names.length - NAMED_SECRETS} more` : "";
  const what = `secret${names.length === 1 ? "" : "s"} ${names.slice(0, NAMED_SECRETS).join(", ")}`;
  const advice = secrets === undefined
    ? "only a secured cluster has secrets (--secure)"
    : `use muster secret set ${record.name} ${names[0]}, or muster secret delete to do without`;
  return [`Since the restore, hooks and programs lack the ${what}${more}: ${advice}`];
}

/**
 * The latest versions that the live release should have and lacks: new values, and under `"*"` also
 * new secrets and deletions. A deletion stays among the live versions until the next deploy.
 */
export function pendingSecrets(secrets: AppSecrets, record: AppRecord): [string, number][] {
  const { name: app, live } = record;
  const application = releaseOf(record, live)?.application;
  if (live === null || application === undefined) return [];
  const staged = stagedSecrets(secrets, app);
  return Object.entries(secrets.latest(app)).filter(([name, at]) => {
    if (staged.has(name)) return false;
    const isDeletion = secrets.isDeletion(app, name, at);
    if (!Object.hasOwn(live.secrets, name)) return !isDeletion && isSharedSecret(application, name);
    const pinned = live.secrets[name] as number;
    if (pinned === at || !isDeletion) return pinned !== at;
    // A release that names the secret may have gone live since it was deleted.
    return !secrets.isDeletion(app, name, pinned) && !namedSecrets(application).includes(name);
  });
}

/** The secrets whose latest version only a deploy may roll out. */
function stagedSecrets(secrets: AppSecrets, app: string): Set<string> {
  return new Set(secrets.origins(app).filter(({ stagedBy }) => stagedBy).map(({ name }) => name));
}

/** The pending versions whose rollout has not failed before. */
export function untriedSecrets(secrets: AppSecrets, record: AppRecord): [string, number][] {
  return pendingSecrets(secrets, record).filter(([name, at]) => at !== record.failedSecrets[name]);
}
