package seats_test

import (
	"fmt"
	"testing"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/examples/seats"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
)

// ask returns a booking or a cancellation. The first release does not support cancellations.
func ask(src adversary.Source) []byte {
	verb := []string{"book", "cancel"}[src.Draw("verb", 2)]
	return fmt.Appendf(nil, "%s %d %s", verb, src.Draw("seat", seats.Count), []string{"ann", "bob"}[src.Draw("guest", 2)])
}

func TestUpgrade(t *testing.T) {
	adversary.Upgrade(t,
		func() pbft.Application { return &first{} },
		func() pbft.Application { return &seats.Seats{} },
		adversary.Workload(ask), adversary.Worlds(longtest.Pick(10, 200)))
}
