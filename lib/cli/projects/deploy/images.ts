/**
 * The images of a project. The conversion needs their settings, so they are looked up or built
 * first. Layers are downloaded only after the plan, for the applications that change.
 */
import { ClusterError, REGISTRY_LOGIN } from "../../../base/core/mod.ts";
import {
  type Application,
  type ImageSource,
  parseReference,
  registryLoginFault,
  registryNamed,
} from "../../../hosting/apps/config/mod.ts";
import type { ImageConfig } from "../../../hosting/apps/protocol/mod.ts";
import type { PreparedImage } from "../../commands/apps/mod.ts";
import type { CommandContext } from "../../context.ts";
import { UsageError } from "../../exit_code.ts";
import type { ConvertedApplication } from "../convert/mod.ts";
import {
  applicationOf,
  assumptionsOf,
  type Deployment,
  forEachApp,
  labelOf,
  requestFor,
} from "./deployment.ts";

/** Each registry's `USER:PASSWORD@REGISTRY`. */
export type Logins = ReadonlyMap<string | undefined, string>;

/** Reads the logins, one a line, and keeps them from the parser and the builder. */
export function takeLogins(context: CommandContext): Logins {
  const value = context.takeSecret?.(REGISTRY_LOGIN) ?? context.environment(REGISTRY_LOGIN) ?? "";
  const logins = value.split("\n").map((line) => line.trim()).filter(Boolean);
  const fault = logins.map(registryLoginFault).find(Boolean);
  if (fault) throw new UsageError(`${REGISTRY_LOGIN} must be USER:PASSWORD@REGISTRY: ${fault}`);
  return new Map(logins.map((login) => [registryNamed(login.replace(/.*@/, "")), login]));
}

/** Chooses one image for each service. Disposing of it deletes the archives of the builds. */
export class ProjectImages implements AsyncDisposable {
  readonly #deployment: Deployment;
  readonly #logins: Logins;
  readonly #cleanup = new AsyncDisposableStack();
  readonly #byService = new Map<string, PreparedImage>();
  /** The services whose tag is replaced with a reference by digest. */
  readonly #pinned = new Map<string, string>();

  constructor(deployment: Deployment, logins: Logins) {
    this.#deployment = deployment;
    this.#logins = logins;
  }

  /** Looks up or builds every image, and returns their settings by service. */
  async resolve(apps: readonly ConvertedApplication[]): Promise<Record<string, ImageConfig>> {
    const pulled = apps.filter(({ file }) => typeof file["image"] === "string");
    await forEachApp(pulled, (app) => this.#choose(app));
    await this.#alignTags(pulled);
    const built = apps.filter((app) => !pulled.includes(app));
    // Builds run one at a time, because the builder prints to the terminal.
    for (const alike of Map.groupBy(built, buildKeyOf).values()) {
      const services = alike.flatMap((app) => app.services);
      await forEachApp(alike.slice(0, 1), (app) => this.#choose({ ...app, services }));
    }
    return Object.fromEntries(
      Array.from(this.#byService, ([service, { image }]) => [service, image.config]),
    );
  }

  /** The image that `resolve` has chosen. */
  imageOf({ services: [service = ""] }: ConvertedApplication): PreparedImage {
    return this.#byService.get(service) as PreparedImage;
  }

  /** The application to deploy, which names that image. */
  applicationOf(app: ConvertedApplication): Application {
    return applicationOf(app, this.#pinned.get(app.services[0] as string));
  }

  /** Has members download the chosen images, each once, except those that were built here. */
  async pull(apps: readonly ConvertedApplication[]): Promise<void> {
    const pulled = apps.filter(({ file }) => typeof file["image"] === "string");
    const digests = new Map(pulled.map((app) => [app.name, this.imageOf(app).image.digest]));
    const earlierWithImage = (app: ConvertedApplication) =>
      pulled.slice(0, pulled.indexOf(app)).map(({ name }) => name)
        .filter((name) => digests.get(name) === digests.get(app.name));
    await forEachApp(pulled, (app) => this.#pull(app, earlierWithImage(app)), earlierWithImage);
  }

  async #pull(app: ConvertedApplication, sameAs: readonly string[]): Promise<void> {
    const { digest, source } = this.imageOf(app).image;
    await this.#choose(app, { sameAs }).catch((error) => {
      // A member before 0.8.0 refuses `sameAs`.
      if (sameAs.length === 0 || ClusterError.from(error).code !== "BAD_REQUEST") throw error;
      return this.#choose(app, { sameAs: [] });
    });
    if (this.imageOf(app).image.digest === digest) return;
    throw new ClusterError(
      "ROLLOUT_CONFLICT",
      `${source} has changed since the plan: deploy again`,
    );
  }

  /**
   * Gives services with the same tag the same image. A service with volumes keeps its image when
   * the tag moves, and its workers and migrations must not run ahead of it.
   */
  async #alignTags(apps: readonly ConvertedApplication[]): Promise<void> {
    for (const [source, alike] of Map.groupBy(apps, (app) => this.imageOf(app).image.source)) {
      const images = alike.map((app) => this.imageOf(app));
      const { digest } = (images.find(({ isKept }) => isKept) ?? images[0] as PreparedImage).image;
      const ahead = alike.filter((app) =>
        this.imageOf(app).image.digest !== digest && app.file["volumes"] === undefined
      );
      for (const service of ahead.flatMap(({ services }) => services)) {
        this.#pinned.set(service, `${source}@${digest}`);
      }
      await forEachApp(ahead, (app) => this.#choose(app));
    }
  }

  /** Without `download`, it only looks the image up, or builds it. */
  async #choose(
    app: ConvertedApplication,
    download?: { sameAs: readonly string[] },
  ): Promise<void> {
    const isDryRun = download === undefined;
    const { args, context, project, steps } = this.#deployment;
    const session = this.#deployment.session.branch(labelOf(app));
    const application = this.applicationOf(app);
    const source = application.image as ImageSource;
    const request = { ...requestFor(this.#deployment, application), ...assumptionsOf(app) };
    const plan = await session.ask({ op: "plan", ...request });
    // If the tag's new image brings the first volume, a member would otherwise keep the live one.
    const followsTag = !isDryRun && plan.live !== null && !this.imageOf(app).isKept;
    const prepared = await steps.prepareImage(source, {
      session,
      context,
      request,
      plan,
      holders: steps.holdersOf(session, plan),
      isDryRun,
      ...download,
      directory: project.directory,
      refresh: args.isOn("pull") || followsTag,
      builder: args.text("builder"),
      override: {},
      buildVariables: app.buildVariables,
      login: typeof source === "string"
        ? this.#logins.get(parseReference(source).registry)
        : undefined,
    }, this.#cleanup);
    for (const service of app.services) this.#byService.set(service, prepared);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#cleanup.disposeAsync();
  }
}

/** Equal for applications that can share a build. `on` may select another CPU architecture. */
function buildKeyOf(app: ConvertedApplication): string {
  const { image, programs } = applicationOf(app);
  return JSON.stringify([image, app.buildVariables, Object.values(programs)[0]?.["on"]]);
}
