/**
 * Tests, on a real node, a static site that serves its whole project directory (`"static": "."`).
 */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { freePort } from "../../../support/free_ports.ts";
import { ask } from "../../../support/web/http_peers.ts";
import { test } from "../../../support/web/local_proxy.ts";
import { Host } from "../host.ts";

test("a site at the root of its release serves no configuration or credentials", () =>
  Host.with(async (host) => {
    await host.start();
    const port = freePort();
    const hidden = [".env", ".npmrc", "prod.env", "admin.token", "tls/site.key", "services.json~"];
    for (const path of [...hidden, "docs/index.html"]) host.write(`shop/${path}`, path);
    // A deploy leaves these two out by default. Upload them, so that the proxy has to hide them.
    host.write("shop/.musterignore", "!.env\n!prod.env\n");
    const programs = { site: { static: ".", http: { port, shutdownDelayMs: 0 } } };
    assertStringIncludes(await host.deploy("shop", { programs }), "index.html is missing");
    assertEquals(await ask(port, "GET /docs/"), "200 docs/index.html");
    for (const path of [...hidden, "services.json", "%73ervices.json", ".musterignore"]) {
      assertEquals(await ask(port, `GET /${path}`), "404 Not found", path);
    }

    const build = { command: "mkdir dist; touch dist/app.js", outputs: ["dist"] };
    const built = { build, programs: { site: { ...programs.site, static: "dist" } } };
    assertStringIncludes(await host.deploy("shop", built), "dist/index.html is missing");
  }));
