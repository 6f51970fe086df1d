import { assertEquals } from "@std/assert";
import CONFIG from "../deno.json" with { type: "json" };
import { CODES } from "../lib/base/core/mod.ts";

const TOP = new URL("../", import.meta.url);
const read = (path: string) => Deno.readTextFileSync(new URL(path, TOP));

/** The pages that people read. */
const PAGES = [
  "README.md",
  ".github/CHANGELOG.md",
  ".github/CONTRIBUTING.md",
  ...pagesIn("docs/"),
  ...pagesIn("lib/"),
  ...pagesIn("scripts/"),
];

function pagesIn(folder: string): string[] {
  return [...Deno.readDirSync(new URL(folder, TOP))].flatMap(({ name, isDirectory }) =>
    isDirectory ? pagesIn(`${folder}${name}/`) : name.endsWith(".md") ? [`${folder}${name}`] : []
  );
}

Deno.test("links between pages lead to files, and to headings that there are", () => {
  const broken = PAGES.flatMap((page) =>
    [
      ...read(page).replace(/^```[^]*?^```/gm, "").matchAll(
        /\]\((?!https?:)([^)#\s]*)(?:#([^)\s]+))?\)/g,
      ),
    ]
      .filter(([, path = "", heading]) => !leads(page, path, heading))
      .map(([link]) => `${page}: ${link}`)
  );
  assertEquals(broken, []);
});

function leads(page: string, path: string, heading: string | undefined): boolean {
  const target = path === "" ? new URL(page, TOP) : new URL(path, new URL(page, TOP));
  try {
    const { isDirectory } = Deno.statSync(target);
    if (isDirectory || heading === undefined) return true;
    const headings = Deno.readTextFileSync(target).matchAll(/^#+ (.+)$/gm);
    return [...headings].some(([, text = ""]) => anchorOf(text) === heading);
  } catch {
    return false;
  }
}

/** As the pages are shown, a heading is linked to so. */
function anchorOf(heading: string): string {
  return heading.toLowerCase().replace(/[^\p{L}\p{N} _-]/gu, "").replaceAll(" ", "-");
}

Deno.test("examples import Muster by its package name, as a user's project does", () => {
  const byPath = /(?:from|import|require)\s*\(?["'][^"']*\b(?:lib\/[^"']*|mod\.ts)["']/g;
  const inPages = PAGES.map((path) => ({ path, text: read(path) }));
  const inComments = Object.values(CONFIG.exports).map((path) => ({
    path,
    text: read(path).match(/^ *\* .*/gm)?.join("\n") ?? "",
  }));
  const found = [...inPages, ...inComments].flatMap(({ path, text }) =>
    text.match(byPath)?.map((statement) => `${path}: ${statement}`) ?? []
  );
  assertEquals(found, []);
});

Deno.test("the architecture names only files that exist", () => {
  const named = read("docs/architecture.md").match(/(?<=`)[\w./]+\.(?:ts|py|sh)(?=`)/g) ?? [];
  assertEquals(named.filter((path) => !leads("lib/README.md", path, undefined)), []);
});

const GUIDES = pagesIn("docs/").filter((page) =>
  !page.startsWith("docs/reference/") && page !== "docs/README.md"
);

Deno.test("the index lists every guide", () => {
  const index = read("docs/README.md");
  assertEquals(GUIDES.filter((page) => !index.includes(`](${page.slice("docs/".length)})`)), []);
});

Deno.test("notes about Muster's versions are only on the pages about upgrading", () => {
  const note = /\b(?:version|since|before|until|from|to|of|at|on|a|needs)\s+0\.\d+\.0\b/gi;
  const pages = ["README.md", ...pagesIn("docs/")].filter((page) =>
    !page.endsWith("/upgrading.md")
  );
  assertEquals(pages.flatMap((page) => read(page).match(note)?.map((at) => [page, at]) ?? []), []);
});

Deno.test("the reference says what to check for every error code", () => {
  const page = read("docs/reference/errors.md");
  assertEquals(Object.keys(CODES).filter((code) => !page.includes(`\`${code}\``)), []);
});
