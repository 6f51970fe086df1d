/** A database that one of several servers is the primary of. */
export interface DatabaseAddress {
  /** `HOST:PORT,…/DATABASE`: the only form that messages show. */
  readonly endpoint: string;
  /** Each server, with a URL of its own. */
  readonly servers: readonly { readonly host: string; readonly url: string }[];
}

const URL_PARTS = /^(postgres(?:ql)?:\/\/(?:[^/?#@]+@)?)([^/?#@]+)(\/[^/?#@]+)(\?[^#@]*)?$/;
const HOST = /^([\w.-]+|\[[\da-f:.]+\])(?::(\d{1,5}))?$/i;

/**
 * Parses a libpq connection URL. Its options are checked when a pool is opened.
 *
 * @throws {TypeError} which never quotes it.
 */
export function parseDatabaseAddress(url: string): DatabaseAddress {
  const [, login, list = "", database, query = ""] = URL_PARTS.exec(url) ?? [];
  const hasUser = login?.endsWith("@") || new URLSearchParams(query).has("user");
  const hosts = list.split(",").map((host) => {
    const [, name, port = "5432"] = HOST.exec(host) ?? [];
    if (name !== undefined && hasUser) return `${name}:${port}`;
    throw new TypeError(
      "expected embedded, env:NAME or postgres://USER:PASSWORD@HOST:PORT[,HOST:PORT…]/DATABASE, " +
        "with special characters percent-encoded",
    );
  });
  return {
    endpoint: `${hosts.toSorted().join()}${database}`,
    servers: [...new Set(hosts)].map((host) => ({
      host,
      url: `${login}${host}${database}${query}`,
    })),
  };
}
