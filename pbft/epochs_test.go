package pbft_test

import (
	"context"
	"crypto/rand"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/storage"
	memlog "github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/storage/wal"
	"github.com/twothirds-bft/twothirds/transport"
	memnet "github.com/twothirds-bft/twothirds/transport/memory"
)

// shortEpochs runs f on four replicas that it must start. Their members can change, and that takes few blocks.
func shortEpochs(t *testing.T, f func(t *testing.T, c *cluster)) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		c.genesis.Level, c.genesis.Interval = message.ChangeLevel, 4
		f(t, c)
	})
}

// filtered is an endpoint that sends only what keep allows. Unlike the recorder, it does not hide SetMembers.
type filtered struct {
	*memnet.Endpoint
	keep func(transport.Peer, message.Message) bool
}

func (e filtered) Send(to transport.Peer, f transport.Frame) bool {
	m, err := wire.Decode(slices.Clone(f.Data))
	return err == nil && e.keep(to, m) && e.Endpoint.Send(to, f)
}

// SetIntroducer does nothing, so that only Send can carry a message.
func (filtered) SetIntroducer(transport.Introducer) {}

// filter makes replicas that start from now on send only what keep allows, and accept only the clients that admit
// allows, unless it is nil.
func (c *cluster) filter(keep func(transport.Peer, message.Message) bool, admit func(transport.Peer) bool) {
	c.tune = func(cfg *pbft.Config) {
		key := cfg.Key.Public()
		cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
			e, err := c.net.Join(key, transport.Config{Members: c.members, Handler: h, OnUp: up, Admit: admit})
			return filtered{e, keep}, err
		}
	}
}

// stopped waits for replica i to stop by itself, and returns why it has.
func (c *cluster) stopped(i int) error {
	c.t.Helper()
	select {
	case <-c.reps[i].Done():
	case <-time.After(waitMax):
		require.FailNow(c.t, "the replica does not stop")
	}
	return c.reps[i].Err()
}

// A joiner has sent one PREPARE and loses its log. It is started as at first, with Bootstrap and certificates that are
// now two epochs old, so it cannot check the first HELLOs. It must stop all the same (spec G10, R6).
func TestWipedJoinerStops(t *testing.T) {
	shortEpochs(t, func(t *testing.T, c *cluster) {
		var noCommits, noCerts atomic.Bool
		c.filter(func(_ transport.Peer, m message.Message) bool {
			return (m.Kind() != message.KindCommit || !noCommits.Load()) && (m.Kind() != message.KindEpoch || !noCerts.Load())
		}, nil)
		c.startAll()
		c.change(0, "11110")
		c.join(4, 0)
		first := c.reps[0].Epochs()
		c.change(0, "21110")
		c.change(0, "11111")
		c.rest()
		noCommits.Store(true)
		go func() { _, _ = c.reps[0].Submit(t.Context(), []byte("one")) }()
		synctest.Wait()
		require.Positive(t, c.reps[4].Status().Stats.Prepares)
		require.NoError(t, c.reps[4].Close())

		c.logs[4] = memlog.New()
		cfg := c.config(4, true)
		cfg.Epochs = first
		noCerts.Store(true) // so that no certificate overtakes a HELLO on another link
		var err error
		c.reps[4], err = pbft.Start(cfg)
		require.NoError(t, err)
		t.Cleanup(func() { _ = c.reps[4].Close() })
		synctest.Wait()
		noCerts.Store(false)

		var forgotten *core.ForgottenError
		require.ErrorAs(t, c.stopped(4), &forgotten)
		require.Equal(t, message.KindPrepare, forgotten.Kind)
		require.Zero(t, c.reps[4].Status().Stats.Prepares)
		err = c.refuses(4)
		require.ErrorAs(t, err, &forgotten)
	})
}

// A joiner that has never voted has nothing to forget, so it can begin again on an empty log and vote (spec G10).
func TestWipedObserverJoinsAgain(t *testing.T) {
	shortEpochs(t, func(t *testing.T, c *cluster) {
		c.startAll()
		c.change(0, "11110")
		c.join(4, 0)
		c.load(4, 5)
		require.NoError(t, c.reps[4].Close())
		c.logs[4] = memlog.New()
		c.join(4, 0)
		c.change(0, "11111")
		require.NoError(t, c.reps[3].Close())
		c.load(0, 5)
		require.Positive(t, c.reps[4].Status().Stats.Commits)
	})
}

// A joiner needs Config.Epochs only for its first start, even if it has reached nobody until it restarts (spec G6).
func TestJoinerRestartsBeforeItHasJoined(t *testing.T) {
	shortEpochs(t, func(t *testing.T, c *cluster) {
		c.startAll()
		c.change(0, "11110")
		c.cut(4)
		c.join(4, 0)
		c.restart(4)
		c.heal(4)
		c.load(4, 5)
	})
}

// A log was copied before the switch, and its replica has voted in a later epoch. The copy must stop (spec G10, R6).
func TestLogCopiedBeforeTheSwitch(t *testing.T) {
	for _, changes := range [][]string{{"2111"}, {"2111", "1111", "1211"}} {
		shortEpochs(t, func(t *testing.T, c *cluster) {
			c.startAll()
			c.load(0, 5)
			c.rest()
			require.NoError(t, c.reps[3].Close())
			c.logs[3] = c.nextLog(3)
			old := copyOf(t, c.logs[3])
			require.NoError(t, c.logs[3].Close())
			c.start(3, false)
			for _, powers := range changes {
				c.change(0, powers)
			}
			c.rest()
			c.load(0, 5)
			c.rest()
			require.NoError(t, c.reps[3].Close())

			c.reopen = func(int) storage.Log { return old }
			c.start(3, false)
			var forgotten *core.ForgottenError
			require.ErrorAs(t, c.stopped(3), &forgotten)
			c.submit(0, "the others go on")
		})
	}
}

// A member is removed while it is down, and later dials the others as if nothing had happened. They take it for a
// client, and their certificates stop it. It disturbs nobody (spec G7, G11).
func TestRemovedMemberKeepsDialling(t *testing.T) {
	shortEpochs(t, func(t *testing.T, c *cluster) {
		c.startAll()
		c.load(0, 5)
		require.NoError(t, c.reps[3].Close())
		c.change(0, "2110")
		c.change(0, "211-")
		c.change(0, "121-")
		time.Sleep(waitMax)

		c.start(3, false)
		require.ErrorIs(t, c.stopped(3), pbft.ErrRemoved)
		c.load(0, 5)
		for _, r := range c.reps[:3] {
			require.Zero(t, r.Status().Stats.Views)
			require.Empty(t, r.Evidence())
		}
	})
}

// An observer lags when it is removed, and would not be admitted as a client. The certificate reaches it on the link
// that it still has (spec G11).
func TestRemovedMemberIsToldOnItsLink(t *testing.T) {
	shortEpochs(t, func(t *testing.T, c *cluster) {
		var lags atomic.Bool
		leaver := c.keys[3].Public()
		c.filter(func(to transport.Peer, m message.Message) bool {
			return to != leaver || !lags.Load() || m.Kind() == message.KindEpoch
		},
			func(client transport.Peer) bool { return client != leaver })
		c.startAll()
		c.change(0, "2110")
		c.rest()
		lags.Store(true)
		c.change(0, "211-")
		require.ErrorIs(t, c.stopped(3), pbft.ErrRemoved)
	})
}

// replaceOthers replaces all founders except for replica 3, in three changes.
func (c *cluster) replaceOthers() {
	c.change(0, "1111000")
	for i := 4; i < 7; i++ {
		c.join(i, 0)
	}
	c.change(0, "0001111")
	c.rest() // the next change is sent only once, and a replica that lags ignores it
	c.change(4, "---1111")
}

// A replica was down while all other members were replaced. It takes those who dial it for clients, gets the
// certificates from them, and votes again (spec G11).
func TestSleeperKnowsNoMember(t *testing.T) {
	shortEpochs(t, func(t *testing.T, c *cluster) {
		c.startAll()
		c.load(0, 5)
		require.NoError(t, c.reps[3].Close())
		c.replaceOthers()
		for i := range 3 {
			require.ErrorIs(t, c.stopped(i), pbft.ErrRemoved)
		}
		c.start(3, false)
		c.agree(3, 4, 5, 6)
		require.NoError(t, c.reps[6].Close())
		c.load(3, 5)
	})
}

// All replicas restart with transports that are configured with the founders, most of whom have left (spec G11).
func TestRestartTellsTheTransport(t *testing.T) {
	shortEpochs(t, func(t *testing.T, c *cluster) {
		c.startAll()
		c.replaceOthers()
		c.rest()
		require.NoError(t, c.reps[3].Close())
		for i := 4; i < 7; i++ {
			c.restart(i)
		}
		time.Sleep(waitMax) // the timers of the closed replicas must not touch the links
		c.load(4, 5)
	})
}

// A change is bounded by the size of a block, and not by that of an operation (spec G3).
func TestChangeLongerThanAnOperation(t *testing.T) {
	for _, unsigned := range []bool{false, true} {
		shortEpochs(t, func(t *testing.T, c *cluster) {
			c.genesis.OpBytes, c.genesis.Unsigned = 64, unsigned
			c.startAll()
			require.Greater(t, len(c.signedChange(0, "11110").AppendFlat(nil)), 4*c.genesis.OpBytes)
			c.change(0, "11110")
			c.join(4, 0) // it pulls the block with the change
			c.restart(1) // it reads that block from its log
			c.load(4, 5)
			c.agree(0, 1, 4)
		})
	}
}

// phraseCounter counts the log lines that contain a phrase.
type phraseCounter struct {
	phrase string
	count  atomic.Int32
}

func (p *phraseCounter) Write(line []byte) (int, error) {
	if strings.Contains(string(line), p.phrase) {
		p.count.Add(1)
	}
	return len(line), nil
}

// The endpoint of replica 3 is wrapped, so it has no SetMembers. The replica follows the epochs all the same, tells
// submitters that it is not ready, and logs what to do. That advice works (spec G11, G14).
func TestWrapperHidesSetMembers(t *testing.T) {
	shortEpochs(t, func(t *testing.T, c *cluster) {
		sent, advice := newRecorder(), &phraseCounter{phrase: "no method SetMembers"}
		c.tune = func(cfg *pbft.Config) {
			sent.on(3)(cfg)
			cfg.Logger = slog.New(slog.NewTextHandler(advice, nil))
		}
		c.startAll()
		c.change(0, "11110")
		c.join(4, 0)
		c.change(0, "11111")
		c.load(3, 5)
		c.rest()
		require.Equal(t, int32(2), advice.count.Load())

		c.sendAs(c.spare(), 3, &message.FetchEpoch{})
		answers := 0
		for _, s := range sent.sent {
			if m, ok := s.msg.(*message.EpochStatus); ok && m.Answer {
				require.True(t, m.Fixed)
				answers++
			}
		}
		require.Positive(t, answers)

		c.members[c.keys[4].Public()] = ""
		c.restart(3)
		require.NoError(t, c.reps[2].Close())
		c.load(3, 5)
		require.Equal(t, int32(2), advice.count.Load(), "a transport that has all members is no error")
	})
}

// sendAs sends messages to a replica under the key of one that does not run.
func (c *cluster) sendAs(from, to int, list ...message.Message) {
	peer := c.keys[to].Public()
	link, err := c.net.Join(c.keys[from].Public(), transport.Config{Members: map[transport.Peer]string{peer: ""}, Handler: func(transport.Peer, []byte) {}})
	require.NoError(c.t, err)
	for _, m := range list {
		frame, err := wire.Append(nil, m)
		require.NoError(c.t, err)
		require.True(c.t, link.Send(peer, transport.Frame{Data: frame}))
	}
	c.rest()
	require.NoError(c.t, link.Close())
}

// commitTwice has a replica that does not run send conflicting COMMITs to replica 1.
func (c *cluster) commitTwice(culprit int) {
	var votes []message.Message
	for chain := range byte(2) {
		m := &message.Commit{Epoch: c.reps[1].Members().Epoch(), Seq: c.reps[1].Status().Executed + 1, Chain: message.Digest{chain + 1}}
		_, err := c.reps[1].Door().Sign(c.keys[culprit], message.ReplicaID(culprit), m)
		require.NoError(c.t, err)
		votes = append(votes, m)
	}
	c.sendAs(culprit, 1, votes...)
}

// Evidence outlasts its epoch, the removal of its culprit and a restart, although another culprit gets the same index
// in the list. It is verified in its own epoch (spec G12).
func TestEvidenceAcrossEpochs(t *testing.T) {
	shortEpochs(t, func(t *testing.T, c *cluster) {
		c.startAll()
		c.rest()
		require.NoError(t, c.reps[3].Close())
		c.commitTwice(3)
		c.change(1, "22200")
		c.change(1, "222-1")
		c.rest()
		c.commitTwice(4)
		c.restart(1)

		found := map[message.ReplicaID]message.Epoch{}
		for _, e := range c.reps[1].Evidence() {
			culprit, err := c.reps[1].Door().Evidence(e)
			require.NoError(t, err)
			found[culprit] = e.Epoch()
		}
		require.Equal(t, map[message.ReplicaID]message.Epoch{3: 0, 4: 2}, found)

		c.rest()
		problems := c.reps[1].Status().Problems
		require.Len(t, problems, 1)
		require.Contains(t, problems[0].Text, "the members [4]", "replica 3 is no longer a member")
	})
}

// Readers of Blocks and Results see every block once, across three switches. An auditor verifies each block with the
// genesis and the epoch certificates, whether it comes from a founder or from a joiner (spec G9, G12).
func TestBlocksAndResultsAcrossEpochs(t *testing.T) {
	shortEpochs(t, func(t *testing.T, c *cluster) {
		c.startAll()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		results := c.reps[3].Results(ctx)
		var live []*pbft.Proven
		blocksOf3 := c.reps[3].Blocks(ctx, 0)
		go func() {
			for p, err := range blocksOf3 {
				if err == nil {
					live = append(live, p)
				}
			}
		}()
		c.load(3, 5)
		c.replaceOthers()
		c.load(3, 5)
		c.rest()
		history, err := c.genesis.Epochs(crypto.Ed25519{}, c.reps[3].Epochs())
		require.NoError(t, err)
		last := c.reps[3].Status().Executed

		require.Len(t, live, int(last))
		c.audit(history, live)
		var late []*pbft.Proven
		for p, err := range c.reps[5].Blocks(ctx, 0) {
			require.NoError(t, err)
			late = append(late, p)
			if p.Point().Seq == last {
				break
			}
		}
		c.audit(history, late)

		require.NoError(t, c.reps[3].Close())
		blocks, _ := drain(results)
		require.Len(t, blocks, int(last))
		for i, b := range blocks {
			require.Equal(t, message.Seq(i+1), b.Seq)
			for _, op := range b.Ops {
				require.Equal(t, history.Through(history.Of(b.Seq)).Members(), op.Members)
			}
		}
	})
}

// audit verifies a chain of blocks from the first one on. A block may be proven by a certificate of a later epoch.
func (c *cluster) audit(history *message.Epochs, chain []*pbft.Proven) {
	a := newAuditor(c.t.(*testing.T), c.genesis)
	a.door = a.door.For(history)
	parent := a.root
	for _, p := range chain {
		require.NoError(c.t, a.check(p, &parent), "block %d", p.Point().Seq)
		parent = p.Point()
	}
}

// A replica reports a new epoch before its history is durable. It must answer 'twothirds status' in between (spec S4,
// V10).
func TestHealthBeforeAnEpochIsDurable(t *testing.T) {
	shortEpochs(t, func(t *testing.T, c *cluster) {
		var started atomic.Pointer[pbft.Replica]
		thawed := make(chan struct{})
		defer close(thawed)
		log, err := wal.Create(t.TempDir(), wal.Options{SegmentBytes: small.SegmentBytes, FS: frozenDisk{wal.OS, func() {
			if r := started.Load(); r != nil && r.Status().Epoch > 0 {
				<-thawed
			}
		}}})
		require.NoError(t, err)
		c.logs[0] = log
		c.startAll()
		started.Store(c.reps[0])
		require.NoError(t, c.reps[0].SetAvoid(2))
		c.change(1, "2222")
		c.rest()

		h := c.askHealth(0)

		require.EqualValues(t, 1, h.Epoch)
		require.True(t, h.Avoided.Has(2))
	})
}

// askHealth asks replica i for its HEALTH, as 'twothirds status' does.
func (c *cluster) askHealth(i int) *message.Health {
	key, err := crypto.Generate(rand.Reader)
	require.NoError(c.t, err)
	peer, answers := c.keys[i].Public(), make(chan *message.Health, 1)
	link, err := c.net.Join(key.Public(), transport.Config{Members: map[transport.Peer]string{peer: ""}, Handler: func(_ transport.Peer, data []byte) {
		if m, err := wire.Decode(data); err == nil && m.Kind() == message.KindHealth {
			answers <- m.(*message.Health)
		}
	}})
	require.NoError(c.t, err)
	defer link.Close()
	frame, err := wire.Append(nil, &message.FetchHealth{Problems: true})
	require.NoError(c.t, err)
	synctest.Wait() // for the link
	require.True(c.t, link.Send(peer, transport.Frame{Data: frame}))
	synctest.Wait()
	require.Len(c.t, answers, 1)
	return <-answers
}
