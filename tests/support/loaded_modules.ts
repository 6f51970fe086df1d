/** What `deno info --json` says of a module, as far as it is read here. */
interface Module {
  readonly specifier: string;
  readonly dependencies?: readonly {
    readonly isDynamic?: boolean;
    readonly code?: { readonly specifier: string };
  }[];
}

const TOP = new URL("../../", import.meta.url);

/** The URLs of the modules that load with `path`, and of those that it may import later. */
export async function moduleGraph(
  path: string,
  ...flags: string[]
): Promise<{ loaded: string[]; all: string[] }> {
  const { stdout } = await new Deno.Command(Deno.execPath(), {
    args: ["info", "--json", ...flags, path],
    cwd: TOP,
  }).output();
  const { modules, roots } = JSON.parse(new TextDecoder().decode(stdout));
  const known = new Map((modules as Module[]).map((module) => [module.specifier, module]));
  const loaded = new Set<string>(roots);
  for (const specifier of loaded) {
    for (const { isDynamic, code } of known.get(specifier)?.dependencies ?? []) {
      if (isDynamic !== true && code !== undefined) loaded.add(code.specifier);
    }
  }
  return { loaded: [...loaded], all: [...known.keys()] };
}
