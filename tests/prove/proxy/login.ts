/** A whole login with oauth2-proxy as the service of `forwardAuth`, set up as in the manual. */
import { assertEquals, assertMatch } from "@std/assert";
import { existsSync } from "node:fs";
import { until } from "../support/host_nodes.ts";
import { CLIENT_ID, EMAIL, IdentityProvider } from "./identity_provider.ts";
import { Installation, TLS } from "./installation.ts";
import type { Check, Site } from "./site.ts";

const PROGRAM = new URL("../../../.toolchain/login/bin/oauth2-proxy", import.meta.url).pathname;
const PORTS = { site: 7443, plainService: 4180, secureService: 4443 };
const SHOP = `https://localhost:${PORTS.site}`;
const SIGNED_IN = `127.0.0.1 ${EMAIL}`;
const FAILED = "The login service failed";

export function login(): Check[] {
  return [{ name: "oauth2-proxy", run: logIn }];
}

async function logIn(site: Site): Promise<void> {
  if (!existsSync(PROGRAM)) throw new Error(`${PROGRAM} is missing: run runner/install.sh`);
  await using provider = new IdentityProvider();
  await using installation = new Installation(site);
  const startService = (port: number, ...flags: string[]) =>
    installation.start(
      port,
      PROGRAM,
      ...["--provider=oidc", `--oidc-issuer-url=${provider.url}`, "--email-domain=*"],
      ...[`--client-id=${CLIENT_ID}`, "--client-secret=s", `--cookie-secret=${"c".repeat(32)}`],
      ...["--reverse-proxy", "--upstream=static://202", "--skip-provider-button"],
      ...[
        "--set-xauthrequest",
        "--cookie-refresh=2s",
        `--whitelist-domain=localhost:${PORTS.site}`,
        ...flags,
      ],
    );
  const service = await startService(PORTS.plainService);
  await startService(
    PORTS.secureService,
    ...["--http-address=", `--https-address=0.0.0.0:${PORTS.secureService}`],
    ...[`--tls-cert-file=${TLS.cert}`, `--tls-key-file=${TLS.key}`],
  );
  const protect = (path: string, url: string) => {
    const forwardAuth = { url, copyHeaders: ["X-Auth-Request-Email"] };
    return installation.serve(path, { port: PORTS.site, tls: TLS, path, forwardAuth });
  };
  // The proxy process starts with the first program, and inherits this CA.
  Deno.env.set("NODE_EXTRA_CA_CERTS", `${site.directory}/${TLS.cert}`);
  await protect("/", `http://127.0.0.1:${PORTS.plainService}/`);
  Deno.env.delete("NODE_EXTRA_CA_CERTS");
  await protect("/api", `https://localhost:${PORTS.secureService}/oauth2/auth`);
  await protect("/wrong-name", `https://127.0.0.2:${PORTS.secureService}/oauth2/auth`);
  const callbacks = { port: PORTS.site, tls: TLS, path: "/oauth2" };
  await installation.serve("sso", callbacks, PORTS.plainService);

  const forged = "-H 'X-Auth-Request-Email: root' -H 'X_Auth_Request_Email: root'";
  const browse = (words: string) => site.shell(`curl -4sS -b jar -c jar ${forged} ${words}`);
  assertMatch(await browse(`-i ${SHOP}/`), /^HTTP\/2 302.*location: [^\n]*\/authorize\?/s);
  assertEquals(await browse(`${SHOP}/api`), "Unauthorized");
  const page = `${SHOP}/orders?page=2`;
  assertEquals(await browse(`-L -w ' %{url_effective}' '${page}'`), `${SIGNED_IN} ${page}`);
  assertEquals(await browse(`--http1.1 ${SHOP}/api/[1-3]`), SIGNED_IN.repeat(3));
  assertMatch(await browse(`-T blob ${SHOP}/api/`), /example\.com \d{8}$/);
  assertEquals(await browse(`${SHOP}/wrong-name`), FAILED);
  // A second renewal succeeds only if the visitor has received the cookie of the first.
  const renewals = provider.refreshes + 2;
  await until("the session is renewed twice", async () => {
    assertEquals(await browse(`${SHOP}/`), SIGNED_IN);
    return provider.refreshes >= renewals;
  }, 500);
  await browse(`${SHOP}/oauth2/sign_out`);
  assertEquals(await browse(`${SHOP}/api`), "Unauthorized");
  service.kill("SIGKILL");
  await service.status;
  assertEquals(await browse(`${SHOP}/`), FAILED);
}
