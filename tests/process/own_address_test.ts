import { assertEquals } from "@std/assert";
import type { JsonObject } from "../../lib/base/core/mod.ts";
import { type Child, PROGRAM } from "../support/child.ts";
import { canMakeNamespace, FIRST, SECOND, SIXTH } from "../support/namespace.ts";
import { inFolder } from "../support/in_folder.ts";
import { NamespacePrograms } from "../support/namespace_programs.ts";

const ADDRESSES = [FIRST, SECOND, SIXTH];

/** A machine with several addresses, and what runs on it. */
class Machine extends NamespacePrograms {
  /** Starts an open node, and waits until it is ready. */
  start(...flags: string[]): Promise<{ child: Child; address: string }> {
    return this.node("--insecure", ...flags);
  }

  /** Runs a command of the program, and reads what it prints as JSON. */
  async ask(...args: string[]): Promise<JsonObject> {
    const { code, out, err } = await this.spawn(...PROGRAM, ...args, "--json").ended();
    assertEquals(code, 0, err);
    return JSON.parse(out);
  }

  /** What a member believes of who is here: names, addresses and roles. */
  async members(through: string): Promise<string[]> {
    const { members } = await this.ask("members", "--clusterip", through);
    return (members as JsonObject[]).map(({ name, address, role, state }) =>
      `${name} ${address} ${role === "master" ? "master" : "other"} ${state}`
    );
  }
}

const HAS_NAMESPACES = canMakeNamespace();

function test(name: string, play: (machine: Machine) => Promise<void>): void {
  Deno.test({
    name,
    ignore: !HAS_NAMESPACES,
    fn: () =>
      inFolder(async (folder) => {
        await using machine = new Machine(ADDRESSES, folder);
        await play(machine);
      }),
  });
}

const FOUND = ["--makeMasterOnError", "--clusterip", "127.0.0.1:1", "--myport", "8001"];

for (const [host, through] of [["0.0.0.0", `${FIRST}:8001`], ["::", `[${SIXTH}]:8001`]] as const) {
  for (const isDurable of [false, true]) {
    const how = isDurable ? "with a folder" : "in memory";
    test(`a founder on ${host}, ${how}, is the same when a member shows its address`, async (machine) => {
      const data = isDurable ? ["--data", machine.folder] : [];
      const founder = await machine.start(...FOUND, "--host", host, ...data);
      const written = await machine.ask("kv", "put", "colour", "blue", "--clusterip", through);
      assertEquals(written["revision"], 2);
      await machine.start("--host", host, "--myport", "8002", "--clusterip", through);
      const read = await machine.ask("kv", "get", "colour", "--clusterip", through);
      assertEquals([read["value"], read["revision"]], ["blue", 2]);
      const second = through.replace("8001", "8002");
      for (const asked of [through, second]) {
        assertEquals(await machine.members(asked), [
          `${through} ${through} master alive`,
          `${second} ${second} other alive`,
        ]);
      }
      const { address, term } = await machine.ask("status", "--clusterip", through);
      assertEquals([address, term], [through, 1]);
      assertEquals(founder.child.out.match(/^ready/gm)?.length, 1, founder.child.out);
      assertEquals(founder.child.out.match(/is the master, term/g)?.length, 1, founder.child.out);
    });
  }
}

/** Asks until it is as wanted, and gives the last answer. */
async function until<T>(ask: () => Promise<T>, isWanted: (answer: T) => boolean): Promise<T> {
  const giveUpAt = performance.now() + 10_000;
  while (true) {
    const answer = await ask();
    if (isWanted(answer) || performance.now() > giveUpAt) return answer;
  }
}

test("a founder whose first member is of its own machine learns its address from the second", async (machine) => {
  await machine.start(...FOUND, "--host", "0.0.0.0");
  await machine.ask("kv", "put", "colour", "blue", "--clusterip", "127.0.0.1:8001");
  await machine.start("--host", "127.0.0.1", "--myport", "8002", "--clusterip", "127.0.0.1:8001");
  await machine.start("--host", FIRST, "--myport", "8003", "--clusterip", `${FIRST}:8001`);
  const founder = `${FIRST}:8001 ${FIRST}:8001 master alive`;
  for (const asked of ["127.0.0.1:8001", "127.0.0.1:8002", `${FIRST}:8003`]) {
    const told = await until(() => machine.members(asked), ([first]) => first === founder);
    assertEquals([told[0], told.length], [founder, 3], asked);
  }
  const read = await machine.ask("kv", "get", "colour", "--clusterip", "127.0.0.1:8002");
  assertEquals(read["value"], "blue");
});

test("a node whose machine has another address at the restart is the same member there", async (machine) => {
  const data = ["--host", "0.0.0.0", "--data", machine.folder];
  const second = `${SECOND}:8002`;
  const first = await machine.start(...FOUND, ...data);
  await machine.start("--host", SECOND, "--myport", "8002", "--clusterip", `${FIRST}:8001`);
  await machine.ask("kv", "put", "colour", "blue", "--clusterip", second);
  assertEquals((await machine.members(second))[0], `${FIRST}:8001 ${FIRST}:8001 master alive`);
  first.child.signal("SIGKILL");
  await first.child.gone();
  machine.network.remove(FIRST);
  await machine.start(...data, "--myport", "8001", "--clusterip", second);
  const moved = `${SECOND}:8001 ${SECOND}:8001 master alive`;
  const told = await until(() => machine.members(second), (all) => all[0] === moved);
  assertEquals(told, [moved, `${second} ${second} other alive`]);
  const read = await machine.ask("kv", "get", "colour", "--clusterip", second);
  assertEquals(read["value"], "blue");
});

test("the join command that a secured founder prints works as is, also for a restart", async (machine) => {
  const folder = (name: string) => ["--myport", name, "--data", `${machine.folder}/${name}`];
  const found = ["--secure", "--makeMasterOnError", "--host", FIRST];
  const founder = await machine.node(...found, ...folder("8001"));
  const [, command = ""] = await founder.child.printed(/within an hour with muster (.*)/);
  const token = `@${machine.folder}/8001/join.token`;
  const flags = command.replace("@join.token", token).split(" ");
  const joined = await machine.node(...flags, ...folder("8002"));
  assertEquals(joined.address, `${FIRST}:8002`);
  joined.child.signal("SIGKILL");
  await joined.child.gone();
  // Everybody reaches it where it was, though nothing says so any more.
  const back = await machine.node(...folder("8002"));
  assertEquals(back.address, `${FIRST}:8002`);
  const asked = machine.spawn("bash", "-c", `echo > /dev/tcp/${FIRST}/8002`);
  assertEquals((await asked.ended()).code, 0);
});
