/** Recognizes databases, caches and brokers by their image's name or their ports. */
import { ownWordsOf, type Service } from "./stack.ts";

/** A kind of server. */
export interface DataStore {
  /** Matches the last component of its images' names. */
  readonly image: RegExp;
  /** Matches a command that starts the server, as opposed to a client in the same image. */
  readonly server: RegExp;
  /** Its standard port. */
  readonly port: number;
  /** Matches the paths at which it keeps data. */
  readonly data: RegExp;
}

/** The one kind that can be `replicated`. */
export const POSTGRES: DataStore = {
  image: /^(postgres(ql)?|postgis|pgvector|pgvecto-rs|pgautoupgrade|timescaledb(-ha)?)$/,
  server: /(^|bin\/|exec |\.sh )postgres( |$)/m,
  port: 5432,
  data: /^\/(var\/lib|bitnami)\/postgresql(\/data|\/\d+\/docker)?$/,
};

/** Redis, and the servers that are compatible with it. */
export const REDIS: DataStore = {
  image: /^(redis(-stack(-server)?)?|valkey|keydb|dragonfly)$/,
  server: /\b(redis|valkey|keydb)-server\b/,
  port: 6379,
  data: /^\/data$/,
};

const DATA_STORES: readonly DataStore[] = [
  POSTGRES,
  {
    image: /^(mysql(-server)?|mariadb|percona(-server)?)$/,
    server: /\b(mysqld|mariadbd)\b/,
    port: 3306,
    data: /^\/(var\/lib|bitnami)\/(mysql|mariadb)$/,
  },
  REDIS,
  { image: /^mongo(db)?$/, server: /\bmongod\b/, port: 27017, data: /^\/data\/db$/ },
  { image: /^memcached$/, server: /^memcached\b/, port: 11211, data: /^$/ },
  {
    image: /^rabbitmq$/,
    server: /\brabbitmq-server\b/,
    port: 5672,
    data: /^\/var\/lib\/rabbitmq$/,
  },
  {
    image: /^clickhouse(-server)?$/,
    server: /\bclickhouse[- ]server\b/,
    port: 8123,
    data: /^\/var\/lib\/clickhouse$/,
  },
  {
    image: /^(elasticsearch|opensearch)$/,
    server: /^(elasticsearch|opensearch)( |$)/,
    port: 9200,
    data: /search\/data$/,
  },
];

/** The server that a service runs: its image must match, and its command must not be a client's. */
export function dataStoreOf(service: Service): DataStore | undefined {
  if (service.options.replicated) return POSTGRES;
  const command = ownWordsOf(service).join(" ");
  const store = dataStoreNamed(service.image);
  return /^(-|$)/.test(command) || store?.server.test(command) ? store : undefined;
}

/** The kind of server that an image has, to judge by its name. */
export function dataStoreNamed(reference: string): DataStore | undefined {
  const name = reference.split("/").at(-1)?.split(/[:@]/)[0] ?? "";
  return DATA_STORES.find(({ image }) => image.test(name));
}

/** Whether a port is the standard one of a data store. */
export function isDataPort(port: number): boolean {
  return DATA_STORES.some((store) => store.port === port);
}
