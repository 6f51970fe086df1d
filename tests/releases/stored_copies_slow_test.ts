// Upgrade test for replicated databases. The older release cdff3962 creates a volume with three
// copies, and the etcd-compatible store in which Patroni elects the primary. Both must survive an
// upgrade, and this version must restore that release's backup of the volume.
import { assertEquals, assertMatch } from "@std/assert";
import type { JsonObject } from "../../lib/base/core/mod.ts";
import { NEEDS_RESTIC } from "../hosting/backups/backup_site.ts";
import { freeRange } from "../support/free_ports.ts";
import { inFolder } from "../support/in_folder.ts";
import { untilPasses } from "../support/polling.ts";
import { HAS_RELEASES, mainOf } from "../support/release.ts";
import { VersionedCluster } from "../support/versioned_cluster.ts";

const NAMES = ["ada", "grace", "alan"];
const TCP_HOSTS = ["127.0.0.2", "127.0.0.3", "127.0.0.4"];

/** The application of `electing_copy.js`, as its clients see it. */
class Database {
  readonly #port = freeRange(11);

  /** The application's `services.json`, without its name. */
  get fields(): object {
    const port = this.#port;
    const each = { PORT: port, API_PORT: port + 5 };
    const script = `${import.meta.dirname}/electing_copy.js`;
    const main = {
      command: [Deno.execPath(), "run", "-A", "--no-config", script],
      tcp: { port, each, primary: "http://127.0.0.1:${API_PORT}/" },
      etcd: true,
      minHealthyMs: 0,
      startTimeoutMs: 60_000,
    };
    const data = { path: "data", copies: 3, backup: 'cp data/rows "$MUSTER_BACKUP_DIR"' };
    return { volumes: { data }, programs: { main } };
  }

  /** A copy's id, rows and generation, a number that rises when the volume is restored. */
  copy(number: number): Promise<JsonObject> {
    return post(`http://${TCP_HOSTS[0]}:${this.#port + number}/`);
  }

  /** The id, generation and rows of the copy to which the member at `host` routes as primary. */
  primary(host = TCP_HOSTS[0]): Promise<JsonObject> {
    return post(`http://${host}:${this.#port}/`);
  }

  /** Calls the etcd API of the application's store, through the first copy. */
  store(path: string, body: object): Promise<JsonObject> {
    return post(`http://${TCP_HOSTS[0]}:${this.#port + 1}/v3/${path}`, body);
  }

  /** Makes a copy the primary, and waits until every member routes to it. */
  promote(number: number, lease: unknown): Promise<void> {
    return untilPasses(async () => {
      const copy = await this.copy(number);
      await this.store("kv/put", { key: btoa("leader"), value: btoa(String(copy["id"])), lease });
      for (const host of TCP_HOSTS) assertEquals(await this.primary(host), copy);
    });
  }

  /** The state that must survive a change of version, including the keys' revisions and leases. */
  async contents(): Promise<object> {
    const { kvs } = await this.store("kv/range", { key: btoa("a"), range_end: btoa("z") });
    const copies = await Promise.all([1, 2, 3].map((number) => this.copy(number)));
    const primaries = await Promise.all(TCP_HOSTS.map((host) => this.primary(host)));
    return { kvs, copies, primaries };
  }
}

async function post(url: string, body: object = {}): Promise<JsonObject> {
  const headers = { connection: "close" };
  const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
  const text = await response.text();
  assertEquals(response.status, 200, text);
  return JSON.parse(text);
}

Deno.test("a volume's copies and Patroni's store from release cdff3962 survive an upgrade", {
  ignore: !HAS_RELEASES || NEEDS_RESTIC.ignore || Deno.build.os !== "linux",
  timeout: 300_000,
}, (t) =>
  inFolder(async (dir) => {
    const released = await mainOf("cdff3962");
    await using site = new VersionedCluster(dir, released);
    const db = new Database();
    const awaitCopies = (): Promise<string> => site.ok("health --wait --copies --timeout 60s");
    await site.foundWithVoters();
    await site.ok(`deploy ${site.write("db", db.fields)}`);
    await awaitCopies();
    // Each copy's only row is the name of its member.
    for (const name of NAMES) {
      Deno.writeTextFileSync(`${dir}/${name}/volumes/db/data/data/rows`, name);
    }
    const { ID: lease } = await untilPasses(() => db.store("lease/grant", { TTL: 3_600 }));
    await db.promote(2, lease);
    const { rows: primaryName } = await untilPasses(() => db.primary());
    await site.until("status", new RegExp(`primary on ${primaryName},`));
    await site.backUp();

    await t.step("this version starts all copies, and renews the old lease", async () => {
      const before = await untilPasses(() => db.contents());
      await site.upgradeStopped();
      await untilPasses(async () => assertEquals(await db.contents(), before));
      await awaitCopies();
      const renewal = await untilPasses(() => db.store("lease/keepalive", { ID: lease }));
      assertMatch(JSON.stringify(renewal), /"TTL":"3600"/);
    });

    await t.step("any copy can become primary", async () => {
      for (const number of [1, 2, 3]) await db.promote(number, lease);
    });

    await t.step("the old release's backup restores the primary's rows", async () => {
      await site.recover(...primaryName === "ada" ? [] : ["--map", `${primaryName}=ada`]);
      await untilPasses(async () => assertEquals((await db.primary())["rows"], primaryName));
    });
  }));
