import { assertEquals, assertStringIncludes } from "@std/assert";
import { backupsCommand } from "../../../lib/cli/commands/backups/mod.ts";
import { streamFile } from "../../../lib/base/io/disk/mod.ts";
import { inFolder } from "../../support/in_folder.ts";
import { SimulatedMachines } from "../simulated_machines.ts";

const AT = ["--clusterip", "10.0.0.1"];

Deno.test("backup reports its revision, outside the backup data", async () => {
  const machines = new SimulatedMachines();
  await machines.node(1, [...AT, "--insecure", "--makeMasterOnError"]);
  const keys = Array.from({ length: 3 }, (_, at) => `key${at}`);
  for (const key of keys) await machines.run(["kv", "put", key, "x", ...AT]);
  const backup = (...args: string[]) => machines.run(["backup", ...args, ...AT]);
  assertEquals(await backup("/state"), {
    ...{ code: 0, out: "wrote /state: the state of revision 4", err: "" },
  });
  const text = machines.files.get("/state") ?? "";
  const [about = "", ...parts] = text.trimEnd().split("\n");
  const { time, node, ...rest } = JSON.parse(about);
  assertEquals(rest, { type: "muster-backup", format: 2, stale: false, term: 1 });
  const { out } = await backup("/stale", "--stale", "--json");
  assertEquals(JSON.parse(out), { file: "/stale", revision: 4, parts: parts.length - 1, node });
  assertEquals(JSON.parse(machines.files.get("/stale")?.split("\n")[0] ?? "").stale, true);
  for (const pipe of ["-", "/dev/stdout"]) {
    const piped = await backup(pipe);
    assertEquals(piped.out.split("\n").slice(1), parts);
    assertEquals(piped.err, `wrote ${pipe}: the state of revision 4`);
  }
  const restored = JSON.parse(
    (await machines.run(["restore", "/state", "--data", "/node", "--json"])).out,
  );
  assertEquals([restored.backupRevision, restored.isSecured, time < "2027"], [4, false, true]);
  const nowhere = await machines.run(["restore", "/state"]);
  assertEquals([nowhere.code, nowhere.err], [
    ...[2, "muster: restore needs --data DIR: the directory to create"],
  ]);
});

Deno.test("backup and backups point to each other, and any file name still works", async () => {
  const machines = new SimulatedMachines();
  await machines.node(1, [...AT, "--insecure", "--makeMasterOnError"]);
  for (const word of Object.keys(backupsCommand.subcommands ?? {})) {
    const { code, err } = await machines.run(["backup", word, ...AT]);
    assertEquals([code, machines.files.has(word)], [0, true]);
    assertStringIncludes(err, `did you mean "muster backups ${word}"?`);
  }
  assertEquals((await machines.run(["backup", "setup", "--json", ...AT])).err, "");
  const mistakes = [
    { typed: "backup setup s3:example.com/backups", meant: "muster backups setup" },
    { typed: "backup setup --every 1h", meant: "muster backups setup" },
    { typed: "backups state.backup", meant: "muster backup FILE" },
  ];
  for (const { typed, meant } of mistakes) {
    const { code, err } = await machines.run(typed.split(" "));
    assertEquals(code, 2);
    assertStringIncludes(err, meant);
  }
});

Deno.test("backup and restore show progress", async () => {
  const machines = new SimulatedMachines();
  await machines.node(1, [...AT, "--insecure", "--makeMasterOnError"]);
  for (let key = 0; key < 4; key++) await machines.run(["kv", "put", `key${key}`, "x", ...AT]);
  let now = 0;
  const seen = { isTerminal: true, clock: { now: () => now += 1_000 } };
  const written = await machines.run(["backup", "/state", ...AT], seen);
  const restored = await machines.run(["restore", "/state", "--data", "/node"], seen);
  const sharesIn = (text: string) =>
    Array.from(text.matchAll(/(\d+) %/g), ([, share]) => Number(share));
  for (const { err } of [written, restored]) {
    const shares = sharesIn(err);
    assertEquals([shares.length > 1, shares], [true, shares.toSorted((a, b) => a - b)], err);
    assertEquals(shares.every((share) => share <= 100), true);
  }
});

Deno.test("restore recognizes a compressed backup", async () => {
  const machines = new SimulatedMachines();
  const restored = async (input: ReadableStream<Uint8Array>) => {
    const machine = { openInput: () => Promise.resolve({ bytes: input, isFile: false }) };
    return (await machines.run(["restore", "-", "--data", "/node"], { machine })).err;
  };
  const compressed = new Response("{}").body?.pipeThrough(new CompressionStream("gzip"));
  assertEquals(
    await restored(compressed as ReadableStream<Uint8Array>),
    "muster: - is compressed: gunzip -c FILE | muster restore - --data DIR",
  );
  await inFolder(async (folder) => {
    const path = `${folder}/state.gz`;
    Deno.writeFileSync(path, new Uint8Array([0x1f, 0x8b, 8, 0]));
    const { err } = await machines.run(["restore", path, "--data", "/node"], {
      machine: { openInput: streamFile },
    });
    assertEquals(
      err,
      `muster: ${path} is compressed: gunzip -c FILE | muster restore - --data DIR`,
    );
  });
  const broken = new ReadableStream({ start: (input) => input.error(new Error("it broke")) });
  assertEquals((await restored(broken)).split("\n")[0], "muster: it broke");
});
