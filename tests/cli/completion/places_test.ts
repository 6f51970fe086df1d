import { assertEquals } from "@std/assert";
import type { Message } from "../../../lib/base/core/mod.ts";
import { COMMANDS } from "../../../lib/cli/commands/mod.ts";
import { idOf } from "../../support/street.ts";
import { type Answer, membersAnswer, runWith } from "../played_member.ts";

const { members } = membersAnswer({ ada: "alive", bob: "suspect", eve: "dead" }) as {
  members: object[];
};
const OFFERS = [["greet", "sum"], ["greet"], []];

/** What a member answers to each service that it is asked by. */
const CALLS: Readonly<Record<string, (body: { op: string; prefix?: string }) => unknown>> = {
  "muster.kv": ({ prefix = "" }) => {
    const keys = ["$muster/a", "jobs/1", "jobs/2", "line\nbreak"];
    const entries = keys.filter((key) => key.startsWith(prefix)).map((key) => ({ key }));
    return { ok: true, revision: 5, result: { entries } };
  },
  "muster.locks": () => ({
    locks: [{ name: "door", waiters: [] }, { name: "gate", waiters: [{}, {}] }],
  }),
  "muster.serving": () => ({ programs: [{ program: "resize", services: [], workers: [] }] }),
  "muster.security": () => ({ roles: { client: ["call", "see"], none: [] } }),
};

const cluster: Answer = ({ type, service, body }: Message) => {
  if (type === "members") {
    return {
      ...membersAnswer({}),
      members: members.map((member, at) => ({ ...member, services: OFFERS[at] })),
    };
  }
  return { body: CALLS[String(service)]?.(body as { op: string }) };
};

/** The lines that a shell reads at TAB, behind what was typed. */
async function offered(...typed: string[]): Promise<string[]> {
  const { out } = await runWith(["__complete", ...typed], cluster);
  return out === "" ? [] : out.split("\n");
}

/** Compares what is offered for each, of which the last word is being typed. */
async function compare(table: readonly (readonly [typed: string, lines: string[]])[]) {
  for (const [typed, lines] of table) {
    assertEquals(await offered(...typed.split(" ")), lines, `muster ${typed}`);
  }
}

/** The same without what is said of each word. */
async function compareWords(table: readonly (readonly [typed: string, words: string])[]) {
  for (const [typed, words] of table) {
    const lines = await offered(...typed.split(" "));
    assertEquals(lines.map((line) => line.split("\t")[0]).join(" "), words, `muster ${typed}`);
  }
}

Deno.test("names from the cluster are offered with a description", async () => {
  await compare([
    ["why ", ["master\t", ...[
      "ada\talive, master, 10.0.0.0:8001",
      "bob\tsuspect, voter, 10.0.0.1:8001",
      "eve\tdead, voter, 10.0.0.2:8001",
    ]]],
    ["leave --clusterip 10.0.0.1", ["10.0.0.1:8001\tbob"]],
    ["services ", ["greet\toffered by 2 members", "sum\toffered by ada"]],
    ["restart ", ["resize\ton ada, bob"]],
    ["locks ", ["door\theld", "gate\theld, 2 wait"]],
    ["token create --role ", ["client\tcall see", "none\t"]],
    ["kv get ", ["jobs/1\t", "jobs/2\t"]],
    ["kv get $", ["$muster/a\t"]],
  ]);
});

Deno.test("completions depend on all preceding words", async () => {
  const commands = Object.keys(COMMANDS).join(" ");
  await compareWords([
    ["", commands],
    ["--json ", commands],
    ["--clusterip 10.0.0.0 ", commands],
    ["--clusterip=10.0.0.0 -o json ", commands],
    ["--clusterip 10.0.0.0 me", "members"],
    ["--myport 1 ", ""],
    ["--myport ", ""],
    ["--clusterip ", "10.0.0.0:8001 10.0.0.1:8001 10.0.0.2:8001"],
    ["kv --json l", "list"],
    ["kv x ", ""],
    ["member ls --sta", "--state"],
    ["members --state ", "alive suspect dead left guest"],
    ["members --state=d", "--state=dead"],
    ["members -state=d", "-state=dead"],
    ["members -o=", "-o=json -o=table -o=text"],
    ["members --odd ", ""],
    ["members --odd=", ""],
  ]);
});

Deno.test("arguments are counted without flags and their values, and after -- nothing is a flag", async () => {
  await compareWords([
    ["rtt a", "ada"],
    ["rtt ada --json b", "bob"],
    ["rtt ada --timeout 5s b", "bob"],
    ["rtt ada bob e", ""],
    ["rtt -- ada b", "bob"],
    ["rtt -- --json b", "bob"],
    ["rtt -- --timeout b", "bob"],
    ["rtt -- --js", ""],
    ["rtt --js", "--json"],
    ["rtt ada - e", ""],
    ["call ada gr", "greet"],
    ["call ada greet ", ""],
    ["lock door -- ", ""],
    ["lock door --ti", "--timeout"],
    ["logs --lines 5 re", "resize"],
  ]);
});

Deno.test("roles are completed through the connected member", async () => {
  const { asked } = await runWith(["__complete", "role", "c"], cluster);
  assertEquals(asked.map(({ service, node }) => [service, node]), [["muster.security", idOf(0)]]);
});
