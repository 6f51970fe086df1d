import type { Page } from "playwright-core";

/** Where pictures of the page are kept: people look at them, and continuous integration too. */
const PICTURES = new URL("../../dist/page/", import.meta.url);

/** The path of Chromium, if it is installed. */
export const BROWSER: string | undefined = ["chromium-headless-shell", "chromium", "google-chrome"]
  .flatMap((name) => (Deno.env.get("PATH") ?? "").split(":").map((folder) => `${folder}/${name}`))
  .find((path) => isFile(path));

/** Saves a screenshot. */
export async function picture(page: Page, name: string): Promise<void> {
  await page.screenshot({ path: new URL(`${name}.png`, PICTURES).pathname });
}

function isFile(path: string): boolean {
  try {
    return Deno.statSync(path).isFile;
  } catch {
    return false;
  }
}
