/**
 * Records what the writers acknowledge, and compares each copy that one opens with that record.
 * Writers report through a Unix socket, so they are heard even from a host that is cut off.
 */
import { TextLineStream } from "@std/streams/text-line-stream";
import type { IsolatedHost } from "../support/isolated_host.ts";
import { gatesOf } from "./gates.ts";

/** A frozen host's guards are frozen too. After it wakes, its programs may run for a lease. */
const WAKING_MS = 12_000;

/**
 * A report of `writer.py`, or the last two of `web.py`. A *session* lasts from a check of the
 * stores to the first error.
 */
export type Report =
  & { readonly host: IsolatedHost; readonly session: string; readonly at: number }
  & (
    | { readonly type: "started" }
    | { readonly type: "wrote"; readonly number: number }
    | { readonly type: "failed" | "corrupt"; readonly message: string }
    | {
      readonly type: "checked";
      /** The session of each write. The last write may be in only some of the stores. */
      readonly authors: readonly string[];
      /** The number of writes that all stores have. */
      readonly complete: number;
      readonly note: string;
    }
    | { readonly type: "stored" }
    | { readonly type: "opened"; readonly rowsWithoutFile: string[]; readonly strayFiles: string[] }
  );

export type Write = Report & { readonly type: "wrote" };
type Check = Report & { readonly type: "checked" };

/** What the witness has seen during one scenario. */
export class Findings {
  checkedCopies = 0;
  /** For each copy that lacked acknowledged writes, those writes. */
  readonly losses: Write[][] = [];
  /** The writes of a replaced holder that has just woken up. */
  readonly lateWrites: Write[] = [];
}

export class Witness implements Disposable {
  findings: Findings = new Findings();
  /** The first broken guarantee. */
  violation: Error | undefined;
  /** When each host was last thawed, in Unix milliseconds. */
  readonly wokeAt: Map<IsolatedHost, number> = new Map();
  /** The note in each copy that was checked. */
  readonly notes: string[] = [];
  readonly #log: (line: string) => void;
  readonly #listeners: Deno.Listener[] = [];
  /** The acknowledged writes that no failover has lost. */
  #writes: Write[] = [];
  /** The host on which a writer last started. */
  #holder: IsolatedHost | undefined;
  #session = "";
  /** The host on which the web program last started. */
  #webHost: IsolatedHost | undefined;

  constructor(log: (line: string) => void) {
    this.#log = log;
  }

  get lastWrite(): Write | undefined {
    return this.#writes.at(-1);
  }

  /** Hears a host's writers until it is disposed of. */
  async listen(host: IsolatedHost): Promise<void> {
    const path = `${gatesOf(host)}/witness.sock`;
    const listener = Deno.listen({ transport: "unix", path });
    Deno.chmodSync(path, 0o666);
    this.#listeners.push(listener);
    for await (const connection of listener) void this.#read(host, connection);
  }

  [Symbol.dispose](): void {
    for (const listener of this.#listeners) listener.close();
  }

  async #read(host: IsolatedHost, { readable }: Deno.Conn): Promise<void> {
    const lines = readable.pipeThrough(new TextDecoderStream()).pipeThrough(new TextLineStream());
    for await (const line of lines) {
      // A killed writer may leave half a line.
      if (!line.endsWith("}")) continue;
      const report: Report = { ...JSON.parse(line), host };
      if (report.type === "stored") {
        this.#checkStore(report);
        continue;
      }
      this.#log(`${host.name} ${line.replace(/"authors": \[.*?\], /, "")}`);
      if (report.type === "started") this.#holder = host;
      else if (report.type === "wrote") this.#addWrite(report);
      else if (report.type === "checked") this.#compare(report);
      else if (report.type === "opened") this.#checkUploads(report);
      else if (report.type === "corrupt") {
        this.violation ??= new Error(`A corrupt copy on ${host.name}: ${report.message}`);
      }
    }
  }

  #addWrite(write: Write): void {
    const { host, session, number } = write;
    if (host === this.#holder && session === this.#session) this.#writes.push(write);
    else if (this.#isWaking(write)) this.findings.lateWrites.push(write);
    else {this.violation ??= new Error(
        `Two writers: ${host.name} wrote ${number} after another began`,
      );}
  }

  #compare(check: Check): void {
    if (this.#isWaking(check)) return;
    const lost = this.#writes.filter(({ number }) => number > check.complete);
    this.#writes = this.#writes.filter(({ number }) => number <= check.complete);
    this.#session = check.session;
    this.findings.checkedCopies++;
    this.notes.push(check.note);
    if (lost.length > 0) this.findings.losses.push(lost);
    const replaced = this.#writes.find((write) =>
      check.authors[write.number - 1] !== write.session
    );
    if (replaced === undefined) return;
    this.violation ??= new Error(`${check.host.name} has another write ${replaced.number}`);
  }

  #checkStore(store: Report): void {
    if (store.host === this.#webHost || this.#isWaking(store)) return;
    this.violation ??= new Error(`Two writers: ${store.host.name} has stored an upload`);
  }

  /** Only a holder's own power cut may tear the uploads that nobody has synced. */
  #checkUploads({ host, rowsWithoutFile, strayFiles }: Report & { type: "opened" }): void {
    const isCopy = host !== this.#webHost;
    this.#webHost = host;
    if (!isCopy || (rowsWithoutFile.length === 0 && strayFiles.length <= 1)) return;
    const found =
      `${rowsWithoutFile.length} rows lack a file, and ${strayFiles.length} files a row`;
    this.violation ??= new Error(`A corrupt copy on ${host.name}: ${found}`);
  }

  #isWaking({ host, at }: Report): boolean {
    return host !== this.#holder && at - (this.wokeAt.get(host) ?? 0) < WAKING_MS;
  }
}
