/** Moves a Rails application that has four databases and a separately deployed worker. */
import { assertEquals, assertMatch } from "@std/assert";
import { typeOn } from "../support/host_nodes.ts";
import type { IsolatedHost } from "../support/isolated_host.ts";
import { DEBIAN_POSTGRES, dumpAfter, projectOn } from "./source.ts";

const FURTHER = ["cable", "cache", "queue"];
const NAMES = ["primary", ...FURTHER];
const SECRETS = ["DATABASE_URL", ...FURTHER.map((name) => `${name.toUpperCase()}_DATABASE_URL`)];

const RAKEFILE = `require "rails"
require "active_record/railtie"
class Shop < Rails::Application
  config.root = __dir__
  config.eager_load = false
  config.secret_key_base = "unused"
  config.logger = Logger.new(nil)
  config.active_record.dump_schema_after_migration = false
end
Rails.application.load_tasks

task insert: :environment do
  ids = %i[${NAMES.join(" ")}].map do |name|
    ActiveRecord::Base.establish_connection(name)
    ActiveRecord::Base.connection.insert("INSERT INTO #{name}_rows DEFAULT VALUES")
  end
  puts ids.join(" ")
end
`;

/** Both applications write to all four databases, and each loses only its own access. */
export async function moveRails(laptop: IsolatedHost): Promise<void> {
  const run = (command: string, code = 0): Promise<string> => typeOn(laptop, command, code);
  const shop = projectOn(laptop, "shop", filesOf("shop", SECRETS));
  laptop.write("worker", filesOf("worker", "*"));
  const dump = await dumpAfter(
    shop,
    DEBIAN_POSTGRES,
    `export RAILS_ENV=production ${SECRETS.map((name) => `${name}=$DATABASE_URL`).join(" ")}
    rake db:migrate:queue
    psql $DATABASE_URL -c 'INSERT INTO queue_rows DEFAULT VALUES'`,
  );

  console.log(
    await run(`muster postgres link db shop --also cache,queue,cable
    muster postgres link db worker --with shop
    muster postgres import db shop_queue ${dump} --yes`),
  );
  // The worker migrates first, so shop uses tables that another login has created.
  await run("muster deploy worker; muster deploy shop");
  assertEquals(await run("muster exec shop -- rake insert"), "1 1 1 2");
  assertEquals(await run("muster exec worker -- rake insert"), "2 2 2 3");

  // The release of shop names its secrets, so they stay, but no longer work.
  assertMatch(await run("muster postgres unlink db shop"), /DATABASE_URL is in use/);
  assertMatch(await run("muster exec shop -- rake insert", 1), /authentication failed/);
  assertEquals(await run("muster exec worker -- rake insert"), "3 3 3 4");

  await run("echo elsewhere | muster secret set worker QUEUE_DATABASE_URL");
  const { deleted } = JSON.parse(await run("muster postgres unlink db worker --json"));
  assertEquals(deleted, SECRETS.filter((name) => name !== "QUEUE_DATABASE_URL"));
  await run("muster postgres link db shop");
  assertEquals(await run("muster exec shop -- rake insert"), "4 4 4 5");
  await run("muster postgres link db worker --with shop --replace");
  assertEquals(await run("muster exec worker -- rake insert"), "5 5 5 6");
}

/** As in a new Rails 8 application, `database.yml` has names of its own, and mentions no URL. */
function filesOf(app: string, secrets: string | string[]): Record<string, string> {
  const files: Record<string, string> = {
    "Rakefile": RAKEFILE,
    "config/environment.rb": "Rails.application.initialize!\n",
    "config/database.yml": "production:\n",
    "services.json": JSON.stringify({
      name: app,
      secrets,
      uses: ["db/postgres"],
      env: { RAILS_ENV: "production" },
      migrate: "rake db:prepare",
      programs: { idle: { command: "sleep infinity", protocol: "none", minHealthyMs: 0 } },
    }),
  };
  for (const name of NAMES) {
    files["config/database.yml"] += `  ${name}:
      adapter: postgresql
      username: store
      database: store_production_${name}
      migrations_paths: db/${name}\n`;
    files[`db/${name}/1_create${name}.rb`] = `class Create${name} < ActiveRecord::Migration[6.1]
      def change = create_table(:${name}_rows)
    end\n`;
  }
  return files;
}
