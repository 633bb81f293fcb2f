package agreed_test

import (
	"fmt"
	"time"

	"github.com/twothirds-bft/twothirds/agreed"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// room is the replicated state: a meeting room that can be leased.
type room struct {
	Time  *agreed.Time
	Until time.Time // in UTC, because replicas may be in several time zones
	Free  bool
}

// longest limits a lease. The client chooses the end, so the application must check it.
const longest = 10 * time.Minute

func (r *room) Execute(b *pbft.Block) [][]byte {
	results := make([][]byte, len(b.Ops))
	for i, op := range b.Ops {
		if !r.Time.Tick(op) {
			results[i] = []byte(r.take(string(op.Data)))
		}
		r.Free = r.Time.Reached(r.Until)
	}
	return results
}

// take leases the room until a time.
func (r *room) take(end string) string {
	until, err := time.Parse(time.RFC3339, end)
	switch {
	case err != nil:
		return "refused"
	case !r.Free:
		return "taken until " + r.Until.Format(time.RFC3339)
	case !r.Time.Reached(until.Add(-longest)):
		return "too long, or ask again in a moment"
	}
	r.Until = until.UTC()
	return "yours"
}

// This example grants leases that expire by themselves and last at most ten minutes. It applies the readings of two of
// four members by hand. In a cluster, Time.Start submits them.
func Example_lease() {
	genesis := message.Genesis{Interval: 128, Level: message.FoundingLevel}
	for i := range 4 {
		genesis.Members = append(genesis.Members, message.Member{ID: message.ReplicaID(i), Key: message.PublicKey{byte(i)}, Power: 1})
	}
	now, err := agreed.New(genesis)
	if err != nil {
		panic(err)
	}
	r := &room{Time: now, Free: true}
	order := func(client byte, op []byte) string {
		return string(r.Execute(&pbft.Block{Ops: []pbft.Op{{Client: message.PublicKey{client}, Data: op}}})[0])
	}
	ask := func(who string, end string) { fmt.Printf("%s, until %s: %s\n", who, end, order(99, []byte(end))) }
	itIs := func(at string) {
		t, _ := time.Parse(time.RFC3339, at)
		order(1, agreed.Reading(t))
		order(2, agreed.Reading(t))
	}

	ask("ann", "2027-01-01T12:10:00Z") // the agreed time is still 1970
	itIs("2027-01-01T12:00:00Z")
	ask("ann", "2027-01-01T12:10:00Z")
	ask("bob", "2027-01-01T12:15:00Z")
	itIs("2027-01-01T12:10:00Z")
	ask("bob", "2027-01-01T23:00:00Z")
	ask("bob", "2027-01-01T12:15:00Z")
	// Output:
	// ann, until 2027-01-01T12:10:00Z: too long, or ask again in a moment
	// ann, until 2027-01-01T12:10:00Z: yours
	// bob, until 2027-01-01T12:15:00Z: taken until 2027-01-01T12:10:00Z
	// bob, until 2027-01-01T23:00:00Z: too long, or ask again in a moment
	// bob, until 2027-01-01T12:15:00Z: yours
}
