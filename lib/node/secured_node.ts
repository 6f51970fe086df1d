import { APP_STORE_TABLE } from "../hosting/apps/mod.ts";
import type { Backups as BackupsPart } from "../hosting/backups/mod.ts";
import type { Certificates as CertificatesPart } from "../hosting/certificates/mod.ts";
import type { Ports, Store } from "../base/core/mod.ts";
import type { Secrets as SecretsPart } from "../hosting/secrets/mod.ts";
import type { FoundedSecurity, SecuredPorts, SecurityWish } from "../cluster/security/mod.ts";
import { isSecured, wasSecured } from "../cluster/bootstrap/mod.ts";
import type { EventListener } from "../base/wire/mod.ts";
import type { Node } from "./node.ts";
import { checkPortFree, completeOptions, type NodeOptions } from "./options.ts";
import { type FurtherParts, startComposedNode } from "./running_node.ts";

/** The initial tokens of a new secured cluster. */
export type FirstTokens = Pick<FoundedSecurity, "admin" | "voter">;

/** The additional start options of a secured node. */
export interface SecuredStart extends Omit<SecurityWish, "join"> {
  /** TLS and cryptography. */
  readonly secured: SecuredPorts;
  /** Receives the first tokens of a new cluster. The node awaits it, then forgets them. */
  readonly founded?: (tokens: FirstTokens) => unknown;
  /** Called before the node starts, if its first tokens are still due: `founded` will follow. */
  readonly founding?: () => void;
}

/**
 * Obtains a certificate, then starts the node. The security code loads only here.
 *
 * @throws {ClusterError} as `startNode`, or why admission was refused.
 */
export async function startSecuredNode(
  start: SecuredStart,
  ports: Ports,
  options: NodeOptions,
  listener?: EventListener,
  signal?: AbortSignal,
  { more = [], tables = [], startEngine }: FurtherParts = {},
): Promise<Node> {
  const { prepareSecurity, Security, SECURITY_TABLE } = await import("../cluster/security/mod.ts");
  const { Secrets, SECRETS_TABLE } = await import("../hosting/secrets/mod.ts");
  const { CERTIFICATE_TABLE, Certificates } = await import("../hosting/certificates/mod.ts");
  const { Backups, BACKUPS_TABLE } = await import("../hosting/backups/mod.ts");
  const { Alerts, ALERTS_TABLE } = await import("../monitoring/alerts/mod.ts");
  const { secured, founded, founding, ...wish } = start;
  const prepare = async () => {
    // Admission uses up the token, so first check that the node can listen. It will be secured, so
    // any host is allowed.
    if (start.token !== undefined) {
      const plan = completeOptions({ ...options, insecure: true });
      await checkPortFree(ports, plan);
    }
    return await prepareSecurity(secured, ports, { ...wish, join: options.join ?? [] });
  };
  const { identity, ports: world } = await prepare().catch((error) => {
    ports.store?.close();
    throw error;
  });
  if (identity.founding?.isUndelivered) founding?.();
  const begin = { founded, isForced: options.forceNewCluster };
  return await startComposedNode(world, { ...options, certified: identity }, listener, signal, {
    security: (below, node) => {
      const sealed = {
        keysInUse: () => [...secrets.keysInUse(), ...certificates.keysInUse()],
        exposed: () => ({ ...secrets.exposed(), ...backups.exposed() }),
      };
      const security = new Security(node, identity, below, sealed, begin);
      const secrets: SecretsPart = new Secrets(
        node,
        security.voterKeys,
        below,
        below.apps.secretUsers,
      );
      const certificates: CertificatesPart = new Certificates(
        node,
        security.voterKeys,
        below,
        below.apps.certificateUsers,
      );
      const keys = security.voterKeys;
      const alerts = new Alerts(node, { ...below, keys, secrets });
      const backups: BackupsPart = new Backups(node, { ...below, keys, secrets, certificates });
      return {
        access: security.access,
        secrets,
        certificates,
        identity,
        projectData: { secrets, backups },
        unrecovered: (app) => backups.unrecovered(app),
        parts: [security, secrets, certificates, backups, alerts],
      };
    },
    more,
    tables: [
      SECURITY_TABLE,
      SECRETS_TABLE,
      CERTIFICATE_TABLE,
      BACKUPS_TABLE,
      APP_STORE_TABLE,
      ALERTS_TABLE,
      ...tables,
    ],
    startEngine,
  });
}

/**
 * Whether the node is secured, by its options (`wantsSecurity`) or by its data directory.
 *
 * @throws {TypeError} if the directory contradicts the options, after closing the store.
 */
export function isSecuredNode(
  store: Store | undefined,
  wantsSecurity: boolean,
  { insecure = false }: Pick<NodeOptions, "insecure">,
): boolean {
  if (store === undefined) return wantsSecurity;
  const refuse = (reason: string): never => {
    store.close();
    throw new TypeError(reason);
  };
  if (isSecured(store)) {
    return !insecure ||
      refuse("This directory belongs to a secured cluster: omit --insecure");
  }
  if (wantsSecurity || insecure || !wasSecured(store)) return wantsSecurity;
  return refuse(
    "This directory is from a backup of a secured cluster: use --secure --makeMasterOnError to " +
      "secure the new cluster, or --insecure to open it",
  );
}
