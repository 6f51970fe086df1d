import { setTimeout as delay } from "node:timers/promises";
import { assertEquals } from "@std/assert";
import { outputOf } from "../../../tests/support/npm_package.ts";
import { until } from "../host_nodes.ts";

const PAUSE_MS = 100;
/** More than can have been in flight when a fault began. */
const PROGRESS_ROWS = 5;

/** Inserts numbered rows on whichever host accepts writes, and remembers the acknowledged ones. */
export class RowWriter implements AsyncDisposable {
  readonly #hosts: string[];
  readonly #acknowledged: string[] = [];
  #longestPauseMs = 0;
  #isOver = false;
  #writing: Promise<void> | undefined;

  constructor(hosts: readonly string[]) {
    this.#hosts = [...hosts];
  }

  async start(): Promise<void> {
    await this.#query("CREATE TABLE numbers (number int)", 60);
    this.#writing = this.#write();
  }

  /** Waits until further rows have been acknowledged. */
  progress(): Promise<void> {
    const wanted = this.#acknowledged.length + PROGRESS_ROWS;
    return until("rows are written", () => this.#acknowledged.length >= wanted);
  }

  /** Throws if a row is lost. Returns the count, and the longest pause since the last call. */
  async verify(): Promise<string> {
    await this.progress();
    const expected = [...this.#acknowledged];
    const stored = new Set((await this.#query("TABLE numbers", 60)).split("\n"));
    assertEquals(expected.filter((row) => !stored.has(row)), [], "Acknowledged rows are lost");
    const seconds = (this.#longestPauseMs / 1_000).toFixed(1);
    this.#longestPauseMs = 0;
    return `all ${expected.length} rows are there; writes paused for at most ${seconds} s`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true;
    await this.#writing;
  }

  async #write(): Promise<void> {
    let lastAt = performance.now();
    for (let row = 1; !this.#isOver; row++) {
      try {
        await this.#query(`INSERT INTO numbers VALUES (${row})`, 3);
        this.#acknowledged.push(String(row));
        this.#longestPauseMs = Math.max(this.#longestPauseMs, performance.now() - lastAt);
        lastAt = performance.now();
      } catch {
        this.#hosts.push(this.#hosts.shift() as string);
      }
      await delay(PAUSE_MS);
    }
  }

  /** A slow client is killed, because a cancelled commit succeeds without its standby. */
  #query(sql: string, seconds: number): Promise<string> {
    const server = `host=${this.#hosts.join()} user=postgres target_session_attrs=read-write`;
    return outputOf(["timeout", "-sKILL", `${seconds}`, "psql", "-XAtc", sql, server], "/");
  }
}
