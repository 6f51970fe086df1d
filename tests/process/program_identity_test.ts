import {
  assert,
  assertEquals,
  assertMatch,
  assertNotEquals,
  assertNotMatch,
  assertRejects,
} from "@std/assert";
import { existsSync } from "node:fs";
import { connect } from "../../lib/mod.ts";
import { run } from "../support/cli_harness.ts";
import { eventually } from "../support/eventually.ts";
import { inFolder } from "../support/in_folder.ts";
import { codeOf } from "../support/local_cluster.ts";
import { ProcessCluster, type ProcessNode } from "../support/process_cluster.ts";
import { HAS_RELEASES, LAST_RELEASE, mainOf } from "../support/release.ts";

const path = (relative: string) => new URL(relative, import.meta.url).pathname;

/** Starts a secured voter, and returns a function that runs commands as its admin. */
async function found(cluster: ProcessCluster, folder: string, ...flags: string[]) {
  const ada = await cluster.start("ada", undefined, "--secure", "--data", folder, ...flags);
  const read = () => Deno.readTextFileSync(`${folder}/admin.token`).trim();
  const isWritten = () => [...Deno.readDirSync(folder)].some(({ name }) => name === "admin.token");
  await eventually("the admin token is written", () => isWritten() && read() !== "");
  const environment = { MUSTER_CLUSTERIP: ada.address, MUSTER_TOKEN: read() };
  const muster = async (typed: string) => {
    const { code, out, err } = await run(typed.split(" "), { environment });
    assertEquals(code, 0, `${typed}: ${err}`);
    return out;
  };
  return { ada, muster, environment };
}

/** Starts a `--join` machine that runs these programs. */
async function join(
  cluster: ProcessCluster,
  folder: string,
  { ada, muster }: Awaited<ReturnType<typeof found>>,
  programs: object,
): Promise<ProcessNode> {
  const file = `${folder}/services.json`;
  Deno.writeTextFileSync(file, JSON.stringify({ programs }));
  const token = await muster("token create --join");
  return await cluster.start("edsger", ada, "--token", token, "--services", file);
}

function printed(node: ProcessNode, text: string): Promise<number> {
  return eventually(
    text,
    () => node.events.some(({ event }) => JSON.stringify(event).includes(text)),
  );
}

Deno.test("a consumer on a --join machine has its rules and no more, until it stops", () =>
  inFolder(async (folder) => {
    await using cluster = new ProcessCluster();
    const founded = await found(cluster, `${folder}/ada`);
    const { ada, muster, environment } = founded;
    await muster("queue create mail");
    const main = HAS_RELEASES ? await mainOf(LAST_RELEASE) : path("../../main.ts");
    const library = main.replace("main.ts", "lib/mod.ts");
    const edsger = await join(cluster, folder, founded, {
      mailer: {
        command: [Deno.execPath(), "run", "-qA", path("identity_consumer.ts"), library],
        protocol: "none",
        minHealthyMs: 0,
        allow: ["consume:mail", "read:mail/*", "lock:mail", "see"],
      },
    });
    const job = async (body: string) =>
      JSON.parse(await muster(`queue put mail "${body}" --wait --json --timeout 60s`)).result;
    assertEquals([await job("mail/a"), await job("billing/a")], ["read", "FORBIDDEN"]);

    const token = await job("token");
    await using own = await connect({ clusterip: edsger.address, token });
    assertEquals(await codeOf(own.queue("mail").put("x")), "FORBIDDEN");
    assertEquals(await codeOf(own.call("muster.security", { op: "token-list" })), "FORBIDDEN");
    assertEquals(await codeOf(connect({ clusterip: ada.address, token })), "NO_CLUSTER");
    await using roundabout = await connect({ clusterip: [ada.address, edsger.address], token });
    const lock = await roundabout.lock("mail");
    assert((await muster("locks --json")).includes("program:mailer"));

    // The master reviews all leases after a revocation: it ends this one, but not the program's.
    const other = await muster("token create --role client");
    await using doomed = await connect({ clusterip: ada.address, token: other });
    await doomed.lock("other", { ttlMs: 600_000 });
    await muster(`token revoke ${other.split("-")[3]}`);
    await using admin = await connect({ clusterip: ada.address, token: environment.MUSTER_TOKEN });
    await (await admin.lock("other")).release();
    assert((await muster("locks --json")).includes("program:mailer"));
    await lock.release();

    await muster("restart mailer");
    assertEquals(await codeOf(own.kv.get("mail/a")), "TOKEN_INVALID");
    assertEquals(await codeOf(connect({ clusterip: edsger.address, token })), "TOKEN_INVALID");
    assertNotEquals(await job("token"), token);

    // The old token does not trust the new CA, so the node replaces the process.
    environment.MUSTER_TOKEN = await muster("ca --rotate --stolen");
    await printed(edsger, "was reloaded");
    await (await connect({ clusterip: edsger.address, token: await job("token") })).close();

    const held = job("hold");
    await printed(edsger, "holding");
    assertEquals((await cluster.leave(edsger)).code, 0);
    assertEquals(await held, "finished");
  }));

/** Prints the number of members, and the addresses that its client would fail over to. */
const PYTHON_CLIENT = `import queue, sys, muster
client = muster.Client(sys.argv[1], token=sys.argv[2])
print(len(client.members()), client._session().connector._discovered)
pages, peer = queue.Queue(), client._session().connector._peer
peer.on_members = pages.put
peer.send({"type": "members"})
assert len(pages.get(timeout=30)["members"]) == 2, "a request needs no id"`;

Deno.test("a program's client shows its token to no other member", () =>
  inFolder(async (folder) => {
    await using cluster = new ProcessCluster();
    const founded = await found(cluster, `${folder}/ada`);
    const { ada, muster } = founded;
    const command =
      `echo "$MUSTER_TOKEN" > ${folder}/new; mv ${folder}/new ${folder}/token; exec cat`;
    const edsger = await join(cluster, folder, founded, {
      idle: { command, protocol: "none", minHealthyMs: 0, allow: ["see", "offer:*"] },
    });
    await eventually("the token is written", () => existsSync(`${folder}/token`));
    const token = Deno.readTextFileSync(`${folder}/token`).trim();
    await using client = await connect({ clusterip: edsger.address, token });
    // Each offer opens a connection to the next known member, so two would reach both members.
    for (const name of ["a", "b"]) await client.offer({ [name]: () => null });
    assertEquals((await client.members()).members.length, 2);
    const refusals = () => muster("call ada muster.metrics");
    assertNotMatch(await refusals(), /muster_refused_total/);

    const { stdout, stderr } = await new Deno.Command("python3", {
      args: ["-Bc", PYTHON_CLIENT, edsger.address, token],
      cwd: path("../../scripts/clients/python"),
    }).output();
    assertEquals(await new Blob([stdout, stderr]).text(), "2 []\n");

    // A client that is given only another member does show it there, which counts the refusal.
    await assertRejects(() => connect({ clusterip: ada.address, token }));
    assertMatch(await refusals(), /muster_refused_total/);
  }));

if (!HAS_RELEASES) {
  Deno.test.ignore("program identities with a released version (needs git's history)", () => {});
}
