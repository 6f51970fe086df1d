/** Recognizes databases, caches and brokers by their image's name or their ports. */
import { ownWordsOf, type Service } from "./services.ts";
import { stringOf } from "./values.ts";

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

const DATA_STORES: readonly DataStore[] = [
  {
    image: /^(postgres(ql)?|postgis|pgvector|pgvecto-rs|pgautoupgrade|timescaledb(-ha)?)$/,
    server: /(^|bin\/|exec |\.sh )postgres( |$)/m,
    port: 5432,
    data: /^\/(var\/lib|bitnami)\/postgresql(\/data|\/\d+\/docker)?$/,
  },
  {
    image: /^(mysql(-server)?|mariadb|percona(-server)?)$/,
    server: /\b(mysqld|mariadbd)\b/,
    port: 3306,
    data: /^\/(var\/lib|bitnami)\/(mysql|mariadb)$/,
  },
  {
    image: /^(redis(-stack(-server)?)?|valkey|keydb|dragonfly)$/,
    server: /\b(redis|valkey|keydb)-server\b/,
    port: 6379,
    data: /^\/data$/,
  },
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

/** The server that a service runs, if its image's name and its command tell. */
export function dataStoreOf(service: Service): DataStore | undefined {
  const name = stringOf(service.settings["image"]).split("/").at(-1)?.split(/[:@]/)[0] ?? "";
  const command = ownWordsOf(service).join(" ");
  const store = DATA_STORES.find(({ image }) => image.test(name));
  return /^(-|$)/.test(command) || store?.server.test(command) ? store : undefined;
}

/** Whether a port is the standard one of a data store. */
export function isDataPort(port: number): boolean {
  return DATA_STORES.some((store) => store.port === port);
}
