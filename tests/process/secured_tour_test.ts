import { Buffer } from "node:buffer";
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import type { Child } from "../support/child.ts";
import { inFolder } from "../support/in_folder.ts";
import { canMakeNamespace } from "../support/namespace.ts";
import { NamespacePrograms } from "../support/namespace_programs.ts";

/** The machines of the network, by their addresses. */
const [ADA, BOB, CAY, STRANGER, BETWEEN] = [1, 2, 3, 4, 5].map((at) => `10.77.1.${at}`) as [
  string,
  string,
  string,
  string,
  string,
];
const MACHINES = [ADA, BOB, CAY, STRANGER, BETWEEN];
const SUPPORT = new URL("../support/", import.meta.url).pathname;
const IMPOSTOR = new URL("../cluster/security/impostor.ts", import.meta.url).pathname;
const HAS_PYTHON = Deno.build.os === "linux" &&
  await new Deno.Command("python3", { args: ["--version"], stdout: "null" }).output()
    .then(({ success }) => success, () => false);

/** Programs on machines of one network, over which all that is said is recorded. */
class Lab extends NamespacePrograms {
  /** Starts a member on port 8001 of a machine, and waits until it is ready. */
  async member(host: string, ...args: string[]): Promise<Child> {
    return (await this.node("--host", host, "--myport", "8001", "--name", host, ...args)).child;
  }

  /** Runs a command to its end, which is to be a good one. */
  async ask(...args: string[]): Promise<string> {
    const { code, out, err } = await this.muster(args).ended();
    assertEquals(code, 0, `muster ${args.join(" ")}: ${err}`);
    return out.trim();
  }
}

function secretOf(token: string): string {
  return token.trim().split("-").at(-1) as string;
}

Deno.test({
  name:
    "a secured cluster on a network lets in whom it should, tells others why, and says no secret",
  ignore: !HAS_PYTHON || !canMakeNamespace(),
  fn: async (t) => {
    await inFolder(async (folder) => {
      await using lab = new Lab(MACHINES, folder);
      const recorder = lab.spawn("python3", `${SUPPORT}recorder.py`, `${folder}/record`);
      await recorder.printed(/^ready/m);
      const read = (name: string) => Deno.readTextFileSync(`${folder}/${name}`).trim();
      const through = (host: string) => ["--clusterip", `${host}:8001`];
      const found = ["--secure", "--makeMasterOnError", "--clusterip", "127.0.0.1:1"];

      const founder = await lab.member(ADA, ...found, "--data", `${folder}/ada`);
      await founder.printed(/admin\.token grants full access/);
      const [admin, first] = [read("ada/admin.token"), read("ada/join.token")];
      const asAdmin = ["--token", `@${folder}/ada/admin.token`];
      const newToken = (...more: string[]) =>
        lab.ask("token", "create", "--voter", ...through(ADA), ...asAdmin, ...more);
      const second = await newToken();
      const [unused, expired, revoked] = [
        await newToken(),
        await newToken("--expires", "1s"),
        await newToken(),
      ];
      await lab.ask("token", "revoke", revoked.split("-")[3] ?? "", ...through(ADA), ...asAdmin);

      const status = async (host: string): Promise<{ cluster: string; voters: string[] }> =>
        JSON.parse(await lab.ask("status", "--json", ...through(host), ...asAdmin));

      await t.step("two join, the second through the first, and outlive the master", async () => {
        await lab.member(BOB, ...through(ADA), "--token", first);
        await lab.member(CAY, ...through(BOB), "--token", second);
        await lab.ask("kv", "put", "colour", "blue", ...through(CAY), ...asAdmin);
        while ((await status(CAY)).voters.length < 3);
        founder.signal("SIGKILL");
        await founder.gone();
        await lab.ask("kv", "put", "size", "1", ...through(BOB), ...asAdmin, "--timeout", "15s");
        assertEquals(await lab.ask("kv", "get", "colour", ...through(CAY), ...asAdmin), "blue");
      });

      const { cluster } = await status(BOB);
      const between = lab.spawn(
        ...[Deno.execPath(), "run", "--allow-all", "--quiet", IMPOSTOR, BETWEEN],
        `muster://${cluster}/voter/${cluster}`,
      );
      const [, impostor = ""] = await between.printed(/^ready (\S+)/m);
      const other = await lab.member(STRANGER, ...found, "--data", `${folder}/other`);
      await other.printed(/admin\.token grants full access/);
      const wrong = unused.slice(0, -1) + (unused.endsWith("0") ? "1" : "0");
      const late = ["--preload", `${SUPPORT}late_clock.ts`];

      const refused: [who: string, token: string, code: string, at?: string, preload?: string[]][] =
        [
          ["a wrong token", wrong, "TOKEN_INVALID"],
          ["a used one", first, "TOKEN_USED_UP"],
          ["an expired one", expired, "TOKEN_EXPIRED"],
          ["a revoked one", revoked, "TOKEN_INVALID"],
          ["one of another cluster", read("other/join.token"), "WRONG_AUTHORITY"],
          ["a clock two days late", unused, "CERTIFICATE_NOT_YET_VALID", `${BOB}:8001`, late],
          ["an intercepted connection", unused, "WRONG_AUTHORITY", impostor],
        ];
      for (const [who, token, code, at = `${BOB}:8001`, preload] of refused) {
        await t.step(`${who}: ${code}`, async () => {
          const args = ["--myport", "8002", "--host", STRANGER, "--clusterip", at];
          const joining = lab.muster([...args, "--token", token, "--log", "json"], preload);
          const ended = await joining.ended();
          assertEquals(ended.code, 4, ended.err);
          const error = JSON.parse(ended.err.trim().split("\n").at(-1) ?? "");
          assertEquals(error.code, code, ended.err);
          assert(error.message.length > 20 && !error.message.includes(secretOf(token)));
        });
      }
      await t.step(
        "programs: one that speaks plain, and an admin to somebody in between",
        async () => {
          const plain = await lab.muster(["members", ...through(BOB)]).ended();
          assertEquals(plain.code, 4);
          assertStringIncludes(plain.err, "is secured");
          const lured = ["members", "--clusterip", impostor, ...asAdmin, "--json"];
          const { code, err } = await lab.muster(lured).ended();
          assertEquals([code, JSON.parse(err).code], [4, "WRONG_AUTHORITY"]);
        },
      );

      await t.step("no secret was ever said, whoever listened", () => {
        assertEquals(between.out.includes("heard"), false);
        const record = Buffer.from(Deno.readFileSync(`${folder}/record`));
        // What is said in the clear is in the record: whoever speaks plain is told why.
        assert(record.includes("This cluster is secured"));
        const secrets = [admin, first, second, unused, expired, revoked, wrong].map(secretOf);
        for (const secret of [...secrets, read("other/join.token"), "PRIVATE KEY"]) {
          assertEquals(record.includes(secretOf(secret)), false);
        }
      });
    });
  },
});
