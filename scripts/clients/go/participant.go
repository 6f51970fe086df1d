package muster

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"sync"
	"sync/atomic"
	"time"
)

const (
	branchService   = "muster.branch"
	branchDatabases = 8 // their number is one digit of a gid

	// joiningCapability is listed by a worker that serves streams in transactions.
	joiningCapability = "transactions-0.5"
)

var (
	gidPattern       = regexp.MustCompile(`^[0-9a-z_-]{1,64}$`)
	jobResultPattern = regexp.MustCompile(`^[0-9a-f]+$`)
	resourcePattern  = regexp.MustCompile(`^[A-Za-z0-9][\w.-]{0,63}$`)
	// branchErrorPattern matches a write that sealSession has stopped, and a BeginTx of a wrapped lib/pq.
	branchErrorPattern = regexp.MustCompile(`in a read-only transaction|unexpected transaction status`)
)

// ParticipantHooks run two-phase commit for state that handlers stage under Branch(ctx). Commit and
// Abort are repeated until they succeed, and must accept an unknown branch.
type ParticipantHooks interface {
	// Prepare makes the staged work survive a crash. An error aborts the transaction.
	Prepare(branch string) error
	Commit(branch string) error
	Abort(branch string) error
	// Recover lists the prepared branches.
	Recover() ([]string, error)
}

// A ServeOption changes how Serve and Client.Serve offer services.
type ServeOption func(*peer)

// Transactional lets the handlers take part in distributed transactions. hooks is nil if they only
// use Enlist.
func Transactional(hooks ParticipantHooks) ServeOption {
	return func(p *peer) { p.participant = &participant{hooks: hooks, branches: map[string]*branch{}} }
}

// Enlist returns the connection to a PostgreSQL, MySQL or MariaDB resource that belongs to the
// handler's transaction. The handler must not begin, commit, roll back or close it.
func Enlist(ctx context.Context, resource string, db *sql.DB) (*sql.Conn, error) {
	return EnlistWith(ctx, resource, db, EnlistOptions{})
}

// EnlistOptions apply to the first enlistment of a resource in a transaction.
type EnlistOptions struct {
	// Isolation is sql.LevelReadCommitted, LevelRepeatableRead, LevelSerializable or LevelDefault.
	Isolation sql.IsolationLevel
}

// EnlistWith is Enlist with options.
func EnlistWith(ctx context.Context, resource string, db *sql.DB, options EnlistOptions) (conn *sql.Conn, err error) {
	call, _ := ctx.Value(callKey{}).(servedCall)
	if tx := ownTx(ctx); tx != nil {
		if err := tx.Join(ctx); err != nil {
			return nil, err
		}
		call.peer, call.branch = tx.worker(), tx.ownBranch()
	}
	if call.branch == nil {
		return nil, &Error{Code: "BAD_REQUEST", Message: "Enlist needs a call in a transaction"}
	}
	call.branch.mutex.Lock()
	defer call.branch.mutex.Unlock()
	err = call.branch.calls.track(resource, func() error {
		conn, err = call.peer.participant.enlist(ctx, call.branch, resource, db, options.Isolation)
		return err
	})
	return conn, err
}

// Branch identifies the handler's part in its transaction. It is "" outside of one.
func Branch(ctx context.Context) string {
	if tx := ownTx(ctx); tx != nil && tx.ownBranch() != nil {
		return tx.ownBranch().id
	}
	if call, _ := ctx.Value(callKey{}).(servedCall); call.branch != nil {
		return call.branch.id
	}
	return ""
}

// SetAbortOnly keeps the handler's transaction, if there is one, from committing.
func SetAbortOnly(ctx context.Context, reason string) {
	if tx := ownTx(ctx); tx != nil {
		tx.fail(reason)
		return
	}
	if call, _ := ctx.Value(callKey{}).(servedCall); call.branch != nil {
		call.branch.calls.fail(reason)
	}
}

// WithoutTransaction returns a handler's context whose nested calls stay outside its transaction.
func WithoutTransaction(ctx context.Context) context.Context {
	if ownTx(ctx) != nil {
		ctx = context.WithValue(ctx, ownTxKey{}, nil)
	}
	call, ok := ctx.Value(callKey{}).(servedCall)
	if !ok {
		return ctx
	}
	call.branch = nil
	return context.WithValue(ctx, callKey{}, call)
}

// isForOwnBranch reports whether a handler that holds a slot may be waiting for this request.
func (p *participant) isForOwnBranch(m message) bool {
	if p == nil || m.Service != branchService {
		return false
	}
	request, _ := As[branchRequest](m.Body, nil)
	p.mutex.Lock()
	defer p.mutex.Unlock()
	b := p.branches[request.Branch]
	return b != nil && b.isOwn.Load() == true
}

// StreamsInTransactions lets a Transactional worker's handlers be called as streams in transactions.
func StreamsInTransactions() ServeOption {
	return func(p *peer) { p.hasTxStreams = true }
}

// TxToken returns the token of the transaction that a handler was called in, or "".
func TxToken(ctx context.Context) string {
	if call, _ := ctx.Value(callKey{}).(servedCall); call.branch != nil {
		return call.tx
	}
	return ""
}

// An ownTransaction is a Tx, which the single file for workers lacks.
type ownTransaction interface {
	Join(context.Context) error
	ownBranch() *branch
	worker() *peer
	fail(reason string)
}

type ownTxKey struct{}

func ownTx(ctx context.Context) ownTransaction {
	tx, _ := ctx.Value(ownTxKey{}).(ownTransaction)
	return tx
}

// A participant holds the branches of one connection to a node.
type participant struct {
	hooks    ParticipantHooks
	dialects sync.Map   // by resource
	mutex    sync.Mutex // guards branches, and their users, ending and voted
	branches map[string]*branch
}

type branch struct {
	id        string
	timeout   time.Duration
	calls     callTracker
	users     int // handlers and requests of the node; the last to leave ends the branch
	ending    string
	voted     bool
	mutex     sync.Mutex // guards databases and onEnd
	databases []*sqlBranch
	onEnd     []func(isCommitted bool)
	isOwn     atomic.Value // true if this worker began the transaction
}

type branchRequest struct{ Op, Branch, Resource, Job, Result, Fingerprint string }

// configure applies the options, and returns what they add to a ready or an offer.
func (p *peer) configure(options []ServeOption) (Fields, error) {
	for _, option := range options {
		option(p)
	}
	if p.participant == nil || p.participant.hooks == nil {
		return nil, nil
	}
	prepared, err := p.participant.hooks.Recover()
	return Fields{"prepared": append([]string{}, prepared...)}, err
}

// enter must see calls in order of arrival, or an abort could overtake the call before it.
func (p *participant) enter(m message) *branch {
	request := branchRequest{Branch: m.Branch}
	if m.Service == branchService {
		request, _ = As[branchRequest](m.Body, nil)
	}
	if p == nil || request.Branch == "" {
		return nil
	}
	p.mutex.Lock()
	defer p.mutex.Unlock()
	b := p.branches[request.Branch]
	if b == nil {
		b = &branch{id: request.Branch, timeout: time.Duration(m.BranchTimeoutMs) * time.Millisecond}
		if b.timeout == 0 {
			b.timeout = longestTransaction
		}
		if request.Op != "" {
			b.calls.failure = "it has lost its work"
		}
		p.branches[b.id] = b
	}
	b.users++
	if request.Op == "prepare" {
		b.voted = true
	} else if request.Op == "commit-job" {
		b.ending = "abort" // of whatever does not commit
	} else if request.Op != "" {
		b.ending = request.Op
	}
	return b
}

// serve runs a call or a request of the node that has entered b, which is nil outside a transaction.
func (p *participant) serve(ctx context.Context, b *branch, m message, handler Handler) (reply any, err error) {
	if b == nil {
		return handler(ctx, m.Body)
	}
	var request branchRequest
	defer func() {
		ending, failure := p.leave(b)
		if err == nil {
			err = failure
		}
		// Only the request that ran the hook may confirm a commit. The node repeats the others.
		if err == nil && request.Op == "commit" && ending != "commit" {
			err = &Error{Code: "UNAVAILABLE", Message: "The branch is busy"}
		}
	}()
	if m.Service != branchService {
		// Cancelling closes the rows that the handler left open, which would block the connection.
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		reply, err = handler(ctx, m.Body)
		return reply, b.explain(err)
	}
	if request, _ = As[branchRequest](m.Body, nil); request.Op == "prepare" {
		return p.prepare(ctx, b)
	}
	if request.Op == "commit-job" {
		return p.commitJob(ctx, b, request)
	}
	return nil, nil
}

// explain adds the likely cause to the error of a read-only transaction, in any language, and to
// one that branchErrorPattern matches.
func (b *branch) explain(err error) error {
	var coded interface{ SQLState() string }
	isReadOnly := errors.As(err, &coded) && coded.SQLState() == "25006"
	if err == nil || !isReadOnly && !branchErrorPattern.MatchString(err.Error()) {
		return err
	}
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if n := len(b.databases); n == 0 || !b.databases[n-1].begun {
		return err
	}
	return fmt.Errorf("%w (%s)", err, branchRule)
}

func (p *participant) enlist(ctx context.Context, b *branch, resource string, db *sql.DB, isolation sql.IsolationLevel) (*sql.Conn, error) {
	if _, ok := setIsolation[isolation]; !ok {
		return nil, errors.New("muster: the isolation level must be read committed, repeatable read or serializable")
	}
	for _, database := range b.databases {
		if database.resource != resource {
			continue
		}
		if isolation != sql.LevelDefault && isolation != database.isolation {
			return nil, fmt.Errorf("muster: %q is already enlisted with another isolation level", resource)
		}
		return database.conn, nil
	}
	gid := fmt.Sprintf("%s_%d", b.id, len(b.databases))
	switch {
	case !gidPattern.MatchString(gid):
		return nil, errors.New("muster: invalid branch id")
	case !resourcePattern.MatchString(resource):
		return nil, errors.New("muster: Enlist needs the name of a resource")
	case len(b.databases) == branchDatabases:
		return nil, fmt.Errorf("muster: a handler can enlist at most %d resources", branchDatabases)
	}
	statements, ok := p.dialects.Load(resource)
	if !ok {
		found, err := dialectOf(ctx, db)
		if err != nil {
			return nil, err
		}
		statements, _ = p.dialects.LoadOrStore(resource, found)
	}
	pooled, err := db.Conn(ctx)
	if err != nil {
		return nil, err
	}
	database := &sqlBranch{gid: gid, resource: resource, dialect: statements.(dialect), pooled: pooled, isolation: isolation, timeout: b.timeout}
	database.lend()
	b.databases = append(b.databases, database)
	return database.conn, database.run(ctx, "begin")
}

func (p *participant) prepare(ctx context.Context, b *branch) ([]Fields, error) {
	if objection := b.calls.close(); objection != "" {
		return nil, &Error{Code: "TX_ABORTED", Message: objection}
	}
	b.mutex.Lock()
	defer b.mutex.Unlock()
	vote := []Fields{}
	for _, database := range b.databases {
		if err := database.run(ctx, "prepare"); err != nil {
			return nil, err
		}
		vote = append(vote, Fields{"gid": database.gid, "resource": database.resource})
	}
	if p.hooks == nil {
		return vote, nil
	}
	return append(vote, Fields{"gid": b.id, "resource": nil}), p.hooks.Prepare(b.id)
}

// commitJob commits in one phase, and returns whether there was a database.
func (p *participant) commitJob(ctx context.Context, b *branch, request branchRequest) (bool, error) {
	if objection := b.calls.close(); objection != "" {
		return false, &Error{Code: "TX_ABORTED", Message: objection}
	}
	b.mutex.Lock()
	defer b.mutex.Unlock()
	switch count := len(b.databases); {
	case p.hooks != nil || count > 1 || count == 1 && b.databases[0].resource != request.Resource:
		reason := fmt.Sprintf("A one-phase job can enlist only %q, and cannot use hooks", request.Resource)
		return false, &Error{Code: "NOT_SUPPORTED", Message: reason}
	case !gidPattern.MatchString(request.Job) || !jobResultPattern.MatchString(request.Result+request.Fingerprint):
		return false, errors.New("muster: invalid job id, result or fingerprint")
	case count == 0:
		return false, nil
	}
	database := b.databases[0]
	database.job, database.result, database.fingerprint = request.Job, request.Result, request.Fingerprint
	err := database.run(ctx, "job")
	database.committed = err == nil
	return true, err
}

// leave returns how it ended the branch, or "" if the branch stays open.
func (p *participant) leave(b *branch) (string, error) {
	p.mutex.Lock()
	if b.users--; b.users > 0 || b.ending == "" {
		p.mutex.Unlock()
		return "", nil
	}
	delete(p.branches, b.id)
	p.mutex.Unlock()
	b.calls.close()
	b.mutex.Lock()
	defer b.mutex.Unlock()
	for _, database := range b.databases {
		if b.isOwn.Load() == true && !b.voted { // After a rollback, a late statement would commit by itself.
			database.end("release")
		} else {
			database.end(b.ending)
		}
	}
	for _, ended := range b.onEnd {
		defer ended(b.ending == "commit")
	}
	switch {
	case p.hooks != nil && b.ending == "commit":
		return b.ending, p.hooks.Commit(b.id)
	case p.hooks != nil && b.ending == "abort":
		return b.ending, p.hooks.Abort(b.id)
	}
	return b.ending, nil
}

// disconnect follows the last message: it aborts work that has not voted, and leaves the rest prepared.
func (p *participant) disconnect() {
	if p == nil {
		return
	}
	p.mutex.Lock()
	var open []*branch
	for _, b := range p.branches {
		if b.ending == "" {
			b.users++
			if b.ending = "abort"; b.voted {
				b.ending = "release"
			}
			open = append(open, b)
		}
	}
	p.mutex.Unlock()
	for _, b := range open {
		_, _ = p.leave(b)
	}
}
