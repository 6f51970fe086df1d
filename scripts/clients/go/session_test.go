package muster

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"
)

// mockMember welcomes a client once greet is closed. It answers every call except those of the
// service "slow", and counts its connections.
func mockMember(t *testing.T, greet <-chan struct{}) (*session, *int32) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	serve := func(socket net.Conn) {
		defer socket.Close()
		<-greet
		for length := uint32(0); binary.Read(socket, binary.BigEndian, &length) == nil; {
			payload := make([]byte, length)
			_, _ = io.ReadFull(socket, payload)
			m, _ := decode(payload)
			answer := Fields{"type": "reply", "id": m.ID, "body": Fields{}}
			if m.Type == "hello" {
				answer = Fields{"type": "welcome", "version": clusterVersion, "cluster": "mock"}
			} else if m.Type != "call" || m.Service == "slow" {
				continue
			}
			payload, _ = json.Marshal(answer)
			_ = binary.Write(socket, binary.BigEndian, uint32(len(payload)))
			_, _ = socket.Write(payload)
		}
	}
	connections := new(int32)
	go func() {
		for socket, err := listener.Accept(); err == nil; socket, err = listener.Accept() {
			atomic.AddInt32(connections, 1)
			go serve(socket)
		}
	}()
	s := &session{}
	s.addresses = []string{listener.Addr().String()}
	t.Cleanup(func() {
		s.stop()
		listener.Close()
	})
	return s, connections
}

func requestWithin(s *session, service string, timeout time.Duration) string {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_, err := s.request(ctx, stateRequest{service: service, body: Fields{}})
	return Code(err)
}

func TestAShortDeadlineEndsNeitherADialNorAConnection(t *testing.T) {
	greet := make(chan struct{})
	s, connections := mockMember(t, greet)
	for count := 0; count < 3; count++ {
		if code := requestWithin(s, "quick", 10*time.Millisecond); code != "NO_CLUSTER" && code != "TIMEOUT" {
			t.Fatal(code)
		}
	}
	close(greet)
	for _, timeout := range []time.Duration{0, time.Millisecond, 20 * time.Millisecond, 0} {
		if requestWithin(s, "quick", time.Minute) != "" || requestWithin(s, "slow", timeout) != "TIMEOUT" {
			t.Fatal(timeout)
		}
	}
	if count := atomic.LoadInt32(connections); count != 1 {
		t.Fatalf("%d connections", count)
	}
}

func TestAStaleReadDoesNotShowThatAMemberHasAMajority(t *testing.T) {
	greet := make(chan struct{})
	close(greet)
	s, _ := mockMember(t, greet)
	for _, isStale := range []bool{true, false} {
		s.stall.attempts = 0.5
		_, err := s.request(context.Background(), stateRequest{service: "quick", body: Fields{"stale": isStale}})
		if err != nil || (s.stall.attempts > 0) != isStale {
			t.Fatal(isStale, err, s.stall.attempts)
		}
	}
}

func TestShortTimeoutsAddUpUntilAReply(t *testing.T) {
	var meter stallMeter
	start := time.Now()
	at := func(seconds time.Duration) time.Time { return start.Add(seconds * time.Second) }
	stalls := func(from, to time.Duration) bool { return meter.isStalledAfter(at(from), at(to), 10*time.Second) }
	if stalls(0, 4) || stalls(0, 4) || stalls(1, 5) || stalls(60, 63) {
		t.Fatal("overlapping waits or idle time were counted")
	}
	meter.reset(at(70))
	if stalls(69, 76) || !stalls(80, 84) {
		t.Fatal("a reply did not reset the sum, or a member that answers nothing is kept")
	}
}
