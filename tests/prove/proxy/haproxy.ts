/** HAProxy in front of the proxy: with both versions of the PROXY protocol, and in HTTP mode. */
import { assertEquals, assertMatch } from "@std/assert";
import type { CertifiedRoute } from "../../../lib/hosting/web/mod.ts";
import { until } from "../support/host_nodes.ts";
import { Installation, TLS } from "./installation.ts";
import type { Check, Site } from "./site.ts";

/** The address from which HAProxy connects. */
const BALANCER = "127.0.0.4";
const OFFICE = "127.0.0.7";
const STRANGER = "127.0.0.8";
const FORBIDDEN = "This site does not admit your address";

const HEADERS = ["send-proxy", "send-proxy-v2", "send-proxy-v2 proxy-v2-options crc32c,unique-id"];

/** With header N, HAProxy listens at `front` + N, and leads to the proxy's port `back`. */
const WAYS = [
  { front: 7000, back: 7080, check: "check" },
  { front: 7100, back: 7443, check: "check check-ssl verify none" },
  { front: 7200, back: 80, check: "" },
];

export function haproxy(): Check[] {
  return [{ name: "HAProxy", run: visitThroughBalancer }];
}

function configuration(): string {
  const tcp = HEADERS.flatMap((header, at) =>
    WAYS.map(({ front, back, check }) =>
      `listen tcp${front + at}
        mode tcp
        bind :::${front + at} v4v6
        unique-id-format %ci:%cp
        option httpchk GET /.muster/up
        server muster 127.0.0.1:${back} source ${BALANCER} ${header} ${check}`
    )
  );
  return `defaults
      timeout connect 5s
      timeout client 30s
      timeout server 30s
    ${tcp.join("\n")}
    listen http
      mode http
      bind 127.0.0.1:7300
      option forwardfor
      server muster 127.0.0.1:7081 source ${BALANCER}
      stats uri /stats\n`;
}

async function visitThroughBalancer(site: Site): Promise<void> {
  await using installation = new Installation(site);
  const guarded = { allowFrom: [OFFICE, "::1"], trustedProxies: [BALANCER] };
  const balanced = { ...guarded, proxyProtocol: true };
  await installation.serve("plain", { ...balanced, port: 7080 });
  await installation.serve("secure", { ...balanced, port: 7443, tls: TLS });
  await installation.serve("behind-http", { ...guarded, port: 7081 });
  const certify = async (route: CertifiedRoute) => {
    await route.answer({ token: "t", answer: "proof" });
    return () => {};
  };
  const automatic = { ...balanced, port: 7444, hosts: ["auto.test"], tls: "auto" } as const;
  await installation.serve("auto", automatic, undefined, { certify });
  await Deno.writeTextFile(`${site.directory}/haproxy.cfg`, configuration());
  await installation.start(7300, "haproxy", "-db", "-f", "haproxy.cfg");

  const curl = (from: string, words: string) =>
    site.shell(`curl -sS --interface ${from} -H 'X-Forwarded-For: ${OFFICE}' ${words}`);
  for (const at of HEADERS.keys()) {
    const secure = `https://127.0.0.1:${7100 + at}`;
    const ways = [`http://127.0.0.1:${7000 + at}`, `--http1.1 ${secure}`, `--http2 ${secure}`];
    for (const way of ways) {
      assertEquals(await curl(OFFICE, `${way}/[1-3]`), OFFICE.repeat(3), way);
      assertEquals(await curl(STRANGER, way), FORBIDDEN, way);
    }
    assertEquals(await curl("::1", `http://[::1]:${7000 + at}`), "::1");
    assertMatch(await curl(OFFICE, `-T blob ${secure}/`), /^127\.0\.0\.7 \d{8}$/);
    // The CA is not in `allowFrom`, and may come with or without a header.
    for (const [from, port] of [[STRANGER, 7200 + at], [BALANCER, 80]] as const) {
      const auto = `-H 'Host: auto.test' http://127.0.0.1:${port}`;
      assertEquals(await curl(from, `${auto}/.well-known/acme-challenge/t`), "proof");
      assertEquals(await curl(from, `${auto}/`), "Use HTTPS");
    }
  }
  assertEquals(await curl(STRANGER, "http://127.0.0.1:7080"), FORBIDDEN);
  assertMatch(await curl(STRANGER, "--haproxy-protocol http://127.0.0.1:7080"), /"trustedProxies"/);
  assertEquals(await curl(STRANGER, "http://127.0.0.1:7300"), FORBIDDEN);
  assertEquals(await curl(OFFICE, "http://127.0.0.1:7300"), `${OFFICE}, ${OFFICE}, ${BALANCER}`);

  const statistics = () => site.shell("curl -sS 'http://127.0.0.1:7300/stats;csv'");
  const passed = async () => (await statistics()).match(/,L7OK,200,/g)?.length;
  await until("the health checks pass", async () => await passed() === 2 * HEADERS.length);
}
