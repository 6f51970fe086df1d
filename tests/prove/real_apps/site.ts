/**
 * A deployed application, and the files and errors that it must never lose.
 *
 * @module
 */
import { randomBytes } from "node:crypto";
import { assert, assertEquals } from "@std/assert";
import { typeOn, until } from "../support/host_nodes.ts";
import type { IsolatedHost } from "../support/isolated_host.ts";
import type { Application, Project } from "./application.ts";
import { Browser } from "./browser.ts";

const UPLOAD_BYTES = 1 << 20;

/** An application as its operator and its admin see it. */
export class Site {
  readonly name: string;
  /** Its volume, as `APP/NAME`. */
  readonly volume: string;
  readonly application: Application;
  readonly project: Project;
  readonly browser: Browser;
  #host: IsolatedHost;
  readonly #uploads = new Map<string, Uint8Array>();
  readonly #errors: { mark: string; pattern: RegExp; member: string }[] = [];

  /** @param laptop is where the operator types, and `host` where the application runs. */
  constructor(application: Application, laptop: IsolatedHost, host: IsolatedHost) {
    const { name, volumes, programs } = JSON.parse(application.services);
    this.name = name;
    this.volume = `${name}/${Object.keys(volumes)[0]}`;
    this.application = application;
    this.project = {
      directory: `${laptop.disk}/home/${name}`,
      type: (command) => typeOn(laptop, `cd ${name}\n${command}`),
    };
    this.browser = new Browser(
      `http://${name}.example.com:${programs.web.http.port}`,
      host.address,
    );
    this.#host = host;
  }

  /** The host that is expected to serve it. */
  get host(): IsolatedHost {
    return this.#host;
  }

  set host(host: IsolatedHost) {
    this.#host = host;
    this.browser.address = host.address;
  }

  /** Writes the project. */
  async create(): Promise<void> {
    Deno.mkdirSync(this.project.directory);
    await this.application.create(this.project);
    Deno.writeTextFileSync(`${this.project.directory}/services.json`, this.application.services);
  }

  /** Changes a static file, which shows whose files are being served. */
  edit(edition: number): void {
    const directory = `${this.project.directory}/${this.application.assets.directory}`;
    Deno.mkdirSync(directory, { recursive: true });
    Deno.writeTextFileSync(`${directory}/edition.txt`, `${edition}`);
  }

  /** Waits until the host's proxy has a ready worker. */
  up(): Promise<void> {
    const isUp = () => this.browser.send("/.muster/up").then(() => true, () => false);
    return until(`${this.name} is up on ${this.host.name}`, isUp);
  }

  /** Uploads a file and causes an error, then checks the edition and all files and errors. */
  async use(edition: number): Promise<void> {
    const { application, browser } = this;
    const bytes = new Uint8Array(randomBytes(UPLOAD_BYTES));
    const file = new File([bytes], `upload-${this.#uploads.size}.bin`);
    this.#uploads.set(await application.upload(browser, file), bytes);
    const mark = `missing-${randomBytes(8).toString("hex")}`;
    const pattern = await application.causeError(browser, mark);
    this.#errors.push({ mark, pattern, member: this.host.name });

    assertEquals(`${await browser.send(`${application.assets.path}edition.txt`)}`, `${edition}`);
    for (const [path, uploaded] of this.#uploads) {
      assert((await browser.send(path)).equals(uploaded), `${this.name}: ${path} has changed`);
    }
    await until(
      `${this.name} has logged ${mark}`,
      async () => (await this.#logged(mark, pattern)).length > 0,
    );
    for (const { mark, pattern, member } of this.#errors) {
      assertEquals(await this.#logged(mark, pattern), [member], `${this.name}: ${mark}`);
    }
    const found = `files: ${this.#uploads.size}, errors: ${this.#errors.length}`;
    console.log(`  ${this.name} serves edition ${edition} on ${this.host.name}; ${found}`);
  }

  /** The member of each stored line that has the mark and matches. */
  async #logged(mark: string, pattern: RegExp): Promise<string[]> {
    const output = await this.project.type(
      `muster logs ${this.name} --since 1d --grep ${mark} --json`,
    );
    const lines: { text: string; member: { name: string } }[] = output.split("\n")
      .filter((line) => line.startsWith("{")).map((line) => JSON.parse(line));
    return lines.filter(({ text }) => pattern.test(text)).map(({ member }) => member.name);
  }
}
