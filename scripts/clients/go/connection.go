package muster

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"
)

const (
	dialTimeout  = 2 * time.Second  // for each address
	patience     = 10 * time.Second // for a node that has accepted the connection, or is still joining a cluster
	writeTimeout = 30 * time.Second

	pingInterval       = 2 * time.Second        // of silence, before each ping
	pausedAfter        = 500 * time.Millisecond // a ping is this late only if the process was paused
	unansweredPings    = 2                      // end a connection, so that work goes on elsewhere within 10 s
	uploadBytesPerPing = 250_000                // a ping may wait behind an upload on a link of 1 Mbit/s
	uploadPings        = 5                      // the most that an upload adds: enough for the largest message
)

// A connection carries frames to and from one member.
type connection struct {
	unansweredBytes int64 // sent since the last read; atomic, and first for its alignment
	lateAt          int64 // for the reader to wake up, as time since openedAt, or 0; atomic
	*peer
	openedAt time.Time
	socket   net.Conn // nil for the pipes of a worker
	reader   *bufio.Reader
	frames   chan outgoingFrame
}

type outgoingFrame struct {
	data    []byte
	written chan error
}

func (from *connector) open(
	ctx context.Context, address string, handlers map[string]Handler, options []ServeOption,
) (*connection, error) {
	c := &connection{frames: make(chan outgoingFrame), openedAt: time.Now()}
	hello := Fields{"type": "hello", "protocol": 1, "role": "client", "version": clusterVersion,
		"capabilities": withMeta(transactionalCapabilities, options)}
	if cluster := from.book.pinned(); cluster != "" {
		hello["cluster"] = cluster
	}
	plain, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", address)
	if c.socket = plain; err == nil && from.credentials != nil {
		hello["token"] = from.credentials.secret
		if c.socket, err = from.credentials.secure(ctx, plain); err != nil {
			plain.Close()
		}
	}
	if err != nil {
		return nil, err
	}
	c.peer, c.reader = newPeer(handlers, c.writeFrame), bufio.NewReader(pingingReader{c})
	go c.writeLoop()
	greeted := make(chan error, 1)
	go func() { greeted <- c.greet(hello, &from.book) }()
	select {
	case err = <-greeted:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

func (c *connection) greet(hello Fields, book *addressBook) error {
	c.notify(hello)
	welcome, err := c.read()
	if err != nil {
		return err
	}
	if err := welcome.failure(); err != nil {
		return err
	}
	var node greeting
	_ = json.Unmarshal(welcome.raw, &node)
	if err := node.checkVersion(); err != nil {
		return err
	}
	return book.pin(welcome.Cluster)
}

// isUsable retires a connection that may have ended unnoticed while this process was paused.
func (c *connection) isUsable() bool {
	if c.isLate(time.Since(c.openedAt)) {
		c.retire()
	}
	return !isClosed(c.retired)
}

func (c *connection) isLate(age time.Duration) bool {
	lateAt := time.Duration(atomic.LoadInt64(&c.lateAt))
	return lateAt > 0 && age > lateAt
}

// retire sends later requests to another member, which a worker does not have.
func (c *connection) retire() {
	if c.socket != nil {
		c.peer.retire()
	}
}

func (c *connection) close() {
	c.abort()
	c.socket.Close()
}

// writeFrame hands the frame to writeLoop, so that a caller can give up without cutting it short.
func (c *connection) writeFrame(ctx context.Context, payload []byte) error {
	header := make([]byte, 4, 4+len(payload))
	binary.BigEndian.PutUint32(header, uint32(len(payload)))
	frame := outgoingFrame{append(header, payload...), make(chan error, 1)}
	select {
	case c.frames <- frame:
	case <-c.closed:
		return connectionLost(errNotSent)
	case <-ctx.Done():
		return contextError(ctx)
	}
	select {
	case err := <-frame.written:
		return err
	case <-ctx.Done():
		return nil // It may still arrive.
	}
}

func (c *connection) writeLoop() {
	defer c.close()
	for {
		select {
		case <-c.drained:
			return
		case frame := <-c.frames:
			atomic.AddInt64(&c.unansweredBytes, int64(len(frame.data)))
			_ = c.socket.SetWriteDeadline(time.Now().Add(writeTimeout))
			if _, err := c.socket.Write(frame.data); err != nil {
				c.retire()
				frame.written <- connectionLost(errNotSent) // A node ignores half a frame.
				return
			}
			frame.written <- nil
		}
	}
}

// A pingingReader pings a silent member, and fails if it stays silent.
type pingingReader struct{ *connection }

// Read counts pings, not seconds: this process may be the one that was paused.
func (r pingingReader) Read(buffer []byte) (int, error) {
	for pings, most := int64(0), int64(unansweredPings); ; pings++ {
		now := time.Now()
		// It stays late: what arrived during a pause does not show that the node is still there.
		if age := now.Sub(r.openedAt); !r.isLate(age) {
			atomic.StoreInt64(&r.lateAt, int64(age+pingInterval+pausedAfter))
		}
		_ = r.socket.SetReadDeadline(now.Add(pingInterval))
		count, err := r.socket.Read(buffer)
		if count > 0 {
			atomic.StoreInt64(&r.unansweredBytes, 0)
			return count, nil
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) || pings == most {
			return 0, err
		}
		if pings == 0 {
			if most += atomic.LoadInt64(&r.unansweredBytes) / uploadBytesPerPing; most > unansweredPings+uploadPings {
				most = unansweredPings + uploadPings
			}
		}
		go r.notify(Fields{"type": "ping"})
	}
}

func (c *connection) read() (message, error) {
	var length uint32
	if err := binary.Read(c.reader, binary.BigEndian, &length); err != nil {
		return message{}, err
	}
	if length > messageBytes {
		return message{}, errors.New("the answer is not a Muster message")
	}
	payload := make([]byte, length)
	if _, err := io.ReadFull(c.reader, payload); err != nil {
		return message{}, err
	}
	return decode(payload)
}

// start begins reading, and asks for the other members.
func (c *connection) start(onMembers func(message)) {
	go c.readLoop(onMembers)
	c.notify(Fields{"type": "members"})
}

func (c *connection) readLoop(onMembers func(message)) {
	defer c.participant.disconnect()
	defer c.close()
	for {
		m, err := c.read()
		if err != nil {
			return
		}
		if m.Type == "members" && m.ID == 0 {
			onMembers(m)
		}
		c.receive(m)
	}
}
