/**
 * Gitea, which keeps a SQLite database and Git repositories in a directory that it locks.
 *
 * @module
 */
import { Buffer } from "node:buffer";
import { assertEquals } from "@std/assert";
import { ADMIN, apiPost, type Application, recipe } from "./application.ts";

const [services = "", start = "", firstDeploy = "", backup = ""] = recipe(
  "A single instance with SQLite",
);

/** The manual's recipe. */
export const gitea: Application = {
  // Beside other proofs, its first start takes longer than the default allows.
  services: services.replace('"replace":', '"startTimeoutMs": 120000, $&'),
  firstDeploy,
  assets: { directory: "custom/public/assets", path: "/assets/" },

  create({ directory }) {
    return Deno.writeTextFile(`${directory}/start.sh`, start);
  },

  async createAdmin({ type }, browser) {
    const { name, email, password } = ADMIN;
    await type(`muster exec forge -- gitea --config app.ini admin user create --admin \
      --username ${name} --email ${email} --password ${password}`);
    await browser.submit("/user/login", { user_name: name, password }, 303);
    await browser.send("/-/admin/users");
    await browser.send("/api/v1/user/repos", 201, apiPost({ name: "notes", auto_init: true }));
  },

  /** A commit also runs the repository's Git hooks, which call back to the worker's port. */
  async upload(browser, file) {
    const content = Buffer.from(await file.arrayBuffer()).toString("base64");
    const path = `/api/v1/repos/${ADMIN.name}/notes/contents/${file.name}`;
    await browser.send(path, 201, apiPost({ content }));
    return `/${ADMIN.name}/notes/raw/branch/main/${file.name}`;
  },

  async causeError(browser, mark) {
    const body = new URLSearchParams({ user_name: mark, password: "wrong" });
    await browser.stranger().send("/user/login", 200, { method: "POST", body });
    return /Failed authentication attempt/;
  },

  /** The manual's backup can be loaded on the operator's machine. */
  async maintain({ type }) {
    await type(backup);
    const admins = "SELECT name FROM user WHERE is_admin";
    assertEquals(await type(`sqlite3 :memory: '.read ../forge.sql' '${admins}'`), ADMIN.name);
  },
};
