import { html } from "npm:hono@5.0.3/html";
import uplotStyle from "npm:uplot@1.6.32/dist/uPlot.min.css" with { type: "text" };
import uplot from "npm:uplot@1.6.32/dist/uPlot.iife.min.js" with { type: "text" };
import type { MembersDocument } from "../client/surveys/mod.ts";
import type { MemberView } from "../wire/mod.ts";
import { answer } from "./answers.ts";
import icon from "./page/icon.svg" with { type: "text" };
import style from "./page/page.css" with { type: "text" };
import page from "./page/page.html" with { type: "text" };
import script from "./page/page.js" with { type: "text" };

const JAVASCRIPT = "text/javascript; charset=utf-8";
const CSS = "text/css; charset=utf-8";

/** The files of the status page, as they are: there is no build step. */
const FILES: Readonly<Record<string, readonly [type: string, text: string]>> = {
  "/assets/icon.svg": ["image/svg+xml", icon],
  "/assets/page.css": [CSS, style],
  "/assets/page.js": [JAVASCRIPT, script],
  "/assets/uplot.css": [CSS, uplotStyle],
  "/assets/uplot.js": [JAVASCRIPT, uplot],
};

/**
 * The page itself, with the members as they are: so much is there without scripts, too.
 *
 * @param members `undefined`: nobody may see them who has not shown a token.
 */
export function pageAnswer(members: MembersDocument | undefined): Response {
  const rows = members?.members.filter(isShown).map(({ name, state, role, address }) =>
    html`
      <tr>
        <td>${name}</td>
        <td data-state="${state}">${state}</td>
        <td>${role}</td>
        <td class="wide">${address}</td>
      </tr>
    `
  );
  const { level = "unknown", sentence = "This page needs a token, and JavaScript to send it" } =
    members?.health ?? {};
  const values: Readonly<Record<string, string>> = {
    sentence: String(html`${sentence}`),
    rows: (rows ?? []).join(""),
  };
  const text = page.replace('data-level="unknown"', `data-level="${level}"`)
    .replace(/<!--(\w+)-->/g, (_, name) => values[name] ?? "");
  return answer(text, "text/html; charset=utf-8");
}

function isShown({ state, role, superseded, removed }: MemberView): boolean {
  return (state !== "left" || role === "voter") && superseded !== true && removed !== true;
}

/** A file of the page. */
export function pageFile(path: string): Response {
  const file = Object.hasOwn(FILES, path) ? FILES[path] : undefined;
  if (file === undefined) return answer("There is no such file\n", "text/plain", 404);
  const [type, text] = file;
  return answer(text, type);
}
