/**
 * A Next.js project, and a visitor's tab on it.
 *
 * @module
 */
import type { BrowserContext, Page } from "playwright-core";
import type { Relay } from "./relay.ts";

/** The project. Each edition has other scripts and styles, but the same Server Action. */
export function nextFiles(edition: number): Record<string, string> {
  return {
    "app/layout.js": `import "./style.css";
      export const metadata = { icons: "data:," };
      export default function Layout({ children }) {
        return <html><body>{children}</body></html>;
      }`,
    "app/style.css": `h1 { order: ${edition} }`,
    "app/page.js": `import Form from "./form";
      export default function Page() {
        return <><h1 data-build={crypto.randomUUID()}>${edition}</h1><Form /></>;
      }`,
    "app/actions.js": `"use server";
      export async function greet(_, form) { return "Hello, " + form.get("name"); }`,
    "app/form.js": `"use client";
      import { useActionState, useEffect, useState } from "react";
      import { greet } from "./actions";
      export default function Form() {
        const [greeting, action] = useActionState((...args) => greet(...args).catch(String), "");
        const [more, setMore] = useState("");
        const [isLive, setLive] = useState(false);
        useEffect(() => setLive(true), []);
        const load = () => import("./more").then((module) => module.text, String).then(setMore);
        return <form action={action} data-live={isLive} data-edition="${edition}">
          <input name="name" defaultValue="Edith" />
          <button>Send</button><button type="button" onClick={load}>More</button>
          {greeting && <p id="greeting">{greeting}</p>}{more && <p id="more">{more}</p>}
        </form>;
      }`,
    "app/more.js": `export const text = "More of ${edition}";`,
  };
}

/** One page view. Only one tab at a time may send requests, since they share the relay. */
export class Tab implements AsyncDisposable {
  edition = 0;
  /** A random value from the build that prerendered the page. */
  build = "";
  /** The HTTP version, as ALPN names it. */
  protocol = "";
  /** How many assets the proxy has served from another release than its worker's. */
  borrowed = 0;
  /** What has gone wrong with its assets. */
  readonly failures: string[] = [];
  readonly #page: Page;
  readonly #relay: Relay;

  private constructor(page: Page, relay: Relay) {
    this.#page = page;
    this.#relay = relay;
    page.on("requestfailed", (request) => {
      if (request.method() !== "GET") return;
      this.failures.push(`${request.failure()?.errorText} ${request.url()}`);
    });
    page.on("response", (response) => {
      if (!response.url().includes("/_next/static/")) return;
      if (!response.ok()) this.failures.push(`${response.status()} ${response.url()}`);
      else if (!response.headers()["cache-control"]?.includes("immutable")) this.borrowed++;
    });
  }

  /** Loads the page from one address, and its assets from another. */
  static async open(
    context: BrowserContext,
    relay: Relay,
    from: string,
    assetsFrom: string = from,
  ): Promise<Tab> {
    const page = await context.newPage();
    const tab = new Tab(page, relay);
    const moved = Promise.withResolvers<void>();
    // A route also turns the browser's cache off.
    await page.route("**/_next/static/**", (route) => moved.promise.then(() => route.continue()));
    relay.pointTo(from);
    const response = await page.goto("https://site.example.com/", { waitUntil: "commit" });
    const html = await response?.text() ?? "";
    const [, build, edition] = /data-build="([^"]+)">(\d)/.exec(html) ?? [];
    if (build === undefined) throw new Error(`${from} answered ${response?.status()}: ${html}`);
    [tab.build, tab.edition] = [build, Number(edition)];
    relay.pointTo(assetsFrom);
    moved.resolve();
    await page.waitForLoadState();
    if (tab.failures.length > 0) return tab;
    await page.waitForSelector("[data-live=true]");
    const order = await page.evaluate("getComputedStyle(document.querySelector('h1')).order");
    if (order !== edition) tab.failures.push(`Edition ${edition} has the style of ${order}`);
    tab.protocol = await page.evaluate(
      "performance.getEntriesByType('navigation')[0].nextHopProtocol",
    );
    return tab;
  }

  /** Loads a script that the page has not needed so far. Returns all failures of its assets. */
  async loadMore(address: string): Promise<string[]> {
    const failures = await this.#click(address, "More", "#more", `More of ${this.edition}`);
    return [...this.failures, ...failures];
  }

  /** Submits the form, and returns the failure, if any. */
  submit(address: string): Promise<string[]> {
    return this.#click(address, "Send", "#greeting", "Hello, Edith");
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#page.close();
  }

  async #click(address: string, name: string, result: string, expected: string): Promise<string[]> {
    if (!await this.#page.isVisible("[data-live=true]")) return ["The page has not started"];
    this.#relay.pointTo(address);
    await this.#page.getByRole("button", { name }).click();
    const text = await this.#page.textContent(result);
    return text === expected ? [] : [`${address}: ${text}`];
  }
}
