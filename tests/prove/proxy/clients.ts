/** Other people's HTTP clients, against a proxy process. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { existsSync } from "node:fs";
import { outputOf } from "../../support/output_of.ts";
import { browse } from "./browser.ts";
import { HTTP, HTTPS, PORTS, WORKER_PORTS } from "./ports.ts";
import { type Check, type Site, untilWorkerIsIdle } from "./site.ts";

const GRPC = "@grpc/grpc-js@1.14.7";
const PACKAGES = new URL(`../../../.toolchain/${GRPC}`, import.meta.url).pathname;
const SHA256 = "sha256sum | cut -c-64";

export function clients(isShort: boolean): Check[] {
  const checks = { curl, nghttp, h2load, go, chromium: browse, grpc };
  return Object.entries(checks).map(([name, check]) => ({
    name,
    run: (site) => site.withProxy(() => check(site, isShort)),
  }));
}

/** Installs grpc-js, unless it is there. This needs the network, which the proof then leaves. */
export async function installGrpc(): Promise<void> {
  if (existsSync(`${PACKAGES}/node_modules/.package-lock.json`)) return;
  await Deno.mkdir(PACKAGES, { recursive: true });
  const flags = ["--no-save", "--no-audit", "--no-fund", "--ignore-scripts"];
  await outputOf(["npm", "install", "--prefix", PACKAGES, ...flags, GRPC], PACKAGES);
}

async function curl(site: Site): Promise<void> {
  for (const [version, origin] of [["1.1", HTTP], ["1.1", HTTPS], ["2", HTTPS]]) {
    const curl = `curl -sSf --http${version} ${origin}`;
    assertEquals(await site.shell(`${curl}/ -w ' %{http_version}'`), `ok ${version}`);
    assertStringIncludes(await site.shell(`${curl}/blob --head`), " 200");
    await expectChecksum(site, `${curl}/blob | ${SHA256}`);
    await expectChecksum(site, `${curl}/checksum -T blob -H 'Expect: 100-continue'`);
    await expectChecksum(site, `cat blob | ${curl}/checksum -T - -H Expect:`);
    assertEquals(await site.shell(`${curl}/[1-200] --parallel`), "ok".repeat(200));
    assertEquals(await site.shell(`(${curl}/endless || true) | head -c 999999 | wc -c`), "999999");
    await untilWorkerIsIdle();
  }
  await expectChecksum(site, `curl -sSf --http1.0 ${HTTP}/blob | ${SHA256}`);
  // Without TLS, curl asks for an upgrade to h2c, which the proxy ignores.
  await expectChecksum(site, `curl -sSf --http2 ${HTTP}/checksum --data-binary @blob`);
}

async function nghttp(site: Site): Promise<void> {
  const nghttp = `nghttp ${HTTPS}`;
  await expectChecksum(site, `${nghttp}/blob | ${SHA256}`);
  await expectChecksum(site, `${nghttp}/checksum -d blob --padding 255 --expect-continue`);
  await expectChecksum(site, `${nghttp}/checksum -d blob --no-content-length --trailer 'x: 1'`);
  await site.shell(`head -c 20000 blob > part; ${nghttp}/echo -d part --window-bits 5 | cmp part`);
  assertEquals(await site.shell(`${nghttp}/ --continuation`), "ok");
  for (const tables of ["", "-c 0", "-c 0 -c 4096", "--encoder-header-table-size 0"]) {
    assertEquals(await site.shell(`${nghttp}/ --multiply 300 ${tables}`), "ok".repeat(300), tables);
  }
}

async function h2load(site: Site, isShort: boolean): Promise<void> {
  const requests = isShort ? 1_000 : 30_000;
  await site.shell("head -c 20000 blob > part");
  for (const flags of ["-c 2 -m 100", "-c 50", "-c 4 -m 50 -w 12 -W 16", "--h1 -c 8"]) {
    const output = await site.shell(`h2load -n ${requests} ${flags} -d part ${HTTPS}/echo`);
    assertStringIncludes(output, ` ${requests} succeeded`);
    assertStringIncludes(output, `(${requests * 20_000}) data`);
  }
  const pipelined = await site.shell(`h2load -n ${requests} --h1 -c 4 -m 16 ${HTTP}/`);
  assertStringIncludes(pipelined, ` ${requests} succeeded`);
}

async function go(site: Site): Promise<void> {
  await site.shell(`go run "$1" ${HTTP} ${HTTPS}`, `${import.meta.dirname}/client.go`);
}

async function grpc(site: Site): Promise<void> {
  await site.shell(
    `NODE_PATH="$1" node "$2" ${WORKER_PORTS.grpc} ${PORTS.plainGrpc} ${PORTS.secureGrpc}`,
    `${PACKAGES}/node_modules`,
    `${import.meta.dirname}/grpc.cjs`,
  );
}

async function expectChecksum(site: Site, script: string): Promise<void> {
  assertEquals(await site.shell(script), site.checksum, script);
}
