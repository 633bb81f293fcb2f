package wire_test

import (
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// Level 3 adds a flag to STATUS. The frame is that of release 0.5, and must never change (spec F1).
func TestFormatOfLevelThree(t *testing.T) {
	frame, err := wire.Append(nil, &message.Status{Behind: true})

	require.NoError(t, err)
	require.Equal(t, "0d5801", hex.EncodeToString(frame))
}
