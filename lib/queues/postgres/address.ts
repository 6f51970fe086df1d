/** A database that one of several servers is the primary of. */
export interface DatabaseAddress {
  /** `HOST:PORT,…/DATABASE`: the only form that messages show. */
  readonly endpoint: string;
  /** Each server, with a URL of its own. */
  readonly servers: readonly { readonly host: string; readonly url: string }[];
}

const URL_PARTS = /^(postgres(?:ql)?:\/\/[^/?#@]+@)([^/?#@]+)(\/[^/?#@]+)(\?[^#@]*)?$/;
const HOST = /^([\w.-]+|\[[\da-f:.]+\])(?::(\d{1,5}))?$/i;
const SSL_MODES = ["disable", "prefer", "require", "verify-ca", "verify-full"];

/**
 * Parses a libpq connection URL.
 *
 * @throws {TypeError} which never quotes it.
 */
export function parseDatabaseAddress(url: string): DatabaseAddress {
  const [, login, list = "", database, query = ""] = URL_PARTS.exec(url) ?? [];
  const hosts = list.split(",").map((host) => {
    const [, name, port = "5432"] = HOST.exec(host) ?? [];
    if (name !== undefined) return `${name}:${port}`;
    throw new TypeError(
      "expected embedded, env:NAME or postgres://USER:PASSWORD@HOST:PORT[,HOST:PORT…]/DATABASE, " +
        "with special characters percent-encoded",
    );
  });
  if (new URLSearchParams(query).getAll("sslmode").some((mode) => !SSL_MODES.includes(mode))) {
    throw new TypeError(`sslmode must be one of ${SSL_MODES.join(", ")}`);
  }
  return {
    endpoint: `${hosts.toSorted().join()}${database}`,
    servers: [...new Set(hosts)].map((host) => ({
      host,
      url: `${login}${host}${database}${query}`,
    })),
  };
}
