package muster

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"sync/atomic"
	"time"
)

const (
	dialTimeout  = 2 * time.Second  // for each address
	patience     = 10 * time.Second // for a node that has accepted the connection, or is still joining a cluster
	writeTimeout = 30 * time.Second

	frameMessages = 32     // the most in a batch
	frameBytes    = 65_536 // a larger message gains nothing from sharing a frame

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
	hasBatches      int32 // 1 once the node has agreed to them; atomic
	*peer
	openedAt time.Time
	socket   net.Conn // nil for the pipes of a worker
	reader   *bufio.Reader
	unread   []json.RawMessage // the rest of a batch
	outgoing chan outgoingMessage
}

type outgoingMessage struct {
	data    []byte
	written chan error
}

func (from *connector) open(
	ctx context.Context, address string, handlers map[string]Handler, options []ServeOption,
) (*connection, error) {
	c := &connection{outgoing: make(chan outgoingMessage), openedAt: time.Now()}
	hello := Fields{"type": "hello", "protocol": 1, "role": "client", "version": clusterVersion, "batch": true,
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
	c.peer, c.reader = newPeer(handlers, c.writeMessage), bufio.NewReaderSize(pingingReader{c}, frameBytes)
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
	var node struct {
		greeting
		Batch bool
	}
	_ = json.Unmarshal(welcome.raw, &node)
	if err := node.checkVersion(); err != nil {
		return err
	}
	if node.Batch {
		atomic.StoreInt32(&c.hasBatches, 1)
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

// writeMessage hands a message to writeLoop, so that a caller can give up without cutting it short.
func (c *connection) writeMessage(ctx context.Context, data []byte) error {
	m := outgoingMessage{data, make(chan error, 1)}
	select {
	case c.outgoing <- m:
	case <-c.closed:
		return connectionLost(errNotSent)
	case <-ctx.Done():
		return contextError(ctx)
	}
	select {
	case err := <-m.written:
		return err
	case <-ctx.Done():
		return nil // It may still arrive.
	}
}

func (c *connection) writeLoop() {
	defer c.close()
	var next []outgoingMessage
	for {
		if len(next) == 0 {
			select {
			case <-c.drained:
				return
			case m := <-c.outgoing:
				next = append(next, m)
			}
		}
		var batch []outgoingMessage
		batch, next = c.gather(next)
		err := c.writeFrame(batch)
		if err != nil {
			c.retire()
			batch = append(batch, next...)
		}
		for _, m := range batch {
			m.written <- err
		}
		if err != nil {
			return
		}
	}
}

// gather adds the messages that wait to a first one. next is one that has not fitted.
func (c *connection) gather(first []outgoingMessage) (batch, next []outgoingMessage) {
	if atomic.LoadInt32(&c.hasBatches) == 0 {
		return first, nil
	}
	if c.isShared() {
		runtime.Gosched() // Goroutines that the same frame has woken may join.
	}
	batch = first
	for size := len(first[0].data); len(batch) < frameMessages && size < frameBytes; {
		select {
		case m := <-c.outgoing:
			if size += len(m.data); size > frameBytes {
				return batch, []outgoingMessage{m}
			}
			batch = append(batch, m)
		default:
			return batch, nil
		}
	}
	return batch, nil
}

func (c *connection) isShared() bool {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	return len(c.pending)+len(c.serving) > 1
}

func (c *connection) writeFrame(batch []outgoingMessage) error {
	frame := make([]byte, 4, 4+len(batch)*len(batch[0].data)+1)
	if len(batch) > 1 {
		frame = append(frame, '[')
		for _, m := range batch {
			frame = append(frame, m.data...)
			frame[len(frame)-1] = ',' // in place of the newline
		}
		frame[len(frame)-1] = ']'
	} else if frame = append(frame, batch[0].data...); atomic.LoadInt32(&c.hasBatches) == 1 {
		frame = frame[:len(frame)-1] // Only a hello needs its newline, for a server of another protocol.
	}
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
	atomic.AddInt64(&c.unansweredBytes, int64(len(frame)))
	_ = c.socket.SetWriteDeadline(time.Now().Add(writeTimeout))
	if _, err := c.socket.Write(frame); err != nil {
		return connectionLost(errNotSent) // A node ignores half a frame.
	}
	return nil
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
	for len(c.unread) == 0 {
		payload, err := c.readFrame()
		if err != nil {
			return message{}, err
		}
		if !bytes.HasPrefix(payload, []byte("[")) {
			return decode(payload)
		}
		c.unread = itemsOf(payload)
	}
	item := c.unread[0]
	c.unread = c.unread[1:]
	return decode(item)
}

func (c *connection) readFrame() ([]byte, error) {
	var length uint32
	if err := binary.Read(c.reader, binary.BigEndian, &length); err != nil {
		return nil, err
	}
	if length > messageBytes {
		return nil, errors.New("the answer is not a Muster message")
	}
	payload := make([]byte, length)
	_, err := io.ReadFull(c.reader, payload)
	return payload, err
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
