package gateway

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twothirds-bft/twothirds/abci/internal/mempool"
	"github.com/twothirds-bft/twothirds/abci/internal/relay"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// verdicts has the last report of each validator on one transaction. It lacks those that were never offered it.
type verdicts map[message.ReplicaID]relay.Report

// power returns the voting power of the members whose reports match.
func (v verdicts) power(members *message.Members, match func(relay.Report) bool) (sum uint64) {
	for i := range members.Len() {
		if m := members.At(i); match(v[m.ID]) {
			sum += m.Power
		}
	}
	return sum
}

// inState returns the voting power of the members that have reported a state.
func (v verdicts) inState(members *message.Members, state relay.State) uint64 {
	return v.power(members, func(r relay.Report) bool { return r.State == state })
}

// confirmed returns a report with a given state that f+1 validators have made.
func (v verdicts) confirmed(members *message.Members, state relay.State) (relay.Report, bool) {
	for i := range members.Len() {
		r := v[members.At(i).ID]
		if r.State == state && v.power(members, func(other relay.Report) bool { return other == r }) >= members.Quorums().Weak() {
			return r, true
		}
	}
	return relay.Report{}, false
}

// checkError is a refusal by CheckTx that f+1 validators have confirmed.
type checkError relay.Report

func (e *checkError) Error() string {
	return fmt.Sprintf("CheckTx refuses it with code %d: %s", e.Code, e.Log)
}

// refusal returns as much of the reason for a refusal as f+1 validators confirm.
func (v verdicts) refusal(members *message.Members) error {
	codes, all := make(verdicts), make(reports)
	for id, r := range v {
		switch {
		case r.Code != 0:
			all[id] = quote((*checkError)(&r).Error())
			r.Log = leftOut("the log")
			codes[id] = r
		case r.State == relay.Refused:
			all[id] = quote(r.Log)
		}
	}
	unsure := func(r relay.Report) bool { return r.Code == 0 && strings.HasPrefix(r.Log, mempool.ErrUnknown.Error()) }
	if v.power(members, unsure) >= members.Quorums().Weak() {
		return fmt.Errorf("%w (%v)", mempool.ErrUnknown, all)
	}
	for _, form := range []verdicts{v, codes} {
		if r, ok := form.confirmed(members, relay.Refused); ok && r.Code != 0 {
			return (*checkError)(&r)
		} else if ok {
			return errors.New(r.Log)
		}
	}
	return fmt.Errorf("the validators have refused the transaction, for reasons that are not confirmed (%v)", all)
}

// jury is the validators whose reports count.
type jury struct {
	members *message.Members
	up      ids // the voters that have answered their last check
}

func (g *gateway) jury() jury {
	j := jury{g.cluster.Members(), make(ids)}
	for _, r := range g.voters(j.members) {
		j.up[r.id] = r.state().down == nil
	}
	return j
}

// refuses reports whether a quorum has refused a transaction. f+1 suffice if no other validator was offered it or can
// be, because a gateway works as long as it reaches that many.
func (j jury) refuses(v verdicts) bool {
	power := v.inState(j.members, relay.Refused)
	if power >= j.members.Quorums().Quorum() {
		return true
	}
	for _, r := range v {
		if r.State != relay.Refused {
			return false
		}
	}
	return power >= j.members.Quorums().Weak() && !j.awaits(v)
}

// awaits reports whether any validator has taken a transaction, or may be about to say so.
func (j jury) awaits(v verdicts) bool {
	for id, up := range j.up {
		if v[id].Taken() || up && v[id].State != relay.Refused {
			return true
		}
	}
	return false
}
