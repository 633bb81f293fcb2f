package memsize

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

func TestEstimateCoversTheStruct(t *testing.T) {
	require.LessOrEqual(t, int(reflect.TypeFor[message.Request]().Size()), requestBytes)
}

func TestMessage(t *testing.T) {
	list := []message.Request{{Op: make([]byte, 10), Sig: make([]byte, 64)}, {}}
	p := &message.Payload{Raw: make([]byte, 1000), Requests: list}

	require.Equal(t, 74+2*requestBytes, Message(&message.Requests{List: list}))
	require.Equal(t, 1000+2*requestBytes, Message(&message.Body{Payload: p}))
	require.Equal(t, 2000+4*requestBytes, Message(&message.Blocks{Blocks: []message.BlockData{{Payload: p}, {}, {Payload: p}}}))
	require.Zero(t, Message(new(message.Prepare)))
}
