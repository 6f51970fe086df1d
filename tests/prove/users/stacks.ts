/** The Compose projects of the users proof. */
import { assertEquals } from "@std/assert";
import type { NoteStack, Stack } from "../compose/stacks.ts";
import { notesAt, request } from "../compose/visitor.ts";
import { nginx } from "../images/catalog.ts";
import type { Machine } from "../machines/machine.ts";
import { cloud, media, postgres, sshd } from "./catalog.ts";

/** The public ports in the override files. */
export const PORTS = { cloud: 8080, media: 8081, shell: 2222 } as const;

const CLOUD_SITE = { port: PORTS.cloud, hosts: [] };
/** What the entrypoint of `cloud` has made, as PHP sees it. */
const OWNERS = [
  "index.php 0:0 644",
  "data 33:33 750",
  "shared 1234:33 2750",
  "shared/secret 65534:5678 400",
  "php as 33",
];

/** nginx, PHP-FPM and cron on one volume, and PostgreSQL. */
export const CLOUD: NoteStack = {
  name: "cloud",
  directory: `${import.meta.dirname}/cloud`,
  images: {
    "acme/cloud:fpm": cloud,
    "library/nginx:1": () => nginx("1"),
    "library/postgres:17": postgres,
  },
  site: { add: notesAt(CLOUD_SITE).add, list: listWithOwners },
};

/** An s6 image, and sshd. */
export const TOOLS: Stack = {
  name: "tools",
  directory: `${import.meta.dirname}/tools`,
  images: { "acme/media:1": media, "acme/sshd:1": sshd },
};

/** Lists the notes. It also checks the volume's owners, and that nginx can read PHP's files. */
async function listWithOwners(server: Machine): Promise<string[]> {
  assertEquals((await request(server, CLOUD_SITE, "/owners")).split("\n"), OWNERS);
  const notes = await notesAt(CLOUD_SITE).list(server);
  for (const note of notes) assertEquals(await request(server, CLOUD_SITE, `/data/${note}`), note);
  return notes;
}
