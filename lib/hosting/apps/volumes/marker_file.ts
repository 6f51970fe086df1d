/** The format of a *marker*: the file that says which volume a directory is, and of which epoch. */
import { VOLUME_SHAPES } from "../data_services.ts";
import { type Marker, markerOf } from "./rules.ts";

/** The contents of a marker file. */
export function markerText(marker: Marker): string {
  return `${JSON.stringify({ format: formatOf(marker), ...markerOf(marker) })}\n`;
}

/** Format 2 marks files of an image's users, which a reader of format 1 could not all read. */
function formatOf({ hasImageUsers }: Marker): number {
  return hasImageUsers ? 2 : 1;
}

/** Reads a marker file. One that is damaged or of another format identifies nothing. */
export function parseMarker(text: string): Marker | undefined {
  try {
    const { format, ...fields } = JSON.parse(text);
    VOLUME_SHAPES.marker(fields, "marker");
    return format === formatOf(fields) ? fields : undefined;
  } catch {
    return undefined;
  }
}
