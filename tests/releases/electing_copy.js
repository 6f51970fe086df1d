// A stand-in for Patroni. It replicates nothing, and is the primary while the key `leader` in its
// store has its id. On $PORT, it describes itself, and passes requests under /v3/ to the store.
const env = Deno.env.toObject();
const LEADER = btoa("leader");

async function post(path, body, token = "") {
  const request = { method: "POST", headers: { authorization: token }, body: JSON.stringify(body) };
  const response = await fetch(`http://${env.MUSTER_ETCD}${path}`, request);
  if (!response.ok) throw new Error(await response.text());
  return await response.json();
}

async function store(path, body) {
  const login = { name: env.MUSTER_APP, password: env.MUSTER_ETCD_PASSWORD };
  const { token } = await post("/v3/auth/authenticate", login);
  return await post(path, body, token);
}

function serve(port, handler) {
  const onError = (error) => Response.json({ ready: false, note: error.message }, { status: 503 });
  Deno.serve({ hostname: "127.0.0.1", port: Number(port), onError }, handler);
}

if (env.MUSTER_FIRST_COPY) {
  await store("/v3/kv/put", { key: LEADER, value: btoa(env.MUSTER_COPY_ID) });
}
Deno.writeTextFileSync("data/rows", "", { append: true });

serve(env.API_PORT, async () => {
  const { kvs } = await store("/v3/kv/range", { key: LEADER });
  return Response.json({}, { status: atob(kvs[0].value) === env.MUSTER_COPY_ID ? 200 : 503 });
});
serve(env.PORT, async (request) => {
  const { pathname } = new URL(request.url);
  if (pathname !== "/") return Response.json(await store(pathname, await request.json()));
  const rows = Deno.readTextFileSync("data/rows");
  return Response.json({ id: env.MUSTER_COPY_ID, generation: env.MUSTER_GENERATION, rows });
});
