import { assert, assertEquals } from "@std/assert";
import type { Machine } from "../machines/machine.ts";
import { sh, until } from "../machines/shell.ts";
import type { Site } from "../machines/site.ts";

/** A site that keeps notes, as its users reach it through a server. */
export interface NoteSite {
  add(server: Machine, note: string): Promise<unknown>;
  list(server: Machine): Promise<string[]>;
}

/** Writes notes to a site, and checks that it keeps them. */
export class Visitor {
  readonly #site: NoteSite;
  readonly #confirmed = new Set<string>();

  constructor(site: NoteSite) {
    this.#site = site;
  }

  /** Waits until each server accepts a note. It must have all earlier ones, and nobody else's. */
  async check(servers: readonly Machine[]): Promise<void> {
    for (const server of servers) {
      const note = crypto.randomUUID();
      const listed = await until(async () => {
        await this.#site.add(server, note);
        const notes = new Set(await this.#site.list(server));
        assert(notes.has(note), `${server.name} does not show the new note`);
        return notes;
      });
      this.#confirmed.add(note);
      assertEquals(listed, this.#confirmed);
    }
  }
}

/** The site of `notes.py`. */
export function notesAt(site: Site): NoteSite {
  return {
    add: (server, note) => request(server, site, "/notes", "-d", note),
    list: async (server) => (await request(server, site, "/notes")).split(" "),
  };
}

/** Returns the body of a successful response. `flags` are for curl. */
export function request(
  { address }: Machine,
  { port, hosts, rootFile }: Site,
  path: string,
  ...flags: string[]
): Promise<string> {
  const curl = `curl -fsS -m 10 --noproxy '*' --connect-to ::${address}:${port}`;
  const scheme = rootFile === undefined ? "http" : `--cacert ${rootFile} https`;
  return sh(`${curl} "$@" ${scheme}://${hosts[0] ?? address}${path}`, ...flags);
}
