import * as admin from "../../lib/admin/limits.ts";
import * as bootstrap from "../../lib/bootstrap/limits.ts";
import * as cli from "../../lib/cli/limits.ts";
import * as client from "../../lib/client/limits.ts";
import * as surveys from "../../lib/client/surveys/limits.ts";
import * as consensus from "../../lib/consensus/limits.ts";
import * as raft from "../../lib/consensus/raft/limits.ts";
import * as core from "../../lib/core/limits.ts";
import * as http from "../../lib/http/limits.ts";
import * as io from "../../lib/io/limits.ts";
import * as etcd from "../../lib/etcd/protocol/limits.ts";
import * as tls from "../../lib/io/tls/limits.ts";
import * as swim from "../../lib/membership/swim/limits.ts";
import * as rehearsal from "../../lib/rehearsal/limits.ts";
import * as rpc from "../../lib/rpc/limits.ts";
import * as security from "../../lib/security/rules/limits.ts";
import * as services from "../../lib/services/limits.ts";
import * as routing from "../../lib/services/routing/limits.ts";
import * as access from "../../lib/state/access/limits.ts";
import * as stateOnEtcd from "../../lib/etcd/engine/limits.ts";
import * as state from "../../lib/state/limits.ts";
import * as store from "../../lib/state/store/limits.ts";
import * as tracing from "../../lib/tracing/limits.ts";
import * as spans from "../../lib/tracing/spans/limits.ts";
import * as transport from "../../lib/transport/limits.ts";
import * as tutorial from "../../lib/tutorial/limits.ts";
import * as wire from "../../lib/wire/limits.ts";
import * as workers from "../../lib/workers/limits.ts";
import * as supervision from "../../lib/workers/supervision/limits.ts";

/** The files of limits; a folder's own stand beside what they bound. */
export const LIMIT_FILES: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  "lib/admin/limits.ts": admin,
  "lib/bootstrap/limits.ts": bootstrap,
  "lib/cli/limits.ts": cli,
  "lib/client/limits.ts": client,
  "lib/client/surveys/limits.ts": surveys,
  "lib/consensus/limits.ts": consensus,
  "lib/consensus/raft/limits.ts": raft,
  "lib/core/limits.ts": core,
  "lib/etcd/engine/limits.ts": stateOnEtcd,
  "lib/etcd/protocol/limits.ts": etcd,
  "lib/http/limits.ts": http,
  "lib/io/limits.ts": io,
  "lib/io/tls/limits.ts": tls,
  "lib/membership/swim/limits.ts": swim,
  "lib/rehearsal/limits.ts": rehearsal,
  "lib/rpc/limits.ts": rpc,
  "lib/security/rules/limits.ts": security,
  "lib/services/limits.ts": services,
  "lib/services/routing/limits.ts": routing,
  "lib/state/access/limits.ts": access,
  "lib/state/limits.ts": state,
  "lib/state/store/limits.ts": store,
  "lib/tracing/limits.ts": tracing,
  "lib/tracing/spans/limits.ts": spans,
  "lib/transport/limits.ts": transport,
  "lib/tutorial/limits.ts": tutorial,
  "lib/wire/limits.ts": wire,
  "lib/workers/limits.ts": workers,
  "lib/workers/supervision/limits.ts": supervision,
};

/** All limits by their names, which no two files share. */
export const LIMITS = {
  ...access,
  ...admin,
  ...bootstrap,
  ...cli,
  ...client,
  ...surveys,
  ...consensus,
  ...core,
  ...etcd,
  ...http,
  ...io,
  ...raft,
  ...rehearsal,
  ...rpc,
  ...security,
  ...routing,
  ...services,
  ...spans,
  ...state,
  ...stateOnEtcd,
  ...store,
  ...supervision,
  ...surveys,
  ...swim,
  ...tls,
  ...tracing,
  ...transport,
  ...tutorial,
  ...wire,
  ...workers,
};
