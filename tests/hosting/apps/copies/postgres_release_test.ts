/** Which releases count as those of `muster postgres`. */
import { assertEquals } from "@std/assert";
import {
  POSTGRES_MESSAGE,
  postgresUpdateNote,
  releaseKindOf,
} from "../../../../lib/hosting/apps/config/mod.ts";
import { applicationOf } from "../../../../lib/hosting/postgres/mod.ts";

const CURRENT = applicationOf({ name: "db", copies: 3, port: 15_432, on: {} });
const UNMARKED = { ...CURRENT, env: {} };
const OUTDATED = { ...CURRENT, env: { POSTGRES_SCRIPTS_REVISION: "3" } };
const USERS_OWN = { ...UNMARKED, secrets: [] };

const RELEASES = [
  { application: CURRENT, message: "", kind: "postgres", needsUpdate: false },
  { application: OUTDATED, message: POSTGRES_MESSAGE, kind: "postgres", needsUpdate: true },
  { application: UNMARKED, message: "muster postgres 0.6.0", kind: "postgres", needsUpdate: true },
  {
    application: UNMARKED,
    message: "muster postgres 0.7.0, scripts 3",
    kind: "postgres",
    needsUpdate: true,
  },
  { application: UNMARKED, message: "my own scripts", kind: "application", needsUpdate: false },
  { application: USERS_OWN, message: "muster postgres", kind: "application", needsUpdate: false },
];

Deno.test("no --message makes a release a database's, unless it has a database's layout", () => {
  for (const { kind, needsUpdate, ...release } of RELEASES) {
    const hasNote = postgresUpdateNote(release) !== undefined;
    assertEquals([releaseKindOf(release), hasNote], [kind, needsUpdate], release.message);
  }
});
