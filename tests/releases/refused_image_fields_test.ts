// A member reads a stored release only through its programs, and ignores other unknown fields.
import { assertThrows } from "@std/assert";
import { pathToFileURL } from "node:url";
import { readApplication } from "../../lib/hosting/apps/config/mod.ts";
import { HAS_RELEASES, mainOf } from "../support/release.ts";

Deno.test(
  "release cdff3962 refuses a stored release with a project, names or a seed",
  { ignore: !HAS_RELEASES },
  async () => {
    const main = pathToFileURL(await mainOf("cdff3962"));
    const released = await import(new URL("lib/apps/config/mod.ts", main).href);
    const fieldsByMark = {
      needsProject: { project: "mall" },
      needsNames: { project: "mall", names: { db: { program: "db/main" } } },
      needsSeed: { volumes: { conf: { path: "/config", seed: "config" } } },
    };
    for (const [mark, fields] of Object.entries(fieldsByMark)) {
      const sent = readApplication({
        name: "shop",
        image: "shop",
        programs: { app: {} },
        ...fields,
      });
      assertThrows(() => released.programsOf(readApplication(sent)), TypeError, mark);
    }
  },
);
