// Package agreed gives an application with its own storage a time that all replicas agree on. With it, an auction ends
// or a reservation expires at the same position of the log on every replica, even if no client sends a request. An
// application on package state uses that package's time and deadlines instead.
//
// An application must not read a clock, because each replica would see a different time. It cannot take the time from
// the primary either, which may be Byzantine. Instead, each member submits a reading of its own clock as an ordinary
// operation when a deadline is due. The agreed time reaches t once f+1 members, counted by voting power, have reported
// at least t, because one of them is correct.
//
//	type auction struct {
//		Time *agreed.Time // made by agreed.New; part of the state
//		Ends time.Time
//		Over bool
//	}
//
//	func (a *auction) Execute(b *pbft.Block) [][]byte {
//		results := make([][]byte, len(b.Ops))
//		for i, op := range b.Ops {
//			if !a.Time.Tick(op) {
//				results[i] = a.bid(op.Data)
//			}
//			a.Over = a.Time.Reached(a.Ends)
//		}
//		return results
//	}
//
// The program must also call Start once its replica runs. docs/time.md describes the guarantees and their limits.
package agreed
