/**
 * The body of `ports_slow_test.ts`, which runs it in a network namespace and an empty directory. One
 * nginx is the front. Another is the program behind it, and cuts its connections on SIGTERM.
 */
import { setTimeout } from "node:timers/promises";
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { startProgram } from "../../../support/cli_harness.ts";
import { busyboxLayer, layer, ociArchive } from "../../../support/images.ts";
import { ProcessCluster, type ProcessNode } from "../../../support/process_cluster.ts";

const NGINX = "/usr/sbin/nginx";
/** Runs nginx with the servers in `$SERVERS`, and a CGI server that only it can reach. */
const SERVE = `#!/bin/sh
paths=$(for each in client_body proxy fastcgi uwsgi scgi; do echo "$each"_temp_path /tmp\\;; done)
echo "daemon off; pid /tmp/pid; events {} http { access_log off; $paths $SERVERS }" >/tmp/conf
httpd -p 127.0.0.1:81 -h /www
exec ${NGINX} -e stderr -c /tmp/conf`;
/** Pauses in mid-response for longer than a connection takes to count as quiet. */
const SLOW = "#!/bin/sh\nprintf 'Content-Type: text/plain\\r\\n\\r\\nv'; sleep 1.5; printf 0";
const FRONT = `upstream pool { server app:8000; keepalive 8; }
server { listen 80; proxy_next_upstream off;
  location /fresh/ { proxy_pass http://app:8000/; }
  location /kept/ { proxy_pass http://pool/; proxy_http_version 1.1; proxy_set_header Connection ""; }
}`;
const WILDCARD = Deno.networkInterfaces().some(({ family }) => family === "IPv6")
  ? "::"
  : "0.0.0.0";
const POLL_MS = 20;
const PATHS = ["fresh/", "kept/", "kept/", "fresh/cgi-bin/slow", "kept/cgi-bin/slow"];

function nginxImage(): Uint8Array {
  const linked = new TextDecoder().decode(
    new Deno.Command("ldd", { args: [NGINX] }).outputSync().stdout,
  );
  const binaries = [NGINX, ...linked.match(/\/\S+/g) ?? []]
    .map((path) => ({ path: path.slice(1), contents: Deno.readFileSync(path), mode: 0o755 }));
  const scripts = [{ path: "bin/serve", contents: SERVE }, {
    path: "www/cgi-bin/slow",
    contents: SLOW,
  }];
  const layers = [busyboxLayer(), layer([...binaries, ...scripts])];
  return ociArchive({ layers, config: { Cmd: ["serve"] } });
}

const image = nginxImage();
await using cluster = new ProcessCluster(Deno.args[0]);
const ada = await startNode("ada");
let version = 0;

function startNode(name: string, through?: ProcessNode): Promise<ProcessNode> {
  const flags = `--deploys --isolate --host 127.0.0.1 --proxy-listen 0 --tag name=${name}`;
  return cluster.start(name, through, ...flags.split(" "), "--data", `${Deno.cwd()}/${name}`);
}

async function muster(...words: string[]): Promise<string> {
  const { code, out, err } = await startProgram([...words, "--clusterip", ada.address]).done;
  const text = (out + err).replace(/\s+/g, " ");
  assert(code === 0, text);
  return text;
}

function deploy(name: string, program: object, fields: object = {}): Promise<string> {
  // A drain that waits for its timeout hangs the test.
  const main = { minHealthyMs: 0, drainTimeoutMs: 600_000, ...program };
  const file = { name, project: "shop", image: { archive: "image.tar" }, programs: { main } };
  Deno.mkdirSync(name, { recursive: true });
  Deno.writeFileSync(`${name}/image.tar`, image);
  Deno.writeTextFileSync(`${name}/services.json`, JSON.stringify({ ...file, ...fields }));
  return muster("deploy", `${Deno.cwd()}/${name}`);
}

/** Deploys the next version of the program behind nginx. Its port 9 never opens. */
function deployApp(program: object, fields?: object): Promise<string> {
  const SERVERS = `server { listen 8000; listen 8001; keepalive_requests 9999999;
    location / { return 200 v${++version}; }
    location /peer { return 200 "$remote_addr $server_port"; }
    location /auth { add_header Remote-User $cookie_user;
      if ($cookie_user) { return 204; } return 401 who; }
    location /cgi-bin { proxy_pass http://127.0.0.1:81; proxy_buffering off; } }`;
  const base = { env: { SERVERS }, listen: 8000, ports: [8000, 9], replicas: 1 };
  return deploy("app", { ...base, ...program }, fields);
}

/** Nothing on the way repeats a POST that has failed. */
async function post(address: string): Promise<string> {
  return await (await fetch(`http://${address}`, { method: "POST", body: "x" })).text();
}

async function underRequests(what: string, change: () => Promise<unknown>): Promise<void> {
  let isOver = false;
  const answers: string[] = [];
  const clients = PATHS.map(async (path) => {
    while (!isOver) answers.push(`${path} ${await post(`127.0.0.1:8080/${path}`).catch(String)}`);
  });
  await change().finally(() => isOver = true);
  await Promise.all(clients);
  assertEquals(answers.filter((answer) => !/^\S+ v\d+$/.test(answer)).slice(0, 9), [], what);
  assertEquals(await post("127.0.0.1:8080/kept/"), `v${version}`);
  console.log(`${what}: ${answers.length} requests`);
}

async function publishPorts(): Promise<void> {
  const ports = (port: number) => [{ listen: 8001, port, bind: "0.0.0.0" }];
  const deployPrivate = () => deployApp({ tcp: { port: 2525 }, ports: [8001] });
  await deployPrivate();
  // The private versions before and after may have no password.
  const exposed = new Set<string>();
  let isOver = false;
  const outsiders = [2222, 2525].map(async (port) => {
    while (!isOver) {
      await post(`127.0.0.9:${port}`).then((text) => exposed.add(text), () => {});
      await setTimeout(POLL_MS);
    }
  });
  const output = await deployApp({ tcp: { port: 2525, bind: WILDCARD }, ports: ports(2222) });
  assertStringIncludes(output, "app/main is published on port 2222");
  assertEquals(await post("127.0.0.9:2525"), "v2");
  if (WILDCARD === "::") assertEquals(await post("[::1]:2525"), "v2");
  assert(/^10\.\S+ 8001$/.test(await post("127.0.0.9:2222/peer")), "images trust 127.0.0.1");
  const refusals = { 2222: "published port of app/main", 22: "SSH server", 25: "a port from 1024" };
  for (const [port, reason] of Object.entries(refusals)) {
    await assertRejects(() => deploy("other", { ports: ports(Number(port)) }), Error, reason);
  }
  await assertRejects(() => muster("tunnel", "app/main", "--to", "81"), Error, "has 8000, 8001");
  const tunnel = startProgram(["tunnel", "app/main", "--to", "8001", "--clusterip", ada.address]);
  await tunnel.line(/is at/);
  assertStringIncludes(await post("127.0.0.1:8001/peer"), " 8001");
  tunnel.signal();
  await tunnel.done;
  await deployPrivate().finally(() => isOver = true);
  await Promise.all(outsiders);
  assertEquals([...exposed], ["v2"]);
  await assertRejects(() => post("127.0.0.9:2222"));
  await deployApp({});
}

/** The proxy reaches a login service by the name that the site's image has for it. */
async function askLoginService(): Promise<void> {
  const forwardAuth = { url: "http://login:8000/auth", copyHeaders: ["Remote-User"] };
  await deploy("guarded", {
    env: { SERVERS: 'server { listen 80; return 200 "hello $http_remote_user"; }' },
    listen: 80,
    http: { port: 8082, forward: false, forwardAuth },
    on: { name: "ada" },
  }, { names: { login: { program: "app/main", ports: [8000] } } });
  assertEquals(await post("127.0.0.1:8082"), "who");
  const response = await fetch("http://127.0.0.1:8082", { headers: { cookie: "user=ada" } });
  assertEquals(await response.text(), "hello ada");
}

/** The checks of two programs fetch the same addresses, and only one program has `network`. */
async function limitNetwork(): Promise<void> {
  const options = { hostname: "192.0.2.1", port: 0, onListen() {} };
  await using outside = Deno.serve(options, () => new Response("outside"));
  const urls = ["app:8000", "front", "10.254.252.2", `192.0.2.1:${outside.addr.port}`];
  const script = urls.map((url) => `wget -S -O- ${url} 2>&1 | grep -c "^ *HTTP/1"`).join("; ");
  const expecting = (answers: string) => ({
    command: "httpd -f",
    listen: 80,
    ports: [80],
    healthcheck: `echo $(${script}) | tee /dev/stderr | grep -x "${answers}"`,
    startTimeoutMs: 30_000,
    minHealthyMs: 0,
    on: { name: "ada" },
  });
  await deploy("pair", {}, {
    names: {
      app: { program: "app/main", ports: [8000] },
      front: { program: "front/main", ports: [80] },
    },
    programs: {
      open: expecting("1 1 1 1"),
      closed: { ...expecting("1 0 0 0"), network: { names: ["app"], outbound: false } },
    },
  });
  await muster("undeploy", "pair");
}

await publishPorts();
await deploy("front", {
  env: { SERVERS: FRONT },
  ports: [80],
  listen: 80,
  http: { port: 8080, forward: false },
  on: { name: "ada" },
}, { names: { app: { program: "app/main", ports: [8000] } } });
const healthcheck = "wget -qO- 127.0.0.1:8000";
await underRequests("side by side", () => deployApp({ listen: undefined, healthcheck }));
await underRequests("a reload", () => muster("reload", "app/main"));
await underRequests("to a web program", () => deployApp({ listen: 8001, http: { port: 8081 } }));
await underRequests("from a web program", () => deployApp({}));
await startNode("bob", ada);
const on = { name: "bob" };
await underRequests("to another member", () => deployApp({ on }));
await underRequests("across members", () => deployApp({ on }));
await askLoginService();
await limitNetwork();
await underRequests("stopping first", () => deployApp({ on, replace: "stop-first" }));
for (const node of cluster.nodes.toReversed()) await cluster.leave(node);
