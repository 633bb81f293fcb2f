package boot

import (
	"bytes"
	"context"
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func forgeNothing([]byte)        {}
func forgeSession(stream []byte) { stream[bytes.Index(stream, idleClient[:])]++ }
func forgeState(stream []byte)   { stream[len(stream)-1]++ }

func (r *restored) emptyDurable() *durable {
	return &durable{site: r.site, metas: map[message.Seq][]byte{}}
}

// interrupt ends a start at its nth call of the storage or the application. It reports whether there were so many.
func (r *restored) interrupt(t *testing.T, app *durable, n int) (reached bool, err error) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	r.site.ctx = ctx
	r.site.fail = func(string) error {
		n--
		if n == 0 {
			cancel()
		}
		return nil
	}
	_, err = r.start(t, app, func(b exec.Batch) [][]byte {
		_ = r.site.call("Execute")
		return app.execute(b)
	})
	r.site.ctx, r.site.fail = t.Context(), nil
	return n <= 0, err
}

// Wherever the first two starts end, the third has the verdict of an uninterrupted one (spec K7).
func TestRestoreIsInterruptedAtEveryStep(t *testing.T) {
	longtest.Slow(t)
	stride := longtest.Pick(8, 1)
	for name, c := range map[string]struct {
		old      past
		sessions bool // the new cluster has another limit
		forgets  bool // the application keeps only its last meta
		want     error
	}{
		"true blocks":                   {},
		"true snapshot":                 {old: past{forge: forgeNothing, tail: true}},
		"true snapshot, without metas":  {old: past{forge: forgeNothing, tail: true}, forgets: true},
		"other limits":                  {sessions: true, want: errOtherResults},
		"forged session":                {old: past{forge: forgeSession, tail: true}, want: errOtherResults},
		"forged session, without metas": {old: past{forge: forgeSession}, forgets: true, want: errOtherResults},
		"forged state":                  {old: past{forge: forgeState}, want: errOtherState},
	} {
		t.Run(name, func(t *testing.T) {
			r := c.old.restored(t)
			if c.sessions {
				r.genesis.Sessions = 100
			}
			interrupt := func(app *durable, n int) bool {
				reached, err := r.interrupt(t, app, n)
				if !reached {
					require.ErrorIs(t, err, c.want)
				}
				maps.DeleteFunc(app.metas, func(seq message.Seq, _ []byte) bool { return c.forgets && seq < app.applied })
				return reached
			}
			for first, inFirst := 1, true; inFirst; first++ {
				for second, inSecond := 1+first%stride, true; inSecond; second += stride {
					r.reinstall(t)
					app := r.emptyDurable()
					inFirst = interrupt(app, first)
					inSecond = interrupt(app, second)

					_, err := r.startOnce(t, app, app.execute)

					require.ErrorIs(t, err, c.want, "interrupted at the calls %d and %d", first, second)
					if err == nil {
						require.Equal(t, "ab", app.state())
					}
				}
			}
		})
	}
}

// The operator is told that a session table may be forged (spec K7).
func TestForgedSessionIsRefused(t *testing.T) {
	r := past{forge: forgeSession}.restored(t)
	app := r.emptyDurable()

	_, err := r.start(t, app, app.execute)

	require.ErrorContains(t, err, "may have forged it")
}

// stoppedAfter returns an application whose restore has ended after a block.
func (r *restored) stoppedAfter(t *testing.T, seq message.Seq) *durable {
	app := r.emptyDurable()
	_, err := r.start(t, app, func(b exec.Batch) [][]byte {
		if b.Point.Seq > seq {
			panic(errInjected)
		}
		return app.execute(b)
	})
	require.ErrorContains(t, err, errInjected.Error())
	return app
}

// A state is compared with a checkpoint that it has passed, because another restore may have left it (spec K7).
func TestStateBeyondTheCheckpointIsCompared(t *testing.T) {
	r := past{forge: forgeState, tail: true}.restored(t)
	r.again = 1
	app := r.stoppedAfter(t, 5)
	r.reinstall(t)
	r.again = 0

	_, err := r.start(t, app, app.execute)

	require.ErrorIs(t, err, errOtherState)
}

// A state without its metas is replaced only by the backup's snapshot, and only if the backup has its blocks (spec K7).
func TestRestoreWithoutMetas(t *testing.T) {
	for name, c := range map[string]struct {
		forge   func([]byte)
		foreign bool
		want    error
	}{
		"a snapshot":    {forge: forgeNothing},
		"no snapshot":   {want: exec.ErrDiscardState},
		"another block": {forge: forgeNothing, foreign: true, want: exec.ErrDiscardState},
	} {
		r := past{forge: c.forge, tail: true}.restored(t)
		app := r.stoppedAfter(t, 5)
		delete(app.metas, 3)
		if c.foreign {
			app.metas[5] = exec.Meta(message.Point{Seq: 5}, message.Digest{}, nil, nil)
		}

		_, err := r.start(t, app, app.execute)

		require.ErrorIs(t, err, c.want, name)
		require.Equal(t, "ab", app.state(), name)
	}
}

// Long results in the old cluster do not fill the disk of a replica that executes its backup.
func TestMetasOfARestoreAreBounded(t *testing.T) {
	d := newSite(t)
	h := &heir{startup: &startup{Executor: d.executor(d.durable(4))}}
	d.failing("Forget")
	results := [][]byte{make([]byte, 1<<20)}
	for range metaBytesMax >> 20 {
		require.NoError(t, h.limitMetas())
		require.NoError(t, h.countMeta(exec.Batch{}, results))
	}

	require.ErrorIs(t, h.limitMetas(), errInjected)
}

// A replica has lost its database, and its program has dropped the backup's version. Once the cluster has moved on, it
// starts without a state, in order to download one (spec C7).
func TestOutgrownBackupIsNotExecuted(t *testing.T) {
	r := newRestored(t)
	app := r.emptyDurable()
	_, err := r.start(t, app, app.execute)
	require.NoError(t, err)
	r.site.versions = func() (uint32, uint32) { return 1, 1 }
	r.site.peersHaveVersions = true
	app = r.emptyDurable()
	_, err = r.start(t, app, app.execute)
	require.ErrorContains(t, err, "version 0")
	stable := &message.CheckpointCert{Seq: 12, Votes: votes(12)}
	_, err = r.store.Write([]core.Output{{Persist: []core.Record{{Kind: core.RecordStable, Message: stable}}}}, nil, true)
	require.NoError(t, err)

	_, err = r.start(t, app, app.execute)

	require.NoError(t, err)
	require.Empty(t, app.state())
}
