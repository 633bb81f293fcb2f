package abcitest_test

import (
	"fmt"
	"strings"

	"github.com/cometbft/cometbft/abci/example/kvstore"

	"github.com/twothirds-bft/twothirds/abci/abcitest"
	"github.com/twothirds-bft/twothirds/adversary"
)

// CometBFT's kvstore accepts both key=value and key:value, and relies on PrepareProposal to rewrite the second form.
func drawPair(src adversary.Source) []byte {
	return []byte([]string{"a=b", "c=d", "a:b"}[src.Draw("pair", 3)])
}

// A Byzantine validator does not call PrepareProposal, and so it can crash every replica of kvstore. In a test, call
// adversary.Check(t, app) instead of Search. It reduces the failure to one transaction.
func ExampleFor() {
	app := abcitest.For(kvstore.NewInMemoryApplication, drawPair)
	found := adversary.Search(app)
	fmt.Println(strings.Contains(found.Failure.What, "Commit panics at height"))
	// Output: true
}
