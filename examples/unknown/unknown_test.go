package main

import (
	"flag"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

var naive = flag.Bool("naive", false, "expect a resubmitted operation to be executed once, which makes TestSixCases fail")

// In all six cases, an operation is executed once if the client waits or calls Resolve. A client that times out gets
// the same error each time, and if it submits the operation again, the operation is executed twice (spec X5).
func TestSixCases(t *testing.T) {
	var told []client.UnknownOutcomeError
	for i, is := range cases {
		t.Run(is.what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o, err := play(t.Context(), i)
				require.NoError(t, err)
				require.Equal(t, []int{1, 1, 2}, []int{o.waits, o.asks, o.resends})
				if *naive {
					require.Equal(t, 1, o.resends, "an operation that is submitted again after a timeout is executed twice")
				}
				told = append(told, client.UnknownOutcomeError{Session: o.unknown.Session, Number: o.unknown.Number, Err: o.unknown.Err})
				o.unknown.Digest = message.Digest{} // the digest covers the client's random key
				require.Contains(t, o.unknown.Error(), "(0000000000000000): context deadline exceeded")
				require.True(t, strings.HasSuffix(o.unknown.Error(), "exceeded"), "the error must not name a cause")
			})
		})
	}
	require.Len(t, told, len(cases))
	for _, e := range told {
		require.Equal(t, told[0], e)
	}
}
