/**
 * A Dockerfile can copy files into an image that a deploy would never upload, such as `.env`. This
 * tests which of them make the deploy fail, and which only cause a warning.
 */
import { assertMatch } from "@std/assert";
import { dirname } from "node:path";
import type { ArchivedImage } from "../../../../lib/hosting/apps/images/mod.ts";
import { checkExcludedFiles } from "../../../../lib/cli/commands/apps/excluded_files.ts";
import { SYSTEM_FILES } from "../../../../lib/base/io/disk/file_system.ts";
import { compress, layer } from "../../../support/images.ts";
import { inFolder } from "../../../support/in_folder.ts";

const NOTHING = /^$/;
const WARNED = /^The image contains/;
const REFUSED = /Error: the image contains/;

/** A project with one file, and an image with one file. */
interface Case {
  /** The file's path in the project. */
  readonly path: string;
  /** Its contents in the project. The default is a secret. */
  readonly local?: string;
  /** Its path in the image, as UTF-8 bytes in a Latin-1 string. The default is under `app/`. */
  readonly stored?: string;
  /** Its contents in the image, if they differ. */
  readonly contents?: string;
  /** The project's `.musterignore`. */
  readonly ignored?: string;
  readonly dockerignore?: string;
  readonly dockerfile?: string;
  /** Whether the image comes from an archive, and so has no Dockerfile. */
  readonly isArchive?: boolean;
  readonly expected: RegExp;
}

const CASES: readonly Case[] = [
  { path: ".env", expected: REFUSED },
  { path: "api/café.env", stored: "srv/caf\xc3\xa9.env", expected: REFUSED },
  {
    path: "invite",
    local: `muster-1-${"a".repeat(64)}-v${"b".repeat(10)}-${"c".repeat(40)}\n`,
    expected: REFUSED,
  },
  { path: "data/muster.record", expected: REFUSED },
  { path: "private/.env", ignored: "private", expected: REFUSED },
  { path: ".env", dockerfile: "COPY . .\n# COPY .env .\nCOPY a .env", expected: REFUSED },
  { path: ".env", dockerfile: 'copy ["a", \\\r\n "./.env", "/app/"]', expected: WARNED },
  { path: ".env", dockerignore: "./.env\r\n", expected: WARNED },
  { path: "api/.env", dockerignore: ".env", expected: REFUSED },
  { path: "api/.env", dockerignore: "**\n!api", expected: REFUSED },
  { path: "vendor/acme/mail/.env", expected: WARNED },
  { path: "apps/vendor/.env", expected: REFUSED },
  { path: "api/.env", ignored: "*\n!api/.env", expected: WARNED },
  { path: ".env", local: "# Fill this in\nKEY=\n", expected: WARNED },
  { path: ".env", local: "# KEY=secret", expected: REFUSED },
  { path: ".env", local: "", expected: NOTHING },
  { path: ".env", isArchive: true, expected: WARNED },
  { path: ".git/config", expected: /^The image contains \.git,/ },
  { path: "keys/a.pem", ignored: "keys/", expected: /^The image contains keys,/ },
  { path: ".env/LICENSE", stored: "usr/LICENSE", expected: NOTHING },
  { path: ".env", ignored: "!.env", expected: NOTHING },
  { path: ".env", contents: "KEY=public", expected: NOTHING },
  { path: ".env.example", expected: NOTHING },
  { path: "index.html", expected: NOTHING },
];

Deno.test("secrets copied by accident fail a deploy; other excluded files only warn", async () => {
  for (const each of CASES) {
    const { path, stored = `app/${path}`, local = "KEY=secret", contents = local } = each;
    const { ignored = "", dockerignore = "" } = each;
    const dockerfile = each.isArchive ? undefined : each.dockerfile ?? "COPY . .";
    const blob = compress(layer([{ path: stored, contents }]), "gzip");
    const archive = {
      image: { layers: [["hash", blob.length]] },
      read: () => ReadableStream.from([blob]),
    } as unknown as ArchivedImage;
    await inFolder(async (directory) => {
      Deno.mkdirSync(dirname(`${directory}/${path}`), { recursive: true });
      Deno.writeTextFileSync(`${directory}/${path}`, local);
      const { signal } = new AbortController();
      const project = { files: SYSTEM_FILES, directory, ignored, dockerignore, dockerfile, signal };
      const result = await checkExcludedFiles(archive, project).then(String, String);
      assertMatch(result, each.expected, JSON.stringify(each));
    });
  }
});
