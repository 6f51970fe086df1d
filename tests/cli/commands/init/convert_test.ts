import { assert, assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { Buffer } from "node:buffer";
import type { Conversion } from "../../../../lib/cli/commands/init/from/mod.ts";
import { inFolder, namesIn } from "../../../support/in_folder.ts";
import { run } from "../../../support/cli_harness.ts";
import { converted, NDRXCONFIG, UBBCONFIG } from "./samples.ts";

const ENDUROX = { XATMI_VENDOR: "endurox" };

function places({ notes }: Conversion, isHarmless: boolean): string[] {
  return notes.filter((note) => note.isHarmless === isHarmless)
    .map(({ name, lines }) => `${lines} ${name}`);
}

function contents({ files }: Conversion): unknown[] {
  return files.map(({ text }) => JSON.parse(text));
}

Deno.test("a UBBCONFIG becomes programs, and the other settings are named", () => {
  const conversion = converted(UBBCONFIG);
  const env = { XATMI_VENDOR: "tuxedo", XATMI_TIMEOUT: "60", XATMI_AUTOTRAN: "DEBIT=30" };
  const usual = { cwd: "/opt/bank", envFile: "all.env" };
  const bank = {
    command: ["./bank", "-p", "s3cret", "-t", "two words"],
    services: ["DEBIT", "CREDIT"],
    cwd: "/opt/bank",
    envFile: "bank.env",
    env: { XATMI_OPENINFO: "Oracle_XA+Acc=P/scott/s3cret#1", XATMI_SERVICE_TIMEOUT: "20" },
  };
  const audit = { ...usual, command: ["./audit"], concurrency: 8 };
  const echo = { ...usual, command: ["./echo"], workers: "3..5", after: ["bank", "audit"] };
  const other = { XATMI_OPENINFO: "Oracle_XA+Acc=P/other/s3cret#2" };
  assertEquals(contents(conversion), [
    { env, programs: { bank, audit, "echo-2": echo } },
    { env, programs: { bank: { ...usual, command: ["./bank"], env: other } } },
  ]);
  assertEquals(places(conversion, true), [
    "3 IPCKEY",
    "4 MASTER",
    "12,13,14,15 GRPNO",
    "19,20 echo",
    "24 CLOPT -r",
    "24 CLOPT -e",
  ]);
  assertEquals(places(conversion, false), [
    "6 BLOCKTIME",
    "8 ENVFILE",
    "9 machine one.example",
    "10 machine two",
    "12,13 OPENINFO",
    "21 TMQUEUE",
    "24 CLOPT -s",
    "26 RESTART",
    "26 MAXDISPATCHTHREADS",
    "26 NOVEL",
    "27 bank",
    "28 spare",
    "30 SVCTIMEOUT",
    "31 SVCTIMEOUT",
    "32 *ROUTING",
  ]);
});

Deno.test("an ndrxconfig.xml becomes programs, and the other settings are named", () => {
  const conversion = converted(NDRXCONFIG);
  const usual = { startTimeoutMs: 20_000, workers: "1..2" };
  const feed = (number: string) => ({
    command: ["bin/feed", "-s", number],
    protocol: "none",
    cwd: "/srv",
    env: { NDRX_CLTTAG: "FEED", NDRX_CLTSUBSECT: number },
    allow: ["call:*"],
    after: ["audit"],
  });
  const programs = {
    bank: {
      ...usual,
      command: ["bank", "-v", "-t", "a <b>", "${KEPT}"],
      services: ["DEBIT", "CREDIT"],
      envFile: "/s3cret/bank.env",
      env: {
        XATMI_OPENINFO: "user/s3cret&1",
        XATMI_TIMEOUT: "9",
        XATMI_ADVERTISE: "-N -sDEBIT/CREDIT",
      },
      maxMemory: "1024M",
    },
    clock: {
      command: ["clock"],
      startTimeoutMs: 20_000,
      stopTimeoutMs: 3_600_000,
      group: "ONE",
      after: ["bank"],
    },
    audit: { ...usual, command: ["java", "audit", "${UNSET}"], after: ["bank"] },
    "FEED-1": feed("1"),
    "FEED-2": feed("2"),
  };
  const groups = { ONE: { singleton: true } };
  assertEquals(contents(conversion), [{
    env: { ...ENDUROX, XATMI_AUTOTRAN: "DEBIT=30" },
    groups,
    programs,
  }]);
  assertEquals(places(conversion, true), [
    "4 <checkpm>",
    "11 tmsrv",
    "13 <sysopt> -e",
    "13 <sysopt> -r",
    "25 log",
  ]);
  assertEquals(places(conversion, false), [
    "8 NDRX_XA_OPEN_STR",
    "13 <sysopt>",
    "16 ${HOME}",
    "18 <end_max>",
    "20 ${UNSET}",
    "20 <novel>",
    "22 &entity;",
    "25 feed",
    "27 feed",
  ]);
});

Deno.test("aliases and hidden names are carried over, and the id of a single worker", () => {
  const conversion = converted(`<endurox><servers>
    <server name="a"><srvid>7</srvid><sysopt>-rB -S X/Y:f -nY</sysopt></server>
    <server name="b"><srvid>8</srvid><min>2</min><sysopt>-sZ</sysopt></server>
  </servers></endurox>`);
  const env = { NDRX_SVSRVID: "7", XATMI_ADVERTISE: "-B -SX/Y:f -nY" };
  const programs = {
    a: { command: ["a"], services: ["X"], env },
    b: { command: ["b"], services: ["Z"], workers: 2, after: ["a"] },
  };
  assertEquals(contents(conversion), [{ env: ENDUROX, programs }]);
  assertEquals(places(conversion, false), ["2 <sysopt>"]);
});

Deno.test("<defaults> apply to the servers after them, and keep earlier defaults", () => {
  const conversion = converted(`<endurox>
    <defaults><min>2</min><env>a.env</env><envs group="G"><env name="DB">a</env></envs></defaults>
    <servers><server name="a"/></servers>
    <defaults><env>b.env</env></defaults>
    <servers><server name="b"><envs><usegroup>G</usegroup></envs></server></servers>
    <defaults><min>0</min></defaults>
  </endurox>`);
  const a = { command: ["a"], envFile: "a.env", workers: 2 };
  const b = { command: ["b"], envFile: "b.env", env: { DB: "a" }, workers: 2, after: ["a"] };
  assertEquals(contents(conversion), [{ env: ENDUROX, programs: { a, b } }]);
  assertEquals(places(conversion, true), ["6 <min>"]);
});

Deno.test("a server's own variable overrides its group's, in either order", () => {
  const conversion = converted(`<endurox>
    <defaults><envs group="G"><env name="DB">group</env></envs></defaults>
    <servers><server name="a"><envs><env name="DB">own</env><usegroup>G</usegroup></envs></server>
  </servers></endurox>`);
  const a = { command: ["a"], env: { DB: "own" } };
  assertEquals(contents(conversion), [{ env: ENDUROX, programs: { a } }]);
});

Deno.test("settings that may turn on encryption are not reported as unneeded", () => {
  const warned = (text: string) => places(converted(`*RESOURCES\n${text}`), false);
  assertEquals(warned("OPTIONS LAN,MIGRATE"), []);
  assertEquals(warned("OPTIONS LAN,SSL"), ["2 OPTIONS"]);
  assertEquals(warned("*NETWORK\nONE MINENCRYPTBITS=128"), ["2 *NETWORK"]);
});

Deno.test("a template's placeholders are named, and its servers run in the node's directory", () => {
  const conversion = converted(`*MACHINES
    <your uname> LMID=M APPDIR="@DIR@" ENVFILE="@DIR@/env"
    *GROUPS
    G LMID=M
    *SERVERS
    a SRVGRP=G MIN=\${COUNT} CLOPT="-- -d @DIR@"`);
  const a = { command: ["./a", "-d", "@DIR@"], envFile: "env" };
  assertEquals(contents(conversion), [{ env: { XATMI_VENDOR: "tuxedo" }, programs: { a } }]);
  assertEquals(places(conversion, false), ["2 APPDIR", "6 MIN", "6 CLOPT"]);
});

Deno.test("programs beyond a node's limit go into another file", () => {
  const servers = Array.from({ length: 70 }, (_, number) => `s${number} MIN=1`);
  const { files } = converted(`*SERVERS\n${servers.join("\n")}`);
  const sizes = files.map(({ path, programs }) => [path, programs.length]);
  assertEquals(sizes, [["services.json", 64], ["services-2.json", 6]]);
});

Deno.test("encodings, line endings and tabs do not change a conversion", () => {
  for (const text of [UBBCONFIG, NDRXCONFIG]) {
    const utf16 = (text: string) => Buffer.from(text, "utf16le");
    const saved = [
      `\ufeff${text.replaceAll("\n", "\r\n")}\x1a`,
      text.replaceAll("\n", "\r").trimEnd(),
      text.replaceAll("  ", "\t"),
      utf16(`\ufeff${text}`),
      utf16(`\ufeff${text}`).swap16(),
    ];
    for (const content of saved) assertEquals(converted(content), converted(text));
  }
});

Deno.test("a mistake or an exceeded limit is an error with its line", () => {
  const xml = (text: string) => `<endurox>\n<servers>\n${text}</servers></endurox>`;
  const doubling = '<env name="A">x</env>' + '<env name="A">${A}${A}</env>'.repeat(40);
  const range = '<exec autostart="Y" subsectfrom="0" subsectto="2000000000"/>';
  const many = (count: number, text: (number: number) => string) =>
    Array.from({ length: count }, (_, number) => text(number)).join("");
  const mistakes: [string, string][] = [
    ['*GROUPS\nA OPENINFO="a\nB OPENINFO="s3cret"', "line 2: a quote is not closed"],
    ["*GROUPS\nA OPENINFO=a s3cret", "line 2: expected NAME=value"],
    ["*GROUPS\nA OPENINFO=“s3cret”", "line 2: replace the curly quotes"],
    ["*SERVERS\na CLOPT= MIN=1", "line 2: a parameter lacks its value"],
    ["*SERVERS\nMIN=1", "line 2: this parameter follows no entry"],
    ["*SERVERS\na MIN=s3cret", "line 2: MIN must be an integer"],
    ['*SERVERS\na CLOPT="-s echo"', 'line 2: this entry would get invalid "services"'],
    ["*SERVERS\n\n\0", "line 3: not valid text; save the file as UTF-8, or for a binary TUXCONFIG"],
    [`*SERVERS\na${many(129, (n) => ` P${n}=1`)}`, "line 2: an entry may have at most 128"],
    [`*SERVERS${"\na".repeat(1025)}`, "line 1026: a file may have at most 1024"],
    [`*SERVERS\n${" ".repeat(2 ** 20)}`, "larger than 1 MiB"],
    [xml("<a/>".repeat(20_000)), "line 3: a file may have at most 20000 settings"],
    ["{}", "expected an Enduro/X ndrxconfig.xml or a Tuxedo UBBCONFIG"],
    [
      xml('<server name="a">\n'),
      "line 4: invalid XML (Unexpected close tag), in <server> from line 3",
    ],
    [xml("<server/>"), "line 3: <server> needs a name"],
    [xml("<server name=s3cret/>"), 'line 3: expected name="value"'],
    [xml('<server name="&s3cret;"/>'), "line 3: write & as &amp; (entities of the DOCTYPE"],
    [xml("a & s3cret"), "line 3: write & as &amp;"],
    ["<!-- <endurox></endurox> -->", "line 1: expected an element"],
    [xml("<!-- s3cret"), "line 3: the comment is never closed"],
    [xml("<a>".repeat(40)), "line 3: elements may be nested at most 32 deep"],
    [xml(`<server name="a"><envs>${doubling}</envs></server>`), "line 3: with defaults and"],
    [`<endurox><clients><client cmdline="a">${range}</client></clients></endurox>`, "at most 1024"],
  ];
  for (const [text, message] of mistakes) {
    const error = assertThrows(() => converted(text), SyntaxError, message);
    assert(!error.message.includes("s3cret"), error.message);
  }
});

Deno.test("init --from writes private files, prints no value, and overwrites nothing", () =>
  inFolder(async (directory) => {
    const init = (text: string) => run(["init", "--from", "-", directory], { input: text });
    const empty = await init("*SERVERS\nTMUSREVT SRVID=1");
    assertEquals(empty.code, 2);
    assertStringIncludes(empty.out, "TMUSREVT (line 2)");
    assertStringIncludes(empty.err, "nothing was written");

    Deno.writeTextFileSync(`${directory}/services-2.json`, "mine");
    const refused = await init(UBBCONFIG);
    assertEquals([refused.code, refused.out, namesIn(directory)], [1, "", ["services-2.json"]]);
    assertStringIncludes(refused.err, "it already has services-2.json");
    assertEquals(Deno.readTextFileSync(`${directory}/services-2.json`), "mine");

    Deno.removeSync(`${directory}/services-2.json`);
    const { code, out } = await init(UBBCONFIG);
    assertEquals([code, namesIn(directory)], [0, ["services-2.json", "services.json"]]);
    assertStringIncludes(out, "OPENINFO (lines 12, 13): ");
    assertStringIncludes(out, "Wrote services.json: bank, audit, echo-2");
    assertStringIncludes(out, "muster --clusterip HOST:PORT --services services-2.json");
    assert(!out.includes("s3cret"), out);
    assertEquals(Number(Deno.statSync(`${directory}/services.json`).mode) & 0o777, 0o600);
    assertEquals((await run(["init"])).code, 2);
  }));

Deno.test("servers share a file, and AUTOTRAN follows their groups", () => {
  const { files } = converted(`*SERVERS
bank SRVGRP=A
bank SRVGRP=B
*SERVICES
DEBIT AUTOTRAN=Y TRANTIME=5
DEBIT SRVGRP=B AUTOTRAN=N`);
  assertEquals(files.map(({ programs }) => programs.length), [2]);
  assertEquals(JSON.stringify(files).match(/DEBIT=[\w,=]+/g), ["DEBIT=5", "DEBIT=5,DEBIT=off"]);
});

Deno.test("a forwarder's options choose those of its queues", () => {
  const forwarders = [
    { options: "-qnd -i 2", advice: "--to QUEUE --replies success --transactional" },
    { options: "-dn -q A", advice: "--to QUEUE --replies first-failure" },
    { options: "-q A -f 0", advice: "--to QUEUE" },
  ];
  for (const { options, advice } of forwarders) {
    const { notes } = converted(`*RESOURCES\n*SERVERS\nTMQFORWARD CLOPT="-n 5 -- ${options}"`);
    assertEquals(notes.at(-1)?.why.split("create QUEUE ")[1], advice);
  }
});

Deno.test("a UBBCONFIG that makes clients log in is run in a secured cluster", () =>
  inFolder(async (directory) => {
    const input = "*RESOURCES\nSECURITY ACL\n*SERVERS\nbank SRVID=1";
    const { out } = await run(["init", "--from", "-", directory], { input });
    assertStringIncludes(out, "Run it:  muster --makeMasterOnError --secure --services");
  }));
