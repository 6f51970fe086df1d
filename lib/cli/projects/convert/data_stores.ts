/** Recognizes databases, caches and brokers by their image's name or their ports. */
import { APPEND_ONLY_STEPS } from "../../../hosting/apps/protocol/mod.ts";
import type { SettingText } from "./mentions.ts";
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

const REDIS_PORT = 6379;
const KEEP_DATA = `If it has data, first ${APPEND_ONLY_STEPS}, or it starts empty`;

/** The one kind that can be `replicated`. */
export const POSTGRES: DataStore = {
  image: /^(postgres(ql)?|postgis|pgvector|pgvecto-rs|pgautoupgrade|timescaledb(-ha)?)$/,
  server: /(^|bin\/|exec |\.sh )postgres( |$)/m,
  port: 5432,
  data: /^\/(var\/lib|bitnami)\/postgresql(\/data|\/\d+\/docker)?$/,
};

const DATA_STORES: readonly DataStore[] = [
  POSTGRES,
  {
    image: /^(mysql(-server)?|mariadb|percona(-server)?)$/,
    server: /\b(mysqld|mariadbd)\b/,
    port: 3306,
    data: /^\/(var\/lib|bitnami)\/(mysql|mariadb)$/,
  },
  {
    image: /^(redis(-stack(-server)?)?|valkey|keydb|dragonfly)$/,
    server: /\b(redis|valkey|keydb)-server\b/,
    port: REDIS_PORT,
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

/**
 * Notes a Redis-compatible server that has no append-only file, and returns whether it is one. Its
 * volume then has only snapshots, and so does a standby or a backup.
 */
export function noteRareSaves(service: Service, texts: readonly SettingText[]): boolean {
  const remedy = dataStoreOf(service)?.port === REDIS_PORT && remedyForSaves(service, texts);
  if (!remedy) return false;
  const loss = "so a crash or failover loses every write since its last save";
  service.report("note", "volumes", `it keeps its data in memory, ${loss}: ${remedy}`);
  return true;
}

function remedyForSaves(service: Service, texts: readonly SettingText[]): string | undefined {
  const { image } = service;
  const has = (pattern: RegExp) => texts.some(({ text }) => pattern.test(text));
  if (image.includes("dragonfly")) return "--snapshot_cron sets how often it saves";
  if (has(/appendonly[\s="']+yes/i)) return undefined;
  if (!image.includes("bitnami")) {
    return "by default, it saves as seldom as once an hour. Unless it is only a cache, add " +
      `--appendonly yes to its command. ${KEEP_DATA}`;
  }
  const variable = [...service.environment]
    .find(([name, value]) => name.endsWith("_AOF_ENABLED") && value !== "yes")?.[0];
  return variable && `set ${variable}=yes. ${KEEP_DATA}`;
}

/** Whether a port is the standard one of a data store. */
export function isDataPort(port: number): boolean {
  return DATA_STORES.some((store) => store.port === port);
}
