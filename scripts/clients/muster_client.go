package muster

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"
)

const (
	usualTimeout = 5 * time.Second  // of a request whose context has no deadline
	dialTimeout  = 2 * time.Second  // for each address
	stallTimeout = 2 * time.Second  // without a word of a member that was asked, until another is
	silence      = 30 * time.Second // of a member: one that lives asks for us after 15 s
	offerPause   = time.Second      // between two rounds of dialling for what is offered
)

// Fields are what a request says beside its type, as docs/reference/protocol.md has it.
type Fields map[string]any

// A Client is a way into a cluster, through one member at a time. Goroutines may share it.
//
//	cluster := muster.NewClient("127.0.0.1:8001", "127.0.0.1:8002") // whichever answers first
//	defer cluster.Close()
//	body, err := cluster.Call(ctx, "greet", "Ada")
//
// It makes no call twice: it dials the next address when its link was over before the call was
// written. What fails later is an Error that has the "outcome" "unknown" in its Details.
type Client struct {
	token     string // in a secured cluster
	tls       *tls.Config
	addresses chan []string // the next to be dialled first; who dials has them
	mutex     sync.Mutex    // guards the link, also while a member is dialled
	link      *link
}

// A link is a connection to a member.
type link struct {
	*peer
	conn         net.Conn
	reader       *bufio.Reader
	over         chan struct{} // when nothing can be asked any more
	state        sync.Mutex    // guards what follows
	isOver       bool
	waitingSince time.Time // for any word, since something was asked; zero: for none
}

// NewClient makes a client of the members at these addresses. It dials none yet.
func NewClient(addresses ...string) *Client {
	c := &Client{addresses: make(chan []string, 1)}
	c.addresses <- append([]string{}, addresses...)
	return c
}

// Secure is for a secured cluster, before the first call: the client shows the token, and trusts
// that authority alone, which "muster ca --export" writes.
func (c *Client) Secure(token string, authority []byte) error {
	parts := strings.SplitN(strings.TrimSpace(token), "-", 4)
	roots := x509.NewCertPool()
	if len(parts) < 4 || !roots.AppendCertsFromPEM(authority) {
		return errors.New("muster: Secure needs a token, and the certificate of its authority")
	}
	c.token = parts[3]
	// Certificates name no hosts, so that the usual check would refuse each: this does all else.
	c.tls = &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS13,
		VerifyConnection: func(state tls.ConnectionState) error {
			between := x509.NewCertPool()
			for _, certificate := range state.PeerCertificates[1:] {
				between.AddCert(certificate)
			}
			_, err := state.PeerCertificates[0].Verify(
				x509.VerifyOptions{Roots: roots, Intermediates: between})
			return err
		}}
	return nil
}

// Close ends the link, and with it what waits for an answer.
func (c *Client) Close() {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.link != nil {
		c.link.conn.Close()
	}
}

// Call calls a service, and returns the body of the reply; ctx may end it. Options are "node", the
// member that is to serve it (any by default); "key", all calls of which go to one member; and
// "idempotent", if it may run again when a worker is lost.
func (c *Client) Call(
	ctx context.Context, service string, body any, options ...Fields,
) (json.RawMessage, error) {
	request := Fields{"type": "call", "service": service, "body": body}
	for _, each := range options {
		for name, value := range each {
			request[name] = value
		}
	}
	m, err := c.ask(ctx, request)
	return m.Body, err
}

// KV asks the shared state, as PROTOCOL.md says: KV(ctx, "get", Fields{"key": "colour"}).
func (c *Client) KV(ctx context.Context, op string, fields Fields) (json.RawMessage, error) {
	body := Fields{"op": op}
	for name, value := range fields {
		body[name] = value
	}
	reply, err := c.Call(ctx, "muster.kv", body)
	answer := struct {
		OK    bool
		Error *Error
	}{}
	if err == nil {
		err = json.Unmarshal(reply, &answer)
	}
	if err == nil && !answer.OK {
		err = answer.Error
	}
	return reply, err
}

// Members says who is here.
func (c *Client) Members(ctx context.Context) ([]json.RawMessage, error) {
	var all []json.RawMessage
	request := Fields{"type": "members"}
	for {
		m, err := c.ask(ctx, request)
		page := struct {
			Members []json.RawMessage
			Next    *string
		}{}
		if err == nil {
			err = json.Unmarshal(m.text, &page)
		}
		all = append(all, page.Members...)
		if err != nil || page.Next == nil {
			return all, err
		}
		request = Fields{"type": "members", "after": *page.Next}
	}
}

// Watch tells what happens, until ctx ends or tell returns an error: first the members as they are,
// then event after event.
func (c *Client) Watch(ctx context.Context, tell func(message json.RawMessage) error) error {
	l, err := c.dial(nil)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { <-ctx.Done(); l.conn.Close() }()
	_ = l.send(Fields{"type": "watch", "id": 1})
	for {
		m, err := l.read(silence)
		if ctx.Err() != nil {
			return ctx.Err()
		} else if err != nil {
			return lost("UNREACHABLE", "The link is over", err)
		}
		if m.Type == "ping" {
			_ = l.send(Fields{"type": "pong"})
		} else if err := m.failure(); err != nil {
			return err
		} else if err := tell(m.text); err != nil {
			return err
		}
	}
}

// Serve offers services from this program, whose handlers are as those of the other Serve; so many
// run at once. When its member is gone they are offered through the next. When ctx ends it
// withdraws them, and returns when their calls are answered.
func (c *Client) Serve(ctx context.Context, handlers map[string]Handler, concurrency int) error {
	services := []string{}
	for name := range handlers {
		services = append(services, name)
	}
	offer := Fields{"type": "offer", "services": services, "concurrency": concurrency}
	for hasOffered := false; ; {
		l, err := c.dial(handlers)
		if err == nil {
			l.start()
			bound, cancel := context.WithTimeout(ctx, usualTimeout)
			_, err = l.ask(bound, offer)
			cancel()
		}
		if err != nil {
			if l != nil {
				l.conn.Close()
			}
			if ctx.Err() != nil {
				return nil
			} else if !hasOffered {
				return err
			}
			select {
			case <-ctx.Done():
			case <-time.After(offerPause):
			}
			continue
		}
		hasOffered = true
		select {
		case <-l.over:
		case <-ctx.Done():
			_, _ = l.ask(context.Background(), Fields{"type": "withdraw"})
			l.conn.Close()
			return nil
		}
	}
}

// ask sends any request of PROTOCOL.md, and returns its answer.
func (c *Client) ask(ctx context.Context, request Fields) (message, error) {
	if _, ok := ctx.Deadline(); !ok {
		bound, cancel := context.WithTimeout(ctx, usualTimeout)
		defer cancel()
		ctx = bound
	}
	for {
		l, err := c.dialled()
		if err != nil {
			return message{}, err
		}
		m, err := l.ask(ctx, request)
		if !errors.Is(err, errOver) {
			return m, err
		}
	}
}

// errOver says that nothing of a request was sent.
var errOver = errors.New("muster: the link is over")

func (c *Client) dialled() (*link, error) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.link != nil {
		select {
		case <-c.link.over:
		default:
			return c.link, nil
		}
	}
	l, err := c.dial(nil)
	if err == nil {
		c.link = l
		l.start()
	}
	return l, err
}

// dial opens a link to the first member that answers.
func (c *Client) dial(handlers map[string]Handler) (*link, error) {
	addresses := <-c.addresses
	defer func() { c.addresses <- addresses }()
	var failures []string
	for range addresses {
		address := addresses[0]
		addresses = append(addresses[1:], address) // The next time begins with the next.
		l, err := c.openLink(address, handlers)
		if err == nil {
			return l, nil
		}
		failures = append(failures, fmt.Sprintf("%s (%v)", address, err))
	}
	unstarted := false
	return nil, &Error{Code: "NO_CLUSTER", Retryable: true, Started: &unstarted,
		Message: "No member at " + strings.Join(failures, ", ")}
}

func (c *Client) openLink(address string, handlers map[string]Handler) (*link, error) {
	conn, err := net.DialTimeout("tcp", address, dialTimeout)
	if err != nil {
		return nil, err
	}
	hello := Fields{"type": "hello", "protocol": 1, "role": "client"}
	if c.tls != nil {
		secured := tls.Client(conn, c.tls)
		_ = conn.SetDeadline(time.Now().Add(dialTimeout))
		if err := secured.Handshake(); err != nil {
			conn.Close()
			return nil, err
		}
		conn, hello["token"] = secured, c.token
	}
	l := &link{conn: conn, reader: bufio.NewReader(conn), over: make(chan struct{})}
	l.peer = newPeer(handlers, l.writeFrame)
	l.closed = make(chan struct{})
	err = l.send(hello)
	if err == nil {
		var welcome message
		if welcome, err = l.read(dialTimeout); err == nil {
			err = welcome.failure()
		}
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return l, nil
}

func (l *link) writeFrame(text []byte) error {
	frame := make([]byte, 4, 4+len(text))
	binary.BigEndian.PutUint32(frame, uint32(len(text)))
	_ = l.conn.SetWriteDeadline(time.Now().Add(silence))
	if _, err := l.conn.Write(append(frame, text...)); err != nil {
		return errOver // A part may be written: nobody acts on that.
	}
	return nil
}

// read waits so long for the next message.
func (l *link) read(patience time.Duration) (message, error) {
	_ = l.conn.SetReadDeadline(time.Now().Add(patience))
	var length uint32
	if err := binary.Read(l.reader, binary.BigEndian, &length); err != nil {
		return message{}, err
	}
	text := make([]byte, length)
	if _, err := io.ReadFull(l.reader, text); err != nil {
		return message{}, err
	}
	m := message{text: text}
	return m, json.Unmarshal(text, &m)
}

// start takes messages in the background.
func (l *link) start() {
	go func() {
		for {
			m, err := l.read(silence)
			if err != nil {
				break
			}
			l.state.Lock()
			l.waitingSince = time.Time{}
			l.state.Unlock()
			if m.Type == "bye" {
				l.part()
			} else {
				l.receive(m)
			}
		}
		l.part()
		close(l.closed)
		l.end()
	}()
}

// ask sends a request unless the link is over: then it returns errOver.
func (l *link) ask(ctx context.Context, request Fields) (message, error) {
	l.state.Lock()
	if l.isOver {
		l.state.Unlock()
		return message{}, errOver
	}
	l.running.Add(1)
	if l.waitingSince.IsZero() {
		l.waitingSince = time.Now()
	}
	l.state.Unlock()
	defer l.running.Done()
	m, err := l.peer.ask(ctx, request)
	l.state.Lock()
	isStalled := !l.waitingSince.IsZero() && time.Since(l.waitingSince) > stallTimeout
	l.state.Unlock()
	if isStalled || errors.Is(err, errOver) {
		l.part()
	}
	return m, err
}

// part asks nothing more, and closes the link when nothing is under way.
func (l *link) part() {
	l.state.Lock()
	defer l.state.Unlock()
	if l.isOver {
		return
	}
	l.isOver = true
	close(l.over)
	go func() {
		l.running.Wait()
		l.conn.Close()
	}()
}
