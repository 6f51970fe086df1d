package atmi

import (
	"sync"

	"muster/xatmi"
)

// A TPEVCTL says where events go: to the service Name1 with TPEVSERVICE, or to the queue Name2 with
// TPEVQUEUE. With TPEVTRAN, that is part of the poster's transaction.
type TPEVCTL struct {
	Flags        int64
	Name1, Name2 string
}

var subscriptions struct {
	sync.Mutex
	last int64
	byID map[int64]*xatmi.Subscription
}

// TpPost publishes an event, and counts the subscriptions that got it.
// A buffer knows its length, so that argument is ignored.
func (ac *ATMICtx) TpPost(event string, tb TypedBuffer, length, flags int64) (int, ATMIError) {
	data, err := outgoing(tb)
	if err != nil {
		return FAIL, err
	}
	client, ctx, cancel, err := ac.begin(flags, TPNOREPLY)
	if err != nil {
		return FAIL, err
	}
	defer cancel()
	count, failure := client.Post(ctx, event, data)
	if failure != nil {
		return FAIL, translate(failure)
	}
	return count, nil
}

// TpSubscribe passes on the events whose whole name matches a regular expression, and returns an id
// for TpUnsubscribe. The filter is optional.
func (ac *ATMICtx) TpSubscribe(expression, filter string, ctl *TPEVCTL, flags int64) (int64, ATMIError) {
	target := xatmi.Target{Filter: filter, Transactional: ctl != nil && ctl.Flags&TPEVTRAN != 0}
	switch {
	case ctl != nil && ctl.Flags&^TPEVTRAN == TPEVSERVICE:
		target.Service = ctl.Name1
	case ctl != nil && ctl.Flags&^TPEVTRAN == TPEVQUEUE:
		target.Queue = ctl.Name2
	default:
		return FAIL, fail(TPEINVAL, "TpSubscribe needs a TPEVCTL with either TPEVSERVICE or TPEVQUEUE")
	}
	client, ctx, cancel, err := ac.begin(flags|TPNOTRAN, 0)
	if err != nil {
		return FAIL, err
	}
	defer cancel()
	subscription, failure := client.Subscribe(ctx, expression, target)
	if failure != nil {
		return FAIL, translate(failure)
	}
	subscriptions.Lock()
	defer subscriptions.Unlock()
	if subscriptions.last++; subscriptions.byID == nil {
		subscriptions.byID = map[int64]*xatmi.Subscription{}
	}
	subscriptions.byID[subscriptions.last] = subscription
	return subscriptions.last, nil
}

// TpUnsubscribe ends a subscription, or with -1 all of this process, and returns how many ended.
func (ac *ATMICtx) TpUnsubscribe(id, flags int64) (count int, err ATMIError) {
	if err := checkFlags(flags, TPNOBLOCK|TPNOTIME|TPSIGRSTRT); err != nil {
		return FAIL, err
	}
	subscriptions.Lock()
	defer subscriptions.Unlock()
	for each, subscription := range subscriptions.byID {
		if id == each || id == -1 {
			subscription.Unsubscribe()
			delete(subscriptions.byID, each)
			count++
		}
	}
	if count == 0 && id != -1 {
		return FAIL, fail(TPEINVAL, "%d is not a subscription of this process", id)
	}
	return count, nil
}
