/**
 * A new Django project, with the admin site and a view for uploads.
 *
 * @module
 */
import { assertEquals } from "@std/assert";
import { ADMIN, type Application, cronRunSucceeds, recipe } from "./application.ts";

const [services = "", settings = "", firstDeploy = ""] = recipe("Django");
const MANAGE = ".venv/bin/python manage.py";

/** The manual's recipe, except that pip finds Debian's packages. */
export const django: Application = {
  services: services.replace("-m venv", "$& --system-site-packages"),
  firstDeploy,
  assets: { directory: "assets", path: "/static/" },

  async create({ directory, type }) {
    await type("django-admin startproject notes .");
    Deno.writeTextFileSync(`${directory}/requirements.txt`, "django\ngunicorn\nwhitenoise\n");
    Deno.writeTextFileSync(
      `${directory}/notes/settings.py`,
      `${settings}STATICFILES_DIRS = [BASE_DIR / "assets"]\n`,
      { append: true },
    );
    Deno.copyFileSync(new URL("django_urls.py", import.meta.url), `${directory}/notes/urls.py`);
  },

  async createAdmin({ type }, browser) {
    const { name, email, password } = ADMIN;
    await type(`muster exec notes -- env DJANGO_SUPERUSER_PASSWORD=${password} \
      ${MANAGE} createsuperuser --noinput --username ${name} --email ${email}`);
    await browser.submit("/admin/login/", { username: name, password });
    await browser.send("/admin/auth/user/");
  },

  async upload(browser, file) {
    await browser.submit("/files/", { file });
    return `/files/${file.name}`;
  },

  async causeError(browser, mark) {
    await browser.send(`/files/${mark}`, 500);
    return /FileNotFoundError/;
  },

  /** A scheduled run of `clearsessions` deletes an expired session, but not the admin's. */
  async maintain(project) {
    const sql = (statement: string): Promise<string> =>
      project.type(`muster exec notes -- ${MANAGE} dbshell -- '.timeout 10000' "${statement}"`);
    await sql("INSERT INTO django_session VALUES ('expired', '', '2000-01-01')");
    const insertedAt = Date.now();
    const frequent = this.services.replace("0 3 * * *", "*/10 * * * * *");
    Deno.writeTextFileSync(`${project.directory}/services.json`, frequent);
    await project.type("muster deploy .");
    await cronRunSucceeds(project, "notes", ({ dueAt }) => dueAt > insertedAt);
    assertEquals(
      await sql("SELECT count(*), sum(session_key = 'expired') FROM django_session"),
      "1|0",
    );
  },
};
