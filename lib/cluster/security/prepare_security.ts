import {
  type Address,
  ClusterError,
  type ClusterId,
  isJsonObject,
  JOIN_MS,
  type Json,
  type LinkSecurity,
  type Millis,
  type Network,
  type NodeId,
  type Ports,
  type Store,
} from "../../base/core/mod.ts";
import { askAdmission } from "./ask_admission.ts";
import { AuthorityKeys } from "./authority_keys.ts";
import type { Cryptography } from "./cryptography.ts";
import { foundSecurity, soundRoles } from "./found_security.ts";
import { LinkGuard } from "./link_guard.ts";
import type { Token } from "./rules/mod.ts";
import { knownAddresses, presentCertificate } from "./returning_member.ts";
import {
  type KeptSecurity,
  pairOf,
  readKeptSecurity,
  SecuredIdentity,
} from "./secured_identity.ts";

/** The additional ports of a secured node or client. */
export interface SecuredPorts {
  /** Certificates, proofs and seals. */
  readonly cryptography: Cryptography;
  /** Creates a TLS network. `token` is the credential that a client sends to members. */
  network(security: LinkSecurity, token?: string): Network;
}

/** How a node obtains its certificate. */
export interface SecurityWish {
  /** Whether it creates a secured cluster. */
  readonly founds: boolean;
  /** A join token. */
  readonly token?: Token | undefined;
  /** The members through which it requests admission. */
  readonly join: readonly Address[];
  /** The lifetime of member certificates in a new cluster. Default 30 days. */
  readonly certificateLifeMs?: Millis | undefined;
}

/**
 * Obtains a node's certificate before it listens: from its data directory, by admission with a
 * token, or by creating a CA. Returns its identity and secured ports.
 *
 * @throws {ClusterError} the cluster's refusal, or `NO_CLUSTER` if no member answered.
 */
export async function prepareSecurity(
  { cryptography, network }: SecuredPorts,
  ports: Ports,
  wish: SecurityWish,
): Promise<{ identity: SecuredIdentity; ports: Ports }> {
  await cryptography.load();
  const guard = new LinkGuard(cryptography, () => ports.clock.wallTime(), wish.token?.pin);
  const world = { cryptography, guard, ports: { ...ports, network: network(guard) } };
  const kept = readKeptSecurity(ports.store?.identity());
  // A stored identity wins, since a start script may pass the original token for ever.
  const identity = kept !== undefined
    ? await returningIdentity(world, wish, kept)
    : wish.token !== undefined
    ? await admittedIdentity(world, wish.join, wish.token)
    : await foundingIdentity(world, wish);
  return { identity, ports: world.ports };
}

interface SecuredWorld {
  readonly cryptography: Cryptography;
  readonly guard: LinkGuard;
  /** The network is secured by the guard. */
  readonly ports: Ports;
}

/** The identity of a member that restarts with its data directory. */
async function returningIdentity(
  { cryptography, guard, ports }: SecuredWorld,
  { token, join }: SecurityWish,
  kept: KeptSecurity,
): Promise<SecuredIdentity> {
  const keys = new AuthorityKeys(cryptography, kept.sealKeys);
  const members = [...join, ...knownAddresses(ports.store?.identity())];
  const keepComing = (comingKey: string) =>
    keepIn(ports.store, { certified: { ...kept, comingKey } });
  const returning = { cryptography, guard, keys, ports, token, members, keepComing };
  const certificate = await presentCertificate(returning, kept);
  const { founding, comingKey } = kept;
  const isComing = comingKey !== certificate.privateKey;
  const identity = new SecuredIdentity(
    cryptography,
    guard,
    keys,
    certificate,
    founding,
    isComing ? comingKey : undefined,
  );
  identity.authorities = kept.authorities;
  guard.removed = new Set(kept.removed);
  return identity;
}

/** The identity of a machine that joins with a token. */
async function admittedIdentity(
  { cryptography, guard, ports }: SecuredWorld,
  join: readonly Address[],
  token: Token,
): Promise<SecuredIdentity> {
  const restored = restoredIdentity(ports.store);
  const asked = admittingIn(ports.store);
  const id = restored?.id ?? asked?.id ?? ports.ids.next();
  const privateKey = asked?.privateKey ?? (await cryptography.newKeyPair()).privateKey;
  // Store it first: after a failure that uses up the token, the next start must retry as the same
  // node.
  keepIn(ports.store, { admitting: { id, privateKey } });
  const pair = pairOf(cryptography, privateKey);
  const certificate = await askAdmission(ports, cryptography, join, token, id, JOIN_MS, pair);
  return new SecuredIdentity(cryptography, guard, new AuthorityKeys(cryptography), certificate);
}

/** The identity of a node that creates a secured cluster. */
async function foundingIdentity(
  { cryptography, guard, ports }: SecuredWorld,
  { founds, certificateLifeMs }: SecurityWish,
): Promise<SecuredIdentity> {
  const restored = restoredIdentity(ports.store);
  if (!founds) {
    throw new ClusterError(
      "BAD_REQUEST",
      "A secured node must create a cluster or have a join token",
    );
  }
  const keys = new AuthorityKeys(cryptography);
  const subject = {
    id: restored?.id ?? admittingIn(ports.store)?.id ?? ports.ids.next(),
    cluster: restored?.cluster ?? ports.ids.next(),
    roles: soundRoles(restored?.roles),
  };
  const now = ports.clock.wallTime();
  const founding = await foundSecurity(cryptography, keys, subject, now, certificateLifeMs);
  return new SecuredIdentity(cryptography, guard, keys, founding.certificate, founding);
}

/**
 * The identity in a directory restored from a backup. Throws `NOT_SECURED` if the directory belongs
 * to an unsecured node instead.
 */
function restoredIdentity(
  store: Store | undefined,
): { id: NodeId; cluster: ClusterId; roles: Json | undefined } | undefined {
  const kept = store?.identity();
  if (!isJsonObject(kept) || kept["id"] === undefined) return undefined;
  const { id, cluster, restored } = kept;
  if (isJsonObject(restored)) {
    return { id: id as NodeId, cluster: cluster as ClusterId, roles: restored["roles"] as Json };
  }
  throw new ClusterError(
    "NOT_SECURED",
    "The data directory belongs to an unsecured cluster, which cannot be secured in place: run " +
      "muster backup, muster restore into another directory, and start that with --secure " +
      "--makeMasterOnError",
  );
}

/** The identity of an earlier admission attempt that did not finish. */
function admittingIn(store: Store | undefined): { id: NodeId; privateKey: string } | undefined {
  const kept = store?.identity();
  const admitting = isJsonObject(kept) ? kept["admitting"] : undefined;
  if (!isJsonObject(admitting)) return undefined;
  return admitting as { id: NodeId; privateKey: string };
}

/** Merges fields into the stored identity. */
function keepIn(store: Store | undefined, more: Readonly<Record<string, unknown>>): void {
  const kept = store?.identity();
  store?.saveIdentity({ ...isJsonObject(kept) ? kept : {}, ...more } as Json);
}
