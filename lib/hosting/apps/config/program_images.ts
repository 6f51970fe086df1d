/** Which image each program runs in: the application's, or the one that its own `image` names. */
import { checkFields, type ProgramEntry, within } from "../../workers/configuration/mod.ts";
import type { JsonObject } from "../../../base/core/mod.ts";
import {
  IMAGE_SOURCE_FIELD,
  type ImageFields,
  type ImageSource,
  imageSourceOf,
} from "./image_source.ts";
import { APP_IMAGES } from "./limits.ts";

/** The fields of an application that name images. */
export interface ProgramImageFields extends ImageFields {
  /** The programs as they were written. */
  readonly programs: Readonly<Record<string, JsonObject>>;
}

/** One of the images that an application names. */
export interface NamedImage {
  /** Where it comes from. */
  readonly source: ImageSource;
  /**
   * Identifies it in requests and releases: the first by name of the programs that name it. It is
   * `undefined` for the application's own image.
   */
  readonly key: string | undefined;
  /** The programs that run in it. */
  readonly programs: readonly string[];
}

/** An application with a record of each image, such as its digest and layers in a release. */
export interface WithImages<Image> {
  /** The file that names them. */
  readonly application: ProgramImageFields;
  /** Its own image. */
  readonly image?: Image;
  /** The others, by `NamedImage.key`. */
  readonly programImages?: Readonly<Record<string, Image>>;
}

/** A named image with its record. */
export interface UsedImage<Image> extends NamedImage {
  /** The record. */
  readonly image: Image;
}

/** An application's different images, its own first. It is empty without `image` or `runtime`. */
export function imagesOf(application: ProgramImageFields): NamedImage[] {
  const own = imageSourceOf(application);
  if (own === undefined) return [];
  const images = new Map<string, NamedImage>();
  images.set(JSON.stringify(own), { source: own, key: undefined, programs: [] });
  for (const name of imagePrograms(application).sort()) {
    const source = application.programs[name]?.["image"] as ImageSource | undefined ?? own;
    const image = images.get(JSON.stringify(source)) ?? { source, key: name, programs: [] };
    images.set(JSON.stringify(source), { ...image, programs: [...image.programs, name] });
  }
  return [...images.values()];
}

/** The image of a program. A hook or command without a program runs in the application's. */
export function imageFor(
  application: ProgramImageFields,
  program?: string,
): NamedImage | undefined {
  const images = imagesOf(application);
  return images.find(({ programs }) => programs.some((name) => name === program)) ?? images[0];
}

/** The images that a release records, the application's first. */
export function usedImagesOf<Image>(release: WithImages<Image>): UsedImage<Image>[] {
  return imagesOf(release.application).flatMap((named) => {
    const image = named.key === undefined ? release.image : release.programImages?.[named.key];
    return image === undefined ? [] : { ...named, image };
  });
}

/** Like `imageFor`, with the release's record of that image. */
export function usedImageFor<Image>(
  release: WithImages<Image>,
  program?: string,
): UsedImage<Image> | undefined {
  const key = imageFor(release.application, program)?.key;
  return usedImagesOf(release).find((used) => used.key === key);
}

/** The names of the programs that run in an image, unlike a static site. */
export function imagePrograms({ programs }: ProgramImageFields): string[] {
  return Object.keys(programs).filter((name) => programs[name]?.["static"] === undefined);
}

/** Validates each program's `image`, whose form the table of a program's fields does not know. */
export function checkProgramImages(application: ProgramImageFields): void {
  const table = { image: { ...IMAGE_SOURCE_FIELD, description: "" } };
  for (const [name, entry] of Object.entries(application.programs)) {
    const { image, static: site } = entry as ProgramEntry;
    if (image === undefined) continue;
    if (site !== undefined) throw new TypeError(`programs.${name}.image: a static site has none`);
    if (application.image === undefined) {
      throw new TypeError(
        `programs.${name}.image needs an "image" at the top level too, beside "name": hooks and ` +
          "programs without their own run in that",
      );
    }
    checkFields(table, { image }, within(`programs.${name}`), true);
  }
  const { length } = imagesOf(application);
  if (length <= APP_IMAGES) return;
  throw new TypeError(`The file names ${length} different images; the limit is ${APP_IMAGES}`);
}
