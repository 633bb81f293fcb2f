package verify_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/verify"
)

// Spec N8: a header must be both current and undecided, while a PC needs only one of a current view and a seq above
// low.
func TestFilterOfHeadersAndPrepareCerts(t *testing.T) {
	f := verify.Filter{View: 2, Low: 4, Decided: 6}
	for m, useful := range map[message.Message]bool{
		&message.PrePrepare{Header: message.Header{View: 2, Seq: 7}}: true,
		&message.PrePrepare{Header: message.Header{View: 1, Seq: 7}}: false,
		&message.PrePrepare{Header: message.Header{View: 2, Seq: 6}}: false,
		&message.PrepareCert{View: 2, Seq: 3}:                        true,
		&message.PrepareCert{View: 1, Seq: 4}:                        true,
		&message.PrepareCert{View: 1, Seq: 3}:                        false,
	} {
		require.Equal(t, useful, f.Useful(m, nil), "%+v", m)
	}
}
