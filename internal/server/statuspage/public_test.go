package statuspage

import (
	"encoding/hex"
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

const secret = "ada@example.com"

// ownTexts are the fields whose texts the engine makes without the application and without operations.
var ownTexts = []string{
	"Cluster", "Kind", "Role", "Key", "Address", "Timeout", "Waiting", "Condition", "Addr", "Dialled", "Wrong", "ViewWhy",
	"State", "Clock", "Time", "Learner", "Floor", "Differ", "Left", "Longest",
}

// fill puts the secret into all other texts, at any depth.
func fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		v.SetString(secret)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Struct:
		for f, value := range v.Fields() {
			if !slices.Contains(ownTexts, f.Name) {
				fill(value)
			}
		}
	}
}

// A new field with a text fails this test until Public withholds it, or ownTexts lists it.
func TestPublicReportHasNoUsersData(t *testing.T) {
	var r Report
	fill(reflect.ValueOf(&r).Elem())
	for kind := range measure.ProblemKinds {
		r.Problems = append(r.Problems, Problem{Kind: kind.String(), Text: secret})
	}
	before := r.Indented()

	public := r.Public()

	require.NotContains(t, string(public.Indented()), secret)
	require.Contains(t, public.Problems, Problem{"disk", "a disk is nearly full; " + Withheld})
	require.Equal(t, before, r.Indented())
}

func TestPublicReportHasNoBlock(t *testing.T) {
	var r Report
	vote := &message.Prepare{Sig: make([]byte, 64)}
	for _, e := range []*message.Evidence{
		{Kind: message.EvidencePrepareFork, First: vote, Second: vote},
		{Kind: message.EvidencePayload, First: vote, Raw: []byte(secret)},
	} {
		raw, err := wire.AppendEvidence(nil, e)
		require.NoError(t, err)
		_, err = wire.DecodeEvidence(raw)
		require.NoError(t, err)
		r.Evidence = append(r.Evidence, hex.EncodeToString(raw))
	}

	require.Equal(t, r.Evidence[:1], r.Public().Evidence)
}
