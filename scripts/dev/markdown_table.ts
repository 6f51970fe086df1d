/** A Markdown table, as `deno fmt` lays it out. */
export function markdownTable(head: readonly string[], rows: readonly string[][]): string {
  const widths = head.map((cell, at) =>
    Math.max(cell.length, ...rows.map((row) => (row[at] ?? "").length))
  );
  const line = (cells: readonly string[]) =>
    `| ${cells.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join(" | ")} |`;
  const rule = line(widths.map((width) => "-".repeat(width)));
  return [line(head), rule, ...rows.map(line)].join("\n");
}

/** Replaces what stands between each `<!-- NAME, generated -->` and `<!-- end -->`. */
export function withGenerated(page: string, sections: Record<string, string>): string {
  return Object.entries(sections).reduce((text, [name, lines]) => {
    const section = new RegExp(`(<!-- ${name}, generated -->\n\n)[^]*?(\n\n<!-- end -->)`);
    if (!section.test(text)) throw new Error(`The page has no generated section "${name}"`);
    return text.replace(section, (_, begin: string, end: string) => begin + lines + end);
  }, page);
}
