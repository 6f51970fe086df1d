import { assertEquals } from "@std/assert";
import { LETS_ENCRYPT } from "../../../lib/hosting/certificates/certificate_store.ts";
import type { Account, HostRow } from "../../../lib/hosting/certificates/certificate_table.ts";
import { weeklyLimitWarnings } from "../../../lib/hosting/certificates/weekly_limit.ts";

const DAY_MS = 86_400_000;
const NOW = 100 * DAY_MS;

interface Row {
  readonly name: string;
  readonly directory?: string;
  /** The stored certificates. */
  readonly issued?: { hosts: string[]; daysAgo: number; isStale?: true };
  readonly hosts: string[];
  readonly others?: string[];
  /** Each warning's domain and count. */
  readonly expected: string[];
}

function names(count: number, domain = "shop.test"): string[] {
  return Array.from({ length: count }, (_, at) => `site${at}.${domain}`);
}

const ROWS: readonly Row[] = [
  { name: "50 new names fit", hosts: names(50), expected: [] },
  {
    name: "51 do not",
    hosts: [...names(50, "eu.shop.test"), "shop.test"],
    expected: ["shop.test 51"],
  },
  {
    name: "another CA has no such limit",
    directory: "https://ca.test/",
    hosts: names(51),
    expected: [],
  },
  {
    name: "each domain has its own limit",
    hosts: [...names(30), ...names(30, "blog.test")],
    expected: [],
  },
  { name: "co.uk is no registered domain", hosts: names(51, "co.uk"), expected: [] },
  { name: "a name below it is one", hosts: names(51, "shop.co.uk"), expected: ["shop.co.uk 51"] },
  {
    name: "other applications count, each name once",
    hosts: names(2),
    others: names(51),
    expected: ["shop.test 51"],
  },
  {
    name: "their domains are not this one's concern",
    hosts: ["blog.test"],
    others: names(51),
    expected: [],
  },
  {
    name: "this week's certificates count",
    issued: { hosts: names(50), daysAgo: 6 },
    hosts: ["shop.test"],
    expected: ["shop.test 51"],
  },
  {
    name: "older ones do not",
    issued: { hosts: names(50), daysAgo: 8 },
    hosts: names(51),
    expected: [],
  },
  {
    name: "a deploy that orders nothing has no warning",
    issued: { hosts: names(51), daysAgo: 1 },
    hosts: names(51),
    expected: [],
  },
  {
    name: "a staging CA's certificates are ordered again",
    issued: { hosts: names(51), daysAgo: 8, isStale: true },
    hosts: names(51),
    expected: ["shop.test 51"],
  },
];

for (const { name, directory = LETS_ENCRYPT, issued, hosts, others = [], expected } of ROWS) {
  Deno.test(`Let's Encrypt's weekly limit: ${name}`, () => {
    const certificate = issued &&
      { issuedAt: NOW - issued.daysAgo * DAY_MS, isStale: issued.isStale };
    const rows = new Map(issued?.hosts.map((host) => [host, { host, certificate } as HostRow]));
    const account = { settings: { directory } } as Account;
    const warnings = weeklyLimitWarnings({ account, rows }, hosts, others, NOW);
    const facts = warnings.map((text) => /for (\S+), .* it (\d+):/.exec(text)?.slice(1).join(" "));
    assertEquals(facts, expected);
  });
}
