import type { JobOptions } from "../protocol/mod.ts";

/** The most jobs in a packed row: the step of the sequence `serials`. */
const ROW_JOBS = 32;
/** The most characters of payloads in a packed row, so that two rows fit a page. */
const ROW_CHARACTERS = 3_900;

/** Jobs as `add_jobs` takes them. */
export interface EncodedJobs {
  /** Each row's options; `span` counts the jobs of a packed row. */
  readonly jobs: (JobOptions & { span?: number })[];
  /** Each row's payloads. */
  readonly lines: string[];
}

/** Merges neighbouring jobs into packed rows, as `packing.sql` describes. */
export function packJobs({ jobs, lines }: EncodedJobs): EncodedJobs {
  const packed: EncodedJobs = { jobs: [], lines: [] };
  let open: EncodedJobs["jobs"][number] | undefined;
  let characters = 0;
  jobs.forEach((job, index) => {
    const line = lines[index] as string;
    const isPlain =
      (job.id ?? job.key ?? job.group ?? job.delayMs ?? job.at ?? job.ttlMs) === undefined;
    characters += line.length + 1;
    if (isPlain && open && open.priority === job.priority && characters <= ROW_CHARACTERS) {
      packed.lines[packed.lines.length - 1] += `\t${line}`;
      open.span = (open.span ?? 1) + 1;
      if (open.span === ROW_JOBS) open = undefined;
    } else {
      open = isPlain ? { ...job } : undefined;
      characters = line.length;
      packed.jobs.push(open ?? job);
      packed.lines.push(line);
    }
  });
  return packed;
}

/** The ids of a row's jobs, given the first. */
export function idsOfRow(first: string, span: number): string[] {
  const ids = [first];
  const prefix = first.slice(0, first.lastIndexOf("-") + 1);
  const serial = Number(first.slice(prefix.length));
  while (ids.length < span) ids.push(`${prefix}${serial + ids.length}`);
  return ids;
}
