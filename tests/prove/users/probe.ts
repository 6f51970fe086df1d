/** The small image that reports what it sees, and the ways in which it is run. */
import { busyboxLayer, layer, type TestImage } from "../../support/images.ts";

/** What was observed, by its name. */
export type Facts = Map<string, string>;

/** One way to run the image. */
export interface Variant {
  /** The name of its service and its container, and its image's tag. */
  readonly name: string;
  /** The image's `USER`. */
  readonly imageUser?: string;
  /** Settings of a Compose service, which are flags of `podman run` too. */
  readonly settings?: Readonly<Record<string, string | true>>;
}

export const VARIANTS: readonly Variant[] = [
  { name: "root" },
  { name: "named", imageUser: "www" },
  { name: "unknown", imageUser: "4321" },
  { name: "pair", settings: { user: "www:staff" } },
  { name: "init", settings: { init: true, hostname: "box" } },
];

/** Its volumes, as `NAME:PATH`: one over files of the image, and one where that has nothing. */
export function volumesOf({ name }: Variant): string[] {
  return [`${name}-data:/srv/data`, `${name}-empty:/new/empty`];
}

/** Commands whose exit codes are compared, by what they do. */
export const ENDINGS: Readonly<Record<string, readonly string[]>> = {
  "exits with 3": ["sh", "-c", "exit 3"],
  "is killed": ["sh", "-c", "kill -KILL $$"],
  "is missing": ["/missing"],
  "is not executable": ["/etc/group"],
};

export function probe({ imageUser }: Variant): TestImage {
  const topLayer = layer([
    { path: "probe", contents: Deno.readFileSync(`${import.meta.dirname}/probe.sh`) },
    { path: "etc/group", contents: "root:x:0:\nwww:x:33:\nstaff:x:50:www\nmail:x:8:root,www\n" },
    { path: "files/" },
    { path: "files/private", uid: 1234, gid: 5678, mode: 0o640 },
    { path: "files/closed", mode: 0 },
    { path: "files/highest", uid: 65_535, gid: 65_535 },
    { path: "files/shared/", gid: 50, mode: 0o2775 },
    { path: "files/setuid", mode: 0o4755 },
    { path: "srv/", uid: 7, gid: 8, mode: 0o751 },
    { path: "srv/data/", uid: 33, gid: 50, mode: 0o2775 },
    { path: "srv/data/seeded", uid: 1234, gid: 33, mode: 0o440 },
    { path: "var/tmp/", mode: 0o1777 },
  ]);
  const config = { Env: ["PATH=/bin"], Cmd: ["/probe"], ...imageUser && { User: imageUser } };
  return { layers: [busyboxLayer(), topLayer], config };
}

/** The facts in the probe's output. One that it prints again gets a second name. */
export function factsIn(output: string): Facts {
  const facts: Facts = new Map();
  for (const [, fact = "", value = ""] of output.matchAll(/\bprobe ([^=\n]+)=(.*)/g)) {
    facts.set(facts.has(fact) ? `${fact}, later` : fact, value.trim());
  }
  return facts;
}
