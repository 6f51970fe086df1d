/** Moves Redmine from an older major version of PostgreSQL. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { ADMIN, apiPost } from "../real_apps/application.ts";
import { Browser } from "../real_apps/browser.ts";
import { OLD_POSTGRES } from "../real_apps/packages.ts";
import { redmine } from "../real_apps/redmine.ts";
import type { IsolatedHost } from "../support/isolated_host.ts";
import { dumpAfter, projectOn } from "./source.ts";

const SUBJECT = "Größe prüfen ✓";
const SEEDS = `Redmine::DefaultData::Loader.load("en")
Setting.rest_api_enabled = "1"
Setting.notified_events = []
author = User.new(login: "${ADMIN.name}", password: "${ADMIN.password}", mail: "${ADMIN.email}",
  firstname: "Edith", lastname: "Clarke", admin: true)
author.save!
project = Project.create!(name: "Notes", identifier: "notes", is_public: false)
Issue.create!(project: project, author: author, tracker: Tracker.first, subject: "${SUBJECT}")
`;

/** The old admin logs in, finds the old issue, and files the next one. */
export async function moveRedmine(laptop: IsolatedHost, host: IsolatedHost): Promise<void> {
  const services = { ...JSON.parse(redmine.services), uses: ["db/postgres"] };
  delete services.env.DATABASE_URL;
  const files = { "services.json": JSON.stringify(services), "fill.rb": SEEDS };
  const project = projectOn(laptop, "tracker", files);
  await redmine.create(project);
  const dump = await dumpAfter(
    project,
    OLD_POSTGRES,
    `echo 'production: { adapter: postgresql }' > instances/default/config/database.yml
    export RAILS_ENV=production SECRET_KEY_BASE=old
    bundle install --local
    bin/rails db:migrate > /dev/null
    bin/rails runner fill.rb`,
  );

  console.log(
    await project.type(`muster postgres link db tracker
    muster postgres import db tracker ${dump} --yes`),
  );
  await project.type(redmine.firstDeploy);
  const browser = new Browser("http://tracker.example.com:3000", host.address);
  await browser.submit("/login", { username: ADMIN.name, password: ADMIN.password });
  assertStringIncludes(`${await browser.send("/issues/1")}`, SUBJECT);
  const issue = { project_id: "notes", subject: "After the move" };
  const reply = await browser.send("/issues.json", 201, apiPost({ issue }));
  assertEquals(JSON.parse(`${reply}`).issue.id, 2);

  // Another import replaces the database under the running application.
  await project.type(`muster postgres import db tracker ${dump} --yes`);
  const next = browser.stranger();
  await next.submit("/login", { username: ADMIN.name, password: ADMIN.password });
  await next.send("/issues/1");
  await next.send("/issues/2", 404);
}
