import { assertEquals } from "@std/assert";
import type { RouteState } from "../../../lib/hosting/web/messages.ts";
import type { Forwarding } from "../../../lib/hosting/web/proxy/forwarding.ts";
import type { RequestHead } from "../../../lib/hosting/web/proxy/headers.ts";
import { ListeningPort } from "../../../lib/hosting/web/proxy/listening_port.ts";
import { ProxyRoute } from "../../../lib/hosting/web/proxy/proxy_route.ts";
import { redirectOrChallenge } from "../../../lib/hosting/web/proxy/redirects.ts";
import { Traffic } from "../../../lib/hosting/web/proxy/traffic.ts";

Deno.test("a program with a path on port 80 leaves the other paths' redirect to HTTPS", () => {
  const [host, address] = ["a.test", "127.0.0.1"];
  const port = new ListeningPort(80, () => {});
  for (
    const given of [{ options: { hosts: [host] }, redirectsTo: 443 }, {
      options: { path: "/hooks" },
    }]
  ) {
    const state = { ...given, active: [], standby: [] } as unknown as RouteState;
    port.add(new ProxyRoute(state, address, new Traffic(), {} as Forwarding));
  }
  const statusOf = (path: string) =>
    redirectOrChallenge(port, { host, path } as RequestHead, address, [])?.status;
  assertEquals(["/", "/a//b", "/hooks?a"].map(statusOf), [307, 307, undefined]);
});
