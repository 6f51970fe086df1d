import { assertMatch } from "@std/assert";
import type { TestImage } from "../../support/images.ts";
import { LOGIN, Registry } from "../../support/registry.ts";
import { ROOT_ID } from "../machines/images.ts";
import type { Lab } from "../machines/lab.ts";
import type { Laptop } from "../machines/laptop.ts";
import type { Machine } from "../machines/machine.ts";
import { packageFor, type Variant } from "../machines/packages.ts";
import { sh, succeeded, until } from "../machines/shell.ts";
import { CLIENT_HOST } from "../support/network_lab.ts";

const RESTIC_ENV = `RESTIC_PASSWORD=${crypto.randomUUID()}`;
/** The names that lead to a public registry inside the lab. */
const PUBLIC_NAMES = ["docker.io", "registry-1.docker.io", "ghcr.io"];

/** A private registry has a login. A public one has none, and answers to `PUBLIC_NAMES`. */
export type RegistryAccess = "private" | "public";

/**
 * The machines of one scenario with images: the servers, the operator's laptop that runs
 * the `muster` commands, and an image registry.
 */
export class Fleet implements AsyncDisposable {
  readonly lab: Lab;
  readonly registry: Registry;
  readonly #directory: string;
  /** The applications that have the registry's login. */
  readonly #loggedIn = new Set<string>();

  private constructor(lab: Lab, registry: Registry, directory: string) {
    this.lab = lab;
    this.registry = registry;
    this.#directory = directory;
  }

  /** Starts the registry and a laptop. */
  static async open(lab: Lab, access: RegistryAccess): Promise<Fleet> {
    const directory = Deno.makeTempDirSync({ prefix: "muster-prove-" });
    const tls = { certificate: `${directory}/ca.crt`, key: `${directory}/key` };
    const names = [`IP:${CLIENT_HOST}`, ...PUBLIC_NAMES.map((name) => `DNS:${name}`)].join();
    await sh(`openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=registry -days 1 \
      -addext subjectAltName=${names} -keyout ${tls.key} -out ${tls.certificate}`);
    const hasLogin = access === "private";
    const address = `${CLIENT_HOST}:${hasLogin ? 0 : 443}`;
    const registry = await Registry.start({ address, tls, hasLogin });
    await (await lab.laptop()).skipNpx();
    return new Fleet(lab, registry, directory);
  }

  get laptop(): Laptop {
    return this.lab.laptops[0] as Laptop;
  }

  /**
   * Boots a server that trusts the registry. Images cannot be stored on overlayfs, which the
   * server's root is, so its data directory is a bind mount.
   */
  server(name: string): Promise<Machine> {
    const beforeBoot = async (server: Machine): Promise<void> => {
      const { root } = server;
      await sh(`cd ${this.#directory}
        echo ${CLIENT_HOST} ${PUBLIC_NAMES.join(" ")} >> ${root}/etc/hosts
        for name in ${this.registry.address} ${PUBLIC_NAMES.join(" ")}; do
          install -D -m 644 -t ${root}/etc/containers/certs.d/$name ca.crt
        done
        install -d -o ${ROOT_ID} -g ${ROOT_ID} ${root}/etc/containers`);
      await server.addPlainDirectory("/var/lib/muster");
    };
    return this.lab.server(name, { diskDirectory: this.#directory, beforeBoot });
  }

  /** Runs `muster machine WORDS` with the build `variant`. Returns its output and warnings. */
  async machine(words: string, variant?: Variant): Promise<string> {
    const flag = await packageFor(this.laptop, variant);
    const outcome = await this.laptop.attempt(`${RESTIC_ENV} muster machine ${words} ${flag}`);
    succeeded(`muster machine ${words}`, outcome);
    return outcome.text;
  }

  /** Sets up backups to a storage server, and runs one. Returns the arguments that name it. */
  async backUpTo(nas: Machine): Promise<string> {
    const repository = `sftp:guest@${nas.address}:backups --sftp-key ~/.ssh/id_ed25519`;
    await this.laptop.run(`${RESTIC_ENV} muster backups setup ${repository}`);
    await this.laptop.backUp();
    return repository;
  }

  /**
   * Backs up to a new storage server, destroys all other machines, and restores the backup on new
   * servers with these names, which it returns.
   */
  async recoverAs(...names: string[]): Promise<Machine[]> {
    const nas = await this.lab.server("nas");
    const repository = await this.backUpTo(nas);
    await this.lab.destroyAllBut(nas);
    const booting = names.map((name) => this.server(name));
    const [laptop, ...servers] = await Promise.all([this.lab.laptop(), ...booting]);
    await laptop.skipNpx();
    await this.machine(`init ${names.join(" ")} --from ${repository}`);
    await laptop.run("muster resume");
    return servers;
  }

  /** Puts an image into the registry, and returns its reference. */
  push(name: string, image: TestImage): string {
    return this.registry.push(name, { compression: "zstd", ...image });
  }

  /**
   * Writes an application into /srv/NAME of the laptop, with `fields` in its `services.json`. The
   * first call for a name also stores the registry's login as that application's secret.
   */
  async write(name: string, fields: object, files: Record<string, string> = {}): Promise<void> {
    const { machine } = this.laptop;
    await machine.run(`mkdir -p /srv/${name}`);
    machine.write(`/srv/${name}/services.json`, JSON.stringify({ name, ...fields }));
    for (const [file, text] of Object.entries(files)) machine.write(`/srv/${name}/${file}`, text);
    if (this.#loggedIn.has(name)) return;
    this.#loggedIn.add(name);
    const login = `${LOGIN.user}:${LOGIN.password}@${this.registry.address}`;
    await this.laptop.run(`echo ${login} | muster secret set ${name} MUSTER_REGISTRY_LOGIN`);
  }

  /** Writes an application, and deploys it. */
  async deploy(name: string, fields: object, files?: Record<string, string>): Promise<void> {
    await this.write(name, fields, files);
    await this.laptop.run(`muster deploy /srv/${name}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.lab.destroyAllBut();
    await this.registry[Symbol.asyncDispose]();
    await sh(`rm -rf ${this.#directory}`);
  }
}

/** The `programs` of an application with one web program on a public port. */
export function webOn(port: number, fields: object = {}): object {
  return { web: { minHealthyMs: 0, http: { bind: "0.0.0.0", port }, ...fields } };
}

/** Waits until a server's port answers with a body that matches `page`. */
export function serves({ address }: Machine, port: number, page: RegExp): Promise<void> {
  const get = `curl -sS -m 10 --noproxy '*' http://${address}:${port}/`;
  return until(async () => assertMatch(await sh(get), page));
}
