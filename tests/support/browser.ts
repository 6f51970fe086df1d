// Finds Chromium and saves screenshots, for the tests that drive a browser.
import type { Page } from "playwright-core";

/** The directory of the screenshots, which are kept for people to inspect after a run. */
const SCREENSHOTS = new URL("../../dist/page/", import.meta.url);

/** The path of Chromium, if it is installed. */
export const BROWSER: string | undefined = ["chromium-headless-shell", "chromium", "google-chrome"]
  .flatMap((name) => (Deno.env.get("PATH") ?? "").split(":").map((folder) => `${folder}/${name}`))
  .find((path) => isFile(path));

/** Saves a screenshot as `dist/page/NAME.png`. */
export async function picture(page: Page, name: string): Promise<void> {
  await page.screenshot({ path: new URL(`${name}.png`, SCREENSHOTS).pathname });
}

function isFile(path: string): boolean {
  try {
    return Deno.statSync(path).isFile;
  } catch {
    return false;
  }
}
