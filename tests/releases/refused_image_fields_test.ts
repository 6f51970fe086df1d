// A member reads a stored release only through its programs, and ignores other unknown fields.
import { assertEquals, assertThrows } from "@std/assert";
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

Deno.test(
  "release 82234e66 refuses a stored release with real users, and reads one with one user",
  { ignore: !HAS_RELEASES },
  async () => {
    const main = pathToFileURL(await mainOf("82234e66"));
    const released = await import(new URL("lib/hosting/apps/config/mod.ts", main).href);
    const file = { name: "shop", image: "shop", programs: { app: {} } };
    const real = readApplication({ ...file, users: "image" });
    assertThrows(() => released.programsOf(real), TypeError, "needsImageUsers");
    const one = readApplication({ ...file, users: "one" });
    assertEquals(one, released.readApplication(file));
  },
);

Deno.test(
  "release 82234e66 refuses a stored release whose program has its own image or volumes",
  { ignore: !HAS_RELEASES },
  async () => {
    const main = pathToFileURL(await mainOf("82234e66"));
    const released = await import(new URL("lib/hosting/apps/config/mod.ts", main).href);
    const shop = { name: "shop", image: "shop", volumes: { site: { path: "/site" } } };
    for (const [field, value] of Object.entries({ image: "nginx", volumes: ["site:/srv"] })) {
      const sent = readApplication({ ...shop, programs: { app: { [field]: value } } });
      assertThrows(() => released.programsOf(sent), TypeError, `programs.app.${field}`);
    }
  },
);
