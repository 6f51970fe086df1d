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
	dialTimeout  = 2 * time.Second // for each address
	writeTimeout = 30 * time.Second

	pingInterval       = 2 * time.Second // of silence, before each ping
	unansweredPings    = 2               // end a connection, so that work goes on elsewhere within 10 s
	uploadBytesPerPing = 250_000         // a ping may wait behind an upload on a link of 1 Mbit/s
	uploadPings        = 5               // the most that an upload adds: enough for the largest message
)

// A connection carries frames to and from one member.
type connection struct {
	unansweredBytes int64 // sent since the last read; atomic, and first for its alignment
	*peer
	cluster string
	socket  net.Conn // nil for the pipes of a worker
	reader  *bufio.Reader
	frames  chan outgoingFrame
}

type outgoingFrame struct {
	data    []byte
	written chan error
}

func openConnection(
	ctx context.Context, to candidate, access *credentials, handlers map[string]Handler, options []ServeOption,
) (*connection, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	c := &connection{frames: make(chan outgoingFrame)}
	hello := Fields{"type": "hello", "protocol": 1, "role": "client", "version": clusterVersion,
		"capabilities": withMeta(transactionalCapabilities, options)}
	if to.cluster != "" {
		hello["cluster"] = to.cluster
	}
	var err error
	if access == nil {
		c.socket, err = new(net.Dialer).DialContext(ctx, "tcp", to.address)
	} else {
		c.socket, err = access.dial(ctx, to.address)
		hello["token"] = access.secret
	}
	if err != nil {
		return nil, err
	}
	c.peer, c.reader = newPeer(handlers, c.writeFrame), bufio.NewReader(pingingReader{c})
	go c.writeLoop()
	greeted := make(chan error, 1)
	go func() { greeted <- c.greet(hello) }()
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

func (c *connection) greet(hello Fields) error {
	c.notify(hello)
	welcome, err := c.read()
	if err != nil {
		return err
	}
	c.cluster = welcome.Cluster
	if err := welcome.failure(); err != nil {
		return err
	}
	var node greeting
	_ = json.Unmarshal(welcome.raw, &node)
	return node.checkVersion()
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
		_ = r.socket.SetReadDeadline(time.Now().Add(pingInterval))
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
