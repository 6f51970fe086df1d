import { appAllows, isAppPrincipal, type ProxyIdentity } from "../hosting/apps/mod.ts";
import type { AppCertificates } from "../hosting/certificates/mod.ts";
import { ClusterError } from "../base/core/mod.ts";
import type { AccessPolicy, Part } from "../base/part/mod.ts";
import type { ProjectData } from "../hosting/projects/mod.ts";
import type { AppSecrets } from "../hosting/secrets/mod.ts";

/** What being secured, or not, contributes to a node. */
export interface NodeSecurity {
  /** The decisions about members and tokens. */
  readonly access: AccessPolicy;
  /** The secrets of applications, which only a secured cluster has. */
  readonly secrets: AppSecrets | undefined;
  /** Their certificates for HTTPS, likewise. */
  readonly certificates?: AppCertificates;
  /** What operations on projects need of a secured cluster. */
  readonly projectData?: ProjectData;
  /** The credentials of a secured node. */
  readonly identity?: ProxyIdentity;
  /** On the master: what a restore has yet to fetch from the repository, for `app` or for all. */
  unrecovered?(app?: string): Promise<string[]>;
  /** Started before the other optional parts. */
  readonly parts: readonly Part[];
}

/** An unsecured node: anyone who reaches its port may do anything. */
export function unsecured(): NodeSecurity {
  const access: AccessPolicy = {
    isSecured: false,
    allows: () => true,
    mintToken: () => undefined,
    authenticate: () =>
      Promise.reject(new ClusterError("NOT_READY", "This member has no access policy for tokens")),
    checkToken: () => Promise.resolve({ principal: null, rules: ["admin"] }),
    isRemoved: () => false,
    wasLetIn: () => true,
    mayVote: () => true,
  };
  return { access, secrets: undefined, parts: [] };
}

/**
 * A node's whole policy: applications have fixed rights, and `security` decides everything else.
 * Security is built from the parts that ask it, so it is passed as a function.
 */
export function composeAccess(security: () => AccessPolicy): AccessPolicy {
  return {
    get isSecured(): boolean {
      return security().isSecured;
    },
    allows: (principal, need) =>
      isAppPrincipal(principal) ? appAllows(need) : security().allows(principal, need),
    mintToken: (...wanted) => security().mintToken(...wanted),
    authenticate: (token, link) => security().authenticate(token, link),
    checkToken: (text) => security().checkToken(text),
    isRemoved: (node) => security().isRemoved(node),
    wasLetIn: (node) => security().wasLetIn(node),
    mayVote: (node) => security().mayVote(node),
  };
}
