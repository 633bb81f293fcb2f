package gateway

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/rpc"
)

// Read shows the height of the call and the mock's behavior.
func (m *mock) Read(ctx context.Context, c rpc.Read) (any, error) {
	b, _ := m.wait(ctx)
	if c.UsesIndex() {
		return b.search(c)
	}
	return json.RawMessage(fmt.Appendf(nil, `{"at":%d,"forged":%t,"log":%q,"event":%q,"value":"%s"}`, c.Height, b.forges, b.log, b.event, b.value)), nil
}

func (c *mockCluster) read(call rpc.Read) string {
	res, err := c.Read(c.request(), call)
	if err != nil {
		return err.Error()
	}
	return string(res.(json.RawMessage))
}

func TestVerbatimReads(t *testing.T) {
	inCluster(t, func(c *mockCluster) {
		results := rpc.Read{Method: "block_results", Scope: rpc.Committed, Height: 1}
		c.execute("a")
		c.set(0, forging)
		require.JSONEq(c.t, `{"at":1,"forged":false,"log":"log","event":"event","value":""}`, c.read(results))
		require.EqualValues(c.t, 1, c.Height())
		require.Contains(c.t, c.read(rpc.Read{Method: "validators", Scope: rpc.Upcoming}), `"at":2`)
		require.EqualValues(c.t, 1, c.Height(), "the next height has not been committed")

		for i := range c.mocks {
			c.set(i, func(b *behavior) { b.log = fmt.Sprint(i, `"\`) })
		}
		require.Contains(c.t, c.read(results), `"forged":false,"log":"`+leftOut("the log and the info")+`","event":"event"`)
		require.Contains(c.t, c.read(rpc.Read{Method: "genesis", Scope: rpc.Genesis}), "no answer was confirmed")

		for i := range c.mocks {
			c.set(i, func(b *behavior) { b.event = fmt.Sprint(i) })
		}
		require.Contains(c.t, c.read(results), "no answer was confirmed")

		for i := 1; i < 3; i++ {
			c.set(i, func(b *behavior) { b.log, b.event, b.value = "", "", bytes.Repeat([]byte("a"), replyBytesMax) })
		}
		require.Greater(c.t, len(c.read(results)), replyBytesMax)
	})
}

// Leaving out the varying strings keeps JSON valid, and does not panic on any other text.
func FuzzBareForm(f *testing.F) {
	for _, text := range []string{``, `"`, `"\`, `"log":"`, `"log":"\`, `{"log":"\"\\","info":1,"a":"\"log\":\"","\":\"":"log"}`, `[":",":"]`} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		var bare bytes.Buffer
		(&verbatim{text: text, bare: true}).write(&bare)
		require.True(t, !json.Valid(text) || json.Valid(bare.Bytes()), bare.String())
	})
}
