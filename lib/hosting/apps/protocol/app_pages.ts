/** The list of a large cluster's applications exceeds a frame, so it comes in pages. */
import { ClusterError, utf8Bytes } from "../../../base/core/mod.ts";
import type { Send } from "../../../base/core/shapes/mod.ts";
import { LIST_PAGE_BYTES } from "./limits.ts";
import { APPLICATIONS, type AppRequest } from "./operations.ts";
import type { AppList, AppView } from "./views.ts";

/** Asks for all pages of `list`, and joins them. */
export async function wholeList(send: Send): Promise<AppList> {
  const ask = (request: AppRequest<"list">) => APPLICATIONS.call(request, send);
  let list = await ask({ op: "list", after: "" }).catch((error) => {
    // A master of 0.8.0 has no pages.
    if (ClusterError.from(error).code !== "BAD_REQUEST") throw error;
    return ask({ op: "list" });
  });
  while (list.next !== undefined) {
    const page = await ask({ op: "list", after: list.next });
    list = { ...page, apps: [...list.apps, ...page.apps] };
  }
  return list;
}

/** The views that fit one page, and if any are left, the name of the last of them. */
export function pageOf(views: Iterable<AppView>): Pick<AppList, "apps" | "next"> {
  const apps: AppView[] = [];
  let bytes = 0;
  for (const view of views) {
    bytes += utf8Bytes(JSON.stringify(view));
    const last = apps.at(-1);
    if (last !== undefined && bytes > LIST_PAGE_BYTES) return { apps, next: last.name };
    apps.push(view);
  }
  return { apps };
}
