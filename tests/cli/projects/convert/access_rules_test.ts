/** A service that the file protects is not published without protection. */
import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import type { JsonObject } from "../../../../lib/base/core/mod.ts";
import { bind, convert } from "./examples.ts";

interface Case {
  readonly name: string;
  readonly web: JsonObject;
  /** A service that is left out, as one that needs Docker's socket must be. */
  readonly proxy?: JsonObject;
  /** The fields of `http` that replace the rule. Absent if there is no rule. */
  readonly guards?: readonly (keyof typeof GUARDS)[];
}

const GUARDS = {
  basicAuth: "LOGINS",
  forwardAuth: { url: "https://login.example/check" },
  allowFrom: ["10.0.0.0/8"],
};
const LOGIN = ["basicAuth", "forwardAuth"] as const;
const ADDRESS = ["allowFrom"] as const;
const ANY = [...LOGIN, ...ADDRESS];
const HASH = "ann:$apr1$hash";
const DEFINE = "traefik.http.middlewares";
const ROUTE = { "traefik.http.routers.web.rule": "Host(`a.example`)" };

function uses(middlewares: string, more: JsonObject = {}): JsonObject {
  return { labels: { ...ROUTE, "traefik.http.routers.web.middlewares": middlewares, ...more } };
}

function port(hostIp: string, target = 80): JsonObject {
  return { target, published: "8080", host_ip: hostIp };
}

const CASES: readonly Case[] = [
  ...["basicauth.users", "digestAuth.users", "forwardauth.address"].map((type) => (
    { name: type, web: uses("a", { [`${DEFINE}.a.${type}`]: HASH }), guards: LOGIN }
  )),
  ...["ipallowlist", "ipwhitelist"].map((type) => (
    { name: type, web: uses("a", { [`${DEFINE}.a.${type}.sourcerange`]: "::1" }), guards: ADDRESS }
  )),
  {
    name: "Swarm's labels",
    web: { deploy: { labels: { [`${DEFINE}.a.basicauth.users`]: HASH } } },
    guards: LOGIN,
  },
  { name: "Traefik 1", web: { labels: { "traefik.frontend.auth.basic": HASH } }, guards: LOGIN },
  { name: "a middleware from a file", web: uses("sso@file"), guards: ANY },
  { name: "a middleware of another project", web: uses("sso@docker"), guards: ANY },
  { name: "a plugin", web: uses("a", { [`${DEFINE}.a.plugin.x.on`]: "1" }), guards: ANY },
  {
    name: "a chain that another service defines, even in a circle",
    web: uses("all@docker"),
    proxy: {
      labels: {
        [`${DEFINE}.all.chain.middlewares`]: "all, b",
        [`${DEFINE}.b.basicauth.users`]: HASH,
      },
    },
    guards: LOGIN,
  },
  {
    name: "a middleware of the entry point",
    web: { labels: ROUTE },
    proxy: { command: ["--entryPoints.https.http.middlewares=sso@file"] },
    guards: ANY,
  },
  {
    name: "ClientIP in a router's rule",
    web: { labels: { "traefik.http.routers.web.rule": "Host(`a`) && ClientIP(`10.0.0.1`)" } },
    guards: ADDRESS,
  },
  { name: "Caddy's basic_auth", web: { labels: { "caddy.basic_auth.ann": HASH } }, guards: LOGIN },
  {
    name: "Caddy's forward_auth",
    web: { labels: { "caddy_1.route.0_forward_auth": "sso:9091" } },
    guards: LOGIN,
  },
  {
    name: "Caddy's remote_ip",
    web: { labels: { "caddy.@outside": "not remote_ip private_ranges" } },
    guards: ADDRESS,
  },
  { name: "Caddy's import", web: { labels: { "caddy.import": "secure" } }, guards: ANY },
  {
    name: "nginx-proxy's htpasswd",
    web: { environment: { VIRTUAL_HOST: "a.example" } },
    proxy: { volumes: [bind("logins", "/etc/nginx/htpasswd")] },
    guards: LOGIN,
  },
  {
    name: "nginx-proxy's NETWORK_ACCESS",
    web: { environment: { VIRTUAL_HOST: "a.example", NETWORK_ACCESS: "internal" } },
    guards: ADDRESS,
  },
  { name: "a port on 127.0.0.1", web: { ports: [port("127.0.0.1")] }, guards: ANY },
  { name: "a port on a VPN", web: { ports: [port("100.64.0.7")] }, guards: ANY },
  { name: "a public port", web: { ports: [port("127.0.0.1"), port("0.0.0.0")] } },
  { name: "a local port beside an open route", web: { ports: [port("::1")], labels: ROUTE } },
  {
    name: "a middleware that only has the name of a rule",
    web: uses("basicauth", { [`${DEFINE}.basicauth.headers.stsseconds`]: "60" }),
  },
  {
    name: "a login for another host",
    web: { environment: { VIRTUAL_HOST: "a.example" } },
    proxy: { volumes: [bind("logins", "/etc/nginx/htpasswd/b.example")] },
  },
];

function refusals({ web, proxy = {} }: Pick<Case, "web" | "proxy">, options: JsonObject): string {
  const services = { web: { expose: ["80"], ...web }, proxy };
  return convert({ services, options: { web: options, proxy: false } }).findings
    .filter(({ kind }) => kind === "refused").map(({ text }) => text).join("\n");
}

for (const each of CASES) {
  Deno.test(`access rules: ${each.name}`, () => {
    const domain = "a.example";
    assertEquals(refusals(each, {}), "");
    assertEquals(refusals(each, { http: { port: 8080, bind: "127.0.0.1" } }), "");
    assertEquals(refusals(each, { domain, ignoreAccessRules: true }), "");
    const open = refusals(each, { domain });
    assertMatch(open, each.guards ? /would be open without.*ignoreAccessRules: true/ : /^$/);
    assertNotMatch(open, /apr1/);
    const accepted = ANY
      .filter((guard) => refusals(each, { domain, http: { [guard]: GUARDS[guard] } }) === "");
    assertEquals(accepted, [...each.guards ?? ANY]);
  });
}

Deno.test("a published port has no guard, so the file must have had it open too", () => {
  const guarded = uses("sso@file");
  const local = { web: { ports: [port("127.0.0.1")] } };
  assertMatch(refusals({ web: guarded }, { publish: ["80"] }), /port 80 would be open/);
  assertMatch(refusals(local, { publish: ["80"] }), /limit to 127.0.0.1/);
  assertMatch(refusals(local, { tcp: { port: 81, bind: "0.0.0.0" } }), /limit to 127.0.0.1/);
  assertEquals(refusals(local, { publish: ["127.0.0.1:81:80"] }), "");
  assertEquals(refusals(local, { tcp: { port: 81 } }), "");
  const ssh = { web: { ...guarded, ports: [port("", 22)] } };
  assertEquals(refusals(ssh, { publish: ["2222:22"] }), "");
});
