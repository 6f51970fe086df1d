import { assertEquals, assertMatch } from "@std/assert";
import type { Machine } from "../machines/machine.ts";
import { until } from "../machines/shell.ts";
import { Load } from "../../support/web_load.ts";
import { nginx, php, rails, scratch } from "./catalog.ts";
import { type Fleet, serves, webOn } from "./fleet.ts";

const REQUEST_PAUSE_MS = 20;

/**
 * Proves that typical container images of web servers (nginx, PHP, Rails) run unchanged, that a
 * deploy of a new image fails no request, and that they restart after their node is killed.
 */
export async function proveWeb(fleet: Fleet): Promise<void> {
  const { lab, laptop } = fleet;
  const ada = await fleet.server("ada");
  await fleet.machine("init ada");
  await fleet.deploy("tiny", { image: fleet.push("tiny:1", scratch()), programs: webOn(3000) });
  await serves(ada, 3000, /^from scratch$/);
  await fleet.deploy("site", { image: fleet.push("nginx:1", nginx("one")), programs: webOn(80) });
  await serves(ada, 80, /^one$/);
  await fleet.deploy("php", { image: fleet.push("php:8", php()), programs: webOn(3001) });
  await serves(ada, 3001, /^PHP 42$/);
  assertMatch(await laptop.run("muster logs site"), /GET \/ HTTP/);
  lab.passed("nginx, PHP and an image from scratch each listen on their own port 80");

  await fleet.deploy("visits", {
    image: fleet.push("visits:1", rails()),
    volumes: { storage: { path: "/rails/storage" } },
    // Rails starts slowly while other proofs share the machine.
    programs: webOn(3002, { startTimeoutMs: 120_000 }),
  });
  await serves(ada, 3002, /^visit \d+ as 1001$/);
  lab.passed("Rails runs as its USER, and writes to a volume");

  await replaceUnderLoad(fleet, ada);

  // Later visits get ids above 7000 only if the volume keeps this row.
  await laptop.run("muster exec visits -- ruby -r ./application -e 'Visit.create!(id: 7000)'");
  const workers = await ada.run("pgrep -d, 'nginx|apache2|httpd|pasta|passt'");
  await ada.run("systemctl kill --kill-whom=main -s KILL muster");
  await until(() => ada.run(`! ps -p ${workers}`));
  await serves(ada, 80, /^two$/);
  await serves(ada, 3002, /^visit 7\d{3} /);
  lab.passed("after kill -9 of the node, its workers end, and start again with their data");
}

async function replaceUnderLoad(fleet: Fleet, { address }: Machine): Promise<void> {
  const image = fleet.push("nginx:2", nginx("two"));
  const neverListens = fleet.push("nginx:3", {
    ...nginx("three"),
    config: { Cmd: ["sleep", "999"] },
  });
  const load = new Load({ hostname: address, port: 80 }, ["GET", "POST"], REQUEST_PAUSE_MS);
  try {
    await fleet.laptop.run(`muster deploy /srv/site --image ${image}`);
    const programs = webOn(80, { listen: 80, startTimeoutMs: 5_000 });
    await fleet.write("site", { image: neverListens, programs });
    await fleet.laptop.refused("muster deploy /srv/site", /listen/);
    await load.progress();
  } finally {
    await load.stop();
  }
  assertEquals(load.failures.slice(0, 10), []);
  assertEquals([...load.versions], ["one", "two"]);
  fleet.lab.passed(
    `a new image, and one that never listens, fail none of ${load.requests} requests`,
  );
}
