/** The flags of `muster deploy` that concern images. */
import {
  type Application,
  imageSourceOf,
  referenceFault,
} from "../../../hosting/apps/config/mod.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import { UsageError } from "../../exit_code.ts";

/** How a deploy gets its image. */
export interface ImageOptions {
  /** The absolute path of the directory with `services.json`. */
  readonly directory: string;
  /** Whether `--pull` was given, which asks the registry for a tag's newest image. */
  readonly refresh: boolean;
  /** The value of `--builder`. */
  readonly builder: string | undefined;
  /**
   * The value of `--image`, as a patch for `services.json`: it replaces `image` or `runtime`,
   * whichever the application has. Empty without that flag.
   */
  readonly override: Pick<Application, "image" | "runtime">;
  /** Values for the build arguments that are `null`. They rank above the environment. */
  readonly buildVariables?: Readonly<Record<string, string>> | undefined;
}

/** Reads the flags. A `UsageError` names one that does not suit the application. */
export function imageOptions(
  args: ParsedArguments,
  { application, directory }: { readonly application: Application; readonly directory: string },
): ImageOptions {
  const reference = args.text("image");
  const builder = args.text("builder");
  const refresh = args.isOn("pull");
  const hasImageFlag = refresh || reference !== undefined || builder !== undefined;
  if (imageSourceOf(application) === undefined && hasImageFlag) {
    throw new UsageError(
      '--image, --pull and --builder need "image" or "runtime" in services.json',
    );
  }
  if (reference === undefined) return { directory, refresh, builder, override: {} };
  const fault = referenceFault(reference);
  if (fault !== undefined) throw new UsageError(`Invalid --image: ${fault}`);
  const override = application.image === undefined ? { runtime: reference } : { image: reference };
  return { directory, refresh, builder, override };
}
