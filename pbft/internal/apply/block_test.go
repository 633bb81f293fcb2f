package apply

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto/cryptotest"
	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/internal/statesync"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// rig is an executor that a test may change before it starts.
type rig struct {
	*Executor
	node *parttest.Node
	out  *clients
}

// newRig returns an executor whose application returns each operation as its result. change may be nil.
func newRig(t *testing.T, app interface{ Digest() message.Digest }, change func(*Config)) *rig {
	n := parttest.NewNode(t)
	cfg := Config{Config: n.Config(app, echo), Store: n.Store, Starting: t.Context(), OnTime: func() {}}
	cfg.Files = statesync.NewFiles(n.Life, recovery.Files{Files: n.Log, Door: func() *message.Door { return n.Door }}, nil)
	if change != nil {
		change(&cfg)
	}
	r := &rig{New(n.Life, cfg), n, new(clients)}
	require.NoError(t, r.AskVersions())
	return r
}

func echo(b exec.Batch) (results [][]byte) {
	for r := range b.Executed {
		results = append(results, r.Op)
	}
	return results
}

// play starts the executor, and has it execute an opening, an operation, and empty blocks up to a checkpoint.
func (r *rig) play() {
	r.Start(r.out, r.out, nil)
	decide(r.Executor, 1, opening)
	decide(r.Executor, 2, operation)
	decide(r.Executor, 3)
	decide(r.Executor, parttest.Interval)
}

// loggedResults returns the number of results that the log has for a block.
func (r *rig) loggedResults(t *testing.T, seq message.Seq) int {
	require.NoError(t, r.Store.Flush())
	list, err := r.Store.Results(seq)
	require.NoError(t, err)
	return len(list)
}

// timed is an application that uses the time.
type timed struct {
	parttest.Tape
	parttest.Store
	extension.Point
	agenda func() *readings.Agenda
}

func newTimed(agenda func() *readings.Agenda) *timed {
	a := &timed{agenda: agenda}
	a.Point = extension.New(a)
	return a
}

func (a *timed) Agenda() *readings.Agenda { return a.agenda() }

func someAgenda() *readings.Agenda { return new(readings.Agenda) }

// Nothing leaves a provisional state: no reply, no result in the log, no agenda and no digest. Blocks are executed on it
// only during its trial (spec G9).
func TestProvisionalStateTellsNothing(t *testing.T) {
	for phase, want := range map[statesync.Phase]struct {
		executed message.Seq
		tells    bool
	}{
		statesync.Downloaded: {0, false},
		statesync.Discarded:  {0, false},
		statesync.Tried:      {parttest.Interval, false},
		statesync.Confirmed:  {parttest.Interval, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, newTimed(someAgenda), nil)
			require.NoError(t, r.Files.SetPhase(phase))
			told := make(chan error, 1)
			go func() {
				_, _, err := r.State(t.Context())
				told <- err
			}()
			synctest.Wait()

			r.play()

			require.NoError(t, r.Err(), phase)
			require.Equal(t, want.executed, r.Executed(), phase)
			require.Equal(t, want.tells, len(r.out.replies) > 0, phase)
			require.Equal(t, want.tells, r.loggedResults(t, 2) > 0, phase)
			require.Equal(t, want.tells, r.Agenda() != nil, phase)
			require.Equal(t, want.tells, len(told) > 0, phase)
		})
	}
}

// A trial that reaches the root of the newest epoch with another state stops the replica. A replica that is not on
// trial leaves that comparison to the core (spec G9).
func TestTrialEndsAtAnotherState(t *testing.T) {
	for _, phase := range []statesync.Phase{statesync.NoTrial, statesync.Tried} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, new(parttest.Tape), nil)
			door := secondEpoch(t, r.node)
			r.Files.Dir.Door = func() *message.Door { return door }
			require.NoError(t, r.Files.SetPhase(phase))

			r.play()

			require.Equal(t, phase == statesync.Tried, r.Err() != nil, phase)
			require.Equal(t, phase, r.Files.Trial().Phase)
		})
	}
}

// If another epoch begins during a trial, the opening of Submit's session can lie in a block of that trial. It is answered
// afterwards, and only once (spec G9).
func TestOwnOpeningIsAnsweredAfterTheTrial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, new(parttest.Tape), nil)
		require.NoError(t, r.Files.SetPhase(statesync.Tried))
		r.Start(r.out, r.out, nil)
		own := opening
		own.Client = r.Key
		decide(r.Executor, 1, opening, own)
		decide(r.Executor, 2, own)
		require.Empty(t, r.out.replies)

		require.NoError(t, r.Files.SetPhase(statesync.Confirmed))
		decide(r.Executor, 3)

		require.Equal(t, []message.Reply{{Seq: 1, Session: message.SessionID{Seq: 1, Pos: 1}}}, r.out.replies)
	})
}

// secondEpoch returns a validator that knows an epoch which begins after the first checkpoint, with a zero state.
func secondEpoch(t *testing.T, n *parttest.Node) *message.Door {
	end := message.EpochCert{Members: n.Door.Members().List()}
	next, err := message.NewMembers(1, end.Members)
	require.NoError(t, err)
	vote := message.Checkpoint{Seq: parttest.Interval, Members: next.Digest()}
	sig, err := n.Key.Sign(vote.AppendSigned(nil, n.Door.Cluster()))
	require.NoError(t, err)
	end.Stable = message.CheckpointCert{CheckpointBody: vote.CheckpointBody, Votes: []message.CertVote{{Seq: parttest.Interval, Sig: sig}}}
	history, err := n.Door.Epochs().Extend(cryptotest.NewRing(1).Verifier(), end)
	require.NoError(t, err)
	return n.Door.For(history)
}

// Results that CheckResults refuses reach neither the log nor the client. A block without operations has none (spec X9).
func TestRefusedResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, refusal := newRig(t, new(parttest.Tape), nil), errors.New("other results than before")
		r.CheckResults = func(exec.Batch, [][]byte) error { return refusal }

		r.play()

		require.ErrorIs(t, r.Err(), refusal)
		require.EqualValues(t, 1, r.Executed())
		require.Len(t, r.out.replies, 1)
		require.Zero(t, r.loggedResults(t, 2))
		require.False(t, r.sound, "the application has executed a block that the session table has not")
	})
}

// A block that ends after the replica has stopped is not answered, because its results may miss the log (spec X9).
func TestNoReplyAfterStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r *rig
		r = newRig(t, new(parttest.Tape), func(cfg *Config) {
			cfg.App.Execute = func(b exec.Batch) [][]byte {
				if b.Point.Seq == 2 {
					r.Stop(nil)
				}
				return echo(b)
			}
		})

		r.play()

		require.EqualValues(t, 2, r.Executed())
		require.Len(t, r.out.replies, 1)
	})
}

func TestReplayReturnsTheObserversError(t *testing.T) {
	r, refusal := newRig(t, new(parttest.Tape), nil), errors.New("other results than before")
	d := core.Decided{Point: message.Point{Seq: 1}, Block: message.Block{Payload: new(message.Payload)}}

	_, err := r.Replay(&d, func(exec.Batch, [][]byte) error { return refusal })

	require.ErrorIs(t, err, refusal)
}

// durable is an application that keeps its own state, and must not be asked for a snapshot.
type durable struct {
	parttest.Tape
	failure error
}

func (d *durable) Applied() (message.Seq, error)  { return 0, d.failure }
func (*durable) Meta(message.Seq) ([]byte, error) { return nil, nil }
func (*durable) Forget(message.Seq) error         { return nil }
func (*durable) Snapshot(io.Writer) error         { panic("no snapshot is needed") }

// At a checkpoint, the log gets the session table of a durable application. It gets a snapshot only from a volatile
// application that has snapshots, and only if it keeps no files (spec X7, C3).
func TestWhatACheckpointSaves(t *testing.T) {
	for name, c := range map[string]struct {
		app    interface{ Digest() message.Digest }
		files  bool
		tables []message.Seq
	}{
		"durable":           {new(durable), false, []message.Seq{parttest.Interval}},
		"volatile":          {new(parttest.Tape), false, []message.Seq{parttest.Interval}},
		"with files":        {new(parttest.Tape), true, nil},
		"without snapshots": {new(digester), false, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, c.app, func(cfg *Config) { cfg.SnapshotEvery = 1 })
			if !c.files {
				r.Files = nil
			}

			r.play()

			require.NoError(t, r.Err(), name)
			_, err := r.Store.Write(nil, r.CurrentMembers(), true)
			require.NoError(t, err)
			require.Equal(t, c.tables, r.Store.Tables(), name)
		})
	}
}

// A session table that was saved before a restart stays valid when its checkpoint is executed again (spec X7).
func TestSavedTableStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, tables := newRig(t, new(durable), nil), []message.Seq{parttest.Interval}
		require.NoError(t, r.KeepTables(tables))

		r.play()

		_, err := r.Store.Write(nil, r.CurrentMembers(), true)
		require.NoError(t, err)
		require.Equal(t, tables, r.Store.Tables())
	})
}

// migrating is an application whose first trial of a migration fails, and whose second one panics.
type migrating struct {
	parttest.Tape
	parttest.Store
	extension.Point
	tried bool
}

func (m *migrating) TryVersions(string, uint32) (uint32, error) {
	if m.tried {
		panic("boom")
	}
	m.tried = true
	return 0, errors.New("not yet")
}

// A block fails if a call of the application after it does. The core would otherwise sign its checkpoint.
func TestFailureAfterABlock(t *testing.T) {
	migration := new(migrating)
	migration.Point = extension.New(migration)
	for name, app := range map[string]interface{ Digest() message.Digest }{
		"TryVersions": migration,
		"Digest":      &digester{broken: true},
		"Applied":     &durable{failure: io.ErrUnexpectedEOF},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, app, func(cfg *Config) { cfg.App.Versions = func() (_, _ uint32) { return 0, 1 } })
			require.NoError(t, r.TryMigrations())
			time.Sleep(trialPauseMin)
			seq := message.Seq(parttest.Interval)
			if app == migration {
				seq = 1
			}

			_, err := r.run(&core.Decided{Point: message.Point{Seq: seq}, Block: message.Block{Payload: new(message.Payload)}})

			require.ErrorIs(t, err, life.ErrApplication, name)
		})
	}
}

func TestPanickingAgenda(t *testing.T) {
	r := newRig(t, newTimed(func() *readings.Agenda { panic("boom") }), nil)

	require.ErrorIs(t, r.publishAgenda(), life.ErrApplication)
	require.False(t, r.KnowsAgenda())
}

// The state in the middle of an aborted block is not fit for a last snapshot, whatever the cause.
func TestAbortedBlockIsNotSound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _ := start(t, new(parttest.Tape), func(exec.Batch) [][]byte { panic(exec.Aborted{Cause: new(session.VersionError)}) })

		decide(x, 1)

		require.ErrorIs(t, x.Err(), life.ErrApplication)
		require.False(t, x.sound)
	})
}

// A replica signs only a result that it has computed for that very request, once, and not after it has stopped (spec X3).
func TestCertify(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, new(parttest.Tape), nil)
		r.play()
		request := operation.Digest(r.Cluster)
		right := Claim{message.Certify{Request: request, Session: operation.Session, Number: operation.Number}, operation.Client}
		other, stranger := right, right
		other.Request = message.Digest{1}
		stranger.Client[0]++
		signed := &message.Result{Seq: 2, Request: request, Value: message.ResultDigest(operation.Op)}

		for _, want := range []int{1, 0} {
			answers, signatures := certify(r.Executor, right, right, other, stranger)
			require.Equal(t, want, signatures)
			require.Equal(t, []message.Message{signed, signed}, answers[:2])
			require.Equal(t, message.RefusalOther, answers[2].(*message.Certify).Refusal)
			require.Equal(t, message.RefusalForgotten, answers[3].(*message.Certify).Refusal)
		}

		r.Stop(nil)
		require.NoError(t, r.Wait(context.Background()))
		answers, _ := certify(r.Executor, right)
		require.Empty(t, answers)
	})
}

func certify(x *Executor, claims ...Claim) (answers []message.Message, signatures int) {
	sign := func(Claim, *message.Result) error {
		signatures++
		return nil
	}
	x.Certify(claims, sign, func(_ message.PublicKey, m message.Message) { answers = append(answers, m) })
	return answers, signatures
}

// OnTime is called once, and only for an application that has an agenda (spec X16).
func TestOnTime(t *testing.T) {
	for want, agenda := range []func() *readings.Agenda{func() *readings.Agenda { return nil }, someAgenda} {
		synctest.Test(t, func(t *testing.T) {
			calls := 0
			r := newRig(t, newTimed(agenda), func(cfg *Config) { cfg.OnTime = func() { calls++ } })

			r.play()

			require.Equal(t, want, calls)
		})
	}
}
