/** The applications that `screenshots.ts` deploys, some of them with a problem. */
import { fileURLToPath } from "node:url";

const MAIN = fileURLToPath(new URL("../../main.ts", import.meta.url));

const SERVER = `import http.server, os, sys
class Page(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path == "/checkout":
            print("\\x1b[31mERROR\\x1b[0m KeyError: 'TAX_RATE' in <module checkout>", file=sys.stderr)
        self.send_response(500 if self.path == "/checkout" else 200)
        self.send_header("Content-Length", "0")
        self.end_headers()
    def log_message(self, format, *values):
        print(format % values, file=sys.stderr)
http.server.HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Page).serve_forever()`;

const web = (http: object = {}): object => ({
  command: ["python3", "-c", SERVER],
  http: { port: 0, ...http },
  minHealthyMs: 1,
});
const daemon = (command: string): object => ({ command, protocol: "none", minHealthyMs: 1 });

const cron = (command: string, cron: string): object => ({ command, cron });

type Release = [message: string, file: object];

const WIKI: Release = ["Upgrade to 5.1", { name: "wiki", programs: { web: web() } }];

const HEALTHY: Release[] = [
  ["Add gift cards", {
    name: "shop",
    uses: ["db/postgres"],
    env: { LOG_LEVEL: "info", ASSET_HOST: "https://cdn.example.com/shop/production/assets" },
    secrets: ["DATABASE_URL"],
    volumes: { cache: { path: "cache", perMember: true } },
    programs: {
      web: web(),
      mailer: { ...daemon("sleep 9999"), env: { LOG_LEVEL: "debug" }, secrets: ["SMTP_PASSWORD"] },
      invoices: cron(
        "echo Reading 214 orders; echo 'Error: SMTP refused' >&2; exit 3",
        "0 3 * * *",
      ),
      sitemap: cron("echo Wrote 1,204 URLs", "* * * * *"),
    },
  }],
  ["New theme", {
    name: "blog",
    programs: { web: web({ hosts: ["blog.example.com", "*.blog.example.com"] }) },
  }],
];

const TROUBLED: Release[] = [
  ["Upgrade to 6.0", {
    name: "wiki",
    install: "echo 'No such gem: rails 8'; exit 1",
    programs: { web: web() },
  }],
  ["Mirror the repositories", {
    name: "git",
    volumes: { repositories: { path: "data" } },
    programs: {
      mirror: {
        ...daemon("head -c 3000000 /dev/zero > data/pack; sleep 9999"),
        on: { disk: "ssd" },
      },
    },
  }],
  ["Read the new price feed", {
    name: "prices",
    programs: {
      feed: daemon("[ -e ran ] || sleep 5; touch ran; echo 'Error: feed is gone'; exit 1"),
    },
  }],
];

const ROUTES = [
  ...["now", "apps", "apps/shop", "apps/shop/logs", "apps/shop/cron", "apps/git/volumes"],
  ...["apps/blog", "apps/prices", "apps/wiki/releases", "apps/shop/variables"],
  ...[
    "apps/git/placement",
    "databases",
    "backups",
    "alerts",
    "members",
    "members/grace",
    "security",
  ],
];

/** Three secured nodes that accept deploys, in a temporary directory. */
export class DemoApps implements AsyncDisposable {
  /** Where the console is served. */
  url = "";
  /** The admin's token. */
  token = "";
  readonly #directory = Deno.makeTempDirSync();
  readonly #nodes: Deno.ChildProcess[] = [];
  readonly #webhook = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    () => new Response(),
  );
  #address = "";
  #visits: ReturnType<typeof setInterval> | undefined;

  /** Resolves once all have joined. */
  static async start(): Promise<DemoApps> {
    const demo = new DemoApps();
    const own = ["--makeMasterOnError", "--http", "0", "--tag", "cluster=production"];
    await demo.#startNode("ada", "--secure", "--clusterip", "127.0.0.1:1", ...own);
    demo.token = Deno.readTextFileSync(`${demo.#directory}/ada/admin.token`).trim();
    for (const [name, disk] of Object.entries({ grace: "ssd", alan: "hdd" })) {
      const token = await demo.#run(["token", "create", "--voter"]);
      const joining = ["--clusterip", demo.#address, "--token", token];
      await demo.#startNode(name, ...joining, "--tag", `disk=${disk}`);
    }
    return demo;
  }

  /** Deploys healthy applications with traffic, a database, backups and alerts. */
  async deploy(): Promise<void> {
    await this.#deploy(WIKI);
    await this.#run(["alerts", "add", "team"], `http://127.0.0.1:${this.#webhook.addr.port}/`);
    await this.#run(["postgres", "create", "db"]);
    await this.#run(["postgres", "link", "db", "shop"]);
    for (const name of ["SMTP_PASSWORD", "STRIPE_KEY"]) {
      await this.#run(["secret", "set", "shop", name], crypto.randomUUID());
    }
    for (const release of HEALTHY) await this.#deploy(release);
    Deno.mkdirSync(`${this.#directory}/backups`);
    await this.#run(["backups", "setup", `${this.#directory}/backups`]);
    await this.#run(["backups", "run"]);
  }

  /** Freezes a member while `during` runs, so that the history has an outage. */
  async withOutage(during: () => Promise<void>): Promise<void> {
    const [, grace] = this.#nodes;
    grace?.kill("SIGSTOP");
    await during().finally(() => grace?.kill("SIGCONT"));
  }

  /** Causes problems, and returns the routes that show them. */
  async addProblems(): Promise<string[]> {
    for (const release of TROUBLED) await this.#deploy(release);
    await this.#run(["schedule", "run", "shop/invoices"]);
    await this.#run(["alerts", "silence", "2h", "wiki"]);
    return ROUTES;
  }

  /** Deploys a release, and includes its web programs in the traffic. */
  async #deploy([message, file]: Release): Promise<void> {
    const directory = `${this.#directory}/app`;
    Deno.mkdirSync(directory, { recursive: true });
    Deno.writeTextFileSync(`${directory}/services.json`, JSON.stringify(file));
    await this.#run(["deploy", directory, "--message", message]);
    const headers = { Authorization: `Bearer ${this.token}` };
    const { programs } = await (await fetch(`${this.url}api/v1/programs`, { headers })).json();
    clearInterval(this.#visits);
    this.#visits = setInterval(() => {
      for (const { app, http } of programs) {
        if (!http || app === "blog" || Math.random() < 0.3) continue;
        const path = app === "shop" && Math.random() < 0.005 ? "checkout" : "products";
        fetch(`http://127.0.0.1:${http.port}/${path}`).then((page) => page.text()).catch(() => {});
      }
    }, 200);
  }

  /** Stops the nodes, and deletes their files. */
  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#visits);
    for (const node of this.#nodes) node.kill();
    await Promise.all(this.#nodes.map(({ status }) => status));
    await this.#webhook.shutdown();
    // Even its owner may not list the directory of the backups' keys.
    await new Deno.Command("chmod", { args: ["-R", "u+rwX", this.#directory] }).output();
    Deno.removeSync(this.#directory, { recursive: true });
  }

  /** Runs a command as the admin, and returns its output. Some are meant to fail. */
  async #run(args: readonly string[], input = ""): Promise<string> {
    const child = muster([...args, "--clusterip", this.#address, "--token", this.token]).spawn();
    await new Blob([input]).stream().pipeTo(child.stdin);
    return new TextDecoder().decode((await child.output()).stdout).trim();
  }

  async #startNode(name: string, ...flags: string[]): Promise<void> {
    const data = `${this.#directory}/${name}`;
    // The nodes share a host, so each needs its own address for the database's private port.
    const deploys = [
      "--deploys",
      "--isolate=false",
      "--tcp-host",
      `127.0.0.${this.#nodes.length + 1}`,
    ];
    const node = muster(["--name", name, "--myport", "0", "--data", data, ...deploys, ...flags])
      .spawn();
    this.#nodes.push(node);
    let printed = "";
    const output = node.stdout.pipeThrough(new TextDecoderStream());
    for await (const text of output.values({ preventCancel: true })) {
      printed += text;
      this.url ||= /status page: (\S+)\n/.exec(printed)?.[1] ?? "";
      const address = /^ready \S+ (\S+)\s/m.exec(printed)?.[1];
      if (address === undefined || this.url === "") continue;
      this.#address = address;
      break;
    }
    void output.pipeTo(new WritableStream());
  }
}

function muster(args: readonly string[]): Deno.Command {
  return new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", MAIN, ...args],
    env: { RESTIC_PASSWORD: "only for the screenshots" },
    stdin: "piped",
    stdout: "piped",
    stderr: "inherit",
  });
}
