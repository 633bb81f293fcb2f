package liar_test

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire/wiretest"
)

// leaves adds the numbers, digests and byte strings within v to a map, by their paths.
func leaves(v reflect.Value, path string, into map[string]string) map[string]string {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			leaves(v.Elem(), path, into)
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() && field.Name != "Payload" {
				leaves(value, path+"."+field.Name, into)
			}
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			into[path] += fmt.Sprint(v)
			break
		}
		for i := range v.Len() {
			leaves(v.Index(i), path, into)
		}
	default:
		into[path] += fmt.Sprint(v)
	}
	return into
}

// For each field of each kind of message, some forgery differs in it and keeps all the other fields.
func TestForgerReachesEveryField(t *testing.T) {
	for _, k := range wiretest.Kinds() {
		m := wiretest.Sample(k)
		genuine := leaves(reflect.ValueOf(m), k.String(), map[string]string{})
		missing := leaves(reflect.ValueOf(m), k.String(), map[string]string{})
		delete(missing, "EPOCH.Cert.Stable.CheckpointBody.Seq") // the encoding has one seq for the certificate
		delete(missing, "EPOCH.Cert.Stable.Votes.Seq")          // and its votes
		delete(missing, "REQUESTS.List.Type")                   // the sample's requests have no encoding with another type
		for seed := uint64(1); seed <= 400 && len(missing) > 0; seed++ {
			b := newBench(t, 4, 3, "forge", sim.Seed(seed))

			b.lie(0, m)

			require.Equal(t, wiretest.Sample(k), m, "the shared original must not change")
			require.Same(t, m, b.sent[len(b.sent)-1])
			for _, forged := range b.sent {
				var differ []string
				now := leaves(reflect.ValueOf(forged), k.String(), map[string]string{})
				for path := range genuine {
					if now[path] != genuine[path] {
						differ = append(differ, path)
					}
				}
				if len(differ) == 1 {
					delete(missing, differ[0])
				}
			}
		}
		for path := range missing {
			t.Error("never forged alone:", path)
		}
	}
}

func TestForgedReportInASignedNewView(t *testing.T) {
	found := 0
	for seed := range uint64(20) {
		b := newBench(t, 4, 1, "forge", sim.Seed(seed))
		m := &message.NewView{View: 1}
		for id := range 3 {
			m.Changes = append(m.Changes, *b.sign(id, &message.ViewChange{View: 1}).(*message.ViewChange))
		}
		_, err := b.door.Verify(1, b.sign(1, m))
		require.NoError(t, err)

		b.lie(0, m)

		for _, sent := range b.sent {
			forged := sent.(*message.NewView)
			_, err := b.door.Verify(1, forged)
			justified := message.JustifyNewView(b.door.Members(), forged.View, forged.Changes, forged.Cert) == nil
			if err != nil && justified && b.door.Signature(forged) == nil && forged.BodyDigest() != m.BodyDigest() {
				found++ // the primary has signed a report that its author has not
			}
		}
	}
	require.GreaterOrEqual(t, found, 3)
}

func TestFrequentMessagesAreRarelyForged(t *testing.T) {
	b := newBench(t, 4, 3, "forge", sim.Seed(1))
	const votes = 1000

	for seq := range message.Seq(votes) {
		b.lie(0, b.sign(3, &message.Commit{Seq: seq}))
	}

	require.InDelta(t, 70, len(b.sent)-votes, 30)
}

// changeMembers gives the bench a validator for n members, as a host does when the members change.
func (b *bench) changeMembers(t *testing.T, n int) {
	t.Helper()
	b.env.Door = newBench(t, n, 0, "forge", sim.Seed(1)).door
}

// The generator always composes the forger with another behaviour.
func TestComposedForgerSendsToNewMembers(t *testing.T) {
	b := newBench(t, 4, 3, "compose(false-behind,forge)", sim.Seed(1))
	b.changeMembers(t, 7)

	for _, k := range wiretest.Kinds() {
		b.env.Brain.Receive(3, 0, wiretest.Sample(k))
	}

	require.Contains(t, b.to, message.ReplicaID(6))
}

func TestFakeBodyCutsForTheUpperHalfOfTheCurrentMembers(t *testing.T) {
	b := newBench(t, 4, 0, "fake-body", sim.Seed(1))
	b.changeMembers(t, 7)
	m := &message.Body{Raw: make([]byte, 100)}

	b.lie(2, m)
	b.lie(6, m)

	require.Len(t, b.sent[0].(*message.Body).Raw, len(m.Raw))
	require.Less(t, len(b.sent[1].(*message.Body).Raw), len(m.Raw))
}
