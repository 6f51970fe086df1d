import { assertEquals, assertNotEquals } from "@std/assert";
import type { JsonObject } from "../../../../lib/base/core/mod.ts";
import { projectOf } from "../convert/examples.ts";

/** Two ways in which a Compose file, or Docker's parser, can say the same about a service. */
const SYNONYMS: { name: string; one: JsonObject; other: JsonObject }[] = [
  { name: "replicas", one: { scale: 2 }, other: { deploy: { replicas: "2" } } },
  {
    name: "a memory limit",
    one: { mem_limit: "1024" },
    other: { deploy: { resources: { limits: { memory: 1_024 } } } },
  },
  {
    name: "a restart policy",
    one: { restart: "on-failure" },
    other: { restart: "always", deploy: { restart_policy: { condition: "on-failure" } } },
  },
  { name: "a duration", one: { stop_grace_period: "1m30s" }, other: { stop_grace_period: 90e9 } },
  { name: "a secret", one: { secrets: ["key"] }, other: { secrets: [{ source: "key" }] } },
  {
    name: "a port",
    one: { ports: [{ target: 80 }] },
    other: { ports: [{ target: "80", protocol: "tcp" }] },
  },
  {
    name: "a dependency",
    one: { depends_on: { db: {} } },
    other: { depends_on: { db: { condition: "service_started", required: true } } },
  },
  {
    name: "an extra host",
    one: { extra_hosts: ["Gateway=10.0.0.1"] },
    other: { extra_hosts: { gateway: "10.0.0.1" } },
  },
];

for (const { name, one, other } of SYNONYMS) {
  Deno.test(`both syntaxes of ${name} give the same model`, () => {
    const modelOf = (web: JsonObject) => projectOf({ services: { web } }).services;
    assertEquals(modelOf(one), modelOf(other));
    assertNotEquals(modelOf(one), modelOf({}));
  });
}

Deno.test("depends_on.restart is reported only where the parser has not added it", () => {
  const depends_on = { db: { condition: "service_started", restart: true } };
  const reported = (more: JsonObject) =>
    projectOf({ services: { web: { depends_on, ...more } } }).services
      .flatMap(({ findings }) => findings).some(({ setting }) => setting === "depends_on.restart");
  for (const more of [{}, { links: ["cache:db"] }]) assertEquals(reported(more), true);
  const implying = [{ links: ["db"] }, { links: ["db:sql"] }, { network_mode: "service:db" }];
  for (const more of implying) assertEquals(reported(more), false, JSON.stringify(more));
});
