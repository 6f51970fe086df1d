package muster

import (
	"encoding/json"
	"sort"
	"sync"
)

// discoveredMembers is enough to include every voter.
const discoveredMembers = 8

// An addressBook decides which member to try next.
type addressBook struct {
	mutex      sync.Mutex
	discovered []candidate
	tried      map[string]int // the number of the latest attempt, by address
	attempts   int
}

type candidate struct {
	address string
	cluster string // of a discovered member, since another cluster may have its address by now
}

// candidates lists the least recently tried first. Discovered members come last: NAT may hide them.
func (b *addressBook) candidates(configured []string) []candidate {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	var all []candidate
	tried := map[string]int{} // Rebuilt, so that former members are forgotten.
	for _, address := range configured {
		all, tried[address] = append(all, candidate{address: address}), b.tried[address]
	}
	for _, member := range b.discovered {
		if _, isListed := tried[member.address]; !isListed {
			all, tried[member.address] = append(all, member), b.tried[member.address]
		}
	}
	b.tried = tried
	for _, group := range [][]candidate{all[:len(configured)], all[len(configured):]} {
		sort.SliceStable(group, func(i, j int) bool {
			return tried[group[i].address] < tried[group[j].address]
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
	var found []candidate
	for _, wantsVoters := range []bool{true, false} {
		for _, member := range page.Members {
			isVoter := member.Role == "master" || member.Role == "voter"
			if member.State == "alive" && isVoter == wantsVoters && len(found) < discoveredMembers {
				found = append(found, candidate{member.Address, m.Cluster})
			}
		}
	}
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.discovered = found
}
