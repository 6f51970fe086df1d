/**
 * The workload of `reboot.ts`: four applications that store notes, and clients that never retry.
 *
 * @module
 */
import { once } from "node:events";
import { Agent, request } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals } from "@std/assert";
import type { Laptop } from "./laptop.ts";
import type { Machine } from "./machine.ts";

const IN_DATABASE = { uses: ["db/postgres"], secrets: ["DATABASE_URL"] };
const GUNICORN = ["sh", "-c", "exec gunicorn --bind 127.0.0.1:$PORT django_notes"];
const APPS = [
  { name: "forwarded", http: { port: 7001, forward: true }, fields: IN_DATABASE },
  { name: "direct", http: { port: 7002 }, fields: IN_DATABASE },
  {
    name: "files",
    http: { port: 7003 },
    fields: { standby: true, volumes: { notes: { path: "storage" } } },
  },
  { name: "django", http: { port: 7004 }, fields: IN_DATABASE, command: GUNICORN },
];
const PAUSE_MS = 500;
const REQUEST_TIMEOUT_MS = 60_000;

/** Deploys the applications, with their tables in the server `db`. */
export async function deployNotes(laptop: Laptop): Promise<void> {
  for (const { name, http, fields, command = ["python3", "notes.py"] } of APPS) {
    const web = {
      command,
      http: { ...http, bind: "0.0.0.0" },
      minHealthyMs: 1_000,
    };
    if (fields === IN_DATABASE) {
      await laptop.run(`muster postgres link db ${name}
        muster postgres shell db ${name} -- -c 'CREATE TABLE notes (note text)'`);
    }
    await laptop.run(`mkdir ~/${name}; cp tests/prove/machines/*notes.py ~/${name}
      echo '${JSON.stringify({ name, ...fields, programs: { web } })}' > ~/${name}/services.json
      muster deploy ~/${name}`);
  }
}

/** Two clients for each application and server, one with keep-alive. Each writes, then reads. */
export class NoteClients implements AsyncDisposable {
  readonly failures: string[] = [];
  /** The servers without power, which get no requests. */
  readonly off = new Set<Machine>();
  served = 0;
  /** The served requests that used an earlier one's connection. */
  reused = 0;
  slowestMs = 0;
  readonly #isRebooting: (server: Machine) => boolean;
  readonly #clients: Promise<void>[];
  #isRunning = true;

  /** The only excused error is a refusal while `isRebooting`, until the port has served again. */
  constructor(servers: readonly Machine[], isRebooting: (server: Machine) => boolean) {
    this.#isRebooting = isRebooting;
    this.#clients = APPS.flatMap(({ http: { port } }) => {
      const acknowledged = new Set<string>();
      return servers.flatMap((server) =>
        [false, true].map((keepAlive) => this.#run(server, port, keepAlive, acknowledged))
      );
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isRunning = false;
    await Promise.all(this.#clients);
  }

  async #run(
    server: Machine,
    port: number,
    keepAlive: boolean,
    acknowledged: Set<string>,
  ): Promise<void> {
    const agent = new Agent({ keepAlive });
    const name = `${server.name}:${port}${keepAlive ? " (keep-alive)" : ""}`;
    let hasRefused = false;
    let isBack = false;
    for (let count = 0; this.#isRunning; count++) {
      await delay(PAUSE_MS);
      if (this.off.has(server)) continue;
      try {
        const note = `${name} ${count}`;
        await this.#send(server, port, agent, note);
        isBack = hasRefused;
        const expected = new Set(acknowledged.add(note));
        const stored = new Set((await this.#send(server, port, agent)).split("\n"));
        assertEquals([...expected.difference(stored)], [], "Acknowledged notes are lost");
      } catch (error) {
        const isRefused = (error as { code?: string }).code === "ECONNREFUSED";
        hasRefused ||= isRefused;
        if (isRefused && !isBack && this.#isRebooting(server)) continue;
        this.failures.push(`${new Date().toISOString()} ${name}: ${error}`);
        console.error(this.failures.at(-1));
      }
    }
    agent.destroy();
  }

  async #send(
    { address: host }: Machine,
    port: number,
    agent: Agent,
    note?: string,
  ): Promise<string> {
    const startedAt = performance.now();
    const method = note === undefined ? "GET" : "POST";
    const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
    const sent = request({ host, port, path: "/notes", method, signal, agent }).end(note);
    const [response] = await once(sent, "response");
    const body = await text(response);
    assert(response.statusCode === 200, `Status ${response.statusCode} for ${method}: ${body}`);
    this.served++;
    if (sent.reusedSocket) this.reused++;
    this.slowestMs = Math.max(this.slowestMs, performance.now() - startedAt);
    return body;
  }
}
