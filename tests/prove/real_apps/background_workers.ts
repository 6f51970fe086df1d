/**
 * Celery, Sidekiq and BullMQ take jobs from Redis, with the manual's programs for background
 * workers. A job that is running when a deploy stops its worker must finish there.
 *
 * @module
 */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { type HostNodes, typeOn, until } from "../support/host_nodes.ts";
import type { IsolatedHost } from "../support/isolated_host.ts";
import { recipe } from "./application.ts";
import { NPM } from "./packages.ts";

const REDIS = new URL("../../../scripts/examples/redis/", import.meta.url);

/** A project with one kind of job, which prints when it starts and waits for the key `finish`. */
interface WorkerProject {
  /** Its program in the manual. */
  readonly name: string;
  readonly files: Readonly<Record<string, string>>;
  readonly install: string;
  /** The command that adds a job. */
  readonly enqueue: string;
  /** What the worker prints once it has got its stop signal. */
  readonly stopping: string;
}

const CELERY: WorkerProject = {
  name: "celery",
  files: {
    "notes.py": `import os, celery, redis
app = celery.Celery(broker=os.environ["REDIS_URL"])
@app.task
def work():
    print("job started")
    redis.from_url(os.environ["REDIS_URL"]).blpop("finish")
    print("job finished")
`,
  },
  install: "python3 -m venv --system-site-packages --without-pip .venv",
  enqueue: ".venv/bin/python -c 'import notes; notes.work.delay()'",
  stopping: "Warm shutdown",
};

const SIDEKIQ: WorkerProject = {
  name: "sidekiq",
  files: {
    "Gemfile": 'gem "railties"\ngem "activejob"\ngem "sidekiq"\n',
    "config.ru": "",
    "config/application.rb": `require "rails"
require "active_job/railtie"
require "sidekiq"
class Application < Rails::Application
  config.eager_load = false
  config.active_job.queue_adapter = :sidekiq
end
`,
    "config/environment.rb": `require_relative "application"
Rails.application.initialize!
class WorkJob < ActiveJob::Base
  def perform
    warn "job started"
    Redis.new.blpop("finish")
    warn "job finished"
  end
end
`,
  },
  install: "bundle install --local",
  enqueue: `bundle exec ruby -e 'require "./config/environment"; WorkJob.perform_later'`,
  stopping: "Pausing to allow",
};

/** A function, since the lock file exists only once the packages are installed. */
function bullmq(): WorkerProject {
  const prelude = `import { Queue, Worker } from "bullmq";
import Redis from "ioredis";
const connection = new Redis(process.env.REDIS_URL, { maxRetriesPerRequest: null });
`;
  return {
    name: "bullmq",
    files: {
      "package.json": Deno.readTextFileSync(`${NPM}/jobs/package.json`),
      "package-lock.json": Deno.readTextFileSync(`${NPM}/jobs/package-lock.json`),
      "add.mjs": `${prelude}await new Queue("q", { connection }).add("work", {}); process.exit();`,
      "worker.mjs": `${prelude}const worker = new Worker("q", async () => {
  console.log("job started");
  await connection.duplicate().blpop("finish", 0);
  console.log("job finished");
}, { connection });
worker.on("closing", () => console.log("worker closing"));
process.on("SIGTERM", () => worker.close().then(() => process.exit()));
`,
    },
    install: `npm ci --offline --ignore-scripts --cache ${NPM}/cache`,
    enqueue: "node add.mjs",
    stopping: "worker closing",
  };
}

/** Runs on a cluster without applications, and leaves it so. */
export async function proveBackgroundWorkers(
  nodes: HostNodes,
  laptop: IsolatedHost,
): Promise<void> {
  const type = (command: string, code?: number) => typeOn(laptop, command, code);
  const manual = JSON.parse(recipe("Background workers")[0] ?? "");
  const password = crypto.randomUUID();

  await nodes.scenario(redis);
  for (const project of [CELERY, SIDEKIQ, bullmq()]) {
    await nodes.scenario(() => jobOutlivesDeploy(project), project.name);
  }
  await type("muster undeploy kv");

  async function redis(): Promise<void> {
    for (const { name } of Deno.readDirSync(REDIS)) {
      laptop.write("kv", { [name]: Deno.readTextFileSync(new URL(name, REDIS)) });
    }
    await type(`echo ${password} | muster secret set kv REDISCLI_AUTH; muster deploy kv`);
  }

  async function jobOutlivesDeploy(project: WorkerProject): Promise<void> {
    const { name, enqueue, stopping } = project;
    const logs = () => type(`muster logs ${name} --since 1h`);
    const logged = (text: string) =>
      until(`${name} prints "${text}"`, async () => (await logs()).includes(text), 1_000);
    await type(`echo redis://:${password}@127.0.0.1:16379 | muster secret set ${name} REDIS_URL`);

    write(project, {});
    await type(`muster deploy ${name}; muster exec ${name} -- ${enqueue}`);
    await logged("job started");
    await Promise.all([
      type(`muster deploy ${name} --force`),
      logged(stopping).then(() => type("muster exec kv -- redis-cli -p 16379 lpush finish now")),
    ]);
    const output = await logs();
    assertEquals(output.match(/job (started|finished)/g), ["job started", "job finished"], output);

    // The usual mistake is to leave out the protocol.
    await type(`muster undeploy ${name}`);
    write(project, { protocol: undefined });
    const advice = await type(`muster deploy ${name}`, 1);
    assertStringIncludes(advice, 'a background worker or other daemon needs "protocol": "none"');
    await type(`muster undeploy ${name}`);
  }

  function write({ name, files, install }: WorkerProject, changes: object): void {
    const programs = { [name]: { ...manual.programs[name], replicas: 1, ...changes } };
    const env = { PYTHONUNBUFFERED: "1", GEM_HOME: "/run/home/gems" };
    const services = JSON.stringify({ ...manual, name, env, install, programs });
    Deno.mkdirSync(`${laptop.disk}/home/${name}/config`, { recursive: true });
    laptop.write(name, { ...files, "services.json": services });
  }
}
