// Release 82234e66 sends advice only as sentences, and marks a database by its deploy message. In a
// cluster with members of both versions, the commands of both must still print the same.
import { assertEquals, assertMatch, assertNotMatch, assertStringIncludes } from "@std/assert";
import { POSTGRES_MARK, POSTGRES_MESSAGE } from "../../lib/hosting/apps/config/mod.ts";
import { LINK_KEY } from "../../lib/hosting/postgres/mod.ts";
import { NEEDS_IMAGES, succeeds } from "../hosting/apps/images/needs.ts";
import { freePort, freeRange } from "../support/free_ports.ts";
import { busyboxLayer, hasCommands } from "../support/images.ts";
import { inFolder } from "../support/in_folder.ts";
import { MAIN } from "../support/main_module.ts";
import { untilPasses } from "../support/polling.ts";
import { Registry } from "../support/registry.ts";
import { HAS_RELEASES, mainOf } from "../support/release.ts";
import { runCommand } from "../support/versioned_node.ts";
import { VersionedCluster } from "./versioned_cluster.ts";

const ignore = !HAS_RELEASES || NEEDS_IMAGES.ignore ||
  !hasCommands("skopeo", "docker-registry", "nft") ||
  !succeeds("docker-compose version || docker compose version");

/** A deploy's services and `x-muster`, and what a dry run must say about them. */
interface Example {
  readonly services: object;
  readonly options?: object;
  readonly lines: readonly string[];
  /** A part of its error's details, if this version refuses it. */
  readonly details?: string;
}

function examplesOf(registry: string, privateRegistry: string, takenPort: number): Example[] {
  const site = { image: `${registry}/site:1` };
  return [
    {
      services: {
        db: { image: `${registry}/store:1`, volumes: ["/data"] },
        web: site,
        worker: site,
      },
      options: { web: { http: { port: 8_080 } } },
      lines: [
        "db: The volume at-data is new: it starts without data on ",
        "db: db counts as ready once it runs, since the image's HEALTHCHECK is ignored: add a healthcheck to the service",
        "web: Without a healthcheck, it goes live once its port is open, even if every request fails",
        "  The quorum, which failovers and queues need, survives only with three voters up",
        "db: Add x-muster: { db: { standby: true } } for an asynchronous copy that takes over",
        "web, worker: Add deploy: { replicas: 2 } to avoid the pause, if two can run at once",
      ],
    },
    {
      services: { web: { image: `${privateRegistry}/site:1` } },
      lines: [
        `deploy with the environment variable MUSTER_REGISTRY_LOGIN=USER:PASSWORD@${privateRegistry} (skopeo`,
      ],
      details: '"advice":{"code":"LOGIN_MISSING"',
    },
    {
      services: { taken: site },
      lines: ["use another --project, or give the service another application in x-muster, or"],
      details: '"advice":{"code":"NAME_TAKEN"',
    },
    {
      services: { renamed: site },
      options: { renamed: { http: { port: takenPort, bind: "127.0.0.1", forward: true } } },
      lines: ["shop-first has left the file. After a rename, add application: shop-first"],
    },
  ];
}

/** An application with the volume and the port of a database. */
function serverOf(fields: object = {}): object {
  const postgres = {
    command: "exec /usr/bin/python3 -m http.server -b 127.0.0.1 $PORT 2>/dev/null",
    tcp: { port: freeRange(1), primary: "http://127.0.0.1:$PORT/" },
    minHealthyMs: 0,
  };
  return { volumes: { data: { path: "data", copies: 1 } }, programs: { postgres }, ...fields };
}

Deno.test("a cluster with members of 82234e66 gives advice, and recognizes its databases", {
  ignore,
  timeout: 400_000,
}, (t) =>
  inFolder(async (dir) => {
    const released = await mainOf("82234e66");
    await using registry = await Registry.start();
    await using privateRegistry = await Registry.start({ hasLogin: true });
    await using site = new VersionedCluster(dir, released, "--isolate");
    const muster = async (main: string, member: string, ...args: string[]): Promise<string> => {
      const access = ["--clusterip", site.nodes.get(member)!.address, "--token", site.admin];
      const { out, err } = await runCommand(main, [...args, ...access]);
      return `${out}\n${err}`;
    };
    const writeProject = ({ services, options = {} }: Omit<Example, "lines">): string => {
      const file = JSON.stringify({ services, "x-muster": options });
      Deno.mkdirSync(`${dir}/shop`, { recursive: true });
      Deno.writeTextFileSync(`${dir}/shop/compose.yaml`, file);
      return `${dir}/shop`;
    };
    const deployServer = async (name: string, message: string, fields?: object): Promise<void> => {
      await site.ok(`secret set ${name} ${LINK_KEY}`, "the-link-key");
      const directory = site.write(name, serverOf(fields));
      const output = await muster(site.main, "ada", "deploy", directory, "--message", message);
      assertStringIncludes(output, "elease 1 is live");
    };
    const databases = async (main: string, member: string): Promise<string[]> => {
      const output = await muster(main, member, "postgres", "status", "--json");
      return JSON.parse(output).databases.map(({ name }: { name: string }) => name);
    };
    const assertMaster = async (name: string): Promise<void> =>
      assertMatch(await site.ok("members"), new RegExp(`^${name} .* master `, "m"));
    const port = freePort();
    const examples = examplesOf(registry.address, privateRegistry.address, port);
    const checkAdvice = async (main: string, member: string): Promise<void> => {
      for (const example of examples) {
        const output = await muster(main, member, "deploy", writeProject(example), "--dry-run");
        for (const line of example.lines) assertStringIncludes(output, line);
        assertNotMatch(output, /The programs follow|services\.json/);
      }
    };

    const server = { Cmd: ["httpd", "-f"], ExposedPorts: { "80/tcp": {} } };
    const store = {
      ...server,
      ExposedPorts: { "5432/tcp": {} },
      Healthcheck: { Test: ["CMD", "x"] },
    };
    registry.push("site:1", { layers: [busyboxLayer()], config: server });
    registry.push("store:1", { layers: [busyboxLayer()], config: store });
    await site.found();
    const first = { image: `${registry.address}/site:1` };
    const options = {
      first: { minHealthyMs: 0, http: { port, bind: "127.0.0.1", shutdownDelayMs: 0 } },
    };
    await site.ok(`deploy ${writeProject({ services: { first }, options })}`);
    const daemon = { command: "sleep 9999", protocol: "none", minHealthyMs: 0 };
    await site.ok(`deploy ${site.write("shop-taken", { programs: { daemon } })}`);
    await deployServer("older", "muster postgres 0.7.0, scripts 3", { secrets: [LINK_KEY] });
    site.main = MAIN;
    await site.join("grace", "--voter");

    await t.step("with an old master", async () => {
      await assertMaster("ada");
      await deployServer("newer", POSTGRES_MESSAGE, { secrets: [LINK_KEY], env: POSTGRES_MARK });
      for (const main of [released, MAIN]) {
        await checkAdvice(main, "grace");
        assertEquals(await databases(main, "grace"), ["newer", "older"]);
      }
    });

    await t.step("with a new master, reached through an old member", async () => {
      // A master that stops hands over to the other member.
      await site.switchTo(released, "ada");
      site.main = MAIN;
      await untilPasses(() => assertMaster("grace"));
      for (const main of [released, MAIN]) {
        await untilPasses(() => checkAdvice(main, "ada"));
        assertEquals(await databases(main, "ada"), ["newer", "older"]);
      }
      assertMatch(await site.ok("releases older"), /run muster postgres update older/);
      assertNotMatch(await site.ok("releases newer"), /muster postgres update/);
    });

    await t.step("this version's errors carry their advice as data", async () => {
      for (const example of examples) {
        if (example.details === undefined) continue;
        const args = ["deploy", writeProject(example), "--dry-run", "--json"];
        assertStringIncludes(await muster(MAIN, "grace", ...args), example.details);
      }
    });

    await t.step("a user's --message does not make an application a database", async () => {
      await deployServer("other", "muster postgres was too slow");
      assertEquals(await databases(MAIN, "ada"), ["newer", "older"]);
      assertNotMatch(await site.ok("releases other"), /muster postgres update/);
    });

    await t.step("an image that is named like an orphan gets no advice on renaming", async () => {
      const project = writeProject({
        services: { web: { image: `${registry.address}/shop-first` } },
      });
      const output = await muster(MAIN, "ada", "deploy", project, "--dry-run");
      assertMatch(output, /has no such image or tag/);
      assertNotMatch(output, /After a rename/);
    });
  }));
