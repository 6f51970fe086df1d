/**
 * Route names for the TCP proxy. A replicated program, such as a database, runs as numbered copies,
 * and its `tcp.each` setting gives each copy ports of its own. Proxies route by program name, so
 * each such port gets a name too. That name contains spaces, which no program's name does.
 */

/** The route to the port that copy `number` receives in the environment variable `variable`. */
export function copyRoute(program: string, number: number, variable: string): string {
  return `${program} ${number} ${variable}`;
}

/** The program that a route leads to. A plain program name is returned unchanged. */
export function programOfRoute(route: string): string {
  return route.replace(/ .*/s, "");
}

/**
 * The route to a port inside the container of `program`, which is `APP/NAME`. It includes the
 * Compose project, so that a host name never leads to an application of another project.
 */
export function portRoute(program: string, project: string | undefined, port: number): string {
  return `${portRoutePrefix(program, project)}${port}`;
}

/** What every {@linkcode portRoute} of a program starts with. */
export function portRoutePrefix(program: string, project: string | undefined): string {
  return `${program} ${project ?? ""}:`;
}

/**
 * The route for outside clients of a `port` that is published on the hosts. Only releases that
 * publish the port serve it, so a rollout never exposes a private one. It has the form of a
 * {@linkcode portRoute}, with `*`, which is no project's name.
 */
export function publishedRoute(program: string, port: number): string {
  return portRoute(program, "*", port);
}

/** Whether a route is a {@linkcode portRoute}. */
export function isPortRoute(route: string): boolean {
  return / \S*:\d+$/.test(route);
}
