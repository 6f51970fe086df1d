import type { EtcdClient } from "./protocol/mod.ts";
import { readStateAddress, type StateAddress } from "./state_address.ts";

/** Where the state is to be, as a person says it: files by their paths. */
export interface StateChoice {
  /** `embedded`, or `etcd://HOST:PORT[,…][/PREFIX]`; `etcds://` with TLS. */
  readonly url: string;
  /** The authority that signed etcd's certificates, in PEM. Default: those of the system. */
  readonly ca?: string | undefined;
  /** A certificate to show, where etcd asks for one, in PEM. */
  readonly cert?: string | undefined;
  /** Its key, in PEM. */
  readonly key?: string | undefined;
  /** A user of etcd. */
  readonly user?: string | undefined;
  /** That user's password. */
  readonly password?: string | undefined;
}

/** What a client of etcd is made of. */
export interface EtcdAccess {
  /** Addresses, each `HOST:PORT`. */
  readonly endpoints: readonly string[];
  /** What secured connections trust and show, in PEM; absent: connections are plain. */
  readonly tls?: {
    readonly ca?: string | undefined;
    readonly cert?: string | undefined;
    readonly key?: string | undefined;
  };
  /** The user that asks. */
  readonly user?: { readonly name: string; readonly password: string };
}

/** Makes a client of an etcd. */
export type ConnectEtcd = (access: EtcdAccess) => EtcdClient;

/**
 * Reads how etcd is to be asked.
 *
 * @param readFile reads a file of text.
 * @returns `undefined`: the members keep the state themselves.
 * @throws {TypeError} when what is said does not fit together.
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
  const read = async (path: string | undefined) =>
    path === undefined ? undefined : await readFile(path);
  const tls = isSecured && {
    ca: await read(choice.ca),
    cert: await read(choice.cert),
    key: await read(choice.key),
  };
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
