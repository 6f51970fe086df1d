/**
 * Debian's Redmine, copied into a project with configuration files of its own.
 *
 * @module
 */
import {
  ADMIN,
  apiPost,
  type Application,
  cronRunSucceeds,
  type Project,
  recipe,
} from "./application.ts";

const [services = "", firstDeploy = ""] = recipe("Rails");

/** The manual's recipe for Rails, except that Bundler finds Debian's gems. */
export const redmine: Application = {
  services: services.replace(/"BUNDLE_PATH": ".*"/, '"GEM_HOME": "/run/home/gems"'),
  firstDeploy,
  assets: { directory: "public", path: "/" },

  async create({ type }) {
    // The excluded paths are links to the instance that the package sets up for this machine.
    // Debian's Gemfile also reads that instance's database.yml, which a sandbox hides.
    await type(`tar c -C /usr/share/redmine --dereference \
        --exclude ./instances --exclude ./Gemfile.lock --exclude ./config/database.yml . | tar x
      sed -i 's|/usr/share/redmine/||' Gemfile
      echo 'gem "puma"' > Gemfile.local
      mkdir -p instances/default/config
      cd instances/default/config
      echo 'production: { adapter: sqlite3, timeout: 10000 }' > database.yml
      echo 'production: { attachments_storage_path: storage }' > configuration.yml
      cd -
      bundle install --local`);
  },

  async createAdmin(project, browser) {
    const { name, email, password } = ADMIN;
    await runRuby(
      project,
      `User.create!(login: "${name}", password: "${password}", mail: "${email}",
        firstname: "Edith", lastname: "Clarke", admin: true)
      Setting.rest_api_enabled = "1"`,
    );
    await browser.submit("/login", { username: name, password });
    await browser.send("/admin");
    const notes = { name: "Notes", identifier: "notes", is_public: false };
    await browser.send("/projects.json", 201, apiPost({ project: notes }));
  },

  async upload(browser, file) {
    const reply = await browser.send(`/uploads.json?filename=${file.name}`, 201, apiPost(file));
    const { id, token } = JSON.parse(`${reply}`).upload;
    await browser.send("/projects/notes/files.json", 204, apiPost({ file: { token } }));
    return `/attachments/download/${id}`;
  },

  async causeError(browser, mark) {
    await browser.send(`/${mark}`, 404);
    return /ActionController::RoutingError/;
  },

  /** The nightly program, started by hand, deletes an old upload that was never attached. */
  async maintain(project, browser) {
    const reply = await browser.send("/uploads.json", 201, apiPost(new File(["draft"], "draft")));
    const { id } = JSON.parse(`${reply}`).upload;
    await runRuby(project, `Attachment.find(${id}).update!(created_on: 2.days.ago)`);
    await browser.send(`/attachments/download/${id}`);
    const started = await project.type("muster schedule run tracker/cleanup");
    await cronRunSucceeds(project, "tracker", (run) => started.includes(run.id));
    await browser.send(`/attachments/download/${id}`, 404);
  },
};

function runRuby({ type }: Project, code: string): Promise<string> {
  return type(`echo '${code}' | muster exec tracker -- bin/rails runner -`);
}
