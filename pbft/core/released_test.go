package core_test

import (
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// apidiff does not follow an alias to another package, so .ci/released ignores its reports about the types that belong to the
// kernel. This file takes its place. It has what release 0.8 exports of those types, and may only grow.

// keepsFields requires that Now has each field of Released with the same type, and is still comparable if Released is.
func keepsFields[Now, Released any](t *testing.T) {
	t.Helper()
	now, released := reflect.TypeFor[Now](), reflect.TypeFor[Released]()
	for want := range released.Fields() {
		have, ok := now.FieldByName(want.Name)
		require.True(t, ok, "%v has lost the field %s", now, want.Name)
		require.Equal(t, want.Type, have.Type, "%v.%s", now, want.Name)
	}
	require.True(t, now.Comparable() || !released.Comparable(), "%v is no longer comparable", now)
}

func TestReleasedOutputsKeepTheirFields(t *testing.T) {
	keepsFields[core.Output, struct {
		Sign               []message.Signed
		Early              []core.Outgoing
		Barrier, SyncAhead bool
		Persist            []core.Record
		Send               []core.Outgoing
		Execute            []core.Decided
		Serve              []core.Serve
		Answer, Busy       []message.Request
		Evidence           []*message.Evidence
		Deadline           clock.Instant
		Fault              error
	}](t)
	keepsFields[core.Outgoing, struct {
		All            bool
		To             message.ReplicaID
		Msg            message.Message
		Copy, Disperse bool
	}](t)
	keepsFields[core.Decided, struct {
		Block  message.Block
		Parent message.Digest
		Point  message.Point
		Old    bool
	}](t)
	keepsFields[core.Serve, struct {
		To              message.ReplicaID
		From, End, Last message.Seq
		Bodies, Copy    bool
	}](t)
	keepsFields[core.Record, struct {
		Kind      core.RecordKind
		Block     *message.Block
		Parent    message.Digest
		State     *core.HardState
		Message   message.Message
		Evidence  *message.Evidence
		Forgotten *core.ForgottenError
		Epochs    *message.Epochs
		Forked    *core.ForkedError
	}](t)
}

func TestReleasedInputsKeepTheirFields(t *testing.T) {
	keepsFields[core.HardState, struct {
		Epoch             message.Epoch
		View              message.View
		Base, Tip, Commit message.Point
		Over              bool
		Mute              message.View
		Low               message.Point
		Stopped           bool
	}](t)
	keepsFields[core.Restored, struct {
		Now                 clock.Instant
		Bootstrap, Newcomer bool
		State               core.HardState
		Prepare             *message.PrepareCert
		Commit              *message.CommitCert
		Checkpoints         []*message.Checkpoint
		Change              *message.ViewChange
		Leave               *message.Leave
		NewView             *message.NewView
		Stable              *message.CheckpointCert
		Blocks              []core.RestoredBlock
		Executed            core.Executed
		Passed              []core.Executed
		Sessions            *session.Table
		Forgotten           *core.ForgottenError
		Forked              *core.ForkedError
		Evidence            []*message.Evidence
		Epochs              *message.Epochs
	}](t)
	keepsFields[core.RestoredBlock, struct {
		Parent message.Digest
		Block  message.Block
	}](t)
	keepsFields[core.Executed, struct {
		Seq            message.Seq
		State, Clients message.Digest
	}](t)
	keepsFields[core.ReadPoint, struct {
		Epoch    message.Epoch
		Seq, Tip message.Seq
		Abstains bool
	}](t)
}

func TestReleasedErrorsKeepTheirFields(t *testing.T) {
	keepsFields[core.ForkedError, struct {
		Decided, Other   message.Point
		Commit, Conflict *message.CommitCert
		Prepare          *message.PrepareCert
		Epoch            message.Epoch
		Stable           *message.CheckpointCert
		NewView          *message.NewView
	}](t)
	keepsFields[core.DivergedError, struct {
		Seq         message.Seq
		Own, Stable message.CheckpointBody
		Results     string
	}](t)
	keepsFields[core.NondeterministicError, struct {
		Seq              message.Seq
		Digests, Clients []message.Digest
		Results          []core.Result
		Again            uint64
	}](t)
	keepsFields[core.Result, struct {
		Session message.SessionID
		Number  uint64
		Index   int
		Seq     message.Seq
		Size    int
		Start   []byte
	}](t)
	keepsFields[core.ForgottenError, struct {
		Kind message.Kind
		View message.View
		Seq  message.Seq
	}](t)
}

func TestReleasedRecordKinds(t *testing.T) {
	require.Equal(t, reflect.Uint8, reflect.TypeFor[core.RecordKind]().Kind())
	for i, kind := range [...]any{
		core.RecordBlock, core.RecordState, core.RecordPrepare, core.RecordCommit, core.RecordCheckpoint, core.RecordChange, core.RecordNewView,
		core.RecordStable, core.RecordEvidence, core.RecordLeave, core.RecordForgotten, core.RecordEpochs, core.RecordForked,
	} {
		require.Equal(t, core.RecordKind(i+1), kind)
	}
}

// The released methods.
var (
	_ func(*core.Output) bool                                      = (*core.Output).Empty
	_ func(*core.Output) bool                                      = (*core.Output).Rests
	_ func(*core.Restored, message.Point, *message.CheckpointCert) = (*core.Restored).StartAt
	_ func(*core.ForkedError) []message.Message                    = (*core.ForkedError).Messages
	_ func(*core.Release, core.Output) core.Output                 = (*core.Release).Take
	_ func(*core.Release) int                                      = (*core.Release).Len
	_ func(*core.Release) ([]core.Output, bool)                    = (*core.Release).Write
	_ func(*core.Release, bool) []core.Output                      = (*core.Release).Written
	_ func(*core.Release) *message.CommitCert                      = (*core.Release).Proof
	_ func(*core.Release) message.Seq                              = (*core.Release).Stable

	_ = []error{(*core.ForkedError)(nil), (*core.DivergedError)(nil), (*core.NondeterministicError)(nil), (*core.ForgottenError)(nil)}
)

// go doc shows only the comment of an alias, so that must name what the type holds.
func TestAliasesAreDocumented(t *testing.T) {
	var source []byte
	for _, name := range []string{"output.go", "restore.go", "errors.go"} {
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		source = append(source, text...)
	}
	types := map[string]reflect.Type{}
	for _, v := range []any{
		core.Output{}, core.Outgoing{}, core.Decided{}, core.Serve{}, core.Record{}, core.Executed{}, core.Release{}, core.ReadPoint{}, core.Restored{},
		core.RestoredBlock{}, core.HardState{}, core.ForkedError{}, core.ForgottenError{}, core.DivergedError{}, core.NondeterministicError{}, core.Result{},
	} {
		types[reflect.TypeOf(v).Name()] = reflect.TypeOf(v)
	}

	for _, m := range regexp.MustCompile(`((?://.*\n)+)type (\w+) = `).FindAllStringSubmatch(string(source), -1) {
		comment, name := m[1], m[2]
		if name == "RecordKind" {
			continue
		}
		require.Contains(t, types, name)
		for f := range types[name].Fields() {
			require.True(t, !f.IsExported() || strings.Contains(comment, f.Name), "the comment of %s omits %s", name, f.Name)
		}
		for f := range reflect.PointerTo(types[name]).Methods() {
			require.True(t, f.Name == "Error" || strings.Contains(comment, f.Name), "the comment of %s omits %s", name, f.Name)
		}
		delete(types, name)
	}
	require.Empty(t, types)
}
