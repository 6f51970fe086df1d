// A service. Muster starts this program, and passes it the calls to "greet".
import { ClusterError, serve } from "@muster/muster/client";

await serve({
  greet({ name }: { name?: string }) {
    if (!name) throw new ClusterError("BAD_REQUEST", "A name is required");
    return `Hello ${name}`;
  },
});
