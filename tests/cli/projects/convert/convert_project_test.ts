import { assert, assertEquals, assertNotEquals } from "@std/assert";
import { mentionsIn } from "../../../../lib/cli/projects/convert/mentions.ts";
import { reportLines } from "../../../../lib/cli/projects/convert/mod.ts";
import {
  OPTION_NAMES,
  VOLUME_OPTIONS,
} from "../../../../lib/cli/projects/model/service_options.ts";
import { bind, convert, local, testRows, valueAt, volume } from "./examples.ts";

const DB = { image: "postgres:17", volumes: [volume("db", "/var/lib/postgresql/data")] };
const CLIENT = { environment: { URL: "postgres://web:hunter2@db/shop" } };
const PROXY = { image: "nginx", volumes: [bind("site", "/etc/nginx/site.conf")] };
const SITE = { web: { domain: "shop.example.com" } };

testRows([
  {
    name: "a web service and its database become two applications",
    services: { db: DB, web: { ...CLIENT, ports: [{ target: 3000, published: "80" }] } },
    options: { ...SITE, db: { standby: true } },
    fields: {
      web: {
        setPort: false,
        listen: 3000,
        ports: [3000],
        http: SITE.web,
        replicas: 1,
        startTimeoutMs: 120_000,
        stopGroup: false,
      },
      db: { setPort: false, listen: 5432, ports: [5432], stopGroup: false },
      "shop-web.names.db": { program: "shop-db/db", ports: [5432] },
      "shop-web.secrets": ["URL"],
      "shop-web.needs": ["shop-db"],
      "shop-db.standby": true,
    },
    noted: /^$/,
  },
  {
    name: "a scheduler with one replica is a singleton, and text like a variable stays",
    services: {
      beat: { command: ["celery", "worker", "-B"], environment: { FORMAT: "${LEVEL}" } },
      pair: { command: ["celery", "beat"], deploy: { replicas: 2 } },
      web: { ...DB, image: "web", expose: ["80"] },
    },
    options: { web: { ...SITE.web, replace: "overlap" }, pair: { singleton: false } },
    fields: {
      "beat.singleton": true,
      "beat.replicas": undefined,
      "shop-beat.env": { FORMAT: "${LEVEL}" },
      "pair.replicas": 2,
      "web.replace": "overlap",
    },
  },
  {
    name: "a site's login service may be another service",
    services: { sso: {}, web: { expose: ["80"] } },
    options: {
      web: {
        ...SITE.web,
        http: {
          forwardAuth: { url: "http://sso:4180/" },
          proxyProtocol: "true",
          trustedProxies: ["10.0.0.4"],
        },
      },
    },
    fields: {
      "shop-web.names.sso": { program: "shop-sso/sso", ports: [4180] },
      "shop-web.needs": ["shop-sso"],
      "web.http.proxyProtocol": true,
    },
  },
  {
    name: "a process's settings carry over",
    services: {
      web: {
        entrypoint: [],
        command: ["run"],
        container_name: "Site",
        user: "33:33",
        working_dir: "/app",
        stop_signal: "quit",
        stop_grace_period: "1m30s",
        mem_limit: "268435456",
        environment: { PORT: "81", UNSET: null },
      },
    },
    fields: {
      "web.entrypoint": [],
      "web.singleton": true,
      "web.user": "33:33",
      "web.cwd": "/app",
      "web.stopSignal": "SIGQUIT",
      "web.stopTimeoutMs": 90_000,
      "web.maxMemory": 2 ** 28,
      "shop-web.env": { PORT: "81" },
      "shop-web.names.site.ports": [81],
    },
  },
  {
    name: "root is dropped with a note",
    services: { web: { user: "0:0" } },
    fields: { "web.user": undefined },
    noted: /user: 0/,
  },
  {
    name: "root stays if its home has the data",
    services: { web: { user: "root", volumes: [volume("data", "/root")] } },
    images: { web: { user: "node" } },
    fields: { "web.user": "root" },
    noted: /stays root/,
  },
  {
    name: "s6-overlay needs no remark, by the image's name or its entrypoint",
    services: { a: { image: "linuxserver/socket-proxy" }, b: { expose: [80] } },
    images: { b: { entrypoint: ["/init"] } },
    noted: /^(?![^]*process 1)/,
  },
  {
    name: "a server with a job's name keeps running",
    services: { "bootstrap-ui": {}, "migration-worker": { command: ["work"] } },
    images: { "bootstrap-ui": { ports: [80] } },
    fields: { "bootstrap-ui.once": undefined, "migration-worker.once": undefined },
  },
  {
    name: "a health check has Docker's defaults, and sets the start's limit",
    services: { web: { healthcheck: { test: ["CMD-SHELL", "a || b"], start_period: "5m0s" } } },
    fields: {
      "web.healthcheck": {
        command: ["/bin/sh", "-c", "a || b"],
        intervalMs: 30_000,
        timeoutMs: 30_000,
        retries: 3,
      },
      "web.startTimeoutMs": 390_000,
    },
  },
  {
    name: "a mounted configuration gives a port and an order, but EXPOSE gives no listen",
    services: { proxy: PROXY, web: {}, worker: { ports: [{ target: 8000 }] } },
    paths: { site: { kind: "file", text: "proxy_pass http://web:8000;\n# server web:9000;" } },
    images: { proxy: { ports: [80] } },
    fields: {
      "web.listen": 8000,
      "web.ports": [8000],
      "worker.listen": undefined,
      "proxy.listen": undefined,
      "shop-proxy.needs": ["shop-web"],
    },
  },
  {
    name: "a host's variable pairs with its port's, and a cycle is broken",
    services: {
      a: { environment: { B_HOST: "bee", B_PORT: "81" }, links: ["b:bee"] },
      b: { depends_on: { a: {} } },
    },
    fields: { "shop-a.names.bee.ports": [81], "shop-a.needs": [], "shop-b.needs": ["shop-a"] },
  },
  {
    name: "a data store's image need not listen on the standard port",
    services: {
      cache: { image: "redis", command: ["--port", "7000"] },
      dump: { image: "postgres", command: ["pg_dump", "-U", "postgres"] },
    },
    fields: { "cache.listen": undefined, "dump.listen": undefined },
  },
  {
    name: "a service has a site and a published port",
    services: { web: {} },
    images: { web: { ports: [22, 3001] } },
    options: { web: { http: { port: 8080 }, publish: ["2222:22"] } },
    fields: {
      "web.listen": 3001,
      "web.http.forward": true,
      "web.ports": [3001, { listen: 22, port: 2222, bind: "0.0.0.0" }],
    },
  },
  {
    name: "a health check's admin port does not become the site",
    services: { web: { healthcheck: { test: ["CMD", "curl", "localhost:2019"] } } },
    images: { web: { ports: [80, 443, 2019] } },
    options: SITE,
    fields: { "web.listen": 80 },
  },
  {
    name: "an ambiguous port is refused",
    services: { web: {} },
    images: { web: { ports: [9000, 9001] } },
    options: SITE,
    refused: /9000, 9001.*listen: PORT/,
  },
  {
    name: "what an image may settle is not refused without it",
    services: { web: {} },
    options: { web: { ...SITE.web, standby: true, volumes: { "/data": { backup: false } } } },
  },
  {
    name: "two services can share a domain by path",
    services: { api: {}, web: {} },
    options: { ...SITE, api: { ...SITE.web, http: { path: "/api" } } },
  },
  {
    name: "two services cannot have one address",
    services: { api: {}, web: {} },
    options: { ...SITE, api: SITE.web },
    refused: /api also has https:/,
  },
  {
    name: "a site and a published port cannot have one number",
    services: { api: {}, web: {} },
    options: { api: { publish: ["8080:80"] }, web: { listen: 80, http: { port: 8080 } } },
    refused: /api also has http:\/\/MEMBER:8080/,
  },
  {
    name: "jobs run once, and servers keep running",
    services: {
      a: {},
      b: { restart: "no", command: ["x"] },
      migrate: {},
      db: { ...DB, restart: "no" },
      web: {
        restart: "no",
        expose: ["80-81"],
        depends_on: { a: { condition: "service_completed_successfully" } },
      },
    },
    images: { b: { ports: [80] } },
    fields: {
      "a.once": true,
      "b.once": true,
      "migrate.once": true,
      "db.once": undefined,
      "web.ports": [80, 81],
      "shop-web.names.a": undefined,
    },
  },
  {
    name: "a seed runs once, unless it stays up or is a cluster's node",
    services: {
      db: { image: "postgres:17" },
      seed: { command: ["npm", "run", "seed"], depends_on: { db: {} } },
      "db-seeder": { command: ["sh", "-c", "./seed && sleep infinity"], depends_on: { db: {} } },
      "seed-node": { depends_on: { db: {} } },
    },
    images: { seed: { ports: [3000] } },
    fields: { "seed.once": true, "db-seeder.once": undefined, "seed-node.once": undefined },
    noted: /^Note: seed \(restart\): it runs once/m,
  },
  {
    name: "a seeder that uses no other service keeps running, and gets a note",
    services: { "torrent-seeder": { command: ["aria2c", "--seed-ratio=0", "a.torrent"] } },
    fields: { "torrent-seeder.once": undefined },
    noted: /^Note: torrent-seeder \(restart\): it restarts whenever it exits/m,
  },
  {
    name: "a service that Docker would not restart gets a note, unless it is a server",
    services: {
      api: { command: ["serve"], expose: ["80"] },
      load: { command: ["load"] },
      mail: { command: ["send"], restart: "always" },
      "mongo-seed": {},
    },
    images: { "mongo-seed": { ports: [27017] } },
    noted: /^Note: load, mongo-seed \(restart\): it restarts whenever it exits.*once: true.*$/,
  },
  {
    name: "a service without a known port gets the line to add, though no setting names it",
    services: { "machine-learning": {}, server: {}, worker: {} },
    images: { "machine-learning": {}, server: { ports: [2283] }, worker: {} },
    noted: /^Note: machine-learning \(expose\): .*add expose: \[PORT\]/m,
  },
  {
    name: "a volume's own name is reported, unlike the parser's default",
    services: {
      web: { volumes: [volume("a", "/a"), volume("b", "/b")], networks: { n: {} }, expose: ["80"] },
    },
    top: {
      volumes: { a: { name: "shop_a" }, b: { name: "media" } },
      networks: { n: { name: "x" } },
    },
    noted: /^web \(volumes.name\): the name media .* is b,.*$/,
  },
  {
    name: "restart limits, a job's retries and copies, and tmpfs are reported",
    services: {
      init: { restart: "on-failure:3", scale: 2 },
      web: { tmpfs: ["/run:size=1m"], deploy: { restart_policy: { max_attempts: 3 } } },
    },
    noted: /max_attempts.*\(tmpfs\): it is on disk.*not repeated.*only one instance/s,
  },
  {
    name: "a job cannot wait for a program of its own application",
    services: { db: DB, init: { ...DB, command: ["psql"], depends_on: { db: {} } } },
    refused: /would run before/,
  },
  {
    name: "a service that is left out must not be used as a host",
    services: { db: DB, web: CLIENT },
    options: { db: false },
    refused: /web \(environment.URL\).*secrets: \[URL\]/,
  },
  {
    name: "the user's secret replaces a variable, and a left-out service is not judged",
    services: { db: { privileged: true }, web: CLIENT },
    options: { db: false, web: { secrets: ["URL"], uses: ["pg/postgres"] } },
    fields: { "shop-db": undefined, "shop-web.secrets": ["URL"], "shop-web.stored": {} },
  },
  {
    name: "Docker's resolver, extra hosts and fixed addresses are refused where they are used",
    services: {
      proxy: { ...PROXY, networks: { default: { ipv4_address: "10.5.0.2" } } },
      web: { extra_hosts: ["pay=10.0.0.1"], command: ["http://pay", "10.5.0.2:80"] },
    },
    paths: { site: { kind: "file", text: "resolver 127.0.0.11;" } },
    refused: /DNS server.*extra_hosts.*fixed address/s,
  },
  {
    name: "options that are copied from an example are refused with the file's own services",
    services: { cron: {}, server: {} },
    options: SITE,
    refused: /x-muster.web: there is no such service; the file has cron, server/,
  },
  {
    name: "all refusals come at once, also for unknown keys",
    services: {
      web: {
        privileged: true,
        network_mode: "host",
        deploy: { novel: false },
        ports: [{ target: 53, protocol: "udp" }],
        "x-muster": {},
      },
    },
    refused: /top level.*deploy.novel.*network_mode.*privileged.*53\/udp/s,
  },
  {
    name: "numbers and booleans in x-muster may come from variables",
    services: { db: { privileged: true }, web: {} },
    options: {
      db: "false",
      web: { listen: "81", once: "false", replicas: "2", http: { port: "8080" } },
    },
    fields: { "web.listen": 81, "web.once": undefined, "web.replicas": 2, "web.http.port": 8080 },
  },
  {
    name: "mistakes in x-muster get a suggestion",
    services: { shop: {} },
    options: { shop: { domian: "a", replicas: "two" }, shpo: {} },
    refused: /mean "domain".*mean "shop".*replicas/s,
  },
  {
    name: "two services cannot become one application by their names",
    services: { "a.b": {}, "a-b": {} },
    refused: /also the application shop-a-b/,
  },
  {
    name: "an image that another service builds is built",
    services: {
      web: { build: { context: local("web"), target: "prod", args: { A: "1", B: "2" } } },
      worker: {},
    },
    variables: { web: { buildArgs: ["B"] } },
    fields: {
      "shop-worker.image": {
        dockerfile: "web/Dockerfile",
        context: "web",
        target: "prod",
        args: { A: "1", B: null },
      },
      "shop-worker.buildVariables": { B: "2" },
    },
  },
  {
    name: "secrets leave variables, arguments and scripts",
    services: {
      web: {
        environment: { A: "1", "a.b": "2", EMPTY: "" },
        command: ["--level=3"],
        healthcheck: { test: ["CMD-SHELL", "ping 4"] },
      },
    },
    variables: { web: { environment: ["A", "a.b", "EMPTY"], command: [0], healthcheck: [1] } },
    fields: {
      "shop-web.env": { "a.b": "${A_B#}", EMPTY: "" },
      "web.command": ["--level=${COMMAND_0#}"],
      "web.healthcheck.command": ["/bin/sh", "-c", 'eval "$HEALTHCHECK_0#"'],
      "web.substitute": ["A_B#", "COMMAND_0#"],
      "shop-web.stored": { A: "1", "A_B#": "2", "COMMAND_0#": "3", "HEALTHCHECK_0#": "ping 4" },
    },
    noted: /\(command\).*process list/,
  },
  {
    name: "two programs of one application keep their own values of a secret",
    services: {
      a: { volumes: DB.volumes, environment: { TOKEN: "one" } },
      b: { volumes: DB.volumes, environment: { TOKEN: "two" } },
    },
    fields: {
      "a.secrets": ["TOKEN"],
      "b.env": { TOKEN: "${TOKEN#}" },
      "shop-a.stored": { TOKEN: "one", "TOKEN#": "two" },
    },
  },
  {
    name: "a literal credential stays where secrets cannot be stored",
    services: { web: CLIENT },
    canStoreSecrets: false,
    fields: { "shop-web.env": CLIENT.environment },
  },
]);

Deno.test("a database has a backup command, and other services do not change its file", () => {
  const before = convert({ services: { db: DB, web: CLIENT } }).applications[0];
  const after = convert({
    services: { cache: { image: "redis" }, db: DB, web: { image: "app:2", expose: ["81"] } },
  }).applications[1];
  assert(valueAt(before, "file.volumes.db.backup"));
  assertEquals(JSON.stringify(after), JSON.stringify(before));
});

Deno.test("an argument's secret keeps its name for a new value, but not for a new meaning", () => {
  const namesFor = (...command: string[]) => {
    const { applications } = convert({
      services: { web: { command } },
      variables: { web: { command: [1] } },
    });
    return Object.keys(applications[0]?.secrets ?? {});
  };
  assertEquals(namesFor("--user", "a"), namesFor("--user", "b"));
  assertNotEquals(namesFor("--user", "a"), namesFor("--host", "a"));
});

Deno.test("a name is a host only where it is used as one", () => {
  const rows = [
    { text: "A=postgresql+asyncpg://db:1234@db/db", ports: [5432] },
    { text: "A=user:pw@tcp(db:3307)/db", ports: [3307] },
    { text: "A=Host=DB;Port=5433;Database=db", ports: [5433] },
    { text: "DB_HOST=db", ports: [undefined] },
    { text: "nc -z db 81 && : > /dev/tcp/db/82", ports: [81, 82] },
    { text: "upstream db { server other:80; } proxy_pass http://db;", ports: [] },
    { text: "USER=db IMAGE=db:16 /var/db:80 http://db.example.com my-db:80 db://x", ports: [] },
  ];
  for (const { text, ports } of rows) {
    const found = mentionsIn({ setting: "", text, isUsed: true }, new Set(["db"]));
    assertEquals(found.map(({ port }) => port), ports, text);
  }
});

Deno.test("the report merges equal findings, ends with the refusals, and escapes controls", () => {
  const { findings } = convert({
    services: { a: { "\x1b": 1, cpus: 1, init: true }, b: { cpus: 2, shm_size: "1" } },
  });
  assertEquals(reportLines(findings), [
    "Ignored: shm_size",
    "a, b (cpus): this limit is not enforced",
    "Refused: a (\\x1b): Muster does not know this setting: remove it",
  ]);
});

Deno.test("the reference names every option of x-muster", async () => {
  const page = await Deno.readTextFile(
    new URL("../../../../docs/reference/compose.md", import.meta.url),
  );
  assertEquals(
    [...OPTION_NAMES, ...VOLUME_OPTIONS].filter((name) => !page.includes(`\`${name}\``)),
    [],
  );
});
