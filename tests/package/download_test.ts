import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { architectureOf, DENO_VERSION } from "../../lib/cli/package/mod.ts";
import { packTar } from "../../lib/cli/package/tar.ts";

const OTHER = architectureOf(Deno.build.arch) === "x64" ? "arm64" : "x64";
const FILE = `@deno/linux-${OTHER}-glibc/-/linux-${OTHER}-glibc-${DENO_VERSION}.tgz`;
const ARCHIVE = packTar(new Map([["package/deno", new Uint8Array(9)]]), () => true);

/** How the registry answers, by the first part of the path. */
const ANSWERS: Readonly<Record<string, (response: ServerResponse) => void>> = {
  forged: (response) => response.end(ARCHIVE),
  moved: (response) => response.writeHead(302, { location: `/forged/${FILE}` }).end(),
  missing: (response) => response.writeHead(404).end("not found"),
  portal: (response) => response.end("<html>Log in to this network</html>"),
  short: (response) => response.end(ARCHIVE.subarray(0, 50)),
  cut: (response) =>
    response.writeHead(200, { "content-length": ARCHIVE.length })
      .write(ARCHIVE.subarray(0, 50), () => response.destroy()),
};

/** Asks for Deno in a process without npm, once per default registry, and returns the errors. */
async function errorsOf(
  registries: readonly string[],
  env: Record<string, string> = {},
): Promise<string[]> {
  const module = import.meta.resolve("../../lib/cli/package/deno_binary.ts");
  const code = `import { denoBinary } from "${module}";
    for (const url of Deno.args) {
      await denoBinary("${OTHER}", url || undefined).catch(({ message }) => console.log(message));
    }`;
  const proxies = Object.keys(Deno.env.toObject()).filter((name) => /_proxy$/i.test(name));
  const unset = [...proxies, "NPM_CONFIG_REGISTRY", "npm_config_registry"];
  const { stdout } = await new Deno.Command("env", {
    args: [
      ...unset.map((name) => `-u${name}`),
      ...Object.entries({ ...env, PATH: "/nonexistent" }).map((entry) => entry.join("=")),
      ...[Deno.execPath(), "eval", "--no-config", code, ...registries],
    ],
    stderr: "inherit",
  }).output();
  return new TextDecoder().decode(stdout).split("\n");
}

Deno.test("without npm, Deno's download", { ignore: Deno.build.os === "windows" }, async (t) => {
  const requests: string[] = [];
  await using server = createServer(({ url = "", headers }, response) => {
    requests.push(`${url} ${headers.authorization ?? "anonymous"}`);
    ANSWERS[new URL(url, "http://localhost").pathname.split("/")[1]!]!(response);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const host = `127.0.0.1:${port}`;
  // A client's port refuses connections, and no other test can take it.
  using client = await Deno.connect({ hostname: "127.0.0.1", port });
  const closed = `http://127.0.0.1:${client.localAddr.port}`;

  await t.step("uses a mirror with its path and credentials, or a proxy", async () => {
    await errorsOf([closed], { npm_config_registry: `http://ada:secret@${host}/forged/` });
    await errorsOf([`${closed}/forged`], { HTTP_PROXY: `http://${host}` });
    assertEquals(requests, [
      `/forged/${FILE} Basic ${btoa("ada:secret")}`,
      `${closed}/forged/${FILE} anonymous`,
    ]);
  });

  await t.step("says why it failed, and quotes no credentials", async () => {
    const at = (answer: string) => `http://ada:secret@${host}/${answer}/secret`;
    const cases = [
      { registry: at("forged"), says: /has the wrong checksum/ },
      { registry: at("moved"), says: /has the wrong checksum/ },
      { registry: at("missing"), says: /from http:\/\/127.*: HTTP status 404/ },
      { registry: at("portal"), says: /not a complete archive/ },
      { registry: at("short"), says: /not a complete archive/ },
      { registry: at("cut"), says: /^cannot download .*connection/ },
      { registry: `${closed}/secret`, says: /refused.*HTTPS_PROXY/ },
      { registry: `ada:secret@${host}`, says: /must be an http/ },
      { registry: "", says: /npm is missing, and NPM_CONFIG_REGISTRY is not set/ },
    ];
    const errors = await errorsOf(cases.map(({ registry }) => registry));
    for (const [index, { says }] of cases.entries()) assertMatch(errors[index] ?? "", says);
    assertNotMatch(errors.join("\n"), /secret/);
  });
});
