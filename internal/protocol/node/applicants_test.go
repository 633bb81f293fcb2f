package node

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec X13, D1: only an opening makes a client an applicant, each client is queued once, and the queue is bounded.
func TestApplicantsAreBounded(t *testing.T) {
	openings := make([]message.Request, applicantsMax+1)
	for i := range openings {
		openings[i].Type = message.RequestOpen
		binary.BigEndian.PutUint32(openings[i].Client[:], uint32(i))
	}
	for name, tc := range map[string]struct {
		list   []message.Request
		queued int
	}{
		"an operation":       {[]message.Request{{Type: message.RequestOperation}}, 0},
		"a repeated opening": {[]message.Request{openings[0], openings[0]}, 1},
		"too many clients":   {openings, applicantsMax},
	} {
		r := reserver{queued: map[message.PublicKey]bool{}}

		r.note(tc.list, 0, func(message.PublicKey) bool { return true })

		require.Len(t, r.queue, tc.queued, name)
	}
}
