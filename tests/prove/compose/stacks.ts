/** The Compose projects of the proof. */
import type { TestImage } from "../../support/images.ts";
import { nginx, postgres } from "../images/catalog.ts";
import { postgres as officialPostgres } from "../users/catalog.ts";
import { mariadb, notes, redis } from "./catalog.ts";
import { directus } from "./directus_image.ts";
import { notesAt, type NoteSite } from "./visitor.ts";

/** A Compose project, with what it takes to run it. */
export interface Stack {
  readonly name: string;
  /** Has `compose.yaml`, and a `production.yaml` with its `x-muster`. */
  readonly directory: string;
  /** Its images, by their repository and tag in the registry. */
  readonly images: Readonly<Record<string, () => TestImage>>;
}

/** A stack whose site keeps notes. */
export interface NoteStack extends Stack {
  readonly site: NoteSite;
}

/** The public ports in the override files. */
export const PORTS = {
  board: 8080,
  blog: 8081,
  staging: 8082,
  cache: 16379,
  directus: 8055,
  directusSqlite: 8056,
} as const;

/** nginx in front of a program, whose notes pass through Redis and a worker to PostgreSQL. */
export const BOARD: NoteStack = {
  name: "board",
  directory: `${import.meta.dirname}/board`,
  images: {
    "acme/notes:1": () => notes("1"),
    "library/nginx:1": () => nginx("1"),
    "library/postgres:17": postgres,
    "library/redis:8": redis,
  },
  site: notesAt({ port: PORTS.board, hosts: [] }),
};

/** A public program with uploaded files, and MariaDB. */
export const BLOG: NoteStack = {
  name: "blog",
  directory: `${import.meta.dirname}/blog`,
  images: { "acme/notes:1": () => notes("1"), "library/mariadb:11": mariadb },
  site: notesAt({ port: PORTS.blog, hosts: [] }),
};

/** A third-party application with PostgreSQL, Redis and uploads. */
export const DIRECTUS: Stack = {
  name: "directus",
  directory: `${import.meta.dirname}/directus`,
  images: {
    "directus/directus:11": directus,
    "library/postgres:17": officialPostgres,
    "library/redis:8": redis,
  },
};

/** The same application with SQLite and uploads. `DIRECTUS` pushes its large image. */
export const DIRECTUS_SQLITE: Stack = {
  name: "lite",
  directory: `${import.meta.dirname}/directus_sqlite`,
  images: {},
};
