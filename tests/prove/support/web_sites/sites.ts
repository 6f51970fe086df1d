/**
 * The same application on four real servers. Each works in a directory of its own:
 *
 * - It answers with what the file `version` held when it started, and notes its start in `starts`.
 * - It appends the body of each POST to `ledger`, before it answers.
 * - The version `broken` never starts, and `dies` crashes soon after its first GET.
 *
 * @module
 */
import { existsSync } from "node:fs";
import { outputOf } from "../../../support/output_of.ts";

const HERE = new URL("./", import.meta.url).pathname;
const EXPRESS = "express@5.3.0";
const PACKAGES = new URL(`../../../../.toolchain/${EXPRESS}`, import.meta.url).pathname;

/** Installs Express, unless it is there. This needs the network, which a lab does not have. */
export async function installExpress(): Promise<void> {
  if (existsSync(`${PACKAGES}/node_modules/.package-lock.json`)) return;
  await Deno.mkdir(PACKAGES, { recursive: true });
  const flags = ["--no-save", "--no-audit", "--no-fund", "--ignore-scripts"];
  await outputOf(["npm", "install", "--prefix", PACKAGES, ...flags, EXPRESS], PACKAGES);
}

/** One web program, on every host. */
export class Site {
  readonly name: string;
  readonly port: number;
  readonly #cwd: string;
  readonly #command: readonly string[];

  private constructor(directory: string, name: string, port: number, command: string[]) {
    this.name = name;
    this.port = port;
    this.#cwd = `${directory}/${name}`;
    this.#command = command;
    Deno.mkdirSync(this.#cwd);
    for (const file of ["ledger", "starts"]) Deno.writeTextFileSync(`${this.#cwd}/${file}`, "");
    this.release("v1");
  }

  /** Creates the four sites, on ports from 3000. */
  static async all(directory: string): Promise<[Site, Site, Site, Site]> {
    await outputOf(["go", "build", "-buildvcs=false", "-o", `${directory}/server`], HERE);
    const gunicorn = ["gunicorn", "--bind", "127.0.0.1:$PORT", "--threads", "4", "server:wsgi"];
    const uvicorn = ["uvicorn", "--port", "$PORT", "--no-access-log", "server:asgi"];
    return [
      new Site(directory, "express", 3000, ["node", `${HERE}server.cjs`]),
      new Site(directory, "gunicorn", 3001, gunicorn),
      new Site(directory, "uvicorn", 3002, uvicorn),
      new Site(directory, "go", 3003, [`${directory}/server`]),
    ];
  }

  /** Its entry in `services.json`. */
  program(options: object, http: object): object {
    const env = {
      NODE_PATH: `${PACKAGES}/node_modules`,
      PYTHONPATH: HERE,
      PYTHONDONTWRITEBYTECODE: "1",
    };
    const program = { command: this.#command, cwd: this.#cwd, env, ...options };
    return { ...program, http: { port: this.port, health: "/up", ...http } };
  }

  /** Sets the version of the workers that start from now on. */
  release(version: string): void {
    Deno.writeTextFileSync(`${this.#cwd}/next`, version);
    Deno.renameSync(`${this.#cwd}/next`, `${this.#cwd}/version`);
  }

  /** The hosts, as network namespaces, on which a version has been started. */
  hostsThatRan(version: string): Set<string> {
    return new Set(this.#lines("starts").filter((line) => line.startsWith(`${version} `)));
  }

  /** The bodies of the POSTs that the servers have executed. */
  executed(): string[] {
    return this.#lines("ledger");
  }

  #lines(file: string): string[] {
    return Deno.readTextFileSync(`${this.#cwd}/${file}`).split("\n").slice(0, -1);
  }
}
