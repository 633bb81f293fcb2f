package sim_test

import (
	"testing"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// Buggy applications are fixed at awkward moments, amid Byzantine replicas and crashes. A fixed replica never halts,
// and in the end all replicas reach the same correct state (spec C6).
func TestMistakesAreMended(t *testing.T) {
	longtest.Only(t)
	marks := []string{"application mended"}
	marks = append(marks, "stopped by a mistake in an application", "client told that results differ")
	search(t, including("mend"), marks...)
}
