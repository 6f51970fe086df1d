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
