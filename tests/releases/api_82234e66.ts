// The public API of release 82234e66, written by scripts/dev/api_snapshot.ts.
import type * as api from "../../lib/mod.ts";
import type * as client from "../../lib/connect/mod.ts";
import type * as testing from "../../lib/testing/mod.ts";

export type Types = [
  Pick<
    api.HttpOptions,
    | "port"
    | "bind"
    | "hosts"
    | "path"
    | "stripPath"
    | "redirectFrom"
    | "upstream"
    | "maintenancePage"
    | "health"
    | "tls"
    | "basicAuth"
    | "trustedProxies"
    | "assets"
    | "accessLog"
    | "responseTimeoutMs"
    | "idleTimeoutMs"
    | "maxBodyBytes"
    | "http2"
    | "affinity"
    | "forward"
    | "shutdownDelayMs"
  >,
  Pick<api.LeaveOptions, "drainTimeoutMs" | "isForced" | "isRestart" | "leaves">,
  api.MemberState,
  Pick<
    api.NodeOptions,
    | "port"
    | "host"
    | "advertise"
    | "join"
    | "makeMasterOnError"
    | "expect"
    | "forceNewCluster"
    | "name"
    | "tags"
    | "voter"
    | "profile"
    | "insecure"
    | "drainTimeoutMs"
    | "certified"
  >,
  api.ProfileName,
  Pick<
    api.ProgramOptions,
    | "command"
    | "services"
    | "perService"
    | "workers"
    | "concurrency"
    | "queue"
    | "sendAhead"
    | "protocol"
    | "http"
    | "cwd"
    | "env"
    | "envFile"
    | "allow"
    | "maxMemory"
    | "startTimeoutMs"
    | "drainTimeoutMs"
    | "stopTimeoutMs"
    | "stopSignal"
    | "check"
    | "checkRestartMs"
    | "hungAfterMs"
    | "minHealthyMs"
    | "replace"
    | "after"
    | "group"
    | "fenced"
    | "singleton"
    | "schema"
    | "cache"
    | "subscribe"
  >,
  Pick<api.ServedProgram, "status" | "reload" | "restart" | "stop" | "scale">,
  Pick<api.Stopped, "reason" | "error">,
  api.StopSignal,
  api.WorkerProtocol,
  Pick<api.StateChoice, "url" | "ca" | "cert" | "key" | "user" | "password">,
  Pick<
    api.Node,
    | "id"
    | "stopped"
    | "name"
    | "address"
    | "listening"
    | "cluster"
    | "members"
    | "master"
    | "handle"
    | "serve"
    | "call"
    | "query"
    | "use"
    | "stream"
    | "kv"
    | "lock"
    | "lease"
    | "transfer"
    | "on"
    | "events"
    | "leave"
    | "membersView"
    | "statusView"
    | "historyOf"
    | "removeMember"
    | "roundTrip"
    | "publish"
    | "publishAndWait"
    | "flush"
    | "subscribe"
    | "notify"
    | "queue"
    | "queues"
    | "schedule"
    | "schedules"
    | "transact"
  >,
  api.Entry,
  api.Request,
  api.SessionStamp,
  Pick<
    api.JoinOptions,
    | "clusterip"
    | "data"
    | "state"
    | "queues"
    | "advertise"
    | "secure"
    | "token"
    | "onTokens"
    | "trace"
    | "http"
    | "httpName"
    | "resources"
    | "volatileTransactions"
    | "onEvent"
    | "port"
    | "host"
    | "makeMasterOnError"
    | "expect"
    | "forceNewCluster"
    | "name"
    | "tags"
    | "voter"
    | "profile"
    | "insecure"
    | "drainTimeoutMs"
    | "certified"
  >,
  Pick<
    api.ClusterClient,
    | "cluster"
    | "member"
    | "kv"
    | "call"
    | "query"
    | "use"
    | "stream"
    | "offer"
    | "onNotify"
    | "lock"
    | "lease"
    | "members"
    | "watch"
    | "close"
    | "publish"
    | "publishAndWait"
    | "flush"
    | "subscribe"
    | "notify"
    | "queue"
    | "queues"
    | "schedule"
    | "schedules"
    | "transact"
  >,
  Pick<api.ConnectOptions, "clusterip" | "timeoutMs" | "token" | "context">,
  api.Handler,
  api.Handlers,
  Pick<api.Offer, "ended" | "withdraw">,
  Pick<api.OfferOptions, "concurrency" | "schemas" | "transactional">,
  Pick<api.ServingWorker, "advertise" | "withdraw">,
  Pick<api.WorkerOptions, "onStart" | "transactional">,
  Pick<api.CacheOptions, "ttlMs" | "key" | "on" | "shared">,
  Pick<
    api.CallContext,
    | "service"
    | "from"
    | "deadline"
    | "signal"
    | "isAbandoned"
    | "trace"
    | "traceparent"
    | "tracestate"
    | "principal"
    | "client"
    | "publish"
    | "call"
    | "branch"
    | "enlist"
    | "stream"
    | "incoming"
    | "forward"
    | "abandon"
  >,
  Pick<
    api.CallOptions,
    | "tx"
    | "node"
    | "timeoutMs"
    | "signal"
    | "key"
    | "idempotent"
    | "trace"
    | "traceparent"
    | "tracestate"
  >,
  Pick<api.CallRequest, "service" | "body" | "options">,
  Pick<
    api.HandleOptions,
    "concurrency" | "queue" | "schema" | "cache" | "subscribe" | "transactional"
  >,
  Pick<api.Middleware, "call" | "handle">,
  Pick<api.QueryAnswer, "node" | "name" | "reply" | "error">,
  api.QueryOptions,
  Pick<api.ServiceFeatures, "schema" | "cache" | "subscribe">,
  api.ServiceHandler,
  Pick<
    api.StreamOptions,
    | "traceparent"
    | "tx"
    | "node"
    | "key"
    | "idempotent"
    | "trace"
    | "tracestate"
    | "idleMs"
    | "timeoutMs"
    | "signal"
  >,
  Pick<api.Stream, "result" | "send" | "end" | "cancel">,
  Pick<api.StreamLimits, "idleMs" | "timeoutMs" | "signal">,
  api.ClusterEvent,
  api.EventListener,
  api.MemberChange,
  api.MemberRole,
  Pick<
    api.MembersView,
    "cluster" | "master" | "term" | "masterSince" | "time" | "stateIn" | "members"
  >,
  Pick<
    api.MemberView,
    | "id"
    | "name"
    | "address"
    | "state"
    | "role"
    | "tags"
    | "services"
    | "since"
    | "superseded"
    | "removed"
    | "undialable"
    | "outOfReach"
    | "roundTripMs"
  >,
  api.NodeEvent,
  api.ProgramChange,
  Pick<
    api.ProgramView,
    | "program"
    | "app"
    | "release"
    | "services"
    | "state"
    | "reason"
    | "description"
    | "group"
    | "http"
    | "exposedAt"
    | "copy"
    | "configuredWorkers"
    | "scaledWorkers"
    | "waiting"
    | "workers"
  >,
  Pick<
    api.TrafficView,
    | "proxy"
    | "requests"
    | "statuses"
    | "inFlight"
    | "requestsPerSecond"
    | "errorsPerSecond"
    | "p50Ms"
    | "p99Ms"
  >,
  api.WorkerState,
  Pick<
    api.WorkerView,
    | "worker"
    | "state"
    | "pid"
    | "restarts"
    | "sinceMs"
    | "busy"
    | "concurrency"
    | "calls"
    | "version"
    | "memoryBytes"
    | "cpuMs"
  >,
  Pick<api.AskOptions, "signal" | "timeoutMs" | "traceparent">,
  api.KeyEvent,
  Pick<api.KeyValue, "key" | "value" | "createRevision" | "modRevision" | "version" | "lease">,
  Pick<
    api.KvClient,
    "get" | "list" | "put" | "delete" | "compareAndSet" | "transaction" | "watch" | "apply"
  >,
  Pick<api.Lease, "id" | "ttlMs" | "lost" | "signal" | "isHeld" | "revoke" | "lose">,
  Pick<
    api.ListKeysOptions,
    "limit" | "after" | "revision" | "stale" | "signal" | "timeoutMs" | "traceparent"
  >,
  Pick<api.Lock, "name" | "token" | "lease" | "lost" | "signal" | "isHeld" | "release">,
  Pick<api.LockOptions, "ttlMs" | "marginMs" | "wait" | "timeoutMs" | "signal">,
  Pick<api.ReadKeyOptions, "revision" | "stale" | "signal" | "timeoutMs" | "traceparent">,
  Pick<api.WatchBatch, "events" | "nextRevision">,
  Pick<api.EventAccess, "publish" | "publishAndWait" | "flush" | "subscribe" | "notify">,
  Pick<api.PublishOptions, "traceparent" | "timeoutMs">,
  Pick<api.SubscribeOptions, "group" | "onLost" | "signal">,
  Pick<api.Subscription, "lost" | "ended" | "close">,
  Pick<api.TopicEvent, "topic" | "body" | "traceparent">,
  api.TopicHandler,
  Pick<
    api.ChildJob,
    "queue" | "body" | "id" | "key" | "priority" | "delayMs" | "at" | "ttlMs" | "group" | "reuseId"
  >,
  Pick<
    api.Job,
    | "queue"
    | "body"
    | "signal"
    | "step"
    | "sleep"
    | "waitFor"
    | "children"
    | "log"
    | "save"
    | "progress"
    | "done"
    | "fail"
    | "release"
    | "dead"
    | "suspect"
    | "traceparent"
    | "key"
    | "id"
    | "token"
    | "attempt"
    | "transactional"
    | "onePhase"
    | "replies"
    | "checkpoint"
    | "group"
    | "dedupId"
    | "principal"
    | "replyQueues"
    | "schedule"
  >,
  api.JobFilter,
  Pick<
    api.Queue,
    | "name"
    | "create"
    | "alter"
    | "show"
    | "pause"
    | "resume"
    | "delete"
    | "put"
    | "putMany"
    | "result"
    | "job"
    | "steps"
    | "timeline"
    | "signal"
    | "rerun"
    | "peek"
    | "cancel"
    | "retry"
    | "move"
    | "purge"
    | "work"
  >,
  Pick<api.QueueAccess, "queue" | "queues" | "schedule" | "schedules">,
  Pick<api.QueueWorker, "closed" | "close">,
  Pick<api.Schedule, "name" | "set" | "show" | "run" | "pause" | "resume" | "remove">,
  Pick<api.StepOptions, "attempts" | "backoffMs">,
  Pick<api.WaitOptions, "signal" | "timeoutMs">,
  Pick<api.WorkOptions, "concurrency" | "onError" | "onFailure">,
  Pick<api.ChildOutcome, "id" | "state" | "result" | "error">,
  api.DeadReason,
  Pick<
    api.Delivery,
    | "id"
    | "token"
    | "attempt"
    | "suspect"
    | "transactional"
    | "onePhase"
    | "replies"
    | "checkpoint"
    | "workflow"
    | "body"
    | "key"
    | "group"
    | "dedupId"
    | "principal"
    | "replyQueues"
    | "traceparent"
    | "schedule"
  >,
  Pick<api.EnqueuedJob, "id" | "duplicate">,
  Pick<api.JobAttempt, "startedAt" | "endedAt" | "outcome" | "consumer" | "member" | "error">,
  Pick<api.JobEffects, "if" | "keys" | "jobs">,
  Pick<
    api.JobInfo,
    | "id"
    | "state"
    | "priority"
    | "createdAt"
    | "at"
    | "failures"
    | "crashes"
    | "losses"
    | "reason"
    | "error"
    | "progress"
    | "checkpoint"
    | "result"
    | "body"
    | "key"
    | "group"
    | "dedupId"
    | "principal"
    | "replyQueues"
    | "traceparent"
    | "schedule"
  >,
  api.JobObstacle,
  Pick<
    api.JobOptions,
    "id" | "key" | "priority" | "delayMs" | "at" | "ttlMs" | "group" | "reuseId"
  >,
  Pick<api.JobPage, "jobs" | "next">,
  Pick<
    api.JobPayload,
    "body" | "key" | "group" | "dedupId" | "principal" | "replyQueues" | "traceparent" | "schedule"
  >,
  Pick<api.JobReference, "queue" | "id">,
  Pick<api.JobSignal, "signal" | "value" | "at" | "principal">,
  api.JobState,
  Pick<
    api.JobTimeline,
    "id" | "attempts" | "log" | "signals" | "waits" | "obstacle" | "cancelled" | "parent"
  >,
  Pick<
    api.NewJob,
    "body" | "id" | "key" | "priority" | "delayMs" | "at" | "ttlMs" | "group" | "reuseId"
  >,
  api.NewStep,
  Pick<
    api.QueueInfo,
    | "name"
    | "options"
    | "paused"
    | "durable"
    | "counts"
    | "totals"
    | "bytes"
    | "historyBytes"
    | "oldestAgeMs"
    | "consumers"
    | "problem"
  >,
  Pick<
    api.QueueOptions,
    | "attempts"
    | "backoffMs"
    | "maxBackoffMs"
    | "runTimeoutMs"
    | "leaseMs"
    | "dedupWindowMs"
    | "unique"
    | "keepResultsMs"
    | "keepResultsBytes"
    | "concurrency"
    | "rate"
    | "to"
    | "topics"
    | "transactional"
    | "onePhase"
    | "replies"
    | "maxJobs"
    | "maxBytes"
    | "maxIds"
    | "historyMs"
    | "historyBytes"
    | "groupConcurrency"
    | "groupRate"
  >,
  api.RecordContent,
  Pick<
    api.ScheduleInfo,
    | "name"
    | "paused"
    | "next"
    | "runs"
    | "misses"
    | "lastRun"
    | "lastMiss"
    | "problem"
    | "queue"
    | "body"
    | "cron"
    | "timeZone"
    | "everyMs"
    | "missed"
    | "overlap"
    | "priority"
  >,
  Pick<
    api.ScheduleOptions,
    "queue" | "body" | "cron" | "timeZone" | "everyMs" | "missed" | "overlap" | "priority"
  >,
  Pick<api.StepError, "message" | "name" | "code" | "stack">,
  Pick<api.StepPage, "records" | "next">,
  api.StepRecord,
  Pick<
    api.DistributedTransaction,
    "id" | "token" | "call" | "compare" | "put" | "delete" | "queue" | "done"
  >,
  Pick<api.TransactionAccess, "transact">,
  Pick<api.TransactOptions, "timeoutMs" | "idempotencyId" | "deferLog" | "traceparent">,
  api.TransactResult<never>,
  Pick<api.SavepointPool, "options" | "connect" | "getConnection" | "end">,
  Pick<api.EnlistOptions, "isolation">,
  api.IsolationLevel,
  Pick<api.ParticipantHooks, "prepare" | "commit" | "abort" | "recover">,
  Pick<api.TransactionalOptions, "transactional">,
  Pick<api.SqlResult, "rows" | "rowCount">,
  Pick<api.SqlSession, "query">,
  Pick<
    api.Contract<never, never, never>,
    "services" | "queues" | "topics" | "bind" | "handlers" | "handler" | "jobHandler"
  >,
  api.InputOf<never>,
  api.OutputOf<never>,
  api.Schema,
  api.Typed<never, never>,
  Pick<
    api.TypedContext<never>,
    | "untyped"
    | "incoming"
    | "publish"
    | "forward"
    | "signal"
    | "traceparent"
    | "trace"
    | "tracestate"
    | "principal"
    | "service"
    | "from"
    | "deadline"
    | "isAbandoned"
    | "client"
    | "branch"
    | "enlist"
    | "abandon"
    | "stream"
    | "call"
  >,
  api.TypedEvent<never, never>,
  api.TypedHandler<never, never>,
  api.TypedHandlers<never>,
  Pick<
    api.TypedJob<never, never>,
    | "untyped"
    | "done"
    | "waitFor"
    | "children"
    | "suspect"
    | "dead"
    | "signal"
    | "traceparent"
    | "key"
    | "body"
    | "id"
    | "token"
    | "attempt"
    | "transactional"
    | "onePhase"
    | "replies"
    | "checkpoint"
    | "group"
    | "dedupId"
    | "principal"
    | "replyQueues"
    | "schedule"
    | "queue"
    | "step"
    | "sleep"
    | "log"
    | "save"
    | "progress"
    | "fail"
    | "release"
  >,
  api.TypedJobHandler<never, never>,
  Pick<
    api.TypedQueue<never, never>,
    | "result"
    | "signal"
    | "work"
    | "name"
    | "create"
    | "alter"
    | "show"
    | "pause"
    | "resume"
    | "delete"
    | "put"
    | "putMany"
    | "job"
    | "steps"
    | "timeline"
    | "rerun"
    | "peek"
    | "cancel"
    | "retry"
    | "move"
    | "purge"
  >,
  Pick<api.TypedStream<never>, "send" | "result" | "cancel" | "end">,
  Pick<api.TypedSubscribeOptions, "onInvalid" | "group" | "onLost" | "signal">,
  Pick<api.TypedSubscription<never>, "invalid" | "lost" | "ended" | "close">,
  Pick<
    api.TypedTransaction<never>,
    "untyped" | "queue" | "done" | "id" | "token" | "delete" | "put" | "compare" | "call"
  >,
  Pick<
    api.ClusterError,
    "name" | "code" | "retryable" | "details" | "toJSON" | "message" | "stack" | "cause"
  >,
  api.ErrorCode,
  Pick<api.ErrorData, "code" | "message" | "retryable" | "details">,
  Pick<api.Address, "host" | "port">,
  api.ClusterId,
  api.Json,
  api.JsonObject,
  api.Millis,
  api.NodeId,
  api.Sendable,
  Pick<api.Advance, "type" | "revisions">,
  api.Command,
  api.CommandBody,
  api.CommandResult,
  Pick<
    api.CommandResults,
    | "put"
    | "delete"
    | "cas"
    | "transaction"
    | "session-open"
    | "session-close"
    | "lease-grant"
    | "lease-revoke"
    | "keep-alive"
    | "lock-acquire"
    | "lock-release"
    | "compact"
    | "advance"
    | "expire"
  >,
  Pick<api.Compact, "type" | "revision">,
  Pick<api.Compare, "key" | "target" | "operator" | "operand">,
  Pick<api.CompareAndSet, "type" | "key" | "expect" | "value" | "lease">,
  Pick<api.CompareAndSetResult, "type" | "succeeded" | "entry">,
  api.CompareTarget,
  Pick<api.Delete, "type" | "key" | "prefix">,
  Pick<api.DeleteEvent, "type" | "key" | "revision">,
  Pick<api.DeleteResult, "type" | "deleted">,
  Pick<api.DoneResult, "type" | "changed">,
  Pick<api.Expire, "type" | "leases" | "sessions">,
  Pick<api.Expired, "id" | "counter">,
  Pick<api.Get, "type" | "key">,
  Pick<api.GetResult, "type" | "entry">,
  Pick<api.KeepAlive, "type" | "leases" | "sessions">,
  Pick<api.KeepAliveResult, "type" | "lost">,
  Pick<api.LeaseGrant, "type" | "ttlMs" | "drawnId">,
  Pick<api.LeaseResult, "type" | "lease" | "ttlMs">,
  Pick<api.LeaseRevoke, "type" | "lease">,
  Pick<api.List, "type" | "prefix" | "limit">,
  Pick<api.ListResult, "type" | "entries" | "more">,
  Pick<api.LockAcquire, "type" | "name" | "lease" | "wait">,
  Pick<api.LockRelease, "type" | "name" | "lease">,
  Pick<api.LockResult, "type" | "name" | "key" | "state" | "token" | "ahead" | "holder">,
  api.Operation,
  api.OperationResult,
  api.Outcome,
  api.OutcomeOf<never>,
  Pick<api.Put, "type" | "key" | "value" | "lease">,
  Pick<
    api.PutEvent,
    "type" | "key" | "revision" | "value" | "createRevision" | "version" | "lease"
  >,
  Pick<api.PutResult, "type" | "createRevision" | "version">,
  Pick<api.RequestId, "session" | "sequence" | "acknowledged">,
  Pick<api.SessionClose, "type" | "session">,
  Pick<api.SessionOpen, "type" | "ttlMs" | "drawnId">,
  Pick<api.SessionResult, "type" | "session" | "ttlMs">,
  Pick<api.Transaction, "type" | "if" | "then" | "else">,
  Pick<api.TransactionResult, "type" | "succeeded" | "results">,
  Pick<
    client.ClusterClient,
    | "cluster"
    | "member"
    | "kv"
    | "call"
    | "query"
    | "use"
    | "stream"
    | "offer"
    | "onNotify"
    | "lock"
    | "lease"
    | "members"
    | "watch"
    | "close"
    | "publish"
    | "publishAndWait"
    | "flush"
    | "subscribe"
    | "notify"
    | "queue"
    | "queues"
    | "schedule"
    | "schedules"
    | "transact"
  >,
  Pick<client.ConnectOptions, "clusterip" | "timeoutMs" | "token" | "context">,
  client.Handler,
  client.Handlers,
  Pick<client.Offer, "ended" | "withdraw">,
  Pick<client.OfferOptions, "concurrency" | "schemas" | "transactional">,
  Pick<client.ServingWorker, "advertise" | "withdraw">,
  Pick<client.WorkerOptions, "onStart" | "transactional">,
  Pick<client.CacheOptions, "ttlMs" | "key" | "on" | "shared">,
  Pick<
    client.CallContext,
    | "service"
    | "from"
    | "deadline"
    | "signal"
    | "isAbandoned"
    | "trace"
    | "traceparent"
    | "tracestate"
    | "principal"
    | "client"
    | "publish"
    | "call"
    | "branch"
    | "enlist"
    | "stream"
    | "incoming"
    | "forward"
    | "abandon"
  >,
  Pick<
    client.CallOptions,
    | "tx"
    | "node"
    | "timeoutMs"
    | "signal"
    | "key"
    | "idempotent"
    | "trace"
    | "traceparent"
    | "tracestate"
  >,
  Pick<client.CallRequest, "service" | "body" | "options">,
  Pick<
    client.HandleOptions,
    "concurrency" | "queue" | "schema" | "cache" | "subscribe" | "transactional"
  >,
  Pick<client.Middleware, "call" | "handle">,
  Pick<client.QueryAnswer, "node" | "name" | "reply" | "error">,
  client.QueryOptions,
  Pick<client.ServiceFeatures, "schema" | "cache" | "subscribe">,
  client.ServiceHandler,
  Pick<
    client.StreamOptions,
    | "traceparent"
    | "tx"
    | "node"
    | "key"
    | "idempotent"
    | "trace"
    | "tracestate"
    | "idleMs"
    | "timeoutMs"
    | "signal"
  >,
  Pick<client.Stream, "result" | "send" | "end" | "cancel">,
  Pick<client.StreamLimits, "idleMs" | "timeoutMs" | "signal">,
  client.ClusterEvent,
  client.EventListener,
  client.MemberChange,
  client.MemberRole,
  Pick<
    client.MembersView,
    "cluster" | "master" | "term" | "masterSince" | "time" | "stateIn" | "members"
  >,
  Pick<
    client.MemberView,
    | "id"
    | "name"
    | "address"
    | "state"
    | "role"
    | "tags"
    | "services"
    | "since"
    | "superseded"
    | "removed"
    | "undialable"
    | "outOfReach"
    | "roundTripMs"
  >,
  client.NodeEvent,
  client.ProgramChange,
  Pick<
    client.ProgramView,
    | "program"
    | "app"
    | "release"
    | "services"
    | "state"
    | "reason"
    | "description"
    | "group"
    | "http"
    | "exposedAt"
    | "copy"
    | "configuredWorkers"
    | "scaledWorkers"
    | "waiting"
    | "workers"
  >,
  Pick<
    client.TrafficView,
    | "proxy"
    | "requests"
    | "statuses"
    | "inFlight"
    | "requestsPerSecond"
    | "errorsPerSecond"
    | "p50Ms"
    | "p99Ms"
  >,
  client.WorkerState,
  Pick<
    client.WorkerView,
    | "worker"
    | "state"
    | "pid"
    | "restarts"
    | "sinceMs"
    | "busy"
    | "concurrency"
    | "calls"
    | "version"
    | "memoryBytes"
    | "cpuMs"
  >,
  Pick<client.AskOptions, "signal" | "timeoutMs" | "traceparent">,
  client.KeyEvent,
  Pick<client.KeyValue, "key" | "value" | "createRevision" | "modRevision" | "version" | "lease">,
  Pick<
    client.KvClient,
    "get" | "list" | "put" | "delete" | "compareAndSet" | "transaction" | "watch" | "apply"
  >,
  Pick<client.Lease, "id" | "ttlMs" | "lost" | "signal" | "isHeld" | "revoke" | "lose">,
  Pick<
    client.ListKeysOptions,
    "limit" | "after" | "revision" | "stale" | "signal" | "timeoutMs" | "traceparent"
  >,
  Pick<client.Lock, "name" | "token" | "lease" | "lost" | "signal" | "isHeld" | "release">,
  Pick<client.LockOptions, "ttlMs" | "marginMs" | "wait" | "timeoutMs" | "signal">,
  Pick<client.ReadKeyOptions, "revision" | "stale" | "signal" | "timeoutMs" | "traceparent">,
  Pick<client.WatchBatch, "events" | "nextRevision">,
  Pick<client.EventAccess, "publish" | "publishAndWait" | "flush" | "subscribe" | "notify">,
  Pick<client.PublishOptions, "traceparent" | "timeoutMs">,
  Pick<client.SubscribeOptions, "group" | "onLost" | "signal">,
  Pick<client.Subscription, "lost" | "ended" | "close">,
  Pick<client.TopicEvent, "topic" | "body" | "traceparent">,
  client.TopicHandler,
  Pick<
    client.ChildJob,
    "queue" | "body" | "id" | "key" | "priority" | "delayMs" | "at" | "ttlMs" | "group" | "reuseId"
  >,
  Pick<
    client.Job,
    | "queue"
    | "body"
    | "signal"
    | "step"
    | "sleep"
    | "waitFor"
    | "children"
    | "log"
    | "save"
    | "progress"
    | "done"
    | "fail"
    | "release"
    | "dead"
    | "traceparent"
    | "key"
    | "suspect"
    | "id"
    | "token"
    | "attempt"
    | "transactional"
    | "onePhase"
    | "replies"
    | "checkpoint"
    | "group"
    | "dedupId"
    | "principal"
    | "replyQueues"
    | "schedule"
  >,
  client.JobFilter,
  Pick<
    client.Queue,
    | "name"
    | "create"
    | "alter"
    | "show"
    | "pause"
    | "resume"
    | "delete"
    | "put"
    | "putMany"
    | "result"
    | "job"
    | "steps"
    | "timeline"
    | "signal"
    | "rerun"
    | "peek"
    | "cancel"
    | "retry"
    | "move"
    | "purge"
    | "work"
  >,
  Pick<client.QueueAccess, "queue" | "queues" | "schedule" | "schedules">,
  Pick<client.QueueWorker, "closed" | "close">,
  Pick<client.Schedule, "name" | "set" | "show" | "run" | "pause" | "resume" | "remove">,
  Pick<client.StepOptions, "attempts" | "backoffMs">,
  Pick<client.WaitOptions, "signal" | "timeoutMs">,
  Pick<client.WorkOptions, "concurrency" | "onError" | "onFailure">,
  Pick<client.ChildOutcome, "id" | "state" | "result" | "error">,
  client.DeadReason,
  Pick<
    client.Delivery,
    | "id"
    | "token"
    | "attempt"
    | "suspect"
    | "transactional"
    | "onePhase"
    | "replies"
    | "checkpoint"
    | "workflow"
    | "body"
    | "key"
    | "group"
    | "dedupId"
    | "principal"
    | "replyQueues"
    | "traceparent"
    | "schedule"
  >,
  Pick<client.EnqueuedJob, "id" | "duplicate">,
  Pick<client.JobAttempt, "startedAt" | "endedAt" | "outcome" | "consumer" | "member" | "error">,
  Pick<client.JobEffects, "if" | "keys" | "jobs">,
  Pick<
    client.JobInfo,
    | "id"
    | "state"
    | "priority"
    | "createdAt"
    | "at"
    | "failures"
    | "crashes"
    | "losses"
    | "reason"
    | "error"
    | "progress"
    | "checkpoint"
    | "result"
    | "body"
    | "key"
    | "group"
    | "dedupId"
    | "principal"
    | "replyQueues"
    | "traceparent"
    | "schedule"
  >,
  client.JobObstacle,
  Pick<
    client.JobOptions,
    "id" | "key" | "priority" | "delayMs" | "at" | "ttlMs" | "group" | "reuseId"
  >,
  Pick<client.JobPage, "jobs" | "next">,
  Pick<
    client.JobPayload,
    "body" | "key" | "group" | "dedupId" | "principal" | "replyQueues" | "traceparent" | "schedule"
  >,
  Pick<client.JobReference, "queue" | "id">,
  Pick<client.JobSignal, "signal" | "value" | "at" | "principal">,
  client.JobState,
  Pick<
    client.JobTimeline,
    "id" | "attempts" | "log" | "signals" | "waits" | "obstacle" | "cancelled" | "parent"
  >,
  Pick<
    client.NewJob,
    "body" | "id" | "key" | "priority" | "delayMs" | "at" | "ttlMs" | "group" | "reuseId"
  >,
  client.NewStep,
  Pick<
    client.QueueInfo,
    | "name"
    | "options"
    | "paused"
    | "durable"
    | "counts"
    | "totals"
    | "bytes"
    | "historyBytes"
    | "oldestAgeMs"
    | "consumers"
    | "problem"
  >,
  Pick<
    client.QueueOptions,
    | "attempts"
    | "backoffMs"
    | "maxBackoffMs"
    | "runTimeoutMs"
    | "leaseMs"
    | "dedupWindowMs"
    | "unique"
    | "keepResultsMs"
    | "keepResultsBytes"
    | "concurrency"
    | "rate"
    | "to"
    | "topics"
    | "transactional"
    | "onePhase"
    | "replies"
    | "maxJobs"
    | "maxBytes"
    | "maxIds"
    | "historyMs"
    | "historyBytes"
    | "groupConcurrency"
    | "groupRate"
  >,
  client.RecordContent,
  Pick<
    client.ScheduleInfo,
    | "name"
    | "paused"
    | "next"
    | "runs"
    | "misses"
    | "lastRun"
    | "lastMiss"
    | "problem"
    | "queue"
    | "body"
    | "cron"
    | "timeZone"
    | "everyMs"
    | "missed"
    | "overlap"
    | "priority"
  >,
  Pick<
    client.ScheduleOptions,
    "queue" | "body" | "cron" | "timeZone" | "everyMs" | "missed" | "overlap" | "priority"
  >,
  Pick<client.StepError, "message" | "name" | "code" | "stack">,
  Pick<client.StepPage, "records" | "next">,
  client.StepRecord,
  Pick<
    client.DistributedTransaction,
    "id" | "token" | "call" | "compare" | "put" | "delete" | "queue" | "done"
  >,
  Pick<client.TransactionAccess, "transact">,
  Pick<client.TransactOptions, "timeoutMs" | "idempotencyId" | "deferLog" | "traceparent">,
  client.TransactResult<never>,
  Pick<client.SavepointPool, "options" | "connect" | "getConnection" | "end">,
  Pick<client.EnlistOptions, "isolation">,
  client.IsolationLevel,
  Pick<client.ParticipantHooks, "prepare" | "commit" | "abort" | "recover">,
  Pick<client.TransactionalOptions, "transactional">,
  Pick<client.SqlResult, "rows" | "rowCount">,
  Pick<client.SqlSession, "query">,
  Pick<
    client.Contract<never, never, never>,
    "services" | "queues" | "topics" | "bind" | "handlers" | "handler" | "jobHandler"
  >,
  client.InputOf<never>,
  client.OutputOf<never>,
  client.Schema,
  client.Typed<never, never>,
  Pick<
    client.TypedContext<never>,
    | "untyped"
    | "incoming"
    | "publish"
    | "forward"
    | "signal"
    | "traceparent"
    | "trace"
    | "tracestate"
    | "principal"
    | "service"
    | "from"
    | "deadline"
    | "isAbandoned"
    | "client"
    | "branch"
    | "enlist"
    | "abandon"
    | "stream"
    | "call"
  >,
  client.TypedEvent<never, never>,
  client.TypedHandler<never, never>,
  client.TypedHandlers<never>,
  Pick<
    client.TypedJob<never, never>,
    | "untyped"
    | "done"
    | "waitFor"
    | "children"
    | "signal"
    | "traceparent"
    | "key"
    | "suspect"
    | "dead"
    | "body"
    | "id"
    | "token"
    | "attempt"
    | "transactional"
    | "onePhase"
    | "replies"
    | "checkpoint"
    | "group"
    | "dedupId"
    | "principal"
    | "replyQueues"
    | "schedule"
    | "queue"
    | "step"
    | "sleep"
    | "log"
    | "save"
    | "progress"
    | "fail"
    | "release"
  >,
  client.TypedJobHandler<never, never>,
  Pick<
    client.TypedQueue<never, never>,
    | "result"
    | "signal"
    | "work"
    | "name"
    | "create"
    | "alter"
    | "show"
    | "pause"
    | "resume"
    | "delete"
    | "put"
    | "putMany"
    | "job"
    | "steps"
    | "timeline"
    | "rerun"
    | "peek"
    | "cancel"
    | "retry"
    | "move"
    | "purge"
  >,
  Pick<client.TypedStream<never>, "send" | "result" | "cancel" | "end">,
  Pick<client.TypedSubscribeOptions, "onInvalid" | "group" | "onLost" | "signal">,
  Pick<client.TypedSubscription<never>, "invalid" | "lost" | "ended" | "close">,
  Pick<
    client.TypedTransaction<never>,
    "untyped" | "queue" | "done" | "id" | "token" | "delete" | "put" | "compare" | "call"
  >,
  Pick<
    client.ClusterError,
    "name" | "code" | "retryable" | "details" | "toJSON" | "message" | "stack" | "cause"
  >,
  client.ErrorCode,
  Pick<client.ErrorData, "code" | "message" | "retryable" | "details">,
  Pick<client.Address, "host" | "port">,
  client.ClusterId,
  client.Json,
  client.JsonObject,
  client.Millis,
  client.NodeId,
  client.Sendable,
  Pick<client.Advance, "type" | "revisions">,
  client.Command,
  client.CommandBody,
  client.CommandResult,
  Pick<
    client.CommandResults,
    | "put"
    | "delete"
    | "cas"
    | "transaction"
    | "session-open"
    | "session-close"
    | "lease-grant"
    | "lease-revoke"
    | "keep-alive"
    | "lock-acquire"
    | "lock-release"
    | "compact"
    | "advance"
    | "expire"
  >,
  Pick<client.Compact, "type" | "revision">,
  Pick<client.Compare, "key" | "target" | "operator" | "operand">,
  Pick<client.CompareAndSet, "type" | "key" | "expect" | "value" | "lease">,
  Pick<client.CompareAndSetResult, "type" | "succeeded" | "entry">,
  client.CompareTarget,
  Pick<client.Delete, "type" | "key" | "prefix">,
  Pick<client.DeleteEvent, "type" | "key" | "revision">,
  Pick<client.DeleteResult, "type" | "deleted">,
  Pick<client.DoneResult, "type" | "changed">,
  Pick<client.Expire, "type" | "leases" | "sessions">,
  Pick<client.Expired, "id" | "counter">,
  Pick<client.Get, "type" | "key">,
  Pick<client.GetResult, "type" | "entry">,
  Pick<client.KeepAlive, "type" | "leases" | "sessions">,
  Pick<client.KeepAliveResult, "type" | "lost">,
  Pick<client.LeaseGrant, "type" | "ttlMs" | "drawnId">,
  Pick<client.LeaseResult, "type" | "lease" | "ttlMs">,
  Pick<client.LeaseRevoke, "type" | "lease">,
  Pick<client.List, "type" | "prefix" | "limit">,
  Pick<client.ListResult, "type" | "entries" | "more">,
  Pick<client.LockAcquire, "type" | "name" | "lease" | "wait">,
  Pick<client.LockRelease, "type" | "name" | "lease">,
  Pick<client.LockResult, "type" | "name" | "key" | "state" | "token" | "ahead" | "holder">,
  client.Operation,
  client.OperationResult,
  client.Outcome,
  client.OutcomeOf<never>,
  Pick<client.Put, "type" | "key" | "value" | "lease">,
  Pick<
    client.PutEvent,
    "type" | "key" | "revision" | "value" | "createRevision" | "version" | "lease"
  >,
  Pick<client.PutResult, "type" | "createRevision" | "version">,
  Pick<client.RequestId, "session" | "sequence" | "acknowledged">,
  Pick<client.SessionClose, "type" | "session">,
  Pick<client.SessionOpen, "type" | "ttlMs" | "drawnId">,
  Pick<client.SessionResult, "type" | "session" | "ttlMs">,
  Pick<client.Transaction, "type" | "if" | "then" | "else">,
  Pick<client.TransactionResult, "type" | "succeeded" | "results">,
  Pick<
    testing.TestCluster,
    | "address"
    | "env"
    | "web"
    | "cluster"
    | "member"
    | "kv"
    | "call"
    | "query"
    | "use"
    | "stream"
    | "offer"
    | "onNotify"
    | "lock"
    | "lease"
    | "members"
    | "watch"
    | "close"
    | "publish"
    | "publishAndWait"
    | "flush"
    | "subscribe"
    | "notify"
    | "queue"
    | "queues"
    | "schedule"
    | "schedules"
    | "transact"
  >,
  Pick<testing.TestClusterOptions, "services" | "resources" | "env">,
  testing.Supplied,
  Pick<
    testing.JobScenario,
    "signals" | "children" | "cancelAt" | "attempts" | "queue" | "key" | "group" | "timeoutMs"
  >,
  Pick<
    testing.JobRun,
    | "state"
    | "result"
    | "errors"
    | "runs"
    | "steps"
    | "sleeps"
    | "timeouts"
    | "children"
    | "keys"
    | "log"
    | "elapsedMs"
  >,
  Pick<testing.HandlerRun, "result" | "error">,
  Pick<
    testing.FakeCluster,
    "client" | "calls" | "events" | "jobs" | "runHandler" | "runJob" | "close"
  >,
];

export const VALUES = [
  "CODES",
  "ClusterError",
  "Node",
  "connect",
  "defineContract",
  "join",
  "savepointConnection",
  "savepointPool",
  "serve",
  "typeOnly",
];

export const OTHER_VALUES = {
  "lib/connect/mod.ts": [
    "CODES",
    "ClusterError",
    "connect",
    "defineContract",
    "savepointConnection",
    "savepointPool",
    "serve",
    "typeOnly",
  ],
  "lib/testing/mod.ts": ["fakeCluster", "startCluster"],
};

export const CODES = [
  "UNKNOWN_SERVICE",
  "NO_ROUTE",
  "UNKNOWN_MEMBER",
  "UNKNOWN_TYPE",
  "BAD_MESSAGE",
  "BAD_REQUEST",
  "TOO_LARGE",
  "PROTOCOL_MISMATCH",
  "OTHER_CLUSTER",
  "ENGINE_MISMATCH",
  "NOT_SUPPORTED",
  "NAME_TAKEN",
  "ADDRESS_TAKEN",
  "SELF",
  "NOT_A_MEMBER",
  "REMOVED",
  "NO_CLUSTER",
  "UNREACHABLE",
  "TIMEOUT",
  "CANCELLED",
  "OVERLOADED",
  "SHUTTING_DOWN",
  "HANDLER_FAILED",
  "UNAVAILABLE",
  "WORKER_LOST",
  "RELOAD_FAILED",
  "CIRCUIT_OPEN",
  "NOT_PERMITTED",
  "SECURED",
  "NOT_SECURED",
  "UNAUTHENTICATED",
  "FORBIDDEN",
  "TOKEN_INVALID",
  "TOKEN_EXPIRED",
  "TOKEN_USED_UP",
  "WRONG_AUTHORITY",
  "CERTIFICATE_EXPIRED",
  "CERTIFICATE_NOT_YET_VALID",
  "IDENTITY_MISMATCH",
  "IDENTITY_TAKEN",
  "AUTHORITY_LOCKED",
  "NOT_MASTER",
  "RUNS_ELSEWHERE",
  "DIVERGED",
  "NEWER_CLUSTER",
  "NOT_READY",
  "STORE_FAILED",
  "NO_QUORUM",
  "COMPACTED",
  "FUTURE_REVISION",
  "LOCKED",
  "ID_TAKEN",
  "LEASE_NOT_FOUND",
  "SESSION_EXPIRED",
  "STALE_SEQUENCE",
  "DUPLICATE_KEY",
  "NO_SPACE",
  "QUEUE_NOT_FOUND",
  "QUEUE_EXISTS",
  "QUEUE_IN_USE",
  "QUEUE_FULL",
  "JOB_NOT_FOUND",
  "JOB_FAILED",
  "SCHEDULE_NOT_FOUND",
  "NOT_HELD",
  "COMPARE_FAILED",
  "REJECT",
  "TX_ABORTED",
  "TX_UNKNOWN",
  "APP_NOT_FOUND",
  "ROLLOUT_CONFLICT",
  "ROLLOUT_FAILED",
  "FAILED",
  "TOO_MANY",
];

export const FLAGS = {
  "":
    "--myport --clusterip --makeMasterOnError --expect --host --advertise --name --tag --data --force-new-cluster --services --deploys --isolate --isolate-path --proxy-listen --proxy-advertise --tcp-host --app-log-size --app-log-age --resources --volatile-transactions --profile --log --http --http-name --trace --observer --drain-timeout --fatal-exit-code --state --state-ca --state-cert --state-key --state-user --state-password-file --queues --secure --token --new-admin-token --insecure --version --help",
  "init": "--from --domain --file --project --profile --env-file --help",
  "dev": "--myport --http --web-port --skip-install --migrate --resources --help",
  "machine": "",
  "certs": "--help",
  "certs list": "--clusterip --json --timeout --token --context --help",
  "certs setup":
    "--email --directory --directory-ca --reset --clusterip --json --timeout --token --context --help",
  "postgres": "",
  "secret": "--help",
  "secret set": "--detach --clusterip --json --timeout --token --context --help",
  "secret import": "--detach --clusterip --json --timeout --token --context --help",
  "secret list": "--clusterip --json --timeout --token --context --help",
  "secret delete": "--detach --clusterip --json --timeout --token --context --help",
  "deploy":
    "--message --environment --dry-run --force --approve --volume-on --image --pull --builder --clusterip --json --timeout --file --project --profile --env-file --prune --allow-empty --allow-change --replace-secrets --token --context --help",
  "backups": "--help",
  "backups list": "--clusterip --json --timeout --token --context --help",
  "backups setup":
    "--every --keep-hourly --keep-daily --keep-weekly --keep-archive --new --sftp-key --sftp-hosts --clusterip --json --timeout --token --context --help",
  "backups run": "--clusterip --json --timeout --token --context --help",
  "backups verify": "--at --backup --clusterip --json --timeout --token --context --help",
  "backups forget": "--clusterip --json --timeout --token --context --help",
  "backups off": "--clusterip --json --timeout --token --context --help",
  "alerts": "--help",
  "alerts list": "--clusterip --json --timeout --token --context --help",
  "alerts add":
    "--heartbeat --kind --ca --replace --clusterip --json --timeout --token --context --help",
  "alerts test": "--clusterip --json --timeout --token --context --help",
  "alerts remove": "--clusterip --json --timeout --token --context --help",
  "alerts silence": "--clusterip --json --timeout --token --context --help",
  "status": "--verbose --cluster --clusterip --json --timeout --token --context --help",
  "logs":
    "--follow --lines --since --until --grep --ignore-case --run --project --node --clusterip --json --timeout --token --context --help",
  "console": "--port --print --clusterip --json --timeout --token --context --help",
  "releases": "--project --clusterip --json --timeout --token --context --help",
  "rollback": "--cancel --clusterip --json --timeout --token --context --help",
  "exec": "--program --node --tty --detach --stop --clusterip --json --token --context --help",
  "tunnel": "--to --node --clusterip --json --token --context --help",
  "volume": "--help",
  "volume list": "--clusterip --json --timeout --token --context --help",
  "volume move": "--from --force --clusterip --json --timeout --token --context --help",
  "volume restore": "--at --backup --to --clusterip --json --timeout --token --context --help",
  "volume adopt": "--previous --copy --force --clusterip --json --timeout --token --context --help",
  "volume delete": "--node --previous --copy --clusterip --json --timeout --token --context --help",
  "disk": "--node --clusterip --json --timeout --token --context --help",
  "prune": "--keep --logs --caches --node --clusterip --json --timeout --token --context --help",
  "maintenance": "--off --clusterip --json --timeout --token --context --help",
  "undeploy": "",
  "ps": "--project --node --watch --clusterip --json --timeout --token --context --help",
  "scale": "--rolling --node --clusterip --json --timeout --token --context --help",
  "reload": "--config --all --node --clusterip --json --timeout --token --context --help",
  "restart": "--rolling --group --node --clusterip --json --timeout --token --context --help",
  "stop": "--group --node --clusterip --json --timeout --token --context --help",
  "start": "--group --node --clusterip --json --timeout --token --context --help",
  "serve":
    "--config --workers --concurrency --queue --plain --daemon --web --health --web-host --web-cert --web-key --trusted-proxy --access-log --max-memory --group --fenced --cwd --env --env-file --allow --send-ahead --start-timeout --stop-timeout --min-healthy --replace --myport --clusterip --host --advertise --name --tag --data --deploys --isolate --isolate-path --proxy-listen --proxy-advertise --tcp-host --app-log-size --app-log-age --resources --profile --log --http --http-name --trace --drain-timeout --fatal-exit-code --state --state-ca --state-cert --state-key --state-user --state-password-file --queues --token --new-admin-token --insecure --context --help",
  "groups": "--clusterip --json --timeout --token --context --help",
  "members": "--state --tag --all --watch --clusterip --json --timeout --token --context --help",
  "health": "--wait --may-fail --copies --clusterip --json --timeout --token --context --help",
  "top": "--once --clusterip --json --timeout --token --context --help",
  "watch": "--clusterip --json --timeout --token --context --help",
  "why": "--clusterip --json --timeout --token --context --help",
  "rtt": "--clusterip --json --timeout --token --context --help",
  "login": "--clusterip --name --json --timeout --token --context --help",
  "context": "--delete --json --help",
  "token": "--help",
  "token create":
    "--voter --join --role --uses --expires --note --clusterip --json --timeout --token --context --help",
  "token list": "--clusterip --json --timeout --token --context --help",
  "token revoke": "--clusterip --json --timeout --token --context --help",
  "role": "--delete --clusterip --json --timeout --token --context --help",
  "ca": "--export --rotate --stolen --over --clusterip --json --timeout --token --context --help",
  "drain": "--undo --clusterip --json --timeout --token --context --help",
  "transfer": "--clusterip --json --timeout --token --context --help",
  "leave": "--clusterip --restart --json --timeout --force --token --context --help",
  "remove": "--clusterip --json --timeout --force --token --context --help",
  "backup": "--stale --clusterip --json --timeout --token --context --help",
  "restore":
    "--data --from --at --backup --cluster --map --sftp-key --sftp-hosts --dry-run --json --help",
  "resume": "--force --clusterip --json --timeout --token --context --help",
  "queue": "--help",
  "queue create":
    "--to --transactional --one-phase --replies --topics --attempts --backoff --max-backoff --concurrency --rate --run-timeout --lease --dedup-window --unique --keep-results --keep-results-bytes --history --history-bytes --group-concurrency --group-rate --max-jobs --max-bytes --max-ids --clusterip --json --timeout --token --context --help",
  "queue list": "--clusterip --json --timeout --token --context --help",
  "queue show": "--clusterip --json --timeout --token --context --help",
  "queue alter":
    "--to --transactional --one-phase --replies --topics --attempts --backoff --max-backoff --concurrency --rate --run-timeout --lease --dedup-window --unique --keep-results --keep-results-bytes --history --history-bytes --group-concurrency --group-rate --max-jobs --max-bytes --max-ids --clusterip --json --timeout --token --context --help",
  "queue pause": "--clusterip --json --timeout --token --context --help",
  "queue resume": "--clusterip --json --timeout --token --context --help",
  "queue delete": "--force --clusterip --json --timeout --token --context --help",
  "queue put":
    "--id --reuse-id --group --key --priority --delay --at --ttl --wait --lines --clusterip --json --timeout --token --context --help",
  "queue work":
    "--concurrency --drain-timeout --clusterip --json --timeout --token --context --help",
  "queue peek":
    "--state --dead --limit --after --since --reverse --clusterip --json --timeout --token --context --help",
  "queue job": "--clusterip --json --timeout --token --context --help",
  "queue signal": "--id --clusterip --json --timeout --token --context --help",
  "queue cancel": "--kill --clusterip --json --timeout --token --context --help",
  "queue retry":
    "--state --dead --from --restart --clusterip --json --timeout --token --context --help",
  "queue move": "--state --dead --clusterip --json --timeout --token --context --help",
  "queue purge": "--state --dead --clusterip --json --timeout --token --context --help",
  "queue schema": "--help",
  "queue migrate": "--clusterip --json --timeout --token --context --help",
  "schedule": "--help",
  "schedule set":
    "--queue --cron --tz --every --missed --overlap --priority --clusterip --json --timeout --token --context --help",
  "schedule list": "--clusterip --json --timeout --token --context --help",
  "schedule show": "--clusterip --json --timeout --token --context --help",
  "schedule run": "--clusterip --json --timeout --token --context --help",
  "schedule pause": "--clusterip --json --timeout --token --context --help",
  "schedule resume": "--clusterip --json --timeout --token --context --help",
  "schedule remove": "--clusterip --json --timeout --token --context --help",
  "kv": "--help",
  "kv get": "--revision --stale --clusterip --json --timeout --token --context --help",
  "kv put": "--text --json-value --lease --clusterip --json --timeout --token --context --help",
  "kv del": "--prefix --clusterip --json --timeout --token --context --help",
  "kv cas":
    "--revision --absent --text --json-value --clusterip --json --timeout --token --context --help",
  "kv list":
    "--keys --limit --revision --stale --clusterip --json --timeout --token --context --help",
  "kv watch": "--prefix --from --clusterip --json --timeout --token --context --help",
  "kv txn": "--clusterip --json --timeout --token --context --help",
  "kv export":
    "--prefix --live --revision --stale --clusterip --json --timeout --token --context --help",
  "kv import": "--clusterip --json --timeout --token --context --help",
  "lock": "--ttl --try --timeout --clusterip --json --token --context --help",
  "locks": "--clusterip --json --timeout --token --context --help",
  "leases": "--clusterip --json --timeout --token --context --help",
  "run": "--on-master --clusterip --json --token --context --help",
  "call":
    "--any --key --idempotent --stream --input --idle --clusterip --json --timeout --token --context --help",
  "query": "--clusterip --json --timeout --token --context --help",
  "services": "--clusterip --json --timeout --token --context --help",
  "stats": "--node --clusterip --json --timeout --token --context --help",
  "policy": "--help",
  "policy set": "--clusterip --json --timeout --token --context --help",
  "policy get": "--clusterip --json --timeout --token --context --help",
  "policy list": "--clusterip --json --timeout --token --context --help",
  "policy del": "--clusterip --json --timeout --token --context --help",
  "route": "--help",
  "route set": "--clusterip --json --timeout --token --context --help",
  "route get": "--clusterip --json --timeout --token --context --help",
  "route list": "--clusterip --json --timeout --token --context --help",
  "route del": "--clusterip --json --timeout --token --context --help",
  "tx": "--help",
  "tx list": "--clusterip --json --timeout --token --context --help",
  "tx show": "--clusterip --json --timeout --token --context --help",
  "tx abort": "--clusterip --json --timeout --token --context --help",
  "tx in-doubt": "--clusterip --json --timeout --token --context --help",
  "tx resolve": "--clusterip --json --timeout --token --context --help",
  "tx forget": "--clusterip --json --timeout --token --context --help",
  "publish": "--wait --lines --clusterip --json --timeout --token --context --help",
  "subscribe": "--group --count --clusterip --json --timeout --token --context --help",
  "sandbox": "--resources --help",
  "schema": "--help",
  "rehearse":
    "--nodes --seed --profile --loss --latency --for --kill --off --stop --slow --leave --join --partition --cut --svg --json --help",
  "completions": "--help",
  "version": "--json --help",
  "help": "--help",
};
