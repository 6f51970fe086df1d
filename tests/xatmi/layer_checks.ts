/** The layers of libmuster and libxatmi, checked against the symbols of their object files. */
import { assert, assertEquals } from "@std/assert";
import { shell } from "../support/xatmi/shell.ts";

/**
 * Lowest first. A file may use those of its own layer and of lower ones, but not in a cycle. A name
 * that ends in `*` is a prefix.
 */
const LAYERS: readonly (readonly [layer: string, directory: string, files: string])[] = [
  ["values", "", "buffer json error codec clock"],
  ["transport", "", "config tls link window direct_socket direct_frame direct_mailbox"],
  ["client", "", "client connect"],
  [
    "calls",
    "",
    "call tx_state open_stream stream request direct_client direct_exchange direct_grant direct_tickets",
  ],
  [
    "features",
    "",
    "transaction postgres_pool sql_branch participant queue publisher events services",
  ],
  ["worker", "", "direct_worker answer worker"],
  ["errors and logging", "xatmi/", "error log system utility defaults vendor"],
  ["buffers", "xatmi/", "buffer"],
  ["fields", "xatmi/", "field_* json"],
  ["views and expressions", "xatmi/", "view_* expression_*"],
  ["mapping", "xatmi/", "typed_buffer mapping json_text"],
  [
    "contexts",
    "xatmi/",
    "arguments client_id cluster_error connection context descriptor dispatch identifier_text " +
    "priority session timeout",
  ],
  ["PostgreSQL", "xatmi/postgresql/", "*"],
  ["transactions", "xatmi/", "branch_threads xa transaction tx"],
  ["calls", "xatmi/", "call conversation queue event notify log_buffers"],
  [
    "server",
    "xatmi/",
    "autotran service_table aliases delegation service callbacks server entry main",
  ],
];

/** For each file, the files that it uses, each with one of the symbols. */
type Uses = ReadonlyMap<string, ReadonlyMap<string, string>>;

/** Reads the output of `nm -APg`. */
function usesOf(symbols: string): Uses {
  const rows = [...symbols.matchAll(/^(.+)\.o: (\S+) (\S)/gm)]
    .map(([, file = "", symbol = "", type = ""]) => ({
      file,
      symbol,
      isUse: "Uvw".includes(type),
    }));
  const definitions = Map.groupBy(rows.filter(({ isUse }) => !isUse), ({ symbol }) => symbol);
  const uses = new Map(rows.map(({ file }) => [file, new Map<string, string>()]));
  for (const { file, symbol } of rows.filter(({ isUse }) => isUse)) {
    for (const used of definitions.get(symbol) ?? []) uses.get(file)?.set(used.file, symbol);
  }
  return uses;
}

function layerOf(file: string): number {
  return LAYERS.findIndex(([, directory, files]) =>
    new RegExp(`^${directory}(${files.replaceAll(" ", "|").replaceAll("*", "\\w*")})$`).test(file)
  );
}

function faultsOf(uses: Uses): string[] {
  const faults: string[] = [];
  const visited = new Set<string>();
  const visit = (file: string, path: readonly string[]): void => {
    if (path.includes(file)) {
      faults.push(`cycle: ${[...path.slice(path.indexOf(file)), file].join(" -> ")}`);
    }
    if (visited.has(file)) return;
    visited.add(file);
    const layer = layerOf(file);
    if (layer === -1) faults.push(`${file}.c has no layer: add it to layer_checks.ts`);
    for (const [used, symbol] of uses.get(file) ?? []) {
      if (layer !== -1 && layerOf(used) > layer) {
        faults.push(
          `${file}.c (${LAYERS[layer]?.[0]}) uses ${symbol} of ${used}.c, which is higher`,
        );
      }
      visit(used, [...path, file]);
    }
  };
  for (const file of uses.keys()) visit(file, []);
  return faults;
}

/** Checks the objects in `cwd/build`. */
export async function checkLayers(cwd: string, test: Deno.TestContext): Promise<void> {
  await test.step("a cycle, an upward use and an unknown file are found", () => {
    const planted = "buffer.o: a T\nbuffer.o: b U\nerror.o: b T\nerror.o: a U\nerror.o: c w\n" +
      "link.o: c D\nlink.o: free U\nxatmi/link.o: d T";
    assertEquals(faultsOf(usesOf(planted)), [
      "cycle: buffer -> error -> buffer",
      "error.c (values) uses c of link.c, which is higher",
      "xatmi/link.c has no layer: add it to layer_checks.ts",
    ]);
  });
  await test.step("no C file uses a higher layer, or itself through others", async () => {
    const uses = usesOf(await shell(cwd, "cd build; nm -APg *.o xatmi/*.o xatmi/*/*.o"));
    assert(uses.get("xatmi/server")?.has("worker"), "nm lists the symbols");
    assertEquals(faultsOf(uses), []);
  });
}
