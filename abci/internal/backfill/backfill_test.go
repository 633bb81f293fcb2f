package backfill

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/memory"
)

var (
	genesis   = new(chain.Genesis)
	clientKey = message.PublicKey{9}
	large     = make([]byte, batchTarget)
)

func key(i byte) *crypto.PrivateKey {
	k, _ := crypto.Generate(bytes.NewReader(bytes.Repeat([]byte{i}, 32)))
	return k
}

// history is a journal from height 1 on, in which a read takes 10 ms. Two heights fill a batch.
type history struct {
	list  []*journal.Height
	reads int
}

func newHistory(sizes ...int) *history {
	j, hash := new(history), []byte(nil)
	for i, size := range sizes {
		txs := [][]byte{make([]byte, size), {byte(i)}}
		h := &journal.Height{
			Request:  &abci.RequestFinalizeBlock{Height: int64(i + 1), Time: time.Unix(int64(i-1), 5).UTC(), ProposerAddress: chain.Address(clientKey), Txs: txs},
			Response: &abci.ResponseFinalizeBlock{AppHash: large[:batchTarget/2]}, LastHash: hash, TxHashes: journal.HashAll(txs),
		}
		hash = genesis.BlockHash(h)
		h.Request.Hash, j.list = hash, append(j.list, h)
	}
	return j
}

func (j *history) Range() (first, last int64) { return 1, int64(len(j.list)) }

func (j *history) Height(height int64) (*journal.Height, error) {
	time.Sleep(10 * time.Millisecond)
	j.reads++
	return j.list[height-1], nil
}

func (j *history) server() *Server {
	return &Server{Genesis: genesis, Journal: j, Members: sync.OnceValue(cluster{}.Members)}
}

type peer func(context.Context, []byte) ([]byte, error)

func correct(j *history) peer {
	s := j.server()
	return func(_ context.Context, query []byte) ([]byte, error) {
		answer, err := s.Query(pbft.Query{Client: clientKey, Data: query})
		if err != nil {
			err = fmt.Errorf("%w: %w", client.ErrQuery, err)
		}
		return answer, err
	}
}

func silent(ctx context.Context, _ []byte) ([]byte, error) { <-ctx.Done(); return nil, ctx.Err() }

func always(answer []byte, err error) peer {
	return func(context.Context, []byte) ([]byte, error) { return answer, err }
}

func slow(p peer) peer {
	return func(ctx context.Context, query []byte) ([]byte, error) {
		time.Sleep(answerTimeout - 1)
		return p(ctx, query)
	}
}

// changing is one peer for some calls, and then another.
func changing(before peer, calls int, after peer) peer {
	return func(ctx context.Context, query []byte) ([]byte, error) {
		calls--
		if calls < 0 {
			return after(ctx, query)
		}
		return before(ctx, query)
	}
}

// cluster is the client of replica 0, and consists of the others.
type cluster [3]peer

func (cluster) Close() error { return nil }

func (cluster) Members() *message.Members {
	var list []message.Member
	for i := range byte(4) {
		list = append(list, message.Member{ID: message.ReplicaID(i), Key: key(i).Public(), Power: 1})
	}
	members, _ := message.NewMembers(0, list)
	return members
}

func (c cluster) ReadStale(ctx context.Context, query []byte, s client.Stale) ([]byte, error) {
	return c[s.From[0]-1](ctx, query)
}

// misled is a client whose first peer has overstated its block, so that it accepts no other peer's answers.
type misled struct {
	cluster
	first message.ReplicaID
}

func (c *misled) ReadStale(ctx context.Context, query []byte, s client.Stale) ([]byte, error) {
	if c.first = cmp.Or(c.first, s.From[0]); c.first != s.From[0] {
		return silent(ctx, query)
	}
	return c.cluster.ReadStale(ctx, query, s)
}

// fetch fetches all heights of a history, and checks them. The replica stops after an hour.
func (c cluster) fetch(t *testing.T, j *history, files storage.Files) error {
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	f := &Fetcher{
		Context: ctx, Genesis: genesis, Key: key(0), Files: func() storage.Files { return files }, Logger: slog.New(slog.DiscardHandler),
		Dial: func() (Client, message.PublicKey, error) { return &misled{cluster: c}, clientKey, nil },
	}
	count := 0
	for h, err := range f.Fetch(1, int64(len(j.list)), j.list[len(j.list)-1].Request.Hash) {
		if err != nil {
			require.Zero(t, count)
			return err
		}
		require.Equal(t, j.list[count].Request, h.Request)
		count++
	}
	require.Len(t, j.list, count)
	names, err := files.FileNames()
	require.Empty(t, names)
	return err
}

func TestFaultyPeers(t *testing.T) {
	endless := always(append([]byte{answerMore}, large...), nil)
	for name, faulty := range map[string]peer{
		"silent":        silent,
		"always busy":   always([]byte{answerBusy}, nil),
		"empty answer":  always(nil, nil),
		"empty batch":   always([]byte{answerLast}, nil),
		"empty pieces":  always([]byte{answerMore}, nil),
		"endless":       changing(endless, 50, silent),
		"trickling":     slow(endless),
		"another chain": correct(newHistory(2, 0, pieceMax, 1, 1)),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				j := newHistory(1, 0, pieceMax, 1, 1)
				lacking := correct(newHistory(1))
				require.NoError(t, cluster{faulty, lacking, correct(j)}.fetch(t, j, memory.New()))
				require.Equal(t, len(j.list), j.reads)
				require.ErrorIs(t, cluster{faulty, lacking, lacking}.fetch(t, j, memory.New()), chain.ErrNoPeer)
			})
		})
	}
}

func TestBatchIsBounded(t *testing.T) {
	l := &link{ctx: t.Context(), client: cluster{changing(always(append([]byte{answerMore}, large...), nil), batchMax/len(large), always(nil, errSilent))}}
	require.ErrorIs(t, l.fill(new(spool), 1, time.Hour), errWrong)
}

func TestSlowPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newHistory(make([]int, 20)...)
		require.NoError(t, cluster{slow(correct(&history{list: j.list})), correct(j), silent}.fetch(t, j, memory.New()))
		require.Equal(t, 18, j.reads, "the slow peer gets only its share of the time")

		j = newHistory(6 * pieceMax)
		require.NoError(t, cluster{slow(correct(j)), always(nil, nil), silent}.fetch(t, j, memory.New()), "the share grows")
	})
}

func TestLargestHeight(t *testing.T) {
	longtest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		j := newHistory(32<<20, 1)
		require.NoError(t, cluster{correct(j), silent, silent}.fetch(t, j, memory.New()))
		require.Equal(t, 2, j.reads)
	})
}

func TestErrorHasEachCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		once := changing(correct(newHistory(1)), 1, silent) // if all refuse, nobody is asked again
		err := cluster{once, always(nil, client.ErrKeyNotAllowed), always(nil, client.ErrNoQuery)}.fetch(t, newHistory(1, 1), memory.New())
		require.Regexp(t, `heights 1 to 2 \(replica 1: "its journal has the heights 1 to 1"; replica 2: its client_keys.*; replica 3: it has no snapshot interval`, err.Error())
		require.ErrorContains(t, err, crypto.FormatPublic(clientKey))
	})
}

// The replica is cut off after the first batch, and waits until it is stopped.
func TestDownloadResumes(t *testing.T) {
	for damage, reads := range map[string]int{"": 3, "damaged": 5} {
		synctest.Test(t, func(t *testing.T) {
			j, files := newHistory(1, 1, 1, 1, 1), memory.New()
			require.ErrorIs(t, cluster{changing(correct(j), 1, silent), silent, always(nil, nil)}.fetch(t, j, files), chain.ErrInterrupted)
			f, err := files.OpenWritable(spoolFile)
			require.NoError(t, err)
			_, err = f.WriteAt([]byte(damage), 10)
			require.NoError(t, err)
			require.NoError(t, f.Close())

			j.reads = 0
			require.NoError(t, cluster{correct(j), silent, silent}.fetch(t, j, files))
			require.Equal(t, reads, j.reads)
		})
	}
}

func TestServerLimitsItsWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newHistory(1)
		s := j.server()
		ask := func(member byte, permitted, asking message.PublicKey) ([]byte, error) {
			signature, _ := key(member).Sign(permit(genesis, permitted))
			query, _ := binary.Append(nil, binary.BigEndian, request{key(member).Public(), [message.SignatureSize]byte(signature), 1, 1, math.MaxUint32})
			return s.Query(pbft.Query{Client: asking, Data: query})
		}
		thief := message.PublicKey{1}
		_, err := s.Query(pbft.Query{Data: []byte("short")})
		require.ErrorIs(t, err, errStranger)
		_, err = ask(7, clientKey, clientKey)
		require.ErrorIs(t, err, errStranger, "no member")
		_, err = ask(0, clientKey, thief)
		require.ErrorIs(t, err, errStranger, "another client's permit")
		_, err = ask(0, thief, thief)
		require.ErrorIs(t, err, errStranger, "no second verification")
		require.Zero(t, j.reads)

		for i, want := range []byte{answerLast, answerBusy, answerLast} {
			fresh := message.PublicKey{2, byte(i)}
			answer, err := ask(0, fresh, fresh)
			require.NoError(t, err)
			require.Equal(t, []byte{want}, answer)
			time.Sleep(20 * time.Millisecond)
		}
	})
}

func TestStartingServerDoesNotRefuse(t *testing.T) {
	answer, err := (&Server{Members: func() *message.Members { return nil }}).Query(pbft.Query{})
	require.NoError(t, err)
	require.Equal(t, []byte{answerBusy}, answer)
}

// Whatever is accepted is the true request.
func FuzzVerifyEntry(f *testing.F) {
	want := newHistory(1, 1).list[1]
	entry := encodeEntry(want)
	f.Add(entry)
	for i := range entry {
		f.Add(entry[:i])
		f.Add(slices.Concat(entry[:i], []byte{entry[i] + 1}, entry[i+1:]))
	}
	hiding := *want.Request // it has the same block hash
	hiding.ProposerAddress, hiding.Txs = slices.Concat(hiding.ProposerAddress, want.TxHashes[0][:]), hiding.Txs[1:]
	f.Add(encodeEntry(&journal.Height{Request: &hiding, LastHash: want.LastHash}))
	f.Fuzz(func(t *testing.T, b []byte) {
		if h := verifyEntry(genesis, b, 2, want.Request.Hash); h != nil || bytes.Equal(b, entry) {
			require.Equal(t, want.Request, h.Request)
		}
	})
}
