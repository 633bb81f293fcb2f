package adversary_test

import (
	"testing"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

func TestMain(m *testing.M) { longtest.RunWithSlow(m, "^(TestCorrectLibrary|ExampleSearch)$") }
