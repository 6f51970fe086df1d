/**
 * The workload of `reboot.ts`: three applications that store notes, and clients that never retry.
 *
 * @module
 */
import { once } from "node:events";
import { request } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals } from "@std/assert";
import type { Laptop } from "./laptop.ts";
import type { Machine } from "./machine.ts";

const IN_DATABASE = { uses: ["db/postgres"], secrets: ["DATABASE_URL"] };
const APPS = [
  { name: "forwarded", http: { port: 7001, forward: true }, fields: IN_DATABASE },
  { name: "direct", http: { port: 7002 }, fields: IN_DATABASE },
  {
    name: "files",
    http: { port: 7003 },
    fields: { standby: true, volumes: { notes: { path: "storage" } } },
  },
];
const PAUSE_MS = 250;
const REQUEST_TIMEOUT_MS = 60_000;

/** Deploys the applications, with their tables in the server `db`. */
export async function deployNotes(laptop: Laptop): Promise<void> {
  for (const { name, http, fields } of APPS) {
    const web = {
      command: ["python3", "notes.py"],
      http: { ...http, bind: "0.0.0.0" },
      minHealthyMs: 1_000,
    };
    if (fields === IN_DATABASE) {
      await laptop.run(`muster postgres link db ${name}
        muster postgres shell db ${name} -- -c 'CREATE TABLE notes (note text)'`);
    }
    await laptop.run(`mkdir ~/${name}; cp scripts/prove/machines/notes.py ~/${name}
      echo '${JSON.stringify({ name, ...fields, programs: { web } })}' > ~/${name}/services.json
      muster deploy ~/${name}`);
  }
}

/** One client for each application and server. It writes and reads in turn. */
export class NoteClients implements AsyncDisposable {
  readonly failures: string[] = [];
  /** The servers without power, which get no requests. */
  readonly off = new Set<Machine>();
  served = 0;
  slowestMs = 0;
  readonly #isRebooting: (server: Machine) => boolean;
  readonly #clients: Promise<void>[];
  #isRunning = true;

  /** The only excused error is a refusal while `isRebooting`, until the port has served again. */
  constructor(servers: readonly Machine[], isRebooting: (server: Machine) => boolean) {
    this.#isRebooting = isRebooting;
    this.#clients = APPS.flatMap(({ http: { port } }) => {
      const acknowledged = new Set<string>();
      return servers.map((server) => this.#run(server, port, acknowledged));
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isRunning = false;
    await Promise.all(this.#clients);
  }

  async #run(server: Machine, port: number, acknowledged: Set<string>): Promise<void> {
    let hasRefused = false;
    let isBack = false;
    for (let count = 0; this.#isRunning; count++) {
      await delay(PAUSE_MS);
      if (this.off.has(server)) continue;
      try {
        const note = `${server.name}-${count}`;
        await this.#send(server, port, note);
        isBack = hasRefused;
        const expected = new Set(acknowledged.add(note));
        const stored = new Set((await this.#send(server, port)).split("\n"));
        assertEquals([...expected.difference(stored)], [], "Acknowledged notes are lost");
      } catch (error) {
        const isRefused = (error as { code?: string }).code === "ECONNREFUSED";
        hasRefused ||= isRefused;
        if (isRefused && !isBack && this.#isRebooting(server)) continue;
        this.failures.push(`${new Date().toISOString()} ${server.name}:${port}: ${error}`);
        console.error(this.failures.at(-1));
      }
    }
  }

  async #send({ address: host }: Machine, port: number, note?: string): Promise<string> {
    const startedAt = performance.now();
    const method = note === undefined ? "GET" : "POST";
    const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
    const sent = request({ host, port, path: "/notes", method, signal, agent: false }).end(note);
    const [response] = await once(sent, "response");
    const body = await text(response);
    assert(response.statusCode === 200, `Status ${response.statusCode} for ${method}: ${body}`);
    this.served++;
    this.slowestMs = Math.max(this.slowestMs, performance.now() - startedAt);
    return body;
  }
}
