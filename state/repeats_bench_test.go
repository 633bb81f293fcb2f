package state_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/result"
	"github.com/twothirds-bft/twothirds/state/signed"
	"github.com/twothirds-bft/twothirds/state/statetest"
	"github.com/twothirds-bft/twothirds/state/table"
)

// BenchmarkSignedBid compares the processor time of a bid in editions 0 and 1, for 256 users with full windows. The two
// stores are on disk, and sync every 128 blocks. They take turns, and each pays for its compactions. A replica also
// orders, logs and settles each bid, so its ratio is lower. Run it with -benchtime 4x.
func BenchmarkSignedBid(b *testing.B) {
	const users, turn = 256, 32
	load := &biddingLoad{random: rand.New(rand.NewPCG(1, 2))}
	for edition := range load.stores {
		s, err := biddingRules(edition).Open(b.TempDir())
		require.NoError(b, err)
		b.Cleanup(func() { _ = s.Close() })
		load.stores[edition] = s
	}
	for user := range users {
		load.keys = append(load.keys, statetest.Key(fmt.Sprint(user)))
	}
	load.execute(b, load.bids(b, signed.Remembered+turn, 1), 64)
	for _, c := range []struct{ blockOps, disorder int }{{64, 1}, {4, 1}, {64, 48}} {
		b.Run(fmt.Sprintf("block=%d/disorder=%d", c.blockOps, c.disorder), func(b *testing.B) {
			load.spent = [2]time.Duration{}
			for b.Loop() {
				load.execute(b, load.bids(b, turn, c.disorder), c.blockOps)
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(load.spent[0])/float64(b.N*users*turn), "edition0-ns/bid")
			b.ReportMetric(float64(load.spent[1])/float64(b.N*users*turn), "edition1-ns/bid")
			b.ReportMetric(float64(load.spent[1])/float64(load.spent[0]), "ratio")
		})
	}
}

// biddingRules store each bid with a deadline, as the auction does.
func biddingRules(edition int) state.Config {
	type bid struct {
		ID, Lot, Amount uint64
		Bidder          string
	}
	bids := table.New(fmt.Sprint("bids", edition), func(b bid) uint64 { return b.ID })
	return state.Config{
		Migrate: func(tx *state.Tx) error {
			tx.AdoptEdition(edition)
			tx.RequireSignatures("shop")
			return nil
		},
		Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			var b bid
			if err := tx.Decode(op.Data, &b); err != nil {
				return nil, err
			}
			b.ID, b.Bidder = bids.Next(tx), tx.User()
			tx.SetDeadlineAfter(fmt.Sprint("settle ", b.ID), 0)
			return fmt.Append(nil, b.ID), bids.Put(tx, b)
		},
		Expire: func(*state.Tx, string) error { return nil },
	}
}

type biddingLoad struct {
	stores [2]*state.Store
	spent  [2]time.Duration
	keys   []crypto.Signer
	random *rand.Rand
	round  uint64
	seq    message.Seq
}

// bids returns a bid of each user for each round. Fewer than disorder nonces overtake any one.
func (l *biddingLoad) bids(b *testing.B, rounds, disorder int) (ops []pbft.Op) {
	for range rounds {
		l.round++
		for _, key := range l.keys {
			nonce := (l.round+l.random.Uint64N(uint64(disorder)))<<32 + l.round
			op, err := signed.Sign(key, "shop", nonce, []byte(`{"Lot": 7, "Amount": 100}`))
			require.NoError(b, err)
			ops = append(ops, pbft.Op{Data: op})
		}
	}
	return ops
}

func (l *biddingLoad) execute(b *testing.B, ops []pbft.Op, blockOps int) {
	first := l.seq
	for edition, s := range l.stores {
		l.seq = first
		before := benchmarks.ProcessCPU()
		for i := 0; i < len(ops); i += blockOps {
			l.seq++
			for _, encoded := range s.Execute(&pbft.Block{Seq: l.seq, Ops: ops[i : i+blockOps]}) {
				if encoded[0] != result.Succeeded {
					b.Fatalf("a bid has the result %q", encoded)
				}
			}
			if l.seq%128 == 0 {
				s.Digest()
				_, err := s.Applied()
				require.NoError(b, err)
				require.NoError(b, s.Forget(l.seq-128))
			}
		}
		l.spent[edition] += idleCPU() - before
	}
}
