/** The vendors' headers, logging, and what the vendors' makefiles pass to the build tools. */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { LocalCluster } from "../support/local_cluster.ts";
import { outputOf } from "../support/output_of.ts";
import { until } from "../support/polling.ts";
import { shell } from "../support/xatmi/shell.ts";

/** Uses the vendors' short names for its own purposes, and has stand-ins for parts of Muster. */
const OWN_NAMES = `
#include <atmi.h>
#include <userlog.h>
#include <ndebug.h>
#define _(text) translate(text)
#define EXFAIL 9
typedef char UBFH, TM32U;
enum { TX_OK, TX_FAIL };
static int Badd(int a, int b) { return a + b; }
char proc_name[] = "mine";
int log_error, Uunixerr, engine(void);
int tplog(const char *text) { return *text; }
int tperrordetail(long flags) { return 7; }
void tplogclosethread(void);
int main(void) {
    tplogclosethread();
    if (userlog("%s", proc_name) != 5) return 1;
    return Badd(tplog("a"), tperrordetail(0)) != STAND_IN + engine();
}
`;

/** Has its own version of a function that `atmi.h` declares. */
const CLASHING_CLIENT = `
#include <atmi.h>
static int tpexport(void) { return 0; }
int main(void) { return tpexport(); }
`;

const TUXEDO_SERVER = `
#include <atmi.h>
void _TMDLLENTRY F _((TPSVCINFO *));
int begins(void) { return tx_begin() == TX_OK; }
void F(TPSVCINFO *request) { printf("%s %ld", proc_name, Fused32((FBFR32 *)request->data)); }
`;

const ENDUROX_CLIENT = `
#include <xatmi.h>
int main(void) { return Bfree(Balloc(1, 1)) == EXFAIL || tpgetlev(); }
`;

/** Lacks string.h, which Enduro/X's names bring. Its tpgetctxt must stay Tuxedo's. */
const CARELESS_CLIENT = `
#include <atmi.h>
#ifdef tpgetctxt
#error
#endif
int main(void) { return (int)strlen(""); }
`;

const ABSENT = Array.from({ length: 40 }, (_, index) => `absent${index}`);
/** The linker says more about it than the compiler does about its clash with Enduro/X's names. */
const UNLINKED_CLIENT = `
#include <atmi.h>
int Badd(void);
int ${ABSENT.join("(void), ")}(void);
int main(void) { return ${ABSENT.join("() + ")}(); }
`;

/** The lines of a log, without their time and process id. */
function linesOf(path: string): string[] {
  const text = Deno.readTextFileSync(path).replace(/^\d{4}-\S+\.\d{3}Z \d+ /gm, "");
  return text.replace(/vendor\.c:\d+/g, "vendor.c").replace(/ +/g, " ").trimEnd().split("\n");
}

async function checkAlone(cwd: string): Promise<void> {
  const printed = await shell(
    cwd,
    `export NDRX_THREADSTACKSIZE=512 NDRX_BENCH_FILE=bench.csv NDRX_BENCH_CONFIGNAME=x
    XATMI_LOG='error tp=5' ./vendor 2>&1`,
  );
  assertMatch(printed, /^xatmi: cannot open the log file absent.x.log.*\n.* USER: not lost\n/);
  assertMatch(printed, /\nteller: named\nbank: open: No such file or directory$/);
  assertEquals(linesOf(`${cwd}/process.log`), [
    "info MODU vendor.c: shown 1",
    "warn MODU: 100%s",
    "info MODU: bytes",
    " 0000 41 42 0a AB.",
    "info MODU: difference",
    "< 0010 58 X",
    "> 0010 59 Y",
    "direct",
    "always NDRX vendor.c: TESTERROR: tperrordetail(1) == 0 is false. " +
    "TPEINVAL - invalid argument: the flags must be 0",
    "always NDRX vendor.c: flags 1",
    "warn NDRX: another topic",
  ]);
  assertEquals(linesOf(`${cwd}/a/b/thread.log`), ["error THRD x.c:7: of the thread"]);
  assertEquals(linesOf(`${cwd}/direct.log`), ["error UBF: of the request"]);
}

async function checkServers(cwd: string): Promise<void> {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  const env = { XATMI_LOG: "tp=loud" };
  const programs = await Promise.all([
    node.serve("CHOOSE_LOG", { command: ["./vendor", "serve"], cwd, env }),
    node.serve("INTEGRATED", { command: ["./vendor", "integrate"], cwd }),
  ]);
  await until(() => programs.every((each) => each.status().workers[0]?.state === "ready"));
  await outputOf(["./vendor", "call"], cwd, { MUSTER_CLUSTERIP: node.address });
  const log = async () =>
    JSON.stringify(await node.call("muster.serving", { op: "logs", program: "CHOOSE_LOG" }));
  await until(async () => /info NDRX vendor.c:\d+: serving CHOOSE_LOG/.test(await log()));
  assertMatch(await log(), /XATMI_LOG: ..loud.. is not a log level/);
  assert(!/too detailed|in the server/.test(await log()));
}

async function checkMakefiles(cwd: string): Promise<void> {
  Deno.mkdirSync(`${cwd}/udataobj`);
  const files = {
    "own.c": OWN_NAMES,
    "udataobj/ndebug.h": "#define STAND_IN 100\n",
    "engine.c": "int engine(void) { return 4; }\n",
    "tuxedo.c": TUXEDO_SERVER,
    "endurox.c": ENDUROX_CLIENT,
    "wrong.c": `${ENDUROX_CLIENT}int wrong = undeclared;\n`,
    "clashing.c": CLASHING_CLIENT,
    "careless.c": CARELESS_CLIENT,
    "unlinked.c": UNLINKED_CLIENT,
    "udataobj/atmi.h": "#error the header of a vendor\n",
    "a$DB*.o": "",
    "udataobj/RM":
      "\uFEFF# caf\u00e9\r\nOther:x:`false`\r\n My/DB : my_switch :-L${DB}\t-l$(LIB) $NONE",
  };
  for (const [name, text] of Object.entries(files)) Deno.writeTextFileSync(`${cwd}/${name}`, text);
  await shell(
    cwd,
    `cc -c engine.c && ar rc udataobj/libengine.a engine.o
    buildclient -o own -f '-Iudataobj own.c' -l '-Ludataobj -lengine' && ./own
    SOURCES='tux*.c' buildserver -o tuxedo -t -r NONE -s :F -sG:F -f '$SOURCES' engine.o -l -ltux
    printf 'VIEW v\\nlong n - 1 - - 0\\nEND\\n' >v.v && viewc32 -n -d prefix/udataobj v.v
    buildclient -o endurox -a endurox.c && ./endurox
    cc $CFLAGS -Iprefix/include -DXATMI_ENDUROX_NAMES endurox.c -Lprefix/lib -latmiclt -lubf -lnstd
    for header in Uunix Usignal exassert ndrstandard nstdutil nstopwatch ubfutil; do
      echo "#include <$header.h>"
    done >all.h
    printf '#include <%s.h>\\n' Usignal Uunix Usysflds fml fml32 tx xa userlog |
      cc -fsyntax-only -std=c89 -Wall -Wextra -Werror -Iprefix/include -xc -
    c++ -fsyntax-only -Wall -Wextra -Werror -Iprefix/include -xc++ all.h
    cc -fsyntax-only -std=c99 -Wall -Wextra -Werror -Iprefix/include all.h`,
  );
  const dryRun = (options: string) =>
    shell(cwd, `CC=echo TUXDIR=. DB=/db LIB=my ORACLE_HOME=/o buildserver -f engine.o ${options}`);
  assertMatch(await dryRun("-r My/DB"), /engine.o -L\/db -lmy \$NONE \S+libxatmi.a/);
  assertMatch(await dryRun("-g Oracle_XA -k && cat SERVER-main.c"), /-L\/o\/lib -lclntsh.*xaosw/s);
  assertMatch(await dryRun("-s A:F -k && cat SERVER-main.c"), /xatmi_name_function\(F, "F"\)/);
  const literal = "a$DB*.o -DP=$DB -Wl,-rpath,$ORIGIN/$LIB";
  const printed = await dryRun(`-f '${literal},$DB $DB'`);
  assert(printed.includes(`${literal},/db /db `), printed);
  const refusals = {
    "-C": "COBOL is not supported",
    "-r TUXEDO/SQL": "exists only in Tuxedo",
    "-r Other": "needs a shell",
    "-r a -r b": "one resource manager",
    "-r Absent/DB": "a name from the RM file",
  };
  for (const [options, message] of Object.entries(refusals)) {
    await assertRejects(() => dryRun(options), Error, message);
  }
  const { message } = await assertRejects(() => shell(cwd, "buildclient -f wrong.c"), Error);
  assert(message.includes("undeclared") && !message.includes("Balloc"), message);
  assertMatch(await shell(cwd, "buildclient -f careless.c 2>&1"), /added -DXATMI_ENDUROX_NAMES/);
  await assertRejects(() => shell(cwd, "buildclient -f unlinked.c"), Error, "undefined reference");
  await assertRejects(() => shell(cwd, "buildclient -f clashing.c"), Error, "conflicting types");
}

export async function checkHeaders(installed: string, test: Deno.TestContext): Promise<void> {
  const cwd = `${installed}/vendors`;
  await shell(installed, "mkdir vendors && ln -s ../prefix vendors/prefix");
  await shell(cwd, 'buildclient -o vendor -f "$PROGRAMS/vendor.c"');
  await test.step("logging, signals and utilities", () => checkAlone(cwd));
  await test.step("servers with their own main function log to the node", () => checkServers(cwd));
  await test.step("the vendors' makefiles, and a program's own names", () => checkMakefiles(cwd));
}
