/** The names under which proxies know the ports of `tcp.each`. No program name has a space. */

/** The name of one port of one copy. */
export function copyRoute(program: string, number: number, variable: string): string {
  return `${program} ${number} ${variable}`;
}

/** The program that a name belongs to. Any other name than a `copyRoute` is the program's own. */
export function programOfRoute(route: string): string {
  return route.replace(/ .*/s, "");
}
