import { assert, assertEquals } from "@std/assert";

/** One series of a scrape. */
export interface Series {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

const SAMPLE = /^([a-zA-Z_:][a-zA-Z0-9_:]*)(?:\{(.*)\})? (\S+)$/;
const LABEL = /([a-zA-Z_][a-zA-Z0-9_]*)="((?:[^"\\\n]|\\["\\n])*)"(?:,|$)/y;

/**
 * Reads the text format 0.0.4 as strictly as its description: each line is one, each family stands
 * together behind its `TYPE`, no series comes twice, and histograms only grow.
 */
export function readExposition(text: string): Series[] {
  assert(text === "" || text.endsWith("\n"), "the last line ends");
  const series: Series[] = [];
  const families = new Map<string, string>();
  const seen = new Set<string>();
  let family = "";
  for (const line of text.split("\n").filter((each) => each !== "")) {
    const [, kind, name = "", rest = ""] = /^# (HELP|TYPE) (\S+) (.+)$/.exec(line) ?? [];
    if (kind === "TYPE") {
      assert(!families.has(name), `${name} has one type`);
      families.set(family = name, rest);
    }
    if (kind !== undefined) continue;
    const [, sample = "", labelText = "", value = ""] = SAMPLE.exec(line) ?? [];
    assert(sample !== "", `no sample: ${line}`);
    const isOfHistogram = families.get(family) === "histogram";
    const of = isOfHistogram ? sample.replace(/_(?:bucket|sum|count)$/, "") : sample;
    assertEquals(of, family, `${line} stands behind its type`);
    const labels = readLabels(labelText, line);
    const key = `${sample} ${JSON.stringify(Object.entries(labels).toSorted())}`;
    assert(!seen.has(key), `twice: ${line}`);
    seen.add(key);
    series.push({ name: sample, labels, value: value === "+Inf" ? Infinity : Number(value) });
    assert(!Number.isNaN(series.at(-1)?.value), `no number: ${line}`);
  }
  checkHistograms(series, families);
  return series;
}

function readLabels(text: string, line: string): Record<string, string> {
  const labels: Record<string, string> = {};
  for (LABEL.lastIndex = 0; LABEL.lastIndex < text.length;) {
    const [, label, escaped] = LABEL.exec(text) ?? [];
    assert(label !== undefined && escaped !== undefined, `no labels: ${line}`);
    assert(!Object.hasOwn(labels, label), `a label comes twice: ${line}`);
    labels[label] = escaped.replaceAll(/\\(.)/g, (_, each) => each === "n" ? "\n" : each);
  }
  return labels;
}

function checkHistograms(series: readonly Series[], families: ReadonlyMap<string, string>): void {
  for (const [name] of [...families].filter(([, type]) => type === "histogram")) {
    for (const { labels, value } of series.filter((each) => each.name === `${name}_count`)) {
      const of = JSON.stringify(labels);
      const buckets = series.filter((each) =>
        each.name === `${name}_bucket` &&
        JSON.stringify({ ...each.labels, le: undefined }) === of
      );
      const bounds = buckets.map(({ labels: { le } }) => le === "+Inf" ? Infinity : Number(le));
      assertEquals(bounds, bounds.toSorted((a, b) => a - b), `${name}: bounds in order`);
      assertEquals(bounds.at(-1), Infinity, `${name}: the last bound is +Inf`);
      const counts = buckets.map((each) => each.value);
      assertEquals(counts, counts.toSorted((a, b) => a - b), `${name}: counts grow`);
      assertEquals(counts.at(-1), value, `${name}: the last bucket has all`);
    }
  }
}
