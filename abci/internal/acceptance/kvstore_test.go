//go:build linux

package acceptance

import (
	"encoding/binary"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// nodeCommand returns the command twothirds-abci for one replica.
func (c *cluster) nodeCommand(id int, app string) *exec.Cmd {
	return exec.Command(program(c.t, "twothirds-abci"), "node", "--config", c.net.Node(id), "--genesis", c.net.Genesis(), "--rpc", c.rpc[id], "--app", app)
}

// replaying is what a replica logs if its journal is ahead of its application.
const replaying = "replaying heights to the application"

// One replica, and then all of them, die at each point around Commit. Where the height is executed again, they die
// there a second time.
func TestKVStoreCrashesAroundCommit(t *testing.T) {
	t.Parallel()
	for _, what := range []crash{{At: afterFinalize, Times: 2}, {At: beforeCommit, Times: 2}, {At: afterCommit, Times: 1}} {
		t.Run(string(what.At), func(t *testing.T) {
			if what.At != afterCommit {
				longtest.Only(t)
			}
			t.Parallel()
			c := newCluster(t, quick(0), embedded{}.command)
			c.start(c.members...)
			l := startLoad(c, 20)
			for _, what.Victims = range [][]int{{1}, c.members} {
				c.crash(l, what)
				for _, id := range what.Victims {
					require.Equal(t, what.At == beforeCommit, c.last[id].said(replaying), "whether replica %d has replayed a height", id)
				}
			}
			state, written := l.verify()
			executed, _ := binary.Varint(state.LastBlockAppHash)
			require.EqualValues(t, written, executed, "executed transactions")
			c.stop(c.members...)
		})
	}
}
