package muster

import (
	"encoding/json"
	"hash/maphash"
	"sort"
	"sync"
	"time"
)

const (
	discoveredMembers = 8 // enough to include every voter

	// Between failed dials. The pause stays near a quarter of the outage so far.
	firstPause, longestPause = 50 * time.Millisecond, 2 * time.Second
)

// An addressBook decides which member to try next, and when.
type addressBook struct {
	mutex      sync.Mutex
	discovered []string
	tried      map[string]int // the number of the latest attempt, by address
	attempts   int
	cluster    string        // the first to answer: leases and revisions mean nothing in another
	pause      time.Duration // zero unless the last dial failed
	dialAt     time.Time
}

// pin rejects a node that is not in the client's cluster.
func (b *addressBook) pin(cluster string) error {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if cluster == "" { // It may yet join another cluster, and take the connection with it.
		return &Error{Code: "NOT_A_MEMBER", Message: "it is still joining a cluster", Retryable: true}
	}
	if b.cluster != "" && b.cluster != cluster {
		return &Error{Code: "OTHER_CLUSTER", Message: "The node belongs to cluster " + cluster}
	}
	b.cluster = cluster
	return nil
}

func (b *addressBook) pinned() string {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	return b.cluster
}

// nextDial returns the time until the next dial, and whether the last one failed.
func (b *addressBook) nextDial() (time.Duration, bool) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	return time.Until(b.dialAt), b.pause > 0
}

// dialed backs off after a failure, with jitter, since all clients lose a node at once.
func (b *addressBook) dialed(err error) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if err == nil {
		b.pause, b.dialAt = 0, time.Time{}
		return
	}
	b.pause = clamp(b.pause+b.pause/4, firstPause, longestPause)
	jitter := time.Duration(new(maphash.Hash).Sum64() % uint64(b.pause/2)) // math/rand may be unseeded.
	b.dialAt = time.Now().Add(b.pause - jitter)
}

// candidates lists the least recently tried first. Discovered members come last: NAT may hide them.
func (b *addressBook) candidates(configured []string) []string {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	var all []string
	tried := map[string]int{} // Rebuilt, so that former members are forgotten.
	for _, address := range configured {
		all, tried[address] = append(all, address), b.tried[address]
	}
	for _, member := range b.discovered {
		if _, isListed := tried[member]; !isListed {
			all, tried[member] = append(all, member), b.tried[member]
		}
	}
	b.tried = tried
	for _, group := range [][]string{all[:len(configured)], all[len(configured):]} {
		sort.SliceStable(group, func(i, j int) bool {
			return tried[group[i]] < tried[group[j]]
		})
	}
	return all
}

func (b *addressBook) markTried(address string) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.attempts++
	b.tried[address] = b.attempts
}

func (b *addressBook) discover(m message) {
	var page struct {
		Members []struct{ Address, State, Role string }
		// LocalToken means a program's token, which only this node accepts.
		LocalToken bool
	}
	if json.Unmarshal(m.raw, &page) != nil || page.LocalToken {
		return
	}
	var found []string
	for _, wantsVoters := range []bool{true, false} {
		for _, member := range page.Members {
			isVoter := member.Role == "master" || member.Role == "voter"
			if member.State == "alive" && isVoter == wantsVoters && len(found) < discoveredMembers {
				found = append(found, member.Address)
			}
		}
	}
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.discovered = found
}
