package agreed_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/agreed"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/offline"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	memlog "github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/storage/wal"
	"github.com/twothirds-bft/twothirds/transport"
	memnet "github.com/twothirds-bft/twothirds/transport/memory"
)

// auction is the application of the package documentation. An operation says when it ends.
type auction struct {
	mu   sync.Mutex
	Time *agreed.Time
	Ends time.Time
	Over bool
}

func (a *auction) Execute(b *pbft.Block) [][]byte {
	a.mu.Lock()
	defer a.mu.Unlock()
	results := make([][]byte, len(b.Ops))
	for i, op := range b.Ops {
		if !a.Time.Tick(op) {
			results[i] = fmt.Append(nil, a.Ends.UnmarshalText(op.Data))
		}
		a.Over = a.Time.Reached(a.Ends)
	}
	return results
}

func (a *auction) Digest() pbft.Digest {
	b, err := json.Marshal(a)
	if err != nil {
		panic(err)
	}
	return sha256.Sum256(b)
}

func (a *auction) Snapshot(w io.Writer) error { return json.NewEncoder(w).Encode(a) }

func (a *auction) Restore(r io.Reader) error { return json.NewDecoder(r).Decode(a) }

func (a *auction) over() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.Over
}

// wall is a clock that can be set, and wrong.
type wall struct {
	bound time.Duration // the error that it reports
	err   error
	since time.Time // from when on nothing corrects it: its rate is off by 250 ppm, and it allows for 200

	mu sync.Mutex
	by time.Duration // its offset
}

func (w *wall) Now() (clock.Interval, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now, bound := time.Now().Add(w.by).Round(0).UTC(), w.bound
	if !w.since.IsZero() {
		age := time.Since(w.since)
		now, bound = now.Add(age*250/1e6), bound+age*200/1e6
	}
	return clock.Interval{Earliest: now.Add(-bound), Latest: now.Add(bound)}, w.err
}

func (w *wall) set(by time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.by = by
}

type cluster struct {
	apps     []*auction
	replicas []*pbft.Replica
	logs     []*bytes.Buffer

	genesis message.Genesis
	keys    []*crypto.PrivateKey
	members map[transport.Peer]string // the founders
	net     *memnet.Network
}

// start runs a cluster of four with these clocks in a bubble.
func start(t *testing.T, walls []*wall, limit time.Duration, tune ...func(*pbft.Config)) *cluster {
	return startOn(t, nil, walls, limit, tune...)
}

// startOn is start for a cluster that has an origin.
func startOn(t *testing.T, origin *message.Origin, walls []*wall, limit time.Duration, tune ...func(*pbft.Config)) *cluster {
	c := &cluster{genesis: message.Genesis{Interval: 16, Origin: origin}, members: map[transport.Peer]string{}, net: memnet.NewNetwork()}
	for i := range walls {
		key := c.newKey(t)
		c.members[key] = ""
		c.genesis.Members = append(c.genesis.Members, message.Member{ID: message.ReplicaID(i), Key: key, Power: 1})
	}
	for _, w := range walls {
		c.run(t, w, limit, tune...)
	}
	return c
}

func (c *cluster) newKey(t *testing.T) message.PublicKey {
	k, err := crypto.Generate(rand.Reader)
	require.NoError(t, err)
	c.keys = append(c.keys, k)
	return k.Public()
}

// run starts the next replica.
func (c *cluster) run(t *testing.T, w *wall, limit time.Duration, tune ...func(*pbft.Config)) {
	now, err := agreed.New(c.genesis)
	require.NoError(t, err)
	app, log, k := &auction{Time: now}, &bytes.Buffer{}, c.keys[len(c.replicas)]
	cfg := pbft.Config{
		Genesis: c.genesis, Self: message.ReplicaID(len(c.replicas)), Key: k, Log: memlog.New(), Bootstrap: true, Application: app,
		Logger: slog.New(slog.DiscardHandler),
		Connect: func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
			return c.net.Join(k.Public(), transport.Config{Members: c.members, Handler: h, OnUp: up})
		},
	}
	for _, f := range tune {
		f(&cfg)
	}
	r, err := pbft.Start(cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, r.Close()) })
	now.Start(r, agreed.Config{Wall: w, Limit: limit, Logger: slog.New(slog.NewTextHandler(log, nil))})
	c.apps, c.replicas, c.logs = append(c.apps, app), append(c.replicas, r), append(c.logs, log)
}

// change passes to a list of members.
func (c *cluster) change(t *testing.T, to []message.Member) {
	key, err := crypto.Generate(rand.Reader)
	require.NoError(t, err)
	operator, err := client.New(client.Config{Genesis: c.genesis, Key: key, Connect: func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
		return c.net.JoinClient(key.Public(), transport.Config{Members: c.members, Handler: h, OnUp: up})
	}})
	require.NoError(t, err)
	change := &message.Change{From: c.replicas[0].Members().Digest(), To: to}
	for _, m := range c.genesis.Members {
		require.NoError(t, change.Sign(c.replicas[0].Door().Cluster(), m.ID, c.keys[m.ID]))
	}
	time.Sleep(10 * time.Second) // for the feature level to begin, and for new members to catch up
	require.NoError(t, errors.Join(operator.Reconfigure(t.Context(), change, false), operator.Close()))
	time.Sleep(time.Second)
}

// A deadline is overdue, because the founders' clocks are unsynchronized. New members submit no readings as observers,
// and end it as soon as they vote, without any other operation (spec G12).
func TestNewVotersSubmitReadings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		silent := &wall{err: clock.ErrUnsynchronized}
		c := start(t, []*wall{silent, silent, silent, silent}, 0)
		c.submit(t, time.Now().Add(time.Second))
		to := append(c.replicas[0].Members().List(), message.Member{ID: 4, Key: c.newKey(t)}, message.Member{ID: 5, Key: c.newKey(t)})
		c.change(t, to)
		for range 2 {
			c.run(t, &wall{}, 0, func(cfg *pbft.Config) { cfg.Epochs = c.replicas[0].Epochs() })
		}
		time.Sleep(10 * time.Second)
		require.False(t, c.apps[0].over())
		require.Equal(t, c.replicas[0].Epochs()[0].Stable.Seq, c.replicas[0].Status().Executed, "the cluster is idle")

		to[0].Power, to[1].Power, to[4].Power, to[5].Power = 0, 0, 1, 1
		c.change(t, to)
		for i, a := range c.apps {
			require.True(t, a.over(), "member %d", i)
		}
	})
}

func (c *cluster) submit(t *testing.T, ends time.Time) {
	op, err := ends.MarshalText()
	require.NoError(t, err)
	_, err = c.replicas[3].Submit(context.Background(), op)
	require.NoError(t, err)
}

// A deadline from before a backup passes in the restored cluster, by the readings of its new members. Their first start
// reproduces the certified state, which has the old members' readings (spec K7).
func TestDeadlineSurvivesRestore(t *testing.T) {
	longtest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		walls, save := []*wall{{}, {}, {}, {}}, offline.Config{Progress: t.Logf, Warn: t.Logf}
		old := start(t, walls, 0, func(cfg *pbft.Config) {
			dir := t.TempDir()
			log, err := wal.Create(dir, wal.Options{SegmentBytes: 1 << 20})
			require.NoError(t, err)
			t.Cleanup(func() { _ = log.Close() })
			cfg.Log, save.Logs = log, append(save.Logs, offline.Log{Dir: dir})
		})
		for old.replicas[0].Status().Stable.Seq == 0 {
			old.submit(t, time.Now().Add(time.Second))
			time.Sleep(2 * time.Second)
		}
		ends := time.Now().Add(time.Minute)
		old.submit(t, ends)
		time.Sleep(time.Second)
		for _, r := range old.replicas {
			require.NoError(t, r.Close())
		}
		var file bytes.Buffer
		save.Genesis = &old.genesis
		saved, err := offline.Save(t.Context(), &file, save)
		require.NoError(t, err)
		from, err := backup.Found(bytes.NewReader(file.Bytes()), saved.Cluster)
		require.NoError(t, err)

		next := startOn(t, from.Origin, walls, 0, func(cfg *pbft.Config) {
			require.NoError(t, from.Install(cfg.Log.(*memlog.Log), bytes.NewReader(file.Bytes())))
		})
		time.Sleep(time.Until(ends) - time.Second)
		require.Positive(t, old.apps[0].Time.Now().Unix())
		for i, a := range next.apps {
			require.False(t, a.over(), "member %d", i)
			require.False(t, a.Time.Now().Before(old.apps[0].Time.Now()), "member %d", i)
		}
		time.Sleep(3 * time.Second)
		for i, a := range next.apps {
			require.True(t, a.over(), "member %d", i)
		}
	})
}

// An auction ends in an idle cluster, although one clock is hours off and another is unsynchronized (spec T7).
func TestIdleCluster(t *testing.T) {
	longtest.Slow(t)
	for name, off := range map[string]time.Duration{"fast": 3 * time.Hour, "slow": -3 * time.Hour} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				walls := []*wall{{by: off}, {err: clock.ErrUnsynchronized}, {bound: time.Second, by: time.Second}, {bound: time.Second, by: -time.Second}}
				c := start(t, walls, 0)
				ends := time.Now().Add(time.Minute)
				c.submit(t, ends)
				time.Sleep(time.Until(ends) - time.Millisecond) // at that instant, one correct clock already shows the end
				for i, a := range c.apps {
					require.False(t, a.over(), "member %d", i)
					require.False(t, a.Time.Now().After(time.Now()))
				}
				time.Sleep(3 * time.Second) // two errors of a second, and a little
				for i, a := range c.apps {
					require.True(t, a.over(), "member %d", i)
				}
				blocks := c.replicas[0].Status().Executed
				require.Less(t, blocks, message.Seq(10), "few blocks say what the time is")
				time.Sleep(time.Minute)
				require.Equal(t, blocks, c.replicas[0].Status().Executed, "nobody waits for anything")
			})
		})
	}
}

// A problem with a clock is detected by its member or by the others, and logged once. A member whose clock is corrected
// withdraws its false reading.
func TestTrouble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		walls := []*wall{{}, {bound: time.Second}, {err: clock.ErrUnsynchronized}, {}}
		c := start(t, walls, 100*time.Microsecond)
		time.Sleep(time.Second)
		require.NoError(t, c.apps[0].Time.Trouble())
		require.ErrorIs(t, c.apps[1].Time.Trouble(), agreed.ErrUncertain)
		require.ErrorIs(t, c.apps[2].Time.Trouble(), clock.ErrUnsynchronized)

		walls[0].set(time.Hour)
		c.submit(t, time.Now().Add(time.Minute))
		time.Sleep(time.Second)
		require.NoError(t, c.apps[0].Time.Trouble(), "it is ahead of all others, which only they can know")
		require.ErrorIs(t, c.apps[3].Time.Trouble(), agreed.ErrApart)
		require.ErrorContains(t, c.apps[3].Time.Trouble(), "members [0]")
		require.Contains(t, c.logs[0].String(), "wall clock jumped")
		require.Contains(t, c.logs[0].String(), "by=1h0m0s")

		walls[0].set(0)
		time.Sleep(time.Second)
		for _, i := range []int{0, 3} {
			require.NoError(t, c.apps[i].Time.Trouble())
		}
		require.Equal(t, 1, strings.Count(c.logs[3].String(), "WARN"), c.logs[3])
		require.Equal(t, 1, strings.Count(c.logs[3].String(), "has recovered"), c.logs[3])
	})
}

// strict is an auction that rejects unknown operations.
// Two clocks of four are ahead for a moment. The agreed time stays there, and all replicas say so.
func TestAgreedTimeAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		walls := []*wall{{}, {}, {}, {}}
		c := start(t, walls, 0)
		walls[0].set(time.Hour)
		walls[1].set(time.Hour)
		c.submit(t, time.Now().Add(time.Minute))
		time.Sleep(time.Second)
		walls[0].set(0)
		walls[1].set(0)

		time.Sleep(2 * time.Second)

		for _, r := range c.replicas {
			status := r.Status()
			require.ErrorIs(t, status.Wall, agreed.ErrApart)
			require.Len(t, status.Problems, 1)
			require.Equal(t, "time_ahead", status.Problems[0].Kind)
			require.Greater(t, time.Until(status.AgreedTime), 59*time.Minute)
		}
	})
}

type strict struct{ *auction }

func (strict) Admit(op []byte) error { return new(time.Time).UnmarshalText(op) }

func TestReadingsPassByAdmit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, []*wall{{}, {}, {}, {}}, 0, func(cfg *pbft.Config) { cfg.Application = strict{cfg.Application.(*auction)} })
		c.submit(t, time.Now())
		time.Sleep(time.Second)
		require.NoError(t, c.apps[0].Time.Trouble())
		require.WithinDuration(t, time.Now(), c.apps[0].Time.Now(), 2*time.Second)
	})
}

// A clock that drifts more than it reports is detected once its Interval no longer overlaps those of the others.
func TestDrift(t *testing.T) {
	for _, alone := range []time.Duration{30 * time.Second, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			const bound = time.Millisecond
			c := start(t, []*wall{{bound: bound, since: time.Now().Add(-alone)}, {bound: bound}, {bound: bound}, {bound: bound}}, 0)
			c.submit(t, time.Now().Add(250*time.Millisecond)) // so that the others' readings do not make that of member 0 unnecessary
			time.Sleep(time.Second)
			if alone < time.Hour { // its Earliest is 0.5 ms ahead, which is within the others' error of 1 ms
				require.NoError(t, c.apps[3].Time.Trouble())
				return
			}
			// It is 900 ms ahead and admits 721: more than the 100 ms that a reading may be old when it is compared.
			require.ErrorIs(t, c.apps[3].Time.Trouble(), agreed.ErrApart)
			require.ErrorContains(t, c.apps[3].Time.Trouble(), "members [0]")
		})
	}
}
