package core_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// These tests are about spec T11. The timeout is 500 ms, so the least patience is 1.5 s.

// deafPrimary returns a cluster whose primary gets no request from its backups.
func deafPrimary(t *testing.T) *script { return play(t, "new n=4", "run in=1s", "mute *->0 REQUESTS") }

func TestFillerDoesNotSaveANeglectfulPrimary(t *testing.T) {
	s := deafPrimary(t)
	s.play(t, "submit 1,2,3 x")

	s.play(t, "load 0 every=100ms in=1500ms")
	s.play(t, "expect all suspects=0!")

	s.play(t, "load 0 every=100ms in=200ms")
	s.play(t, "expect all view=1! backoff=0!", "expect 1,2,3 pending=0!")
	require.Equal(t, []core.Cause{core.CauseNeglect}, s.hosts[2].causes())
	require.Contains(t, core.Why(s.hosts[2].core.Left()), "replica 0 neglected requests as primary: they waited for 1.")
}

func TestForwardedRequestIsTimedOnceItsClientSendsIt(t *testing.T) {
	s := deafPrimary(t)
	s.play(t, "relay 1,2,3 x", "load 0 every=250ms in=3s")

	s.play(t, "submit 1,2,3 x", "load 0 every=250ms in=1500ms")
	s.play(t, "expect all suspects=0!")

	s.play(t, "load 0 every=250ms in=500ms")
	s.play(t, "expect all view=1!")
}

func TestServingOneRequestAtATimeIsNeglect(t *testing.T) {
	s := deafPrimary(t)
	s.play(t, "submit 1,2,3 a b c d e f")

	for _, name := range []string{"a", "b", "c", "d", "e"} {
		s.play(t, "submit 0 "+name, "run in=400ms")
	}

	s.play(t, "expect all view=1!")
}

func TestDecidedRequestsOfClientsBuyTime(t *testing.T) {
	for verb, want := range map[string]string{"submit": "view=0! suspects=0!", "relay": "view=1!"} {
		s := deafPrimary(t)
		s.play(t, "submit 1,2,3 x y", "load 0 every=250ms in=1250ms")
		for _, name := range "abcdefghijklmnop" {
			s.play(t, verb+" all "+string(name), "run")
		}

		s.play(t, "submit 0 x", "load 0 every=100ms in=700ms")

		s.play(t, "expect all "+want)
	}
}

func TestLaggingBackupBlamesNobody(t *testing.T) {
	for _, lag := range []string{"busy 1", "mute *->1 PRE-PREPARE,BODY,BLOCKS"} {
		s := deafPrimary(t)
		s.play(t, lag, "submit 0 a", "run in=300ms")

		s.play(t, "submit 1 x", "load 0 every=250ms in=3s")

		s.play(t, "expect 1 pending=1 suspects=0!")
	}
}

func TestPreviousPrimaryAbstains(t *testing.T) {
	s := play(t, "new n=4 term=6s", "load 0 every=500ms in=6500ms")
	s.play(t, "mute *->1 REQUESTS")

	s.play(t, "submit 0,2 x", "load 1 every=250ms in=3s")

	s.play(t, "expect 0 view=1! suspects=0!", "expect 2 suspects=1")
}

func TestDepositionMakesBackupsPatient(t *testing.T) {
	s := deafPrimary(t)
	s.play(t, "submit 1,2,3 x", "load 0 every=250ms in=2s")
	s.play(t, "mute *->1 REQUESTS")

	s.play(t, "submit 0,2,3 y", "run in=4s") // the successor has a warm-up too

	s.play(t, "expect all view=1! target=1!")
}

func TestCensoredMemberFindsWitnesses(t *testing.T) {
	for member, want := range map[int]string{1: "view=1!", 0: "suspects=0!"} {
		s := deafPrimary(t)
		own := message.Request{Type: message.RequestOpen, Client: s.hosts[member].signer.Public(), Number: 1}
		s.check(s.door.SignRequest(s.hosts[member].signer, &own))

		s.pass(s.hosts[1], member, &message.Requests{List: []message.Request{own}})
		s.play(t, "load 0 every=100ms in=2500ms")

		s.play(t, "expect all "+want)
	}
}

// A faulty member keeps the reminder busy with an older request (spec T9).
func TestTimedRequestIsReportedBehindAnOlderOne(t *testing.T) {
	s := deafPrimary(t)
	s.play(t, "relay 1 old", "submit 1 x")

	s.play(t, "load 0 every=100ms in=400ms")

	require.Contains(t, s.hosts[1].sentKind(message.KindRequests), message.Message(
		&message.Requests{List: []message.Request{s.names.request(s.world, "x")}, Overdue: true}))
}

// A SUSPECT counts for only one timeout, so the first backup must repeat its own until a second one joins it (spec V1).
func TestSuspicionLastsAsLongAsTheNeglect(t *testing.T) {
	s := deafPrimary(t)
	s.play(t, "submit 1 x")
	s.play(t, "load 0 every=250ms in=2s")
	s.play(t, "expect all view=0!")

	s.play(t, "submit 2 y")
	s.play(t, "load 0 every=250ms in=2s")

	s.play(t, "expect all view=1!")
}
