package main

import (
	"fmt"
	"testing"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/state/statetest"
)

// drawCommand cannot read the state, so it draws among each user's first nonces, and the rules refuse the wrong ones.
func drawCommand(src adversary.Source) []byte {
	const seats = 4
	seat := src.Draw("seat", seats)
	user := statetest.Key(fmt.Sprint("user", src.Draw("user", 8)))
	switch src.Draw("verb", 3) {
	case 0:
		return sign(admin, seat, fmt.Sprint("add ", seat))
	case 1:
		return sign(user, seat, fmt.Sprint("hold ", seat))
	}
	return sign(user, seat+1, fmt.Sprint("buy ", seat))
}

func TestWithTheAdversary(t *testing.T) {
	adversary.Check(t, adversary.ForDir(rules.Open), adversary.Workload(drawCommand),
		adversary.InitialData(crypto.FormatPublic(admin.Public())), adversary.Worlds(2))
}
