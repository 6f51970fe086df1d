/**
 * Decides how a Compose project's deploy stores its secrets. They are *staged*: unlike `muster
 * secret set`, storing them starts no rollout, and they go live with the next deploy.
 */
import { ClusterError } from "../../base/core/mod.ts";
import type { SecretValues } from "./app_secrets.ts";
import { SEAL_OVERHEAD_BYTES, SECRETS, SECRETS_BYTES } from "./limits.ts";
import type { SecretsGrowth } from "./requests.ts";
import { bytesOf, latestOf, type SecretRow } from "./secrets_table.ts";

/** One application's secrets. */
export interface StoredSecrets {
  /** All versions, in ascending order. */
  readonly rows: readonly SecretRow[];
  /** A version's value; `undefined` for a deletion. */
  valueOf(row: SecretRow): string | undefined;
  /** Whether the live release runs with a version. */
  isLive(row: SecretRow): boolean;
  /** Whether a secret must stay, because a kept release or the application's data may need it. */
  isNeeded(name: string): boolean;
}

/** The changes after which the given values are the latest. */
export interface StagingPlan {
  /** The secrets whose version after the next deploy will differ from the live one. */
  readonly changed: string[];
  /** Those among them that would lose a value which an operator has set. */
  readonly overwritten: string[];
  /** The values that need a new version. */
  readonly added: [name: string, value: string][];
  /** The versions to delete. */
  readonly dropped: SecretRow[];
}

/** Plans the fewest changes. It also drops what earlier deploys have staged, and nothing needs. */
export function planStaging(stored: StoredSecrets, values: SecretValues): StagingPlan {
  const byName = Map.groupBy(stored.rows, ({ name }) => name);
  const plan: StagingPlan = { changed: [], overwritten: [], added: [], dropped: [] };
  for (const [name, value] of Object.entries(values)) {
    const versions = byName.get(name) ?? [];
    const hasValue = (row?: SecretRow) => row !== undefined && stored.valueOf(row) === value;
    const live = versions.find(stored.isLive);
    const later = versions.filter(({ version }) => version > (live?.version ?? 0));
    if (hasValue(live) && later.every(isStaged)) {
      // The file has the live value again, after a failed deploy. A new version would restart
      // programs.
      plan.dropped.push(...later);
      continue;
    }
    plan.changed.push(name);
    const latest = versions.at(-1);
    if (hasValue(latest)) continue;
    plan.added.push([name, value]);
    plan.dropped.push(...later.filter(isStaged));
    if (latest && !latest.isDeleted && !isStaged(latest)) plan.overwritten.push(name);
  }
  for (const [name, versions] of byName) {
    if (Object.hasOwn(values, name) || stored.isNeeded(name)) continue;
    if (versions.every(isStaged)) plan.dropped.push(...versions);
  }
  return plan;
}

/** Refuses to overwrite an operator's secrets, of which the cluster may have the only copy. */
export function checkNoneOverwritten(app: string, names: readonly string[]): void {
  if (names.length === 0) return;
  throw new ClusterError(
    "BAD_REQUEST",
    `${app} has another value for ${names.join(", ")}, set with muster secret or ` +
      "muster postgres link",
    { details: { app, overwritten: [...names] } },
  );
}

function isStaged({ stagedBy }: SecretRow): boolean {
  return stagedBy !== undefined;
}

/** Stands in for a ciphertext in a dry run, which must not create the table's first key. */
export function sealedPlaceholder(valueBytes: number): string {
  return "=".repeat(4 * Math.ceil((valueBytes + SEAL_OVERHEAD_BYTES) / 3));
}

/**
 * Returns by how much the number and size of secrets grow, counting only their latest versions.
 *
 * @param alongside the growth of the deploy's other applications.
 * @throws {ClusterError} `NO_SPACE` if both together do not fit.
 */
export function checkedGrowth(
  before: readonly SecretRow[],
  after: readonly SecretRow[],
  alongside: SecretsGrowth = { count: 0, bytes: 0 },
): SecretsGrowth {
  const old = latestOf(before);
  const latest = latestOf(after);
  const count = Math.max(0, latest.length - old.length);
  const bytes = Math.max(0, bytesOf(latest) - bytesOf(old));
  const areTooMany = count > 0 && latest.length + alongside.count > SECRETS;
  const areTooLarge = bytes > 0 && bytesOf(latest) + alongside.bytes > SECRETS_BYTES;
  if (!areTooMany && !areTooLarge) return { count, bytes };
  const limit = areTooMany ? `${SECRETS} secrets` : `${SECRETS_BYTES} bytes of encrypted secrets`;
  throw new ClusterError(
    "NO_SPACE",
    `The project would exceed the cluster's ${limit}: delete some`,
  );
}
