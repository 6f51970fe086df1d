import { assertEquals, assertThrows } from "@std/assert";
import { certificateUsers } from "../../../lib/hosting/apps/certificate_users.ts";
import { readApplication } from "../../../lib/hosting/apps/config/mod.ts";
import type { AppDependencies } from "../../../lib/hosting/apps/dependencies.ts";
import type { AppRecord } from "../../../lib/hosting/apps/records.ts";
import { readProgram } from "../../../lib/hosting/workers/configuration/mod.ts";

const AUTO = { port: 443, hosts: ["Shop.example.com"], tls: "auto" };

function applicationWith(http: object): unknown {
  const web = { command: "server", on: { role: "web" }, secrets: ["OWN"], http };
  return readApplication({ name: "shop", programs: { web } });
}

Deno.test("a tls that cannot work is refused with the reason", () => {
  const cases: [object, string][] = [
    [{ port: 443, tls: "auto" }, 'in "hosts"'],
    [{ ...AUTO, tls: "on" }, 'or "auto"'],
    [{ ...AUTO, port: 80 }, "use 443"],
    [{ ...AUTO, hosts: ["*.example.com"] }, "cannot certify *.example.com"],
    [{ ...AUTO, hosts: ["10.0.0.1"] }, "cannot certify 10.0.0.1"],
    [{ ...AUTO, tls: { certSecret: "A" } }, "keySecret is missing"],
    [{ ...AUTO, tls: { cert: "a.pem", keySecret: "A" } }, "two files or two secrets"],
    [{ ...AUTO, tls: { certSecret: "A", keySecret: "OWN" } }, 'remove it from "secrets"'],
  ];
  for (const [http, reason] of cases) assertThrows(() => applicationWith(http), TypeError, reason);
  assertThrows(() => readProgram("web", { command: "a", http: AUTO }), TypeError, "muster deploy");
});

Deno.test("a key goes to voters, and to approved machines on which its program is placed", () => {
  const record = {
    name: "shop",
    live: { release: 1 },
    releases: [{ number: 1, application: applicationWith(AUTO) }],
    rollouts: [],
    approved: [{ id: "placed" }, { id: "elsewhere" }],
  } as unknown as AppRecord;
  const users = certificateUsers({
    membership: { record: (id: string) => ({ tags: { role: id === "elsewhere" ? "db" : "web" } }) },
    consensus: { electorate: { mayVote: (id: string) => id === "voter" } },
  } as unknown as AppDependencies, () => [record]);
  const members = ["voter", "placed", "elsewhere", "unapproved"];
  assertEquals(members.filter((id) => users.allowed(id).has("shop.example.com")), [
    "voter",
    "placed",
  ]);
});
