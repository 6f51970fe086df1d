/** Miniflux from Debian's package, as a Compose project whose rows are its categories. */
import { assert } from "@std/assert";
import { layer, type TestImage } from "../../support/images.ts";
import { PATH } from "../images/catalog.ts";
import { debianWith, layerFile } from "../images/layers.ts";
import type { Machine } from "../machines/machine.ts";
import { postgres } from "../users/catalog.ts";
import type { NoteStack } from "./stacks.ts";

/** As in `feeds/production.yaml`. */
const PORT = 8080;
const REQUEST_MS = 10_000;
const TOKEN = "a-token-of-the-proof";

/** Runs a statement in the application's database, and keeps the password off its command line. */
const SQL_SCRIPT = `#!/bin/sh
login=\${DATABASE_URL%%@*}
PGPASSWORD=\${login##*:} exec psql -h db -U postgres -Atc "$1"
`;

/** Lets `FEEDS.site` log in. This version of Miniflux creates API keys only in its web pages. */
export const ADD_API_KEY =
  `INSERT INTO api_keys (user_id, token, description) VALUES (1, '${TOKEN}', 'proof')`;

export const FEEDS: NoteStack = {
  name: "feeds",
  directory: `${import.meta.dirname}/feeds`,
  images: { "miniflux/miniflux:2": miniflux, "library/postgres:17": postgres },
  site: {
    add: (server, title) => categories(server, { method: "POST", body: JSON.stringify({ title }) }),
    async list(server): Promise<string[]> {
      const listed: { title: string }[] = JSON.parse(await categories(server));
      return listed.map(({ title }) => title);
    },
  },
};

/** Besides Miniflux, the image has the command `sql STATEMENT`. */
function miniflux(): TestImage {
  return {
    layers: [
      ...debianWith("postgres"),
      Deno.readFileSync(layerFile("miniflux")),
      layer([{ path: "usr/local/bin/sql", contents: SQL_SCRIPT }]),
    ],
    config: {
      Env: [PATH, `LISTEN_ADDR=0.0.0.0:${PORT}`],
      User: "65534",
      Cmd: ["/usr/bin/miniflux"],
      ExposedPorts: { [`${PORT}/tcp`]: {} },
    },
  };
}

async function categories({ name, address }: Machine, init: RequestInit = {}): Promise<string> {
  const response = await fetch(`http://${address}:${PORT}/v1/categories`, {
    ...init,
    headers: { "x-auth-token": TOKEN, connection: "close" },
    signal: AbortSignal.timeout(REQUEST_MS),
  });
  const text = await response.text();
  assert(response.ok, `Status ${response.status} from ${name}: ${text}`);
  return text;
}
