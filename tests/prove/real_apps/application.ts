/**
 * What the proof needs to know about an application, and its recipe in the manual.
 *
 * @module
 */
import { assert, assertEquals } from "@std/assert";
import type { AppView, CronRunView } from "../../../lib/hosting/apps/protocol/mod.ts";
import { examplesOf } from "../../support/manual_examples.ts";
import { until } from "../support/host_nodes.ts";
import type { Browser } from "./browser.ts";

const DOCS = new URL("../../../docs/", import.meta.url);
const RECIPE_PAGES = ["moving.md", "reference/recipes.md"];

/** The user that each application gets. */
export const ADMIN = { name: "edith", email: "edith@example.com", password: crypto.randomUUID() };

/** The operator's directory for an application. */
export interface Project {
  /** Its path, as this process sees it. */
  readonly directory: string;
  /** Runs a shell command there, which must succeed, and returns its output. */
  type(command: string): Promise<string>;
}

/** A third-party application. */
export interface Application {
  /** Its `services.json`. */
  readonly services: string;
  /** The commands that set its secrets and deploy it for the first time. */
  readonly firstDeploy: string;
  /** A directory in the project, and the URL path that serves it. */
  readonly assets: { readonly directory: string; readonly path: string };
  /** Fills the empty project, except for `services.json`. */
  create(project: Project): Promise<void>;
  /** Creates {@link ADMIN} with `muster exec`, logs in, and opens a page for admins only. */
  createAdmin(project: Project, browser: Browser): Promise<void>;
  /** Uploads a file, and returns the URL path that downloads it. */
  upload(browser: Browser, file: File): Promise<string>;
  /** Sends a request with `mark` that fails. Returns a pattern for the line that it must log. */
  causeError(browser: Browser, mark: string): Promise<RegExp>;
  /** Does its periodic work, and checks the effect. */
  maintain(project: Project, browser: Browser): Promise<void>;
}

/** The code blocks under a heading of one of the pages with recipes. */
export function recipe(heading: string): string[] {
  const section = RECIPE_PAGES
    .flatMap((page) => Deno.readTextFileSync(new URL(page, DOCS)).split(/^## /m))
    .find((text) => text.startsWith(`${heading}\n`));
  assert(section !== undefined, `The manual has no recipe "${heading}"`);
  return examplesOf(section).map(({ text }) => text);
}

/** A POST to an API as {@link ADMIN}, with a file's bytes or with JSON. */
export function apiPost(content: object): RequestInit {
  const isFile = content instanceof File;
  return {
    method: "POST",
    headers: {
      authorization: `Basic ${btoa(`${ADMIN.name}:${ADMIN.password}`)}`,
      "content-type": isFile ? "application/octet-stream" : "application/json",
    },
    body: isFile ? content : JSON.stringify(content),
  };
}

/** Waits until the first cron run that matches has ended, and checks that it succeeded. */
export async function cronRunSucceeds(
  project: Project,
  app: string,
  matches: (run: CronRunView) => boolean,
): Promise<void> {
  await until(`the cron program of ${app} has run`, async () => {
    const view: AppView = JSON.parse(await project.type(`muster releases ${app} --json`));
    const run = view.cron?.[0]?.runs.findLast(matches);
    if (run?.durationMs === undefined) return false;
    assertEquals(run.exitCode, 0, JSON.stringify(run));
    return true;
  }, 1_000);
}
