/** What each service can reach, by the file's networks. */
import type { JsonObject } from "../../../../lib/base/core/mod.ts";
import { testRows, volume } from "./examples.ts";

const TOP = { networks: { front: {}, back: { internal: true } } };
const FILES = [volume("files", "/files")];

function on(...networks: string[]): JsonObject {
  return { expose: ["80"], networks: Object.fromEntries(networks.map((key) => [key, null])) };
}

function to(service: string, app = service): JsonObject {
  return { program: `shop-${app}/${service}`, ports: [80] };
}

testRows([
  {
    name: "a service has names only for those on its networks, whatever it mentions",
    top: TOP,
    services: {
      proxy: { ...on("front"), environment: { URL: "http://db" }, depends_on: { db: {} } },
      api: on("front", "back"),
      db: on("back"),
      tool: { expose: ["80"] },
    },
    options: { proxy: { names: ["api", "db"] } },
    fields: {
      "shop-proxy.names": { api: to("api"), proxy: to("proxy") },
      "shop-api.names": { api: to("api"), db: to("db"), proxy: to("proxy") },
      "shop-db.names": { api: to("api"), db: to("db") },
      "shop-tool.names": { tool: to("tool") },
      "api.network": undefined,
      "db.network": { outbound: false },
    },
  },
  {
    name: "an alias counts only on its network, so two networks can share one",
    top: TOP,
    services: {
      a: { expose: ["80"], networks: { front: { aliases: ["store"] }, default: null } },
      b: { expose: ["80"], networks: { back: { aliases: ["store"] } } },
      x: on("front"),
      y: on("back"),
      z: on("default"),
    },
    fields: {
      "shop-x.names.store": to("a"),
      "shop-y.names.store": to("b"),
      "shop-z.names": { a: to("a"), z: to("z") },
    },
    noted: /^(?!.*Note)/s,
  },
  {
    name: "two keys with one name are one network",
    top: { networks: { one: { name: "lan" }, two: { name: "lan" } } },
    services: { a: on("one"), b: on("two"), c: { network_mode: "lan" } },
    fields: { "shop-a.names.b": to("b"), "shop-c.names.a": to("a") },
  },
  {
    name: "a link needs a common network, and on Docker's bridge only links resolve",
    top: TOP,
    services: {
      db: on("back"),
      web: { ...on("front"), links: ["db:sql"] },
      a: { network_mode: "bridge", expose: ["80"], links: ["b:other"] },
      b: { network_mode: "bridge", expose: ["80"] },
    },
    fields: {
      "shop-web.names": { web: to("web") },
      "shop-a.names": { a: to("a"), b: to("b"), other: to("b") },
      "shop-b.names": { b: to("b") },
    },
  },
  {
    name: "a service with network_mode none reaches nothing, and nothing reaches it",
    services: { jail: { network_mode: "none", expose: ["80"] }, web: { expose: ["80"] } },
    fields: {
      "shop-jail.names": { jail: to("jail") },
      "jail.network": { outbound: false },
      "shop-web.names.jail": undefined,
    },
  },
  {
    name: "services that share a volume keep their own networks",
    top: TOP,
    services: {
      nginx: { ...on("front"), volumes: FILES },
      php: { ...on("front", "back"), volumes: FILES },
      db: on("back"),
    },
    fields: {
      "shop-nginx.names.db": to("db"),
      "nginx.network": { names: ["nginx", "php"] },
      "php.network": undefined,
      "shop-db.names": { db: to("db"), php: to("php", "nginx") },
    },
  },
  {
    name: "services that share a volume cannot have one name for two others",
    services: {
      a: { volumes: FILES, links: ["x:store"] },
      b: { volumes: FILES, links: ["y:store"] },
      x: {},
      y: {},
    },
    refused: /store cannot lead to both/,
  },
  {
    name: "only a service on its network has a name for a replicated database",
    top: TOP,
    services: {
      db: {
        image: "postgres:17",
        environment: { POSTGRES_PASSWORD: "x" },
        networks: { back: null },
      },
      api: on("front", "back"),
      proxy: on("front"),
    },
    options: { db: { replicated: true } },
    fields: { "shop-api.names.db.program": "shop-db/db", "shop-proxy.names.db": undefined },
  },
  {
    name: "the proxy reaches a login service on another network, but the protected service cannot",
    top: TOP,
    services: { login: on("default"), web: on("front") },
    options: { web: { domain: "a.example", http: { forwardAuth: { url: "http://login/check" } } } },
    fields: { "shop-web.names.login": to("login"), "web.network": { names: ["web"] } },
  },
  {
    name: "the plan names the services that a live one no longer reaches",
    top: TOP,
    services: { db: on("back"), web: on("front") },
    liveFiles: { "shop-web": { names: { db: to("db"), web: to("web") }, programs: { web: {} } } },
    noted: /^Note: web \(networks\): it no longer reaches db:/m,
  },
]);
