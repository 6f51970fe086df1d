/**
 * Proves the examples of `docs/sites.md` on three secured hosts in an isolated network: paths
 * beside nginx, a Vite build in Chromium, gRPC with etcd, PHP, and maintenance.
 *
 *     deno run -A tests/prove/sites.ts [--etcd]
 *
 * `--etcd` uses the etcd backend. It needs root, npm, nginx, pebble, etcd, etcdctl,
 * chromium-headless-shell, apache2-bin and libapache2-mod-php.
 *
 * @module
 */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { request } from "node:https";
import { dirname } from "node:path";
import { text } from "node:stream/consumers";
import { chromium } from "playwright-core";
import { examplesOf } from "../support/manual_examples.ts";
import { outputOf } from "../support/output_of.ts";
import { ProcessCluster, type ProcessNode } from "../support/process_cluster.ts";
import { ask } from "../support/web/http_peers.ts";
import { programPath } from "../../scripts/bench/peers.ts";
import { installedCommand, installedMain } from "../../scripts/package/installed.ts";
import { until } from "./support/host_nodes.ts";
import { CLIENT_HOST, isInLab, MEMBER_HOSTS, NetworkLab } from "./support/network_lab.ts";
import { TestCa } from "./support/test_ca.ts";

const SHOP = "shop.example.com";
const API = `require("http").createServer(({ url }, response) => response.end("api " + url))
  .listen(process.env.PORT, "127.0.0.1")`;
const PHP =
  `<?php error_log("logged"); echo "é $_SERVER[HTTPS] $_SERVER[REMOTE_ADDR] $_SERVER[REQUEST_URI]";`;
/** Both servers must answer these alike. */
const PLAIN_PATHS = String
  .raw`/ /a.txt /%61.txt /a.txt?/../x /api /api/ /api/x?a=//.. /%61pi/x /apix
  /API/x /api;x/y /api/... /api/..x /api/%252e%252e/a.txt /secret.txt /link.txt /.hidden /%2ehidden
  /%c0%ae%c0%ae/secret.txt`.split(/\s+/);
/** nginx refuses or normalizes these. We refuse them all. */
const AMBIGUOUS_PATHS = String
  .raw`/../secret.txt /%2e%2e/secret.txt /.%2E/secret.txt /..%2fsecret.txt
  /..%5csecret.txt /..\secret.txt /assets/../../secret.txt /api/../a.txt /api/%2e%2e/a.txt
  /api/..%2Fa.txt /api/..;/a.txt /api/./x /x/../api/x //api/x /api//x /api%2fx /%2fapi/x //a.txt
  /api/.. /a.txt%00 /api/%zz /api#/../a.txt`.split(/\s+/);

const guide = ["sites.md", "reference/recipes.md"].flatMap((page) =>
  examplesOf(Deno.readTextFileSync(new URL(`../../docs/${page}`, import.meta.url)))
);
const folder = Deno.env.get("MUSTER_PROVE_FOLDER") ?? await Deno.makeTempDir();
if (!isInLab()) {
  addEventListener("unload", () => Deno.removeSync(folder, { recursive: true }));
  Deno.env.set("MUSTER_PROVE_FOLDER", folder);
  write("shop/package.json", '{"type": "module", "scripts": {"build": "vite build"}}');
  // This fills npm's cache, from which a member installs inside the lab.
  await outputOf(["npm", "install", "--no-audit", "--save-exact", "vite@8.4.6"], `${folder}/shop`);
  await outputOf(["npm", "ci", "--no-audit"], `${folder}/shop`);
}
const lab = await NetworkLab.enter();
for (const name of ["NO_PROXY", "no_proxy"]) Deno.env.set(name, "*");
Deno.env.set("npm_config_offline", "true");
const main = await installedMain();
const cluster = new ProcessCluster(main);
const nodes = new Map<string, ProcessNode>();
const [FIRST, SECOND] = MEMBER_HOSTS;
const usesEtcd = Deno.args.includes("--etcd");

function write(path: string, contents: string): void {
  Deno.mkdirSync(dirname(`${folder}/${path}`), { recursive: true });
  Deno.writeTextFileSync(`${folder}/${path}`, contents);
}

function example(part: string): string {
  return guide.find(({ text }) => text.includes(part))!.text;
}

function muster(typed: string): Promise<string> {
  const access = ["-e", FIRST, "--token", `@${FIRST}/admin.token`];
  return outputOf([...installedCommand(main), ...typed.split(" "), ...access], folder);
}

async function start(host: string, ...flags: string[]): Promise<void> {
  const name = `n${host.at(-1)}`;
  flags.push("--host", host, "--myport", "8001", "--deploys", "--data", `${folder}/${host}`);
  if (usesEtcd) flags.push("--state", `etcd://${CLIENT_HOST}:2379`);
  cluster.prefixes.set(name, lab.on(host));
  nodes.set(host, await cluster.start(name, nodes.get(FIRST), ...flags));
}

/** The status and the body or location, over a verified connection; or else the error. */
async function get(host: string, path: string, name = SHOP): Promise<string> {
  const ca = Deno.readTextFileSync(`${folder}/trusted.pem`);
  try {
    const options = { host, path, ca, servername: name, headers: { host: name }, agent: false };
    const [response] = await once(request(options).end(), "response");
    const body = await text(response);
    return `${response.statusCode} ${response.headers.location ?? body}`.trim();
  } catch (error) {
    return String(error);
  }
}

async function untilCertified(name: string): Promise<void> {
  for (const host of MEMBER_HOSTS) {
    await until(
      `${host} serves ${name}`,
      async () => await get(host, "/.muster/up", name) === "200 Ready",
    );
  }
}

/** From version 2 on, one host has the site, and the others forward. */
function deployShop(version: number): Promise<string> {
  const file = JSON.parse(example('"name": "shop"'));
  if (version > 1) file.programs.site.replicas = 1;
  file.programs.site.http.maintenancePage = "dist/503.html";
  write("shop/services.json", JSON.stringify(file));
  write("shop/public/503.html", `Fermé ${version}`);
  write("shop/lazy.js", `export default "café ${version}";`);
  return muster("deploy shop");
}

async function setUp(): Promise<void> {
  if (usesEtcd) {
    const url = `http://${CLIENT_HOST}:2379`;
    spawn("etcd", ["--listen-client-urls", url, "--advertise-client-urls", url], {
      cwd: folder,
      stdio: "ignore",
    });
    await until("etcd is up", () => fetch(`${url}/health`).then(({ ok }) => ok, () => false));
  }
  const ca = new TestCa(folder);
  await Promise.all([ca.start(86_400), ca.point(SECOND), start(FIRST, "--secure")]);
  const token = (await muster("token create --voter --uses 2")).trim();
  for (const host of MEMBER_HOSTS.slice(1)) await start(host, "--token", token);
  if (!usesEtcd) await nodes.get(FIRST)?.voters(3);
  await muster(
    `certs setup --email ops@example.com --directory ${ca.directory} --directory-ca ${ca.rootFile}`,
  );
  const files = {
    ".musterignore": "node_modules",
    "api.cjs": API,
    "secret.txt": "secret",
    "public/a.txt": "public",
    "public/.hidden": "secret",
    "index.html": '<!doctype html><script type="module" src="/main.js"></script><button></button>',
    "style.css": "button { color: rgb(1, 2, 3) }",
    "main.js": `import "./style.css";
      const button = document.querySelector("button");
      button.onclick = async () => button.textContent = (await import("./lazy.js")).default;
      fetch("/api" + location.pathname).then(async (got) => button.textContent = await got.text());`,
    "vite.config.js": `import { symlinkSync } from "node:fs";
      export default { plugins: [{ writeBundle: () => symlinkSync("../secret.txt", "dist/link.txt") }] };`,
  };
  for (const [path, contents] of Object.entries(files)) write(`shop/${path}`, contents);
  await deployShop(1);
  await untilCertified(SHOP);
}

async function redirects(): Promise<void> {
  await untilCertified(`www.${SHOP}`);
  for (const host of MEMBER_HOSTS) {
    assertEquals(await get(host, "/api/a?b", `www.${SHOP}`), `308 https://${SHOP}/api/a?b`);
  }
}

async function pathsBesideNginx(): Promise<void> {
  const releases = `${folder}/${FIRST}/apps/shop/releases`;
  const release = [...Deno.readDirSync(releases)].find(({ isDirectory }) => isDirectory)?.name;
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) =>
    `${name}_temp_path ${folder}/nginx;`
  ).join(" ");
  write(
    "nginx.conf",
    String.raw`daemon off; master_process off; pid ${folder}/nginx.pid; events {}
    http { access_log off; chunked_transfer_encoding off; ${temporary} server {
      listen 127.0.0.1:8080; root ${releases}/${release}/dist; disable_symlinks on;
      location = /api { proxy_pass http://127.0.0.1:8081/; }
      location ^~ /api/ { proxy_pass http://127.0.0.1:8081/; }
      location ~ /\. { return 404; }
      location ~ \.[^/]*$ { try_files $uri =404; }
      location / { try_files $uri /index.html; }
    } }`,
  );
  spawn("env", ["PORT=8081", "node", "-e", API], { stdio: "ignore" });
  spawn(programPath("nginx") ?? "nginx", ["-e", "stderr", "-c", `${folder}/nginx.conf`], {
    stdio: "ignore",
  });
  await until("nginx serves", async () => await ask(8080, "GET /api") === "200 api /");
  const brief = (answer: string) =>
    answer.startsWith("200") ? answer.split("\n")[0] : answer.slice(0, 3);
  for (const path of [...PLAIN_PATHS, ...AMBIGUOUS_PATHS]) {
    const theirs = brief(await ask(8080, `GET ${path}`));
    const ours = PLAIN_PATHS.includes(path) ? theirs : "400";
    for (const host of MEMBER_HOSTS) assertEquals(brief(await get(host, path)), ours, path);
    console.log(`  ${path.padEnd(26)} muster: ${ours?.padEnd(26)} nginx: ${theirs}`);
  }
}

/** Loads a page from one host and its files from the next, as behind DNS round robin. */
async function underLoad(work: () => Promise<unknown>): Promise<void> {
  let [isDone, requests] = [false, 0];
  const served = async (at: number, path: string) => {
    const answer = await get(MEMBER_HOSTS[at % 3]!, path);
    assertMatch(answer, path === "/api/x" ? /^200 api \/x$/ : /^200 /, `${path}: ${answer}`);
    requests++;
    return answer;
  };
  const visitors = MEMBER_HOSTS.map(async (_, at) => {
    while (!isDone) {
      const assets = (await served(at, "/")).match(/\/assets\/[^"]+/g) ?? [];
      assertEquals(assets.length, 2);
      for (const path of [...assets, "/api/x"]) await served(at + 1, path);
    }
  });
  await Promise.all([work().finally(() => isDone = true), ...visitors]);
  console.log(`  ${requests} requests, and none failed`);
}

/** Each page loads its lazy chunk only after its release has been replaced. */
async function deployAndRollbackInChromium(): Promise<void> {
  const executablePath = programPath("chromium-headless-shell") ?? "";
  const browsers = await Array.fromAsync(
    MEMBER_HOSTS,
    (host) =>
      chromium.launch({
        executablePath,
        args: [`--host-resolver-rules=MAP * ${host}`, "--no-proxy-server"],
      }),
  );
  const steps = [[1, () => deployShop(2)], [2, () => muster("rollback shop")], [1]] as const;
  for (const [version, change] of steps) {
    const pages = await Array.fromAsync(browsers, async (browser) => {
      const page = await browser.newPage({ ignoreHTTPSErrors: true });
      await page.goto(`http://www.${SHOP}/cart/7`);
      await page.getByText("api /cart/7").waitFor();
      const color = await page.evaluate('getComputedStyle(document.querySelector("button")).color');
      assertEquals([page.url(), color], [`https://${SHOP}/cart/7`, "rgb(1, 2, 3)"]);
      return page;
    });
    if (change) await underLoad(change);
    for (const page of pages) {
      await page.click("button");
      await page.getByText(`café ${version}`).waitFor();
      await page.close();
    }
  }
  for (const browser of browsers) await browser.close();
}

/** Starts a watch through each host. The result checks them again. */
async function watchEtcd(): Promise<() => Promise<void>> {
  const hosts = MEMBER_HOSTS.map((_, at) => `kv${at}.example.com`);
  write(
    "hosts",
    hosts.map((name, at) => `${MEMBER_HOSTS[at]} ${name}\n`).join("") + "127.0.0.1 localhost\n",
  );
  // The lab has its own mounts.
  await outputOf(["mount", "--bind", "hosts", "/etc/hosts"], folder);
  const url = "http://127.0.0.1:$PORT";
  const command = ["etcd", "--listen-client-urls", url, "--advertise-client-urls", url];
  const http = {
    ...JSON.parse(example('"name": "orders"')).programs.grpc.http,
    domain: hosts,
    forward: true,
  };
  write(
    "kv/services.json",
    JSON.stringify({ name: "kv", programs: { etcd: { command, replicas: 1, http } } }),
  );
  await muster("deploy kv");
  for (const name of hosts) await untilCertified(name);
  const through = (
    name: string,
  ) => ["--cacert", `${folder}/trusted.pem`, "--endpoints", `https://${name}:443`];
  const etcdctl = (name: string, ...words: string[]) =>
    outputOf(["etcdctl", ...through(name), ...words], folder);
  const seen = hosts.map(() => "");
  for (const [at, name] of hosts.entries()) {
    spawn("etcdctl", [...through(name), "watch", "--rev=1", "key"]).stdout.on(
      "data",
      (chunk) => seen[at] += chunk,
    );
  }
  const check = async () => {
    for (const name of hosts) {
      const value = crypto.randomUUID() + "x".repeat(100_000);
      await etcdctl(name, "put", "key", value);
      await until("every watch sees it", () => seen.every((each) => each.includes(value)));
      assertStringIncludes(
        await etcdctl(name, "get", "key", "--rev=999").catch(String),
        "future revision",
      );
    }
  };
  await check();
  return check;
}

async function php(): Promise<void> {
  const file = JSON.parse(example('"name": "blog"'));
  file.programs.php.minHealthyMs = 1_000;
  write("blog/services.json", JSON.stringify(file));
  write("blog/apache.conf", example("LoadModule"));
  write("blog/public/index.php", PHP);
  write("blog/public/.hidden", "secret");
  await muster("deploy blog");
  await untilCertified("blog.example.com");
  write("blog/public/a.css", "style");
  await muster("deploy blog");
  for (const host of MEMBER_HOSTS) {
    const blog = (path: string) => get(host, path, "blog.example.com");
    assertEquals(await blog("/posts/1?a"), `200 é on ${CLIENT_HOST} /posts/1?a`);
    assertEquals(await blog("/a.css"), "200 style");
    assertMatch(await blog("/.hidden"), /^403/);
  }
  assertStringIncludes(await muster("logs blog/php"), "logged");
}

async function maintenance(): Promise<void> {
  const isClosed = async (version: number) => {
    for (const host of MEMBER_HOSTS) {
      assertEquals(await get(host, "/"), `503 Fermé ${version}`);
      assertMatch(await get(host, "/api"), /^503 .*Down for maintenance/s);
    }
  };
  await muster("maintenance shop");
  await isClosed(1);
  assertMatch(await get(FIRST, "/", "blog.example.com"), /^200/);
  await deployShop(3);
  await cluster.kill(nodes.get(FIRST)!);
  await start(FIRST);
  await until("the restarted host answers", async () => {
    const answers = [await get(FIRST, "/"), await get(FIRST, "/api")];
    assert(!answers.some((each) => each.startsWith("200")));
    return answers.every((each) => /Fermé|maintenance/.test(each));
  });
  await isClosed(3);
  await muster("health --wait");
  await muster("maintenance shop --off");
  for (const host of MEMBER_HOSTS) assertEquals(await get(host, "/a.txt"), "200 public");
}

async function step<Result>(run: () => Promise<Result>, name: string = run.name): Promise<Result> {
  const result = await run();
  console.log(`${(performance.now() / 1_000).toFixed(0).padStart(4)} s  ${name} passed`);
  return result;
}

await step(setUp);
const checkWatches = await step(watchEtcd);
for (const each of [redirects, pathsBesideNginx, deployAndRollbackInChromium, php]) {
  await step(each);
}
await step(checkWatches, "watchEtcd after that silence");
await step(maintenance);
// Every process of the lab ends with this one.
Deno.exit(0);
