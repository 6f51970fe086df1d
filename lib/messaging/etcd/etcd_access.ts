import { readPem } from "../../base/core/mod.ts";
import type { EtcdClient } from "../../base/etcd_protocol/mod.ts";
import { readStateAddress, type StateAddress } from "./state_address.ts";

/** The state backend to use. Certificates and keys are given as file paths. */
export interface StateChoice {
  /** `embedded`, or `etcd://HOST:PORT[,…][/PREFIX]`; `etcds://` with TLS. */
  readonly url: string;
  /** The PEM file of the CA that signed etcd's certificates. Default: the system's CAs. */
  readonly ca?: string | undefined;
  /** The PEM file of a client certificate, if etcd requires one. */
  readonly cert?: string | undefined;
  /** The PEM file of its private key. */
  readonly key?: string | undefined;
  /** The etcd user name. */
  readonly user?: string | undefined;
  /** That user's password. */
  readonly password?: string | undefined;
}

/** The settings of an etcd client. */
export interface EtcdAccess {
  /** Addresses, each `HOST:PORT`. */
  readonly endpoints: readonly string[];
  /** The CA and client credentials, in PEM; absent for plaintext connections. */
  readonly tls?: {
    readonly ca?: string | undefined;
    readonly cert?: string | undefined;
    readonly key?: string | undefined;
  };
  /** The user to authenticate as. */
  readonly user?: { readonly name: string; readonly password: string };
}

/** Creates an etcd client. */
export type ConnectEtcd = (access: EtcdAccess) => EtcdClient;

/**
 * Validates a `StateChoice` and reads its files. Returns `undefined` for the embedded backend.
 *
 * @throws {TypeError} if the options are inconsistent, or a file lacks what it should hold.
 */
export async function readEtcdAccess(
  choice: StateChoice,
  readFile: (path: string) => Promise<string>,
): Promise<{ access: EtcdAccess; prefix: string } | undefined> {
  const address = readStateAddress(choice.url);
  checkChoice(choice, address);
  if (address === undefined) return undefined;
  const { endpoints, isSecured, prefix } = address;
  const { user, password = "" } = choice;
  const read = async (field: "ca" | "cert" | "key") => {
    const path = choice[field];
    if (path === undefined) return undefined;
    const { certificates, key, isEncrypted } = readPem(await readFile(path));
    const found = field !== "key" ? certificates.join("") : isEncrypted ? undefined : key;
    if (found) return found;
    const what = field === "key" ? "unencrypted private key" : "certificate";
    throw new TypeError(`--state-${field}: ${path} holds no ${what} in PEM format`);
  };
  const tls = isSecured &&
    { ca: await read("ca"), cert: await read("cert"), key: await read("key") };
  return {
    prefix,
    access: {
      endpoints,
      ...tls === false ? {} : { tls },
      ...user === undefined ? {} : { user: { name: user, password } },
    },
  };
}

function checkChoice(
  { ca, cert, key, user, password }: StateChoice,
  address: StateAddress | undefined,
): void {
  const hasFiles = ca !== undefined || cert !== undefined || key !== undefined;
  if (address === undefined && (hasFiles || user !== undefined)) {
    throw new TypeError(
      "--state-ca, --state-cert, --state-key and --state-user need --state etcds://HOST:PORT",
    );
  }
  if (address?.isSecured === false && hasFiles) {
    throw new TypeError(
      "--state-ca, --state-cert and --state-key are for TLS: use --state etcds://…, not etcd://…",
    );
  }
  if ((cert === undefined) !== (key === undefined)) {
    throw new TypeError("--state-cert and --state-key must be used together");
  }
  if (user !== undefined && (password === undefined || password === "")) {
    throw new TypeError(
      "--state-user needs its password: in a file (--state-password-file FILE), or in the variable " +
        "MUSTER_STATE_PASSWORD, which takes --allow-env=MUSTER_STATE_PASSWORD",
    );
  }
}
