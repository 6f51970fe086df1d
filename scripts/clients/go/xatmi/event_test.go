package xatmi

import "testing"

func TestEventNamesAreEscapedAsInC(t *testing.T) {
	const expression = `big sale\.[a-z]+ > [*]`
	s := &Subscription{client: &Client{tables: newTables()}, target: Target{Service: "S"}}
	if err := s.compile(expression); err != nil {
		t.Fatal(err)
	}
	topic, pattern := topicOfEvent("big sale.x > *"), patternFor(expression)
	if topic != "big%20sale.x%20%3E%20%2A" || pattern != "big%20sale.>" || !s.matches(topic) {
		t.Errorf("topic %s, pattern %s", topic, pattern)
	}
}

// Subscriptions in C and in Go share their events, so their filters must agree.
func TestFiltersFollowTheTypeOfTheBuffer(t *testing.T) {
	own := sampleTables(t, sampleTable)
	if err := own.parseViews(sampleViews); err != nil {
		t.Fatal(err)
	}
	record := View{Name: "v", Members: map[string][]any{"i": {1, 5}}}
	for _, each := range []struct {
		filter string
		data   any
		passes bool
	}{
		{"T %% 'b'", UBF{"T": {"abc"}}, true}, {"T %% 'b'", FML32{"T": {"abc"}}, false},
		{"L == 0", UBF{}, false}, {"L == 0", FML32{}, true},
		{"i[?] == 5 && s == 'abb'", record, true}, {"i > 1", record, false}, {"^a.c", "abc", true},
	} {
		s := &Subscription{client: &Client{tables: own}, target: Target{Service: "S", Filter: each.filter}}
		if err := s.compile("event"); err != nil {
			t.Errorf("%s: %v", each.filter, err)
			continue
		}
		b, _ := own.check(each.data)
		if passes, err := s.passes(b); passes != each.passes || err != nil {
			t.Errorf("%s on %#v: %v, %v", each.filter, each.data, passes, err)
		}
	}
}
