import { assert, assertEquals, assertNotEquals } from "@std/assert";
import { setTimeout as delay } from "node:timers/promises";
import { connect } from "../../../../lib/connect/mod.ts";
import type { VolumeView } from "../../../../lib/hosting/apps/protocol/mod.ts";
import { HOLD_MS } from "../../../../lib/hosting/apps/standby/limits.ts";
import { PROXY_WAIT_MS } from "../../../../lib/hosting/web/limits.ts";
import { installedMain } from "../../../../scripts/package/installed.ts";
import { startProgram } from "../../../support/cli_harness.ts";
import { dial, exchange } from "../../../support/echo_server.ts";
import { freePorts } from "../../../support/free_ports.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { outputOf } from "../../../support/output_of.ts";
import { secondsUntil } from "../../../support/polling.ts";
import { ProcessCluster } from "../../../support/process_cluster.ts";
import { NEEDS_RSYNC } from "./rounds/pair.ts";

const PATIENCE_MS = 120_000;
/** Each client's pause between writes, which leaves the cluster some CPU time. */
const PACE_MS = 40;

const ODD_FILES =
  `mkdir odd; cd odd; ln -s /etc out; mkfifo pipe; truncate -s 9M "$(printf '\\377')"
  mkdir -p ro/sub; touch ro/sub/file; chmod -R a-w ro`;
/** At its first start it writes through a mapping, which changes no time and makes no event. */
const MAPPER = `import mmap, os, signal, time
if os.path.exists("files/mapped"): signal.pause()
with open("files/mapped", "w+b") as file:
    file.truncate(4)
    page = mmap.mmap(file.fileno(), 4)
def stop(*_):
    page[:] = b"last"
    os._exit(0)
signal.signal(signal.SIGTERM, stop)
while True:
    page[:] = b"busy"
    time.sleep(0.005)`;

/** Sends a line to the journal, and returns the answer: the same line, if it was written. */
type Writer = (line: string) => Promise<unknown>;

/** Starts three secured members that isolate. `nN` has the address 127.0.0.N. */
async function startMembers(cluster: ProcessCluster, folder: string) {
  const flagsOf = (at: number) => [
    ...["--host", `127.0.0.${at}`, "--tcp-host", `127.0.0.${at}`],
    ...["--deploys", "--isolate", "--data", `${folder}/n${at}`],
    ...["--isolate-path", Deno.execPath()],
  ];
  const first = await cluster.start("n1", undefined, ...flagsOf(1), "--secure");
  const token = Deno.readTextFileSync(`${folder}/n1/admin.token`).trim();
  const muster = async (words: string) => {
    const args = [...words.split(" "), "--clusterip", first.address, "--token", token];
    const { code, out, err } = await startProgram(args).done;
    assertEquals(code, 0, `${words}: ${out}\n${err}`);
    return out.trim();
  };
  const voter = await muster("token create --voter --uses 2");
  await Promise.all(
    [2, 3].map((at) => cluster.start(`n${at}`, first, ...flagsOf(at), "--token", voter)),
  );
  await first.voters(3);
  return { muster, token };
}

/** Writes an application whose site, private port and service all append to one file. */
function writeJournal(directory: string, httpPort: number, tcpPort: number): void {
  const command = [Deno.execPath(), "run", "-A", "--no-config", "journal.js"];
  const timeouts = { minHealthyMs: 0, startTimeoutMs: PATIENCE_MS };
  const append = 'while read -r line; do echo "$line" >> files/journal; echo "$line"; done';
  const programs = {
    store: { ...timeouts, command: [...command, "tcp"], tcp: { port: tcpPort } },
    web: { ...timeouts, command: [...command, "http"], http: { port: httpPort }, after: ["store"] },
    append: { ...timeouts, command: append, protocol: "plain", after: ["store"] },
  };
  const standby = { pauseMs: 10_000 };
  const file = { name: "journal", standby, volumes: { files: { path: "files" } }, programs };
  Deno.mkdirSync(directory);
  Deno.copyFileSync(new URL("journal_program.js", import.meta.url), `${directory}/journal.js`);
  Deno.writeTextFileSync(`${directory}/services.json`, JSON.stringify(file));
}

/** Takes the standby from that application, and adds `MAPPER`. */
function removeStandby(directory: string): void {
  const path = `${directory}/services.json`;
  const { standby: _standby, ...file } = JSON.parse(Deno.readTextFileSync(path));
  file.programs.web.http.forward = true;
  file.programs.mapper = { command: ["python3", "-c", MAPPER], protocol: "none", minHealthyMs: 0 };
  Deno.writeTextFileSync(path, JSON.stringify(file));
}

/** Keeps all writers busy during `work`. None may fail. Returns the acknowledged lines. */
async function underLoad(
  writers: ReadonlyMap<string, Writer>,
  work: () => Promise<unknown>,
): Promise<string[]> {
  const acknowledged: string[] = [];
  const failures: string[] = [];
  let isDone = false;
  const clients = Array.from(writers, async ([name, write]) => {
    while (!isDone) {
      const line = crypto.randomUUID();
      const answer = await write(line).catch(String);
      if (answer !== line) return void failures.push(`${name}: ${answer}`);
      acknowledged.push(line);
      await delay(PACE_MS);
    }
  });
  await Promise.all([work().finally(() => isDone = true), ...clients]);
  assertEquals(failures, []);
  return acknowledged;
}

Deno.test(
  "a drain, and a move with or without a standby, fail no client, and lose no write",
  NEEDS_RSYNC,
  () =>
    inFolder(async (folder) => {
      await using cluster = new ProcessCluster(await installedMain());
      await using cleanups = new AsyncDisposableStack();
      const { muster, token } = await startMembers(cluster, folder);
      const [httpPort = 0, tcpPort = 0] = freePorts(2);
      const ask = async (host: string, request: RequestInit = {}) =>
        await (await fetch(`http://${host}:${httpPort}`, request)).text();
      const volume = async (): Promise<VolumeView> =>
        JSON.parse(await muster("volume list --json")).volumes[0];
      const holder = async () =>
        (await volume()).copies.find(({ state }) => state === "current")?.member.name;
      const writers = new Map<string, Writer>();
      for (const { address } of cluster.nodes) {
        const [host = ""] = address.split(":");
        const client = cleanups.use(await connect({ clusterip: [address], token }));
        const options = { timeoutMs: PATIENCE_MS };
        writers.set(`HTTP at ${host}`, (body) => ask(host, { method: "POST", body }));
        writers.set(`TCP at ${host}`, async (line) => exchange(await dial(host, tcpPort), line));
        writers.set(`a call at ${host}`, (line) => client.call("append", line, options));
      }

      writeJournal(`${folder}/journal`, httpPort, tcpPort);
      await muster(`deploy ${folder}/journal`);
      const isInSync = async () => (await volume()).standby?.isInSync === true;
      await secondsUntil("the standby is in sync", isInSync);
      const first = await holder();

      // A frozen standby holds a response back, until the cluster has recorded that it is behind.
      const { member } = (await volume()).standby!;
      const standby = cluster.nodes.find(({ id }) => id === member?.id)!;
      const post = async () => {
        const startedAt = performance.now();
        assertEquals(await ask(`127.0.0.${first?.slice(1)}`, { method: "POST", body: "x" }), "x");
        return performance.now() - startedAt;
      };
      standby.signal("SIGSTOP");
      const heldMs = await post();
      await post();
      standby.signal("SIGCONT");
      assert(heldMs >= HOLD_MS, `held for ${heldMs} ms`);
      await secondsUntil("the standby is in sync again", isInSync);

      const duringDrain = await underLoad(writers, () => muster(`drain ${first}`));
      assertNotEquals(await holder(), first);
      await muster(`drain ${first} --undo`);

      // This time, the site is nowhere for longer than a request ordinarily waits.
      await ask("127.0.0.1", { method: "POST", body: `delay ${PROXY_WAIT_MS}` });
      const duringMove = await underLoad(
        writers,
        () => muster(`volume move journal/files ${first}`),
      );
      assertEquals(await holder(), first);

      removeStandby(`${folder}/journal`);
      await muster(`deploy ${folder}/journal`);
      const target = first === "n1" ? "n2" : "n1";
      const volumes = `${folder}/${target}/volumes`;
      const files = `${folder}/${first}/volumes/journal/files/data`;
      await outputOf(["sh", "-c", ODD_FILES], files);
      const odd = await outputOf(["ls", "-lbR", "odd"], files);
      const withoutStandby = await underLoad(
        writers,
        () => muster(`volume move journal/files ${target}`),
      );
      assertEquals(await holder(), target);
      assertEquals(Deno.readTextFileSync(`${volumes}/journal/files/data/mapped`), "last");
      assertEquals(await outputOf(["ls", "-lbR", "odd"], `${volumes}/journal/files/data`), odd);
      const temporaries = [`${volumes}/.muster-tmp`, `${folder}/${first}/apps/.tmp`];
      assertEquals(await outputOf(["find", ...temporaries, "-mindepth", "1"], "/"), "");
      await outputOf(["chmod", "-R", "u+w", files, volumes], "/");

      const written: string[] = (await ask("127.0.0.1")).match(/[\da-f-]{36}/g) ?? [];
      assertEquals(written.sort(), [...duringDrain, ...duringMove, ...withoutStandby].sort());

      // The move's hold would last for minutes yet, but a site that is stopped will not start.
      await muster("stop journal/web");
      await muster(`volume move journal/files ${first}`);
      for (const host of ["127.0.0.1", "127.0.0.2", "127.0.0.3"]) {
        const probe = await fetch(`http://${host}:${httpPort}/.muster/up`);
        assertEquals([probe.status, (await probe.text()).trim()], [503, "No worker is ready"]);
      }
    }),
);
