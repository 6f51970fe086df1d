/**
 * Writes the Homebrew formula of a release: where its binaries are, and their checksums.
 *
 * @module
 */
import { VERSION } from "../../lib/base/core/mod.ts";
import { binaryName, type Target, TARGETS } from "./targets.ts";

const HELP = `Writes the Homebrew formula of a release to the standard output.

Usage: deno run --allow-read scripts/package/formula.ts URL [SHA256SUMS]

  URL         the base URL of the binaries
  SHA256SUMS  their checksums, as deno task compile writes them (default: dist/SHA256SUMS)`;

/** What Homebrew calls the systems and processors that it knows. */
const SYSTEMS = { darwin: "on_macos", linux: "on_linux" } as const;
const PROCESSORS = { arm64: "on_arm", x64: "on_intel" } as const;

/**
 * The formula.
 *
 * @param url the folder of the binaries, without a slash at its end.
 * @param checksums lines of `SHA256SUMS`.
 * @throws {Error} when one of the binaries has no checksum, or the address would end its text.
 */
export function formulaOf(url: string, checksums: string): string {
  if (!/^https?:\/\/[^\s"#\\]+[^\s"#\\/]$/.test(url)) {
    throw new Error(`"${url}" is not an address of a folder: it looks like https://example.com/v1`);
  }
  const known = new Map(
    [...checksums.matchAll(/^([0-9a-f]{64}) {2}(\S+)$/gm)].map(([, sum, name]) => [name, sum]),
  );
  const source = (target: Target) => {
    const name = binaryName(target);
    const sum = known.get(name);
    if (sum === undefined) throw new Error(`There is no checksum of ${name}: build all targets`);
    return [
      `    ${PROCESSORS[target.cpu]} do`,
      `      url "${url}/${name}"`,
      `      sha256 "${sum}"`,
      "    end",
    ];
  };
  const systems = (["darwin", "linux"] as const).flatMap((os) => [
    `  ${SYSTEMS[os]} do`,
    ...TARGETS.filter((target) => target.os === os).flatMap(source),
    "  end",
    "",
  ]);
  return [
    "class Muster < Formula",
    '  desc "Turns a handful of machines into a cluster"',
    `  homepage "${new URL(url).origin}"`,
    `  version "${VERSION}"`,
    '  license "MIT"',
    "",
    ...systems,
    "  def install",
    '    bin.install Dir["muster-*"].first => "muster"',
    // A download is not executable, and Homebrew fixes modes only after `install`.
    '    chmod 0755, bin/"muster"',
    '    generate_completions_from_executable(bin/"muster", "completions")',
    "  end",
    "",
    "  test do",
    '    assert_match version.to_s, shell_output("#{bin}/muster --version")',
    "  end",
    "end",
    "",
  ].join("\n");
}

if (import.meta.main) {
  const [url, path = "dist/SHA256SUMS"] = Deno.args;
  if (url === undefined || url.startsWith("-") || Deno.args.length > 2) {
    const isAsked = url === "-h" || url === "--help";
    (isAsked ? console.log : console.error)(HELP);
    Deno.exit(isAsked ? 0 : 2);
  }
  try {
    console.log(formulaOf(url, await Deno.readTextFile(path)).trimEnd());
  } catch (error) {
    console.error(error instanceof Error ? error.message : error);
    Deno.exit(1);
  }
}
